"""Lists and verifies local stack states, and exports and imports them in Pulumi's format."""

import json
import os
import re
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from govcloud.errors import AnswerNo, GateRefused, GovcloudError, InputInvalid, WrongUsage
from govcloud.home import StateDirectory, get_state_directory, get_state_root, list_local_clouds
from govcloud.text import Text
from stacks.encryption import open_secrets
from stacks.engine.deployment import iter_dependencies
from stacks.engine.secrets import SecretsCipher
from stacks.engine.state import StackState
from stacks.rollout.engines import EMBEDDED, PULUMI
from stacks.rollout.locking import lock_cloud
from stacks.rollout.plan import is_cloud_resource
from stacks.rollout.records import BuildRecord, BuildRecordStore, BuildResult
from stacks.rollout.stack_index import known_stacks, stack_kind, stack_site, stacks_with_state
from stacks.rollout.terminal import Terminal

_NAME = re.compile(r"[a-z][a-z0-9-]*(\.[a-z][a-z0-9-]*){2,3}")
_NO_PASSPHRASE = SecretsCipher("")


@dataclass(frozen=True)
class StackSummary:
    """A summary of one stack's state. `resources` counts its OpenStack objects, or is None without readable state."""

    stack: str
    engine: str
    result: str
    at: str
    resources: int | None
    problems: tuple[str, ...] = ()


@dataclass(frozen=True)
class StatesReport:
    """The result of a `govcloud state` command. The exit code is 1 if any stack has problems."""

    rows: tuple[StackSummary, ...]
    messages: tuple[GovcloudError, ...] = ()

    @property
    def exit_code(self) -> int:
        return AnswerNo.exit_code if any(summary.problems for summary in self.rows) else 0

    def document(self) -> dict[str, Any]:
        stacks = [
            {
                "stack": summary.stack,
                "engine": summary.engine,
                "result": summary.result,
                "at": summary.at or None,
                "resources": summary.resources,
                "problems": list(summary.problems),
            }
            for summary in self.rows
        ]
        return {"ok": self.exit_code == 0, "exit_code": self.exit_code, "stacks": stacks}


def list_states(cloud: str | None) -> StatesReport:
    """Summarize the stacks of one cloud or, without `cloud`, of every cloud with state on this machine."""
    return StatesReport(
        tuple(
            summarize_stack(state_dir, record)
            for state_dir in _state_directories(cloud)
            for record in _records(state_dir)
        )
    )


def verify_states(cloud: str | None) -> StatesReport:
    """Check each stack's state for unreadable files, unfinished operations, broken dependencies and bad secrets."""
    return StatesReport(
        tuple(
            _verify_stack(state_dir, record)
            for state_dir in _state_directories(cloud)
            for record in _records(state_dir)
        )
    )


def export_state(stack: str) -> str:
    """Return one stack as the JSON text of a version 3 Pulumi deployment, with secrets encrypted."""
    state_dir = _state_directory_of(stack)
    record = known_stacks(state_dir).get(stack)
    if record is None:
        fix = Text("list the stacks with: govcloud state list", "查看堆栈列表：govcloud state list")
        raise InputInvalid(Text("there is no such stack", "没有这个堆栈"), code="stack-not-found", where=stack, fix=fix)
    if record.engine == PULUMI:
        from stacks.rollout.pulumi_cli import create_pulumi_engine  # noqa: PLC0415 - the Pulumi SDK, only for its own stacks

        return json.dumps(create_pulumi_engine(state_dir).export(stack), ensure_ascii=False, indent=2)
    return json.dumps(_open(state_dir, stack).export_deployment(), ensure_ascii=False, indent=2)


def import_state(stack: str, file: Path, terminal: Terminal, *, yes: bool, engine: str = EMBEDDED) -> StatesReport:
    """Import the deployment in `file` (`-` for stdin) as a stack's state. The next deploy previews the stack again.

    Raises:
        InputInvalid: the file is not a deployment of this stack, or its secrets cannot be decrypted. Nothing changed.
        GateRefused: another command is running, or replacing the existing state was not confirmed.
    """
    state_dir = _state_directory_of(stack)
    where = "stdin" if str(file) == "-" else str(file)
    data = _parse_deployment(sys.stdin.read() if str(file) == "-" else file.read_text(encoding="utf-8"), stack, where)
    with lock_cloud(state_dir, "govcloud state import", terminal.note):
        _confirm(state_dir, stack, terminal, yes=yes)
        if engine == PULUMI:
            _move_to_pulumi(state_dir, stack, data)
        else:
            state = StackState.open(state_dir.states, stack, open_secrets(state_dir, os.environ, terminal.note))
            state.import_deployment(data, where)
            state.close()
            _remove_pulumi_state(state_dir, stack)
        record = BuildRecord(stack, stack_site(stack), stack_kind(stack), "", "", engine, BuildResult.IN_PROGRESS, "")
        BuildRecordStore(state_dir.records).begin(record)
    return StatesReport((summarize_stack(state_dir, known_stacks(state_dir)[stack]),))


def _confirm(state_dir: StateDirectory, stack: str, terminal: Terminal, *, yes: bool) -> None:
    if yes or stack not in known_stacks(state_dir):
        return
    question = Text(
        f"{stack} already has a state. Type yes to replace it:", f"{stack} 已有状态，是否替换？请输入 yes："
    )
    if not terminal.confirm(question, "yes"):
        raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何更改"), code="not-confirmed")


