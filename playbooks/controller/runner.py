"""Runs playbooks in a child process with an allow-listed environment and temporary in-memory files."""

from __future__ import annotations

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
from threading import Event as Flag
from threading import Thread
from typing import IO, Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from inventories.runtime import write_private
from playbooks.controller.events import Event, RunEnded, TaskBegan, parse
from playbooks.controller.leftovers import MARK, PREFIX, clear

HOME = Path(__file__).resolve().parents[1]
FORKS = 20
STALL_SECONDS = 900.0
"""A run with no event for this long is stopped. Longer tasks run as `govcloud_run` jobs, which report progress."""
STOP_SECONDS = 20.0
_LENT = ("HOME", "LANG", "LC_ALL", "TZ", "SSH_AUTH_SOCK")
"""The only variables that the child inherits, because ansible-runner writes its whole environment to a file."""
_TICK = 0.2


@dataclass(frozen=True)
class Run:
    """The plays, inventory, secret variables and host limit of one Ansible run.

    Each of `plays` is the path of a playbook, or one play as JSON.
    """

    plays: Sequence[Path | str]
    inventory: Mapping[str, Any]
    secrets: Mapping[str, Any]
    limit: Sequence[str]


def run_plays(run: Run, folder: Path, hear: Callable[[Event], None], stop: Flag) -> RunEnded:
    """Run the plays, pass each event to `on_event`, and return the result. `folder` is the cloud's runtime folder.

    Raises OutsideFailed if the child process exits early or sends no event for 15 minutes.
    """
    with _laid_out(run, folder) as place, _started(place) as child:
        ended = _listen(child, run, place, hear, stop)
    if ended is None:
        raise OutsideFailed(
            Text("the process that runs Ansible exited unexpectedly", "执行 Ansible 的进程意外退出"),
            code="ansible-process-died",
            fix=Text("run the command again to resume", "请重新执行命令，将从中断处继续"),
        )
    return ended


def environment(place: Path, ours: Mapping[str, str]) -> dict[str, str]:
    """Return the complete environment of the child process."""
    lent = {name: ours[name] for name in _LENT if name in ours}
    path = os.pathsep.join(
        (str(Path(sys.executable).parent), "/usr/local/bin", "/usr/bin", "/bin", "/usr/sbin", "/sbin")
    )
    return {
        "LANG": "C.UTF-8",
        **lent,
        "PATH": path,
        MARK: str(place),
        "TMPDIR": str(place),
        "ANSIBLE_CONFIG": str(HOME / "ansible.cfg"),
        "ANSIBLE_ROLES_PATH": str(HOME / "roles"),
        "ANSIBLE_HOME": str(place / "ansible"),
        "ANSIBLE_LOCAL_TEMP": str(place / "ansible" / "tmp"),
        "ANSIBLE_SSH_CONTROL_PATH_DIR": str(place / "cp"),
        # One connection per host for the whole run; compression would cost the controller more than it saves.
        "ANSIBLE_SSH_ARGS": "-o ControlMaster=auto -o ControlPersist=600s -o ConnectTimeout=10",
        # ansible-runner disables host key checking unless it is set explicitly.
        "ANSIBLE_HOST_KEY_CHECKING": "True",
        "ANSIBLE_NOCOLOR": "True",
        "PYTHONDONTWRITEBYTECODE": "1",
    }


@contextmanager
def _laid_out(run: Run, folder: Path) -> Iterator[Path]:
    """Write the run's files to a private folder. Afterwards, remove it and kill any remaining processes."""
    place = folder / f"{PREFIX}{os.getpid()}-{secrets.token_hex(4)}"
    place.mkdir(mode=0o700)
    try:
        write_private(place / "inventory.json", json.dumps(run.inventory))
        write_private(place / "secrets.json", json.dumps(run.secrets))
        plays = [json.loads(play) if isinstance(play, str) else {"import_playbook": str(play)} for play in run.plays]
        write_private(place / "plays.yml", json.dumps(plays))
        yield place
    finally:
        clear(place)


@contextmanager
def _started(place: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Start the child in its own session, so that Ctrl-C reaches only this process, which then stops the child."""
    with (place / "stderr").open("wb") as stderr:
        child = subprocess.Popen(
            [sys.executable, "-I", "-m", "playbooks.controller.child"],
            env=environment(place, os.environ),
            cwd=place,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=stderr,
            start_new_session=True,
        )
    try:
        yield child
    finally:
        child.kill()
        child.wait(STOP_SECONDS)
        for stream in (child.stdin, child.stdout):
            if stream:
                stream.close()


def _listen(
    child: subprocess.Popen[bytes], run: Run, place: Path, hear: Callable[[Event], None], stop: Flag
) -> RunEnded | None:
    """Send the job to the child and relay its events. Return None if it exits without reporting a result."""
    job = {
        "folder": str(place),
        "playbook": str(place / "plays.yml"),
        "inventory": str(place / "inventory.json"),
        "secrets": str(place / "secrets.json"),
        "limit": list(run.limit),
        "forks": FORKS,
    }
    _tell(child, json.dumps(job))
    lines: SimpleQueue[bytes] = SimpleQueue()
    Thread(target=_pump, args=(child.stdout, lines), daemon=True).start()
    heard, stopping, task = time.monotonic(), False, ""
    while True:
        if stop.is_set() and not stopping:
            stopping = True
            _tell(child, "stop")
        try:
            text = lines.get(timeout=_TICK)
        except Empty:
            silent = time.monotonic() - heard
            if stopping and silent > STOP_SECONDS:
                return RunEnded("canceled", 254)
            if silent > STALL_SECONDS:
                raise _stalled(task) from None
            continue
        heard = time.monotonic()
        if not text:
            return None
        event = parse(text.decode())
        if isinstance(event, RunEnded):
            return event
        if isinstance(event, TaskBegan):
            task = event.task
        hear(event)


def _pump(stream: IO[bytes] | None, lines: SimpleQueue[bytes]) -> None:
    """Put every line of the stream in the queue, followed by an empty one to mark the end."""
    for text in stream or ():
        lines.put(text)
    lines.put(b"")


def _tell(child: subprocess.Popen[bytes], text: str) -> None:
    if child.stdin:
        try:
            child.stdin.write(text.encode() + b"\n")
            child.stdin.flush()
        except BrokenPipeError:
            return


def _stalled(task: str) -> OutsideFailed:
    minutes = int(STALL_SECONDS // 60)
    return OutsideFailed(
        Text(
            f"Ansible reported no progress for {minutes} minutes and was stopped",
            f"Ansible 已 {minutes} 分钟没有进展，已停止",
        ),
        code="ansible-stalled",
        where=task,
        fix=Text(
            "the task may still be running on its hosts: check them and end it there, then run the command again",
            "该任务可能仍在主机上运行：请检查并在主机上结束它，然后重试",
        ),
    )
