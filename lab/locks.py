"""Advisory locks that the kernel frees when their holder dies."""

import contextlib
import fcntl
import os
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from govcloud.errors import GateRefused
from govcloud.polling import poll
from govcloud.text import Text
from lab.processes import lock_holder


@contextlib.contextmanager
def file_lock(path: Path, seconds: float = 0.0) -> Iterator[None]:
    """Hold a file lock during the block; raise GateRefused if it cannot be acquired within `seconds`.

    The holder may delete the file; a waiting process then locks the newly created one.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    for _ in poll(seconds, 0.1):
        with path.open("a+b") as file:
            if _try_lock(file, path):
                yield
                return
    raise _lock_held_error(path)


def _try_lock(file: BinaryIO, path: Path) -> bool:
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return os.path.samestat(os.fstat(file.fileno()), path.stat())
    except OSError:
        return False


def _lock_held_error(path: Path) -> GateRefused:
    pid = lock_holder(path)
    return GateRefused(
        Text(f"another process (pid {pid}) holds this lab lock", f"另一个进程（pid {pid}）持有该实验环境锁"),
        code="lab-lock-held",
        where=str(path),
        fix=Text("wait for that process to finish, then try again", "请等该进程结束后重试"),
    )
