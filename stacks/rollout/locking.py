"""Locking and preparation shared by all commands that plan or change a cloud."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from threading import Event

from govcloud.home import StateDirectory
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from stacks.access import unverified_tls_warning
from stacks.rollout.obsolete_state import archive_obsolete_state
from stacks.rollout.stop import graceful_stop
from stacks.rollout.workspace import Workspace
from stacks.store.sharing import PushState, hold_shared_state

HoldBackend = Callable[[StateDirectory, str, Callable[[Text], None], Event], AbstractContextManager[PushState]]


@contextmanager
def lock_workspace(
    workspace: Workspace, command: str, note: Callable[[Text], None], *, needed: bool = True
) -> Iterator[tuple[Event, PushState]]:
    """Lock the cloud for `command`, and archive the state of sites whose OpenStack was re-created.

    Yields what `lock_cloud` yields.
    """
    warn_unverified_tls(workspace, note)
    with lock_cloud(workspace.home, command, note, needed=needed) as held:
        archive_obsolete_state(workspace, note)
        yield held


@contextmanager
def lock_cloud(
    state_dir: StateDirectory, command: str, note: Callable[[Text], None], *, needed: bool = True
) -> Iterator[tuple[Event, PushState]]:
    """Take the cloud's exclusive lock, both on this machine and in the shared state backend.

    Yields an event that is set on Ctrl-C, and a function that uploads the local state immediately. Read-only commands
    pass `needed=False` to run without the backend. Raises GateRefused if another command holds the lock.
    """
    with hold_local_and_shared_locks(state_dir, command, note, partial(hold_shared_state, needed=needed)) as held:
        yield held


@contextmanager
def hold_local_and_shared_locks(
    state_dir: StateDirectory, command: str, note: Callable[[Text], None], hold_backend: HoldBackend
) -> Iterator[tuple[Event, PushState]]:
    """Lock the cloud on this machine, and then in the state backend by means of `hold_backend`."""
    state_dir.make()
    with (
        hold_cloud_lock(state_dir.lock, command),
        graceful_stop(note) as stop,
        hold_backend(state_dir, command, note, stop) as push_state,
    ):
        yield stop, push_state


def warn_unverified_tls(workspace: Workspace, note: Callable[[Text], None]) -> None:
    """Warn, once per command, about sites whose TLS certificates are not verified."""
    if warning := unverified_tls_warning(workspace.entries(workspace.sites)):
        note(warning)
