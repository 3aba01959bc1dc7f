"""What every command begins with that plans or changes what a cloud has."""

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
    """Keep others from a cloud while `command` works on what its clouds have; yields what Ctrl-C sets."""
    tell_unverified(workspace, note)
    with alone(workspace.home, command, note, needed=needed) as (stop, _):
        set_aside(workspace, note)
        yield stop


@contextmanager
def alone(
    home: Home, command: str, note: Callable[[Text], None], *, needed: bool = True
) -> Iterator[tuple[Event, Share]]:
    """Be the only command at work on a cloud, on this machine and in the store that it is shared in.

    Yields what Ctrl-C sets, and what gives the store at once what is here. A command that only reads has not `needed`
    the store. Raises GateRefused while another one is at work.
    """
    home.make()
    with hold(home.lock, command), stoppable(note) as stop, shared(home, command, note, stop, needed=needed) as share:
        yield stop, share


def tell_unverified(workspace: Workspace, note: Callable[[Text], None]) -> None:
    """Say aloud, once for a command, whose certificates nobody checks."""
    if told := unverified(workspace.entries(workspace.sites)):
        note(told)
