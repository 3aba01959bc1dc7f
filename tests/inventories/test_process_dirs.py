"""A process's private runtime directory is removed however the process ends."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from inventories.process_dirs import clear_orphans, find_calling_process, process_dir_of

KEY_WRITER = """
import os, sys
from pathlib import Path
from inventories.process_dirs import own_process_dir
(own_process_dir(Path(sys.argv[1])) / "a.key").write_text("secret")
print("written", flush=True)
sys.stdin.read()
if sys.argv[2] == "error": raise SystemExit(1)
"""


@pytest.mark.parametrize("end", ["return", "error", "SIGKILL", "SIGTERM", "SIGHUP"])
def test_process_directory_is_removed_soon_after_the_process_ends(tmp_path: Path, end: str) -> None:
    """No later govcloud run is needed to clean up."""
    argv = [sys.executable, "-c", KEY_WRITER, str(tmp_path), end]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        assert process.stdin
        assert process.stdout.readline() == b"written\n"
        assert [key.read_text() for key in tmp_path.glob("of-*/a.key")] == ["secret"]
        if end.startswith("SIG"):
            process.send_signal(signal.Signals[end])
        process.stdin.close()
        process.wait(20)

    until = time.monotonic() + 10
    while list(tmp_path.iterdir()) and time.monotonic() < until:
        time.sleep(0.02)
    assert list(tmp_path.iterdir()) == []


def test_clear_orphans_removes_only_directories_of_dead_processes(tmp_path: Path) -> None:
    """A process that reuses a dead process's pid does not own its directory."""
    mine = process_dir_of(tmp_path, os.getpid())
    recycled = tmp_path / f"of-{os.getpid()}-1"
    with subprocess.Popen(["sleep", "60"]) as other:
        theirs = process_dir_of(tmp_path, other.pid)
        other.kill()
    recycled.mkdir()
    (tmp_path / "run-1").mkdir()

    clear_orphans(tmp_path)

    assert not theirs.exists()
    assert sorted(path.name for path in tmp_path.iterdir()) == sorted([mine.name, "run-1"])


def test_calling_process_of_a_nested_shell_is_the_outer_job() -> None:
    """Ansible runs the inventory script in a shell that exits before Ansible connects to any host."""
    program = "from inventories.process_dirs import find_calling_process; print(find_calling_process())"
    with subprocess.Popen(
        ["sh", "-c", f"sh -c '\"$0\" -c \"{program}\"; :' {sys.executable}; :"],
        stdout=subprocess.PIPE, start_new_session=True, text=True,
    ) as job:  # fmt: skip
        output, _ = job.communicate(timeout=30)

    assert int(output) == job.pid
    assert find_calling_process() != os.getpid()
