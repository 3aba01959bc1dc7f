"""The child process that runs Ansible gets a minimal environment and leaves nothing behind."""

import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from inventories.ansible import mark_unsafe
from playbooks.controller.events import AnsibleEvent, PlayStarted, RunFinished, TaskOutcome, TaskResult
from playbooks.controller.leftovers import RUN_FOLDER_VARIABLE, find_run_processes
from playbooks.controller.runner import AnsibleRun, child_environment, run_plays
from tests.files import find_files
from tests.inventories.recorded import ROOT

CANARY = "canary-7f3a-never-to-be-seen"
SECRETS = mark_unsafe({"patroni_passwords": {"superuser": CANARY}})
INVENTORY: dict[str, Any] = {
    "all": {
        "hosts": {
            name: mark_unsafe({"ansible_connection": "local", "ansible_python_interpreter": sys.executable})
            for name in ("a-1", "b-1")
        },
        "children": {"runs_a": {"hosts": {"a-1": {}}}},
    }
}
HEAD = "- name: Try\n  hosts: all\n  gather_facts: false\n  tasks:\n"
PUTS_SECRET = """\
    - name: Put a secret
      govcloud_host:
        files:
          - path: "{{ lookup('env', 'TMPDIR') }}/../used-{{ inventory_hostname }}"
            content: "{{ patroni_passwords.superuser }}"
    - name: Put it where there is no room
      govcloud_host:
        files: [{path: /dev/full/a, content: "{{ patroni_passwords.superuser }}"}]
"""
FAILS = """\
    - name: Fail on one
      ansible.builtin.fail: {msg: no room}
      when: inventory_hostname == 'b-1'
"""
HIDDEN_CHANGES = """\
    - name: Change each time
      ansible.builtin.command: "true"
      no_log: true
    - name: Change each time in a loop
      ansible.builtin.command: "true"
      loop: [one, two]
      no_log: true
    - name: Change nothing
      ansible.builtin.command: "true"
      changed_when: false
      no_log: true
"""
SLEEPS = """\
    - name: Sleep
      ansible.builtin.command: sleep 60
"""

pytestmark = pytest.mark.slow


def write_playbook(folder: Path, tasks: str) -> Path:
    path = folder / "try.yml"
    path.write_text(HEAD + tasks, encoding="utf-8")
    return path


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    made = tmp_path / "runtime"
    made.mkdir(mode=0o700)
    return made


def run(folder: Path, play: Path | str, heard: list[AnsibleEvent], stop: threading.Event | None = None) -> RunFinished:
    return run_plays(
        AnsibleRun([play], INVENTORY, SECRETS, ["a-1", "b-1"]), folder, heard.append, stop or threading.Event()
    )


def test_run_plays_reports_plays_tasks_and_hosts(tmp_path: Path, folder: Path) -> None:
    """One host fails, with its reason; the other is done."""
    heard: list[AnsibleEvent] = []
    ended = run(folder, write_playbook(tmp_path, FAILS), heard)

    assert (ended.status, ended.code) == ("failed", 2)
    assert PlayStarted("Try") in heard
    assert TaskResult("b-1", "Fail on one", TaskOutcome.FAILED, "no room") in heard
    assert TaskResult("a-1", "Fail on one", TaskOutcome.SKIPPED) in heard


def test_run_plays_takes_a_play_without_a_file(folder: Path) -> None:
    """It finds the actions that lie beside the playbooks."""
    heard: list[AnsibleEvent] = []
    run(folder, '{"hosts": "runs_a", "tasks": [{"name": "Do", "govcloud_run": {"argv": ["true"]}}]}', heard)

    assert TaskResult("a-1", "Do", TaskOutcome.CHANGED) in heard


def test_run_plays_reports_changes_of_a_hidden_task(tmp_path: Path, folder: Path) -> None:
    """The change count is also right for roles that hide what they write."""
    heard: list[AnsibleEvent] = []
    ended = run(folder, write_playbook(tmp_path, HIDDEN_CHANGES), heard)
    of_a = {event.task: event.outcome for event in heard if isinstance(event, TaskResult) and event.host == "a-1"}

    assert ended.code == 0, ended
    assert of_a == {
        "Change each time": TaskOutcome.CHANGED,
        "Change each time in a loop": TaskOutcome.CHANGED,
        "Change nothing": TaskOutcome.OK,
    }


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, as on a host")
def test_run_plays_gives_secrets_to_tasks_and_shows_them_nowhere(tmp_path: Path, folder: Path) -> None:
    """The secret reaches the task and appears in no event, argument, environment or other file."""
    seen: list[str] = []
    heard: list[AnsibleEvent] = []

    def hear(event: AnsibleEvent) -> None:
        heard.append(event)
        seen.extend(leaks(folder))

    run_plays(
        AnsibleRun([write_playbook(tmp_path, PUTS_SECRET)], INVENTORY, SECRETS, ["a-1"]),
        folder,
        hear,
        threading.Event(),
    )

    assert (folder / "used-a-1").read_text(encoding="utf-8") == CANARY
    assert TaskResult("a-1", "Put it where there is no room", TaskOutcome.FAILED, "/dev/full: File exists") in heard
    assert CANARY not in repr(heard)
    assert set(seen) <= {"secrets.json"}
    assert [path.name for path in folder.iterdir()] == ["used-a-1"]


