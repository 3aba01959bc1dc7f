"""Locks a cloud for a recovery, which must run even if another command does or the state backend is unavailable."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from govcloud.home import StateDirectory
from govcloud.locks import hold_cloud_lock, is_holding, read_lock_holder, stop_lock_holder
from govcloud.text import Text
from stacks.rollout.locking import hold_local_and_shared_locks
from stacks.store.sharing import hold_shared_state_for_recovery, seize_shared_state

RECOVER_COMMAND = "govcloud recover"
RECOVERY_COMMANDS = (RECOVER_COMMAND, "govcloud restore")
"""The holders whose lock is never taken over, because they are restoring a service themselves."""


@contextmanager
def lock_cloud_for_recovery(state_dir: StateDirectory, command: str, note: Callable[[Text], None]) -> Iterator[None]:
    """Lock the cloud on this machine and, if the state backend is usable, in the backend too.

    Raises GateRefused if another command holds the lock.
    """
    with hold_local_and_shared_locks(state_dir, command, note, hold_shared_state_for_recovery):
        yield


def take_over_cloud_lock(state_dir: StateDirectory, note: Callable[[Text], None]) -> bool:
    """Stop the command that holds the cloud's lock on any machine. Return False for a recovery, which continues."""

    def may_stop(holder: str) -> bool:
        if is_other := not holder.startswith(RECOVERY_COMMANDS):
            note(Text(f"taking over the cloud's lock, which stops {holder}", f"正在接管该云的锁，将中止 {holder}"))
        return is_other

    if (local := read_lock_holder(state_dir.lock)) and is_holding(state_dir.lock, local):
        if not may_stop(str(local)):
            return False
        stop_lock_holder(state_dir.lock, local)
    with hold_cloud_lock(state_dir.lock, RECOVER_COMMAND):
        return seize_shared_state(state_dir, RECOVER_COMMAND, note, may_stop)
