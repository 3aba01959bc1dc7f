"""Runs a long command on a host as a named job: detached, one at a time, and for as long as it makes progress.

The action `govcloud_run` sends this program to the host for every poll. A command makes progress by printing a line
`progress: TEXT` that differs from its previous one.
"""

from __future__ import annotations

import fcntl
import json
import os
import selectors
import signal
import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from playbooks.host.files import read_json, replace_text

PROGRESS_PREFIX = b"progress: "
MAX_OUTPUT_BYTES = 1 << 20
MAX_PROGRESS_CHARS = 200
POLL_SECONDS = 5.0
TICK_SECONDS = 0.05
STOP_SECONDS = 300.0
"""The longest wait between SIGTERM and SIGKILL, in which a stalled command can restart the services that it stopped."""
STALLED, NOT_STARTED = 124, 127


@dataclass(frozen=True)
class JobRequest:
    """A request to run a command as a background job on this host.

    `folder` holds the job's state and locks. `stall` is the number of seconds allowed without progress. `run` is the id
    of the execution that the caller is already polling, if any.
    """

    folder: Path
    argv: list[str]
    stall: float
    run: str = ""


def poll_job(request: JobRequest) -> dict[str, Any]:
    """Start the background job unless it is running, wait up to five seconds for it to finish, and return its state.

    In the state, `started` says that this call started the command and `ours` that the job runs the requested one.
    """
    request.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    with (request.folder / "start.lock").open("a") as starting, (request.folder / "run.lock").open("a") as running:
        fcntl.flock(starting, fcntl.LOCK_EX)
        started = not request.run and try_lock(running)
        if started:
            start_supervisor(request, starting, running)
    until = time.monotonic() + POLL_SECONDS
    while (active := is_running(request.folder)) and time.monotonic() < until:
        time.sleep(TICK_SECONDS)
    state: dict[str, Any] = read_json(request.folder / "state.json", {})
    ours = state.pop("argv", None) == request.argv and request.run in {"", state["run"]}
    idle = time.monotonic() - state.get("progressed", 0)
    return state | {"running": active, "started": started, "ours": ours, "idle": idle}


def try_lock(file: IO[str]) -> bool:
    """Try to lock the file exclusively without waiting; return False if another process holds the lock."""
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def is_running(folder: Path) -> bool:
    """Return whether the job's supervisor process or its command is still running."""
    with (folder / "start.lock").open("a") as starting, (folder / "run.lock").open("a") as running:
        fcntl.flock(starting, fcntl.LOCK_EX)  # so a starting caller never mistakes this probe's lock for a running job
        return not try_lock(running)


def start_supervisor(request: JobRequest, starting: IO[str], running: IO[str]) -> None:
    """Fork the process that supervises the job's command; it outlives the SSH session and holds the lock `running`."""
    supervisor = JobSupervisor(request)
    supervisor.save(run=os.urandom(8).hex(), argv=request.argv, progress="", progressed=time.monotonic())
    if os.fork():
        return
    try:
        starting.close()
        os.setsid()
        for descriptor in range(3):
            os.dup2(os.open(os.devnull, os.O_RDWR), descriptor)
        supervisor.run_command(running.fileno())
        fcntl.flock(running, fcntl.LOCK_UN)  # a daemon that the command started may have inherited the descriptor
    finally:
        os._exit(0)


class JobSupervisor:
    """Runs one command, records its progress and result in the job directory, and ends it when it stalls."""

    def __init__(self, request: JobRequest) -> None:
        self._request = request
        self._state: dict[str, Any] = {}
        self._output = {"stdout": b"", "stderr": b""}
        self._partial_line = b""

    def save(self, **changes: Any) -> None:
        """Update the job's state file, from which `poll_job` reports progress and the result."""
        self._state |= changes
        replace_text(self._request.folder / "state.json", json.dumps(self._state))

    def run_command(self, lock: int) -> None:
        """Run the job's command until it ends.

        The command inherits the descriptor `lock`, so the job counts as running even if this supervisor is killed.
        """
        pipe = subprocess.PIPE
        try:
            child = subprocess.Popen(self._request.argv, stdout=pipe, stderr=pipe, pass_fds=[lock], process_group=0)
        except OSError as error:
            self.save(rc=NOT_STARTED, stdout="", stderr=str(error), stalled=False)
            return
        self.save(pid=child.pid)
        stalled = self._watch(child)
        if stalled or child.returncode < 0:
            signal_group(child.pid, signal.SIGKILL)  # it could not end its own children
        self._output["stdout"] += self._partial_line
        output = {name: data.decode(errors="replace") for name, data in self._output.items()}
        self.save(rc=STALLED if stalled else child.returncode, stalled=stalled, **output)

    def _watch(self, child: subprocess.Popen[bytes]) -> bool:
        """Collect the command's output until it exits; return whether it was stopped for lack of progress."""
        streams, stall = selectors.DefaultSelector(), self._request.stall
        for name in self._output:
            streams.register(getattr(child, name), selectors.EVENT_READ, name)
        kill_at = None
        while child.poll() is None:
            self._read(streams)
            now = time.monotonic()
            if kill_at is None and now - self._state["progressed"] > stall:
                kill_at = now + min(stall, STOP_SECONDS)
                signal_group(child.pid, signal.SIGTERM)
            elif kill_at is not None and now > kill_at:
                signal_group(child.pid, signal.SIGKILL)
        self._read(streams)  # one read drains a pipe; waiting for EOF would block on daemons that inherited it
        return kill_at is not None

    def _read(self, streams: selectors.BaseSelector) -> None:
        for key, _ in streams.select(TICK_SECONDS):
            data = os.read(key.fd, MAX_OUTPUT_BYTES)
            if not data:
                streams.unregister(key.fileobj)
            elif key.data == "stdout":
                data = self._take_progress(data)
            self._output[key.data] = (self._output[key.data] + data)[-MAX_OUTPUT_BYTES:]

    def _take_progress(self, data: bytes) -> bytes:
        """Record the progress lines in `data` and return its other complete lines."""
        *lines, self._partial_line = (self._partial_line[-MAX_OUTPUT_BYTES:] + data).split(b"\n")
        reports = [
            line.removeprefix(PROGRESS_PREFIX).decode(errors="replace")
            for line in lines
            if line.startswith(PROGRESS_PREFIX)
        ]
        if reports and reports[-1][:MAX_PROGRESS_CHARS] != self._state["progress"]:
            self.save(progress=reports[-1][:MAX_PROGRESS_CHARS], progressed=time.monotonic())
        return b"".join(line + b"\n" for line in lines if not line.startswith(PROGRESS_PREFIX))


def signal_group(group: int, number: int) -> None:
    """Send a signal to the command and its children, if any are left."""
    with suppress(ProcessLookupError):
        os.killpg(group, number)


def answer_request(request: dict[str, Any]) -> dict[str, Any]:
    """Start or poll the requested job, and return its state."""
    fields: dict[str, Any] = request | {"folder": Path(request["folder"])}
    return poll_job(JobRequest(**fields))
