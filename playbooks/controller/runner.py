"""Runs playbooks in a child process with an allow-listed environment and temporary in-memory files."""

import json
import os
import secrets
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from queue import Empty, SimpleQueue
from threading import Event, Thread
from typing import IO, Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from inventories.runtime import write_private
from playbooks.controller.events import AnsibleEvent, RunFinished, TaskStarted, decode_event
from playbooks.controller.leftovers import RUN_FOLDER_PREFIX, RUN_FOLDER_VARIABLE, clean_up_run

PLAYBOOKS_DIR = Path(__file__).resolve().parents[1]
FORKS = 20
STALL_TIMEOUT_S = 900.0
"""Seconds without any Ansible event after which the run is stopped.

Tasks that take longer use the `govcloud_run` action, which reports progress while it waits.
"""
STOP_TIMEOUT_S = 20.0
_INHERITED_VARIABLES = ("HOME", "LANG", "LC_ALL", "TZ", "SSH_AUTH_SOCK", "USER", "KRB5CCNAME", "XDG_RUNTIME_DIR")
"""The environment variables passed on to Ansible; few, because ansible-runner writes its environment to a file."""
_POLL_INTERVAL_S = 0.2
_SSH_ARGUMENTS = "-o ControlMaster=auto -o ControlPersist=600s -o ConnectTimeout=10"
"""One connection per host for the whole run; compression would cost the controller more than it saves."""


@dataclass(frozen=True)
class AnsibleRun:
    """The plays, inventory, secret variables and host limit of one Ansible run.

    Each of `plays` is the path of a playbook, or one play as JSON.
    """

    plays: Sequence[Path | str]
    inventory: Mapping[str, Any]
    secrets: Mapping[str, Any]
    limit: Sequence[str]


def run_plays(run: AnsibleRun, folder: Path, on_event: Callable[[AnsibleEvent], None], stop: Event) -> RunFinished:
    """Run the plays, pass each event to `on_event`, and return the result. `folder` is the cloud's runtime folder.

    Raises OutsideFailed if the child process exits early or sends no event for 15 minutes.
    """
    with _run_folder(run, folder) as run_folder, _child_process(run_folder) as child:
        result = _relay_events(child, run, run_folder, on_event, stop)
    if result is None:
        raise OutsideFailed(
            Text("the process that runs Ansible exited unexpectedly", "执行 Ansible 的进程意外退出"),
            code="ansible-process-died",
            fix=Text("run the command again to resume", "请重新执行命令，将从中断处继续"),
        )
    return result


def child_environment(run_folder: Path, parent_environment: Mapping[str, str]) -> dict[str, str]:
    """Return all environment variables for the child process that runs Ansible."""
    inherited = {name: parent_environment[name] for name in _INHERITED_VARIABLES if name in parent_environment}
    path = os.pathsep.join(
        (str(Path(sys.executable).parent), "/usr/local/bin", "/usr/bin", "/bin", "/usr/sbin", "/sbin")
    )
    if "PATH" in parent_environment:  # for the ProxyCommand of the operator's SSH configuration
        path += os.pathsep + parent_environment["PATH"]
    return {
        "LANG": "C.UTF-8",
        **inherited,
        "PATH": path,
        RUN_FOLDER_VARIABLE: str(run_folder),
        "TMPDIR": str(run_folder),
        "ANSIBLE_CONFIG": str(PLAYBOOKS_DIR / "ansible.cfg"),
        "ANSIBLE_ROLES_PATH": str(PLAYBOOKS_DIR / "roles"),
        "ANSIBLE_HOME": str(run_folder / "ansible"),
        "ANSIBLE_LOCAL_TEMP": str(run_folder / "ansible" / "tmp"),
        "ANSIBLE_SSH_CONTROL_PATH_DIR": str(run_folder / "cp"),
        # ansible-runner disables host key checking unless it is set explicitly.
        "ANSIBLE_HOST_KEY_CHECKING": "True",
        "ANSIBLE_NOCOLOR": "True",
        "PYTHONDONTWRITEBYTECODE": "1",
    }


