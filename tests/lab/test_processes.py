"""Finding processes and lock holders through the kernel."""

import fcntl
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import IO

import pytest

from govcloud.errors import GateRefused
from lab.locks import file_lock
from lab.processes import command_line, find_lab_processes, is_alive, kill_processes, lock_holder

HOLD = "import fcntl,sys,time; f=open(sys.argv[1],'a'); fcntl.lockf(f, fcntl.LOCK_EX); print('held', flush=True); time.sleep(60)"


@pytest.fixture
def keeper(tmp_path: Path) -> Iterator[subprocess.Popen[str]]:
    """A process that keeps a lock on tmp_path/lock."""
    command = [sys.executable, "-c", HOLD, str(tmp_path / "lock")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        assert process.stdout.readline() == "held\n"
        yield process
        process.kill()


def test_unlocked_file_has_no_holder(tmp_path: Path) -> None:
    """Neither a missing nor an unlocked file has a holder."""
    (tmp_path / "free").touch()

    assert lock_holder(tmp_path / "free") is None
    assert lock_holder(tmp_path / "missing") is None


def test_locked_file_reports_its_holder(tmp_path: Path, keeper: subprocess.Popen[str]) -> None:
    """The kernel reports the process that holds the lock."""
    assert lock_holder(tmp_path / "lock") == keeper.pid


def test_killed_process_holds_no_lock(tmp_path: Path, keeper: subprocess.Popen[str]) -> None:
    """The kill returns only after the lock is released."""
    kill_processes({keeper.pid})

    assert not is_alive(keeper.pid)
    assert lock_holder(tmp_path / "lock") is None


def test_held_lock_is_refused_with_the_holders_pid(tmp_path: Path, keeper: subprocess.Popen[str]) -> None:
    """The error names the process that holds the lock."""
    with pytest.raises(GateRefused, match=f"pid {keeper.pid}"), file_lock(tmp_path / "lock"):
        pass


def test_lock_file_deleted_by_its_holder_is_recreated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A lock on a deleted file would exclude no other process."""
    path, lockf = tmp_path / "lock", fcntl.lockf
    asked: list[int] = []

    def deleted_meanwhile(file: IO[bytes], operation: int) -> None:
        asked.append(operation)
        if len(asked) == 1:
            path.unlink()
        lockf(file, operation)

    monkeypatch.setattr(fcntl, "lockf", deleted_meanwhile)
    with file_lock(path, seconds=5.0):
        assert path.exists()
    assert len(asked) == 2


def test_command_line_waits_for_exec_to_finish() -> None:
    """The kernel can show an empty command line for a child that has just been started."""
    for _ in range(40):
        with subprocess.Popen(["govlab nova", "60"], executable="/bin/sleep") as process:
            words = command_line(process.pid)
            process.kill()
        assert words == "govlab nova 60 "


def test_command_line_of_a_zombie_is_empty_immediately() -> None:
    """No time is spent waiting for a process that has already exited."""
    with subprocess.Popen(["/bin/true"], stdout=subprocess.PIPE) as process:
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        began = time.monotonic()
        assert command_line(process.pid) == ""
    assert time.monotonic() - began < 0.5


def test_lab_processes_exclude_unrelated_ones(tmp_path: Path) -> None:
    """A shell or editor with a lab file open does not belong to the lab, but a lab service does."""
    stranger = [sys.executable, "-c", "import time; time.sleep(60)", f"{tmp_path}/log"]
    service = ["govlab nova", *stranger[1:]]
    with subprocess.Popen(stranger) as one, subprocess.Popen(service, executable=sys.executable) as two:
        try:
            assert find_lab_processes([tmp_path]) == {two.pid}
        finally:
            one.kill()
            two.kill()
    assert os.getpid() not in find_lab_processes([tmp_path])


SIT = "import os,sys,time; os.chroot(sys.argv[1]); print('sitting', flush=True); time.sleep(60)"


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its root directory")
@pytest.mark.parametrize(("root", "ours"), [("/", True), ("/tmp", False)])
def test_lab_processes_exclude_those_under_another_root(tmp_path: Path, root: str, *, ours: bool) -> None:
    """The same path in a container is another lab, which `lab down` must leave alone."""
    words = [f"govlab nova {tmp_path}/", "-c", SIT, root]
    with subprocess.Popen(words, executable=sys.executable, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        assert process.stdout.readline() == "sitting\n"
        found = find_lab_processes([tmp_path])
        process.kill()

    assert (process.pid in found) is ours
