"""Starting the lab's daemons: only once, ready on return, and with an error if they fail."""

import os
import signal
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed
from lab import daemons
from lab.openstack.install import PYTHON
from lab.processes import command_line, lock_holder

pytestmark = pytest.mark.skipif(not PYTHON.exists(), reason="the lab's processes run on Debian's Python")

SERVES = """
import sys, time
from pathlib import Path
from lab.daemons import daemonize, hold_lock, signal_ready
daemonize()
hold_lock(Path(sys.argv[1]).with_suffix(".lock"))
signal_ready()
time.sleep(60)
"""
FAILS = "raise SystemExit('no such wire')\n"


def spec(folder: Path, monkeypatch: pytest.MonkeyPatch, program: str) -> Path:
    """Write the program where the next process finds it as `trial`; return the file that it is told of."""
    (folder / "trial.py").write_text(program)
    (folder / "lab").symlink_to(daemons.TREE / "lab")
    (folder / "govcloud").symlink_to(daemons.TREE / "govcloud")
    monkeypatch.setattr(daemons, "TREE", folder)
    return folder / "trial.json"


def test_started_daemon_is_ready_titled_and_detached(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It holds its lock on return and has the lab's process title; a second start does nothing."""
    path = spec(tmp_path, monkeypatch, SERVES)
    lock = path.with_suffix(".lock")
    assert daemons.start_daemon("trial", path, lock, tmp_path / "log")
    pid = lock_holder(lock)
    assert pid is not None
    try:
        assert command_line(pid).startswith("govlab ")
        assert os.getsid(pid) != os.getsid(0)
        assert not daemons.start_daemon("trial", path, lock, tmp_path / "log")
        assert lock_holder(lock) == pid
    finally:
        os.kill(pid, signal.SIGKILL)


def test_failed_daemon_is_reported_with_its_log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The daemon's output is in the log that the error names."""
    path = spec(tmp_path, monkeypatch, FAILS)
    with pytest.raises(OutsideFailed) as told:
        daemons.start_daemon("trial", path, path.with_suffix(".lock"), tmp_path / "log")

    assert str(tmp_path / "log") in told.value.fix.en
    assert "no such wire" in (tmp_path / "log").read_text()