def test_leak_search_finds_a_planted_canary(tmp_path: Path) -> None:
    """Negative control: a canary in an argument and in a file is found."""
    (tmp_path / "run-1").mkdir()
    (tmp_path / "run-1" / "artifact").write_text(CANARY)
    leaky = subprocess.Popen(
        [sys.executable, "-c", "import time; print(flush=True); time.sleep(30)", CANARY], stdout=subprocess.PIPE
    )
    try:
        # /proc shows no arguments for a moment around execve, where Popen has already returned.
        assert leaky.stdout
        assert leaky.stdout.readline() == b"\n"
        assert leaks(tmp_path) == ["artifact", f"process {leaky.pid}"]
    finally:
        leaky.kill()
        leaky.communicate(timeout=5)


def test_run_plays_passes_no_user_variables_to_the_child(
    tmp_path: Path, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """ansible-runner would write them to a file."""
    monkeypatch.setenv("OS_PASSWORD", CANARY)
    tasks = "    - name: Look\n      ansible.builtin.debug: {msg: \"{{ lookup('env', 'OS_PASSWORD') | length }}\"}\n"
    failing = tasks + "      failed_when: lookup('env', 'OS_PASSWORD') | length > 0\n"

    assert run(folder, write_playbook(tmp_path, failing), []).code == 0


def test_child_environment_enables_host_key_checking(tmp_path: Path) -> None:
    """ansible-runner switches checking off unless it is told otherwise."""
    found = child_environment(tmp_path, {"HOME": "/root", "OS_PASSWORD": "x", "PYTHONPATH": "/x", "ANSIBLE_FORKS": "1"})

    assert found["ANSIBLE_HOST_KEY_CHECKING"] == "True"
    assert not {"OS_PASSWORD", "PYTHONPATH", "ANSIBLE_FORKS"} & set(found)


def test_run_plays_when_stopped_ends_every_process(tmp_path: Path, folder: Path) -> None:
    """The running task and its workers are ended."""
    stop, heard = threading.Event(), list[AnsibleEvent]()
    threading.Timer(6, stop.set).start()
    began = time.monotonic()

    ended = run(folder, write_playbook(tmp_path, SLEEPS), heard, stop)

    assert ended.status == "canceled"
    assert time.monotonic() - began < 40
    assert list(folder.iterdir()) == []


@pytest.fixture
def killed(tmp_path: Path, folder: Path) -> Iterator[subprocess.Popen[str]]:
    """Start a run in a process of its own, to be killed while it sleeps."""
    text = f"""
import json, sys, threading
from pathlib import Path
from playbooks.controller.runner import AnsibleRun, run_plays
inventory, secrets = json.loads(sys.stdin.readline()), json.loads(sys.stdin.readline())
run_plays(AnsibleRun([Path({str(write_playbook(tmp_path, SLEEPS))!r})], inventory, secrets, ["a-1"]), Path({str(folder)!r}),
          lambda event: print(type(event).__name__, flush=True), threading.Event())
"""
    process = subprocess.Popen(
        [sys.executable, "-c", text], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=ROOT
    )
    assert process.stdin
    process.stdin.write(f"{json.dumps(INVENTORY)}\n{json.dumps(SECRETS)}\n")
    process.stdin.flush()
    yield process
    process.kill()
    process.communicate(timeout=5)


def test_run_plays_killed_leaves_no_process_and_no_secret(killed: subprocess.Popen[str], folder: Path) -> None:
    """After kill -9 of the command the child clears up within some seconds."""
    assert killed.stdout
    while "TaskStarted" not in killed.stdout.readline():
        assert killed.poll() is None
    time.sleep(2)
    (run_folder,) = folder.iterdir()
    assert list(find_run_processes(run_folder))
    os.kill(killed.pid, signal.SIGKILL)

    until = time.monotonic() + 30
    while (run_folder.exists() or list(find_run_processes(run_folder))) and time.monotonic() < until:
        time.sleep(0.2)
    assert not run_folder.exists()
    assert not list(find_run_processes(run_folder))


def leaks(folder: Path) -> list[str]:
    """Return the names of files below a folder's runs, and of processes, that show the canary."""
    needle = CANARY.encode()
    files = [path for run in folder.glob("run-*") for path in find_files(run)]
    found = [path.name for path in files if needle in content(path)]
    for process in Path("/proc").iterdir():
        if process.name.isdigit() and process.name != str(os.getpid()):
            shown = content(process / "cmdline") + content(process / "environ")
            if needle in shown:
                found.append(f"process {process.name}")
    return found


def content(path: Path) -> bytes:
    """Return the content of a file, or nothing if it no longer exists."""
    try:
        return path.read_bytes()
    except OSError:
        return b""


def test_mark_is_in_the_environment_of_every_process_of_a_run(tmp_path: Path) -> None:
    """That is how the next run finds them."""
    assert child_environment(tmp_path, {})[RUN_FOLDER_VARIABLE] == str(tmp_path)
