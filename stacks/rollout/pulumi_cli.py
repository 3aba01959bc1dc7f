"""Engine that runs stack programs with the Pulumi CLI (Automation API), keeping state in the state directory."""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from types import MappingProxyType
from typing import Any

import pulumi
from pulumi import automation
from pulumi.automation import errors
from pulumi.automation.events import DiagnosticEvent, EngineEvent, OpType, StepEventMetadata

from govcloud.errors import GateRefused, OutsideFailed
from govcloud.home import StateDirectory, load_or_create_passphrase
from govcloud.text import Text
from stacks import names
from stacks.access import read_site_access
from stacks.engine.events import Op, ProgressEvent, ProgressListener, ResourceChange, ResourceFailure, RunOutcome
from stacks.engine.values import mark_secret
from stacks.inputs import FoundationInputs
from stacks.program import build_shard, defer_resize, import_resources
from stacks.rollout.engines import PULUMI, EngineOptions, require_pulumi
from stacks.shards import Shard
from stacks.stateful import is_stateful

Program = Callable[[], None]
REPORTED_OPS: Mapping[OpType, Op] = MappingProxyType(
    {
        OpType.SAME: Op.SAME,
        OpType.CREATE: Op.CREATE,
        OpType.UPDATE: Op.UPDATE,
        OpType.DELETE: Op.DELETE,
        OpType.REPLACE: Op.REPLACE,
        OpType.READ: Op.READ,
        OpType.IMPORT: Op.IMPORT,
    }
)
"""The operations that are reported. Sub-steps of a replacement (create-replacement, delete-replaced) are omitted."""