def _move_to_pulumi(state_dir: StateDirectory, stack: str, data: Any) -> None:
    """Import a stack's state into the Pulumi CLI, and delete the embedded engine's state of that stack."""
    from stacks.rollout.embedded import remove_state  # noqa: PLC0415 - as above
    from stacks.rollout.pulumi_cli import create_pulumi_engine  # noqa: PLC0415 - the Pulumi SDK, only for its own stacks

    create_pulumi_engine(state_dir).import_state(stack, data)
    remove_state(state_dir.states, stack)


def _remove_pulumi_state(state_dir: StateDirectory, stack: str) -> None:
    record = known_stacks(state_dir)[stack]
    if record.engine == PULUMI:
        from stacks.rollout.pulumi_cli import create_pulumi_engine  # noqa: PLC0415 - the Pulumi SDK, only for its own stacks

        create_pulumi_engine(state_dir).remove_state(stack)


def _parse_deployment(text: str, stack: str, where: str) -> Any:
    try:
        data = json.loads(text)
    except ValueError as error:
        raise InputInvalid(
            Text(f"not valid JSON: {error}", f"不是有效的 JSON：{error}"), code="state-import-not-json", where=where
        ) from error
    resources = (data.get("deployment") or {}).get("resources") or () if isinstance(data, dict) else ()
    for resource in resources:
        urn = str(resource.get("urn", "")) if isinstance(resource, dict) else ""
        if not urn.startswith(f"urn:pulumi:{stack}::"):
            other = urn.removeprefix("urn:pulumi:").partition("::")[0]
            what = Text(
                f"the file holds the state of stack '{other}', not of {stack}",
                f"该文件是堆栈“{other}”的状态，不是 {stack} 的",
            )
            raise InputInvalid(what, code="state-import-wrong-stack", where=where)
    return data


def _state_directories(cloud: str | None) -> tuple[StateDirectory, ...]:
    root = get_state_root(os.environ)
    names = list_local_clouds(root) if cloud is None else (cloud,)
    return tuple(StateDirectory(root, name) for name in names)


def _state_directory_of(stack: str) -> StateDirectory:
    if not _NAME.fullmatch(stack):
        what = Text(f"'{stack}' is not a valid stack name", f"“{stack}”不是有效的堆栈名")
        fix = Text("use <cloud>.<site>.<shard>; see: govcloud state list", "格式为 <云>.<数据中心>.<分片>")
        raise WrongUsage(what, code="stack-name-invalid", fix=fix)
    return get_state_directory(stack.partition(".")[0], os.environ)


def _records(state_dir: StateDirectory) -> list[BuildRecord]:
    return sorted(known_stacks(state_dir).values(), key=lambda record: record.stack)


def _open(state_dir: StateDirectory, stack: str) -> StackState:
    return StackState.open(state_dir.states, stack, _NO_PASSPHRASE)


def summarize_stack(state_dir: StateDirectory, record: BuildRecord, problems: Iterable[str] = ()) -> StackSummary:
    """Return the summary of a stack from its build record and local state."""
    try:
        count = (
            _count_resources(_open(state_dir, record.stack)) if record.stack in stacks_with_state(state_dir) else None
        )
    except GovcloudError:
        count = None
    return StackSummary(record.stack, record.engine, str(record.result), record.at, count, tuple(problems))


def _count_resources(state: StackState) -> int:
    return sum(
        1
        for r in (*state.live.values(), *state.pending_deletes.values())
        if r.get("id") and is_cloud_resource(r["type"])
    )


def _verify_stack(state_dir: StateDirectory, record: BuildRecord) -> StackSummary:
    if record.engine == PULUMI:
        return summarize_stack(state_dir, record)
    try:
        state = StackState.open(state_dir.states, record.stack, _secrets(state_dir))
    except GovcloudError as error:
        return summarize_stack(state_dir, record, [error.say("en")])
    return summarize_stack(state_dir, record, [problem for check in _CHECKS for problem in check(state)])


def _secrets(state_dir: StateDirectory) -> SecretsCipher:
    def ignore_note(_: Text) -> None:
        """Discard the message about a newly created encryption key; verifying a state never creates one."""

    return open_secrets(state_dir, os.environ, ignore_note) if (state_dir.folder / "salt").exists() else _NO_PASSPHRASE


def _check_unfinished(state: StackState) -> Iterable[str]:
    for intent in state.intents.values():
        yield f"{intent.op} {intent.resource['urn']} started but did not finish; run deploy again"


def _check_dependencies(state: StackState) -> Iterable[str]:
    for resource in (*state.live.values(), *state.pending_deletes.values()):
        for urn in sorted(set(iter_dependencies(resource)) - state.live.keys()):
            yield f"{resource['urn']} depends on {urn}, which is not in the stack"


def _check_pending_deletes(state: StackState) -> Iterable[str]:
    for urn, _ in state.pending_deletes:
        yield f"{urn} was replaced but the old resource was not deleted; run deploy again"


def _check_decryption(state: StackState) -> Iterable[str]:
    try:
        for resource in state.live.values():
            state.secrets.decrypt(resource)
    except GovcloudError as error:
        yield error.say("en")


_CHECKS: tuple[Callable[[StackState], Iterable[str]], ...] = (
    _check_unfinished,
    _check_dependencies,
    _check_pending_deletes,
    _check_decryption,
)
