"""Runs a cloud's stacks with the embedded (in-process) Pulumi engine: opens states and resolves stack references."""

import contextlib
import shutil
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from threading import Lock
from typing import Any

import pulumi

from govcloud.files import sync_folder
from stacks import names
from stacks.access import read_site_access
from stacks.engine.deployment import Resource
from stacks.engine.events import Op, RunOutcome
from stacks.engine.journal import state_files
from stacks.engine.provider import ProviderFactory
from stacks.engine.request import RunMode, RunRequest, ValueRecoverer
from stacks.engine.runner import Program, run_stack
from stacks.engine.secrets import SecretsCipher
from stacks.engine.state import StackState
from stacks.inputs import FoundationInputs
from stacks.program import build_shard, defer_resize, import_resources
from stacks.rollout.engines import EMBEDDED, EngineOptions
from stacks.rollout.owners import select_owned_object
from stacks.shards import Shard
from stacks.stateful import is_stateful

ROOT = Path(__file__).resolve().parents[2]


class EmbeddedEngine:
    """An `Engine` that runs stack programs in this process. Image files are looked up in `topology_dir`."""

    name = EMBEDDED

    def __init__(
        self, states: Path, secrets: SecretsCipher, connect: ProviderFactory, topology_dir: Path, parallel: int
    ) -> None:
        self._states, self._secrets, self._connect = states, secrets, connect
        self._topology_dir, self._parallel = topology_dir, parallel
        self._access = cache(read_site_access)
        self._previewed_outputs: dict[str, Mapping[str, Any]] = {}
        self._preview_lock = Lock()
        import_resources()

    def preview(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        # Only refreshes and foundations (which look up roles) call the site. Other previews are CPU-bound and run one
        # at a time, because in parallel they contend for the GIL (11 s of CPU instead of 8 s for 135 stacks).
        calls_site = run.refresh or isinstance(shard.typed, FoundationInputs)
        with contextlib.nullcontext() if calls_site else self._preview_lock:
            outcome = self._run(shard.stack, self._program(shard), "preview", run)
        self._previewed_outputs[shard.stack] = outcome.outputs
        return outcome

    def build(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        return self._run(shard.stack, self._program(shard, run.held), "update", run)

    def resources(self, stack: str) -> list[Mapping[str, Any]]:
        state = self._open(stack)
        return [*state.live.values(), *state.pending_deletes.values()]

    def destroy(self, stack: str, run: EngineOptions) -> RunOutcome:
        outcome = self._run(stack, None, "destroy", run)
        if outcome.ok:
            remove_state(self._states, stack)
        return outcome

    def recover(
        self, shard: Shard, run: EngineOptions, recall: ValueRecoverer, accept: Callable[[Iterable[Resource]], None]
    ) -> RunOutcome:
        """Rebuild a stack's lost state from the resources at its site, and store it unless `accept` raises an error.

        Any previous state is kept if the process is killed, if a resource matches several objects, or if nothing is
        found.
        """
        staged = self._states.with_name(f"{shard.stack}.recovering")
        shutil.rmtree(staged, ignore_errors=True)
        try:
            state = StackState.open(staged, shard.stack, self._secrets)
            request = self._request("recover", run)
            choosing = replace(request, choose=partial(select_owned_object, shard.stack), recall=recall)
            outcome = run_stack(state, self._program(shard), choosing)
            if outcome.ok and any(change.op is Op.ADOPT for change in outcome.changes):
                accept(state.live.values())
                self._open(shard.stack).import_deployment(state.export_deployment())
        finally:
            shutil.rmtree(staged, ignore_errors=True)
        return outcome

    def _run(self, stack: str, program: Program | None, mode: RunMode, run: EngineOptions) -> RunOutcome:
        return run_stack(self._open(stack), program, self._request(mode, run))

    def _request(self, mode: RunMode, run: EngineOptions) -> RunRequest:
        return RunRequest(
            project=names.PROJECT,
            connect=self._connect,
            mode=mode,
            parallel=1 if mode == "preview" and not run.refresh else self._parallel,
            refresh=run.refresh,
            allow=run.allow,
            stateful=is_stateful if mode == "update" else _never_stateful,
            listen=run.listen,
            cancel=run.stop,
            references=self._predicted_outputs if mode == "preview" else self._outputs,
            root_directory=str(ROOT),
        )

    def _program(self, shard: Shard, held: frozenset[str] = frozenset()) -> Program:
        def program() -> None:
            if held:
                pulumi.runtime.register_stack_transformation(defer_resize(held))
            foundation = isinstance(shard.typed, FoundationInputs)
            build_shard(shard.typed, self._topology_dir, None if foundation else self._access(shard.typed.openstack))

        return program

    def _open(self, stack: str) -> StackState:
        return StackState.open(self._states, stack, self._secrets)

    def _outputs(self, reference: str) -> Mapping[str, Any] | None:
        """Return the outputs of the stack referenced as `organization/<project>/<stack>`."""
        state = self._open(_referenced_stack(reference))
        return state.outputs() if state.live else None

    def _predicted_outputs(self, reference: str) -> Mapping[str, Any] | None:
        """Return the outputs predicted by a stack's preview, or its current outputs if there is no preview."""
        return self._previewed_outputs.get(_referenced_stack(reference)) or self._outputs(reference)


def _referenced_stack(reference: str) -> str:
    return reference.rpartition("/")[2]


def _never_stateful(_: str) -> bool:
    return False


def remove_state(states: Path, stack: str) -> None:
    """Delete the state files of a stack that manages no resources any more."""
    for path in state_files(states, stack):
        path.unlink(missing_ok=True)
    sync_folder(states)