class PulumiCliEngine:
    """An `Engine` that uses the `pulumi` executable on PATH."""

    name = PULUMI

    def __init__(
        self, state_dir: StateDirectory, environ: Mapping[str, str], topology_dir: Path, parallel: int
    ) -> None:
        self._home, self._environ = state_dir, environ
        self._topology_dir, self._parallel = topology_dir, parallel
        self._access = cache(read_site_access)
        import_resources()

    def preview(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        collector = CliEventCollector(run.listen, preview=True)
        with _translate_errors(shard.stack, collector):
            self._stack(shard.stack, self._program(shard)).preview(
                parallel=self._parallel, refresh=run.refresh, on_event=collector.handle_event, color="never"
            )
        return collector.outcome

    def build(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        self._refuse_data_loss(shard, run)
        collector = CliEventCollector(run.listen)
        with _translate_errors(shard.stack, collector):
            done = self._stack(shard.stack, self._program(shard, run.held)).up(
                parallel=self._parallel, refresh=run.refresh, on_event=collector.handle_event, color="never"
            )
            collector.outcome.outputs = {
                k: mark_secret(o.value) if o.secret else o.value for k, o in done.outputs.items()
            }
        return collector.outcome

    def resources(self, stack: str) -> list[Mapping[str, Any]]:
        deployment = self._stack(stack, _empty_program).export_stack().deployment or {}
        return list(deployment.get("resources") or [])

    def outputs(self, stack: str) -> dict[str, Any]:
        """Return the outputs of a stack. Secrets are decrypted but remain marked as secret."""
        found = self._stack(stack, _empty_program).outputs()
        return {name: mark_secret(output.value) if output.secret else output.value for name, output in found.items()}

    def destroy(self, stack: str, run: EngineOptions) -> RunOutcome:
        collector, held = CliEventCollector(run.listen), self._stack(stack, _empty_program)
        with _translate_errors(stack, collector):
            held.destroy(parallel=self._parallel, on_event=collector.handle_event, color="never")
            held.workspace.remove_stack(stack)
        return collector.outcome

    def export(self, stack: str) -> dict[str, Any]:
        """Return the stack as a Pulumi deployment, with secrets encrypted."""
        found = self._stack(stack, _empty_program).export_stack()
        return {"version": found.version, "deployment": found.deployment}

    def import_state(self, stack: str, deployment: Mapping[str, Any]) -> None:
        """Replace the stack's state with a Pulumi deployment."""
        held = self._stack(stack, _empty_program)
        with _translate_errors(stack):
            held.import_stack(automation.Deployment(version=3, deployment=dict(deployment["deployment"])))

    def remove_state(self, stack: str) -> None:
        """Remove the Pulumi CLI's state of a stack that has moved to another engine. Its resources are kept."""
        with _translate_errors(stack):
            self._stack(stack, _empty_program).workspace.remove_stack(stack, force=True)

    def _refuse_data_loss(self, shard: Shard, run: EngineOptions) -> None:
        """Run a preview and refuse unapproved loss of stateful resources, because the CLI has no such check."""
        planned = self.preview(shard, EngineOptions(refresh=run.refresh, stop=run.stop))
        destroyed = [c for c in planned.changes if c.op in {Op.DELETE, Op.REPLACE} and is_stateful(c.type)]
        unnamed = [change for change in destroyed if change.urn not in run.allow]
        if unnamed:
            options = "\n     ".join(f"--{change.op} '{change.urn}'" for change in unnamed)
            what = Text(
                "the change would destroy stateful resources that were not explicitly allowed",
                "变更将销毁未经明确允许的有状态资源",
            )
            fix = Text(f"if this is intended, add:\n     {options}", f"如确需如此，请加上：\n     {options}")
            raise GateRefused(what, code="data-loss-not-allowed", where=shard.stack, fix=fix)

    def _program(self, shard: Shard, held: frozenset[str] = frozenset()) -> Program:
        def program() -> None:
            if held:
                pulumi.runtime.register_stack_transformation(defer_resize(held))
            foundation = isinstance(shard.typed, FoundationInputs)
            build_shard(shard.typed, self._topology_dir, None if foundation else self._access(shard.typed.openstack))

        return program

    def _stack(self, stack: str, program: Program) -> automation.Stack:
        folder = self._home.folder / "pulumi"
        (folder / stack).mkdir(mode=0o700, parents=True, exist_ok=True)
        settings = automation.ProjectSettings(
            name=names.PROJECT, runtime="python", backend=automation.ProjectBackend(f"file://{folder}")
        )
        options = automation.LocalWorkspaceOptions(
            work_dir=str(folder / stack), project_settings=settings, env_vars=self._cli_environment()
        )
        with _translate_errors(stack):
            return automation.create_or_select_stack(stack, names.PROJECT, program, opts=options)

    def _cli_environment(self) -> dict[str, str]:
        """Return the Pulumi CLI's environment variables, which keep the passphrase off the command line."""
        return {
            "PULUMI_CONFIG_PASSPHRASE": load_or_create_passphrase(self._home, self._environ).text,
            "PULUMI_SKIP_UPDATE_CHECK": "true",
            "PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION": "true",
        }


def create_pulumi_engine(state_dir: StateDirectory, topology_dir: Path = Path(), parallel: int = 4) -> PulumiCliEngine:
    """Return the Pulumi CLI engine. Raises OutsideFailed if the CLI is not installed."""
    require_pulumi()
    return PulumiCliEngine(state_dir, os.environ, topology_dir, parallel)


def _empty_program() -> None:
    """Serve as an empty program for CLI operations that require a program but do not run it."""


@contextmanager
def _translate_errors(stack: str, collector: CliEventCollector | None = None) -> Iterator[None]:
    """Translate Pulumi CLI exceptions into govcloud errors.

    With a collector, a failed command is added to its outcome (as a failure of the stack if no resource failed).
    Without one, the failure is raised.
    """
    try:
        yield
    except errors.ConcurrentUpdateError as error:
        what = Text("another pulumi process is updating this stack", "另一个 pulumi 进程正在更新该堆栈")
        raise GateRefused(what, code="pulumi-stack-locked", where=stack) from error
    except errors.InvalidVersionError as error:
        what = Text(f"this pulumi version is not supported: {error}", f"不支持该 pulumi 版本：{error}")
        raise OutsideFailed(what, code="pulumi-version-unsupported") from error
    except errors.CommandError as error:
        reason = "; ".join(collector.errors if collector else ()) or str(error).strip().splitlines()[-1]
        if collector is None:
            raise OutsideFailed(
                Text(f"pulumi failed: {reason}", f"pulumi 失败：{reason}"), code="pulumi-command-failed", where=stack
            ) from error
        if not collector.outcome.failures:
            collector.outcome.failures.append(ResourceFailure(stack, Op.UPDATE, reason))


class CliEventCollector:
    """Collects Pulumi CLI events into a `RunOutcome`. In a preview, it collects the planned changes."""

    def __init__(self, listen: ProgressListener, *, preview: bool = False) -> None:
        self.outcome = RunOutcome()
        self.errors: list[str] = []
        self._listen, self._preview = listen, preview

    def handle_event(self, event: EngineEvent) -> None:
        if event.resource_pre_event:
            self._on_step_start(event.resource_pre_event.metadata)
        elif event.res_outputs_event:
            self._on_step_end(event.res_outputs_event.metadata)
        elif event.res_op_failed_event:
            self._on_step_failure(event.res_op_failed_event.metadata)
        elif event.diagnostic_event:
            self._on_diagnostic(event.diagnostic_event)

    def _on_step_start(self, step: StepEventMetadata) -> None:
        change = _to_change(step)
        if change and self._preview:
            self.outcome.changes.append(change)
        elif change:
            self._listen(ProgressEvent("start", change))

    def _on_step_end(self, step: StepEventMetadata) -> None:
        change = _to_change(step)
        if change and not self._preview:
            self.outcome.changes.append(change)
            self._listen(ProgressEvent("done", change))

    def _on_step_failure(self, step: StepEventMetadata) -> None:
        change = _to_change(step) or ResourceChange(Op.UPDATE, step.urn, step.type)
        error = "; ".join(self.errors) or "the pulumi CLI gave no reason"
        self.outcome.failures.append(ResourceFailure(change.urn, change.op, error))
        self._listen(ProgressEvent("failed", change, error=error))

    def _on_diagnostic(self, diagnostic: DiagnosticEvent) -> None:
        if diagnostic.severity == "error" and diagnostic.message.strip():
            self.errors.append(" ".join(diagnostic.message.split()))


def _to_change(step: StepEventMetadata) -> ResourceChange | None:
    op = REPORTED_OPS.get(step.op)
    state = step.new or step.old
    return ResourceChange(op, step.urn, step.type, state.id if state else "", tuple(step.diffs or ())) if op else None
