"""What a process lays in memory goes with it, however it ends."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from inventories.process_dirs import clear_orphans, find_calling_process, process_dir_of

LAYING = """
import os, sys
from pathlib import Path
from inventories.process_dirs import own_folder
(own_folder(Path(sys.argv[1])) / "a.key").write_text("secret")
print("laid", flush=True)
sys.stdin.read()
if sys.argv[2] == "error": raise SystemExit(1)
"""


@pytest.mark.parametrize("end", ["return", "error", "SIGKILL", "SIGTERM", "SIGHUP"])
def test_own_folder_is_gone_soon_after_its_process(tmp_path: Path, end: str) -> None:
    """No later run is needed for it."""
    words = [sys.executable, "-c", LAYING, str(tmp_path), end]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        assert process.stdin
        assert process.stdout.readline() == b"laid\n"
        assert [key.read_text() for key in tmp_path.glob("of-*/a.key")] == ["secret"]
        if end.startswith("SIG"):
            process.send_signal(signal.Signals[end])
        process.stdin.close()
        process.wait(20)

    until = time.monotonic() + 10
    while list(tmp_path.iterdir()) and time.monotonic() < until:
        time.sleep(0.02)
    assert list(tmp_path.iterdir()) == []


def test_clear_orphans_removes_what_the_dead_left_and_spares_the_living(tmp_path: Path) -> None:
    """A process that was given the number of a dead one owns nothing of his."""
    mine = process_dir_of(tmp_path, os.getpid())
    recycled = tmp_path / f"of-{os.getpid()}-1"
    with subprocess.Popen(["sleep", "60"]) as other:
        theirs = process_dir_of(tmp_path, other.pid)
        other.kill()
    recycled.mkdir()
    (tmp_path / "east.data.key").write_text("of an earlier version")
    (tmp_path / "run-1").mkdir()

    clear_orphans(tmp_path)

    assert not theirs.exists()
    assert sorted(path.name for path in tmp_path.iterdir()) == sorted([mine.name, "run-1"])


def test_asker_of_a_command_in_a_script_is_the_job_that_goes_on() -> None:
    """Ansible asks through a shell that is over before it enters the first host."""
    program = "from inventories.process_dirs import asker; print(asker())"
    with subprocess.Popen(
        ["sh", "-c", f"sh -c '\"$0\" -c \"{program}\"; :' {sys.executable}; :"],
        stdout=subprocess.PIPE, start_new_session=True, text=True,
    ) as job:  # fmt: skip
        said, _ = job.communicate(timeout=30)

    assert int(said) == job.pid
    assert find_calling_process() != os.getpid()
