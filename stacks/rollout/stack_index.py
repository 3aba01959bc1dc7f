"""Lists the stacks known on this machine, from their build records and state files."""

from collections.abc import Iterator

from govcloud.home import StateDirectory
from stacks.engine.journal import STATE_SUFFIXES
from stacks.names import FOUNDATION
from stacks.rollout.engines import EMBEDDED
from stacks.rollout.records import BuildRecord, BuildRecordStore, BuildResult


def known_stacks(state_dir: StateDirectory) -> dict[str, BuildRecord]:
    """Return the build records by stack. A state without a record counts as unfinished, so it is planned again."""
    placeholders = {stack: _placeholder_record(stack) for stack in stacks_with_state(state_dir)}
    return {**placeholders, **BuildRecordStore(state_dir.records).read()}


def stacks_with_state(state_dir: StateDirectory) -> tuple[str, ...]:
    """Return the names of the stacks that have a local state of the embedded engine."""
    return tuple(sorted(set(_state_file_stems(state_dir))))


def _state_file_stems(state_dir: StateDirectory) -> Iterator[str]:
    for path in state_dir.states.iterdir() if state_dir.states.is_dir() else ():
        if path.suffix in STATE_SUFFIXES:
            yield path.name.removesuffix(path.suffix)


def stack_site(stack: str) -> str:
    """Return the site part of a stack name: `donghai` for `quanzhou.donghai.health`."""
    return stack.split(".", 2)[1] if stack.count(".") >= 2 else ""


def stack_kind(stack: str) -> str:
    return "foundation" if stack.split(".", 2)[2:] == [FOUNDATION] else "department"


def _placeholder_record(stack: str) -> BuildRecord:
    return BuildRecord(stack, stack_site(stack), stack_kind(stack), "", "", EMBEDDED, BuildResult.IN_PROGRESS, "")
