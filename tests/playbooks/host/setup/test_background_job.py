"""Long host tasks: they live as long as they make progress, and never run beside their repeat."""

import json
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Any

import pytest

from playbooks.controller import runner
from playbooks.controller.events import AnsibleEvent, HostProgress, PlayStarted, TaskOutcome, TaskResult
from playbooks.controller.progress import PlayBoard
from playbooks.controller.runner import AnsibleRun, run_plays
from playbooks.host.setup import background_job

UNTIL_GO = "echo started >>starts; until [ -e go ]; do echo progress: $((n+=1)); sleep 0.1; done; echo finished"


def shell(folder: Path, script: str) -> list[str]:
    """Return the command that runs `script` in `folder`."""
    return ["sh", "-c", f"cd {folder}; {script}"]


def poll(folder: Path, script: str, stall: float = 30, run: str = "") -> dict[str, Any]:
    """Poll the job as the action does, in a process that ends at once."""
    request = {"folder": str(folder / "job"), "argv": shell(folder, script), "stall": stall, "run": run}
    program = f"from playbooks.host.setup import background_job as job; job.POLL_SECONDS = 0.2; print(job.json.dumps(job.answer_request({request!r})))"
    output = subprocess.check_output([sys.executable, "-Bc", program], timeout=60)
    state: dict[str, Any] = json.loads(output)
    return state


def finish(folder: Path, script: str, stall: float = 30, run: str = "") -> dict[str, Any]:
    """Poll the job until it has ended."""
    while (state := poll(folder, script, stall, run))["running"]:
        run = state["run"]
    return state


def is_alive(pid: int) -> bool:
    """Return whether a process exists and is not a zombie."""
    try:
        return Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").split()[2] != "Z"
    except OSError:
        return False


def test_job_returns_output_without_progress_lines(tmp_path: Path) -> None:
    """The result is that of a plain command, even if a child keeps the pipes and the lock's descriptor."""
    state = finish(tmp_path, "sleep 30 & echo $! >pid; echo a; echo progress: 1; echo why >&2; printf b; exit 3")
    daemon = int((tmp_path / "pid").read_text())
    assert is_alive(daemon)
    os.kill(daemon, signal.SIGKILL)
    assert (state["rc"], state["stdout"], state["stderr"], state["progress"]) == (3, "a\nb", "why\n", "1")


@pytest.mark.parametrize("trap", ["", "trap '' TERM;"])
def test_job_that_repeats_itself_is_ended_with_its_children(tmp_path: Path, trap: str) -> None:
    """The same line again is not progress, and ignoring SIGTERM does not help."""
    state = finish(tmp_path, f"{trap} sleep 60 & echo $! >pid; while :; do echo progress: 7; sleep 0.1; done", 0.5)
    assert (state["stalled"], state["rc"], state["progress"]) == (True, background_job.STALLED, "7")
    time.sleep(0.2)
    assert not is_alive(int((tmp_path / "pid").read_text()))


def test_job_that_is_running_is_not_started_again(tmp_path: Path) -> None:
    """The same command attaches, another one is not started, and it is started once the job has ended."""
    first, repeat, other = (poll(tmp_path, script) for script in (UNTIL_GO, UNTIL_GO, "touch other"))
    (tmp_path / "go").touch()
    assert [(state["started"], state["ours"]) for state in (first, repeat, other)] == [
        (True, True),
        (False, True),
        (False, False),
    ]
    assert finish(tmp_path, UNTIL_GO, run=repeat["run"])["stdout"] == "finished\n"
    assert (tmp_path / "starts").read_text() == "started\n"
    assert not (tmp_path / "other").exists()
    assert finish(tmp_path, "touch other")["rc"] == 0
    assert (tmp_path / "other").exists()


def test_job_whose_supervisor_was_killed_is_still_noticed(tmp_path: Path) -> None:
    """The command holds the lock too, and its end without a result is not a success."""
    script = "echo $PPID >new; mv new supervisor; until [ -e go ]; do sleep 0.1; done"
    while not (tmp_path / "supervisor").exists():
        poll(tmp_path, script)
    os.kill(int((tmp_path / "supervisor").read_text()), signal.SIGKILL)
    repeat = poll(tmp_path, script)
    (tmp_path / "go").touch()
    assert (repeat["running"], repeat["started"]) == (True, False)
    assert "rc" not in finish(tmp_path, script, run=repeat["run"])


@pytest.mark.slow
def test_run_with_a_progressing_job_outlives_the_silence_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Through Ansible: progress arrives while the task runs, and a job without progress fails its task."""
    limit, heard = 12.0, list[AnsibleEvent]()
    began: list[float] = []

    def hear(event: AnsibleEvent) -> None:
        heard.append(event)
        if isinstance(event, HostProgress):
            monkeypatch.setattr(runner, "STALL_TIMEOUT_S", limit)  # only now, as Ansible may be slow to start
            began.append(time.monotonic())
            if began[-1] - began[0] > limit:
                (tmp_path / "go").touch()

    tasks = [
        {"name": "Long", "govcloud_run": {"argv": shell(tmp_path, UNTIL_GO), "job": "copy", "stall": 5}},
        {"name": "Stuck", "govcloud_run": {"argv": ["sleep", "60"], "job": "copy", "stall": 0.5}},
    ]
    inventory = {"all": {"hosts": {"a-1": {"ansible_connection": "local", "govcloud_jobs": str(tmp_path)}}}}
    run = AnsibleRun([json.dumps({"hosts": "all", "tasks": tasks})], inventory, {}, ["a-1"])
    try:
        run_plays(run, tmp_path, hear, threading.Event())
    finally:
        (tmp_path / "go").touch()

    outcomes = {event.task: event.outcome for event in heard if isinstance(event, TaskResult)}
    assert outcomes == {"Long": TaskOutcome.CHANGED, "Stuck": TaskOutcome.FAILED}
    counts = [int(event.text) for event in heard if isinstance(event, HostProgress) and event.text.isdigit()]
    assert len(set(counts)) >= 3


def test_board_keeps_the_latest_progress_until_the_task_ends() -> None:
    """Each host has one report, which goes when its task ends."""
    board = PlayBoard([("Disk", 2)], ["a", "b"])
    for event in (PlayStarted("Disk"), HostProgress("a", "1"), HostProgress("b", "1"), HostProgress("a", "2")):
        board.handle_event(event)
    assert board.plays()[0].progress == (HostProgress("a", "2"), HostProgress("b", "1"))
    board.handle_event(TaskResult("a", "Move", TaskOutcome.OK))
    assert board.plays()[0].progress == (HostProgress("b", "1"),)
