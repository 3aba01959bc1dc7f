"""Locking and preparation shared by all commands that plan or change a cloud."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Event

from govcloud.home import Home
from govcloud.locks import hold
from govcloud.text import Text
from stacks.access import unverified
from stacks.rollout.former import set_aside
from stacks.rollout.stop import stoppable
from stacks.rollout.workspace import Workspace
from stacks.store.sharing import Share, shared


@contextmanager
def at_work(
    workspace: Workspace, command: str, note: Callable[[Text], None], *, needed: bool = True
) -> Iterator[Event]:
    """Lock the cloud for `command` and archive obsolete state. Yields the event that Ctrl-C sets."""
    tell_unverified(workspace, note)
    with alone(workspace.home, command, note, needed=needed) as (stop, _):
        set_aside(workspace, note)
        yield stop


@contextmanager
def alone(
    home: Home, command: str, note: Callable[[Text], None], *, needed: bool = True
) -> Iterator[tuple[Event, Share]]:
    """Take the cloud's exclusive lock, both on this machine and in the shared state backend.

    Yields the event that Ctrl-C sets and a function that uploads the local state immediately. Read-only commands pass
    `needed=False` to run without the backend. Raises GateRefused if another command holds the lock.
    """
    home.make()
    with hold(home.lock, command), stoppable(note) as stop, shared(home, command, note, stop, needed=needed) as share:
        yield stop, share


def tell_unverified(workspace: Workspace, note: Callable[[Text], None]) -> None:
    """Warn, once per command, about sites whose TLS certificates are not verified."""
    if told := unverified(workspace.entries(workspace.sites)):
        note(told)
