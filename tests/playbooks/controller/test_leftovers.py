"""Cleaning up after a run removes its processes and files."""

import os
import subprocess
import sys
from pathlib import Path

from playbooks.controller.leftovers import RUN_FOLDER_VARIABLE, clean_up_run, clear_leftovers, find_run_processes

SLEEP = (sys.executable, "-c", "import time; time.sleep(60)")


def sleeper(run: Path | None, *words: str) -> subprocess.Popen[bytes]:
    """Start a process with the mark of a run, or without."""
    mark = {RUN_FOLDER_VARIABLE: str(run)} if run else {}
    return subprocess.Popen([*SLEEP, *words], env={"PATH": os.environ["PATH"], **mark})


def test_clear_ends_marked_processes_and_no_other(tmp_path: Path) -> None:
    """Unmarked processes and those of other runs keep running."""
    mine, theirs = tmp_path / "run-1", tmp_path / "run-2"
    mine.mkdir()
    (mine / "secrets.json").write_text("x")
    started = [sleeper(mine), sleeper(None, f"{mine}/cp/socket"), sleeper(theirs), sleeper(None)]
    try:
        clean_up_run(mine)

        assert [process.wait(5) for process in started[:2]] == [-9, -9]
        assert [process.poll() for process in started[2:]] == [None, None]
        assert not mine.exists()
    finally:
        for process in started:
            process.kill()
            process.wait(5)


def test_cleanup_removes_run_folders_and_keeps_keys(tmp_path: Path) -> None:
    """Only run folders are removed."""
    (tmp_path / "run-1").mkdir()
    (tmp_path / "east.data.key").write_text("key")

    clear_leftovers(tmp_path)

    assert [path.name for path in tmp_path.iterdir()] == ["east.data.key"]


def test_marked_processes_exclude_this_process(tmp_path: Path) -> None:
    """The cleanup must not kill itself."""
    assert os.getpid() not in find_run_processes(tmp_path)