@contextmanager
def _run_folder(run: AnsibleRun, folder: Path) -> Iterator[Path]:
    """Write the run's files to a private folder. Afterwards, remove it and kill any remaining processes."""
    run_folder = folder / f"{RUN_FOLDER_PREFIX}{os.getpid()}-{secrets.token_hex(4)}"
    # It becomes TMPDIR. multiprocessing avoids one that is too long for Ansible's socket, but miscounts by four bytes.
    if len(os.fsencode(run_folder)) in range(76, 80):
        run_folder = run_folder.with_name(run_folder.name + secrets.token_hex(2))
    run_folder.mkdir(mode=0o700)
    try:
        write_private(run_folder / "inventory.json", json.dumps(run.inventory))
        write_private(run_folder / "secrets.json", json.dumps({**run.secrets, "ansible_ssh_args": _SSH_ARGUMENTS}))
        plays = [json.loads(play) if isinstance(play, str) else {"import_playbook": str(play)} for play in run.plays]
        write_private(run_folder / "plays.yml", json.dumps(plays))
        yield run_folder
    finally:
        clean_up_run(run_folder)


@contextmanager
def _child_process(run_folder: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Start the child in its own session, so that Ctrl-C reaches only this process, which then stops the child."""
    with (run_folder / "stderr").open("wb") as stderr:
        child = subprocess.Popen(
            [sys.executable, "-I", "-m", "playbooks.controller.child"],
            env=child_environment(run_folder, os.environ),
            cwd=run_folder,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=stderr,
            start_new_session=True,
        )
    try:
        yield child
    finally:
        child.kill()
        child.wait(STOP_TIMEOUT_S)
        for stream in (child.stdin, child.stdout):
            if stream:
                stream.close()


def _relay_events(
    child: subprocess.Popen[bytes],
    run: AnsibleRun,
    run_folder: Path,
    on_event: Callable[[AnsibleEvent], None],
    stop: Event,
) -> RunFinished | None:
    """Send the job to the child and relay its events. Return None if it exits without reporting a result."""
    job = {
        "folder": str(run_folder),
        "playbook": str(run_folder / "plays.yml"),
        "inventory": str(run_folder / "inventory.json"),
        "secrets": str(run_folder / "secrets.json"),
        "limit": list(run.limit),
        "forks": FORKS,
    }
    _send_line(child, json.dumps(job))
    lines: SimpleQueue[bytes] = SimpleQueue()
    Thread(target=_read_lines, args=(child.stdout, lines), daemon=True).start()
    last_event_at, stopping, task = time.monotonic(), False, ""
    while True:
        if stop.is_set() and not stopping:
            stopping = True
            _send_line(child, "stop")
        try:
            text = lines.get(timeout=_POLL_INTERVAL_S)
        except Empty:
            idle_seconds = time.monotonic() - last_event_at
            if stopping and idle_seconds > STOP_TIMEOUT_S:
                return RunFinished("canceled", 254)
            if idle_seconds > STALL_TIMEOUT_S:
                raise _stalled_error(task) from None
            continue
        last_event_at = time.monotonic()
        if not text:
            return None
        event = decode_event(text.decode())
        if isinstance(event, RunFinished):
            return event
        if isinstance(event, TaskStarted):
            task = event.task
        on_event(event)


def _read_lines(stream: IO[bytes] | None, lines: SimpleQueue[bytes]) -> None:
    """Put every line of the stream in the queue, followed by an empty one to mark the end."""
    for text in stream or ():
        lines.put(text)
    lines.put(b"")


def _send_line(child: subprocess.Popen[bytes], text: str) -> None:
    if child.stdin:
        try:
            child.stdin.write(text.encode() + b"\n")
            child.stdin.flush()
        except BrokenPipeError:
            return


def _stalled_error(task: str) -> OutsideFailed:
    minutes = int(STALL_TIMEOUT_S // 60)
    return OutsideFailed(
        Text(
            f"Ansible reported no progress for {minutes} minutes and was stopped",
            f"Ansible 已 {minutes} 分钟没有进展，已停止",
        ),
        code="ansible-stalled",
        where=task,
        fix=Text(
            "the task may still be running on its hosts: stop the task on each host, then run the command again",
            "该任务可能仍在主机上运行：请检查并在主机上结束它，然后重试",
        ),
    )
