"""The lock that lets one restore of a service run at a time. A restore test gives it up for a real restore."""

import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Event, Thread, main_thread

from dr_drills.evidence.report.history import RESTORES_FOLDER
from govcloud.errors import Interrupted
from govcloud.home import StateDirectory
from govcloud.interrupts import SIGNALS
from govcloud.locks import hold_cloud_lock, read_lock_holder, try_lock
from govcloud.polling import wait_until
from govcloud.text import Text

TEST_COMMAND = "restore --rehearse"
CHECK_S, TEST_STOP_TIMEOUT_S = 0.2, 120.0


def _locate_locks(home: StateDirectory, name: str) -> tuple[Path, Path]:
    """Return the lock of a service or application, and the one that a real restore holds while it waits for that."""
    (folder := home.folder / RESTORES_FOLDER / name).mkdir(mode=0o700, parents=True, exist_ok=True)
    return folder / "lock", folder / "waiting.lock"


def _is_held(path: Path) -> bool:
    with path.open("a") as file:
        return not try_lock(file.fileno())


@contextmanager
def hold_restore_lock(
    home: StateDirectory, name: str, note: Callable[[Text], None], *, is_test: bool = False
) -> Iterator[None]:
    """Hold the lock, after stopping a restore test unless this is one. Raises GateRefused if it stays taken."""
    lock, waiting = _locate_locks(home, name)
    if not is_test and (holder := read_lock_holder(lock)) and holder.command == TEST_COMMAND and _is_held(lock):
        note(Text(f"stopping the restore test of {name}", f"正在停止 {name} 的恢复测试"))
        with waiting.open("a") as request:
            wait_until(lambda: try_lock(request.fileno()) and not _is_held(lock), TEST_STOP_TIMEOUT_S, CHECK_S)
    with hold_cloud_lock(lock, TEST_COMMAND if is_test else "restore"):
        yield


@contextmanager
def stop_for_real_restore(home: StateDirectory, name: str) -> Iterator[None]:
    """Interrupt the block, as Ctrl-C would, when a real restore waits for the lock. Raises Interrupted."""
    waiting, has_ended, is_stopped = _locate_locks(home, name)[1], Event(), Event()

    def watch() -> None:
        while not has_ended.wait(CHECK_S):
            if _is_held(waiting):
                is_stopped.set()
                # A shell's background job ignores SIGINT.
                number = next((one for one in SIGNALS if callable(signal.getsignal(one))), signal.SIGINT)
                signal.pthread_kill(main_thread().ident or 0, number)
                return

    (watcher := Thread(target=watch, daemon=True)).start()
    try:
        yield
    except KeyboardInterrupt:
        if not is_stopped.is_set():
            raise
        raise build_stopped_error(name) from None
    finally:
        has_ended.set()
        watcher.join()


def build_stopped_error(name: str) -> Interrupted:
    what = Text("the restore test was stopped for a real restore", "恢复测试已因实际恢复而停止")
    fix = Text("repeat the test when that has ended", "请在其结束后重新测试")
    return Interrupted(what, code="interrupted", where=name, fix=fix)
