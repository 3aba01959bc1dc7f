"""Locks a cloud for a disaster recovery command, which must run even if the state backend is unavailable."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from govcloud.home import StateDirectory
from govcloud.text import Text
from stacks.rollout.locking import hold_local_and_shared_locks
from stacks.store.sharing import hold_shared_state_for_recovery


@contextmanager
def lock_cloud_for_recovery(state_dir: StateDirectory, command: str, note: Callable[[Text], None]) -> Iterator[None]:
    """Lock the cloud on this machine and, if the state backend is usable, in the backend too.

    Raises GateRefused if another command holds the lock.
    """
    with hold_local_and_shared_locks(state_dir, command, note, hold_shared_state_for_recovery):
        yield
