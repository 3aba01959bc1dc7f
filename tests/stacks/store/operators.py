"""Simulated operators who share a cloud, each with a separate state directory."""

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from unittest.mock import patch

from govcloud.errors import GovcloudError
from govcloud.home import StateDirectory, get_state_directory
from govcloud.text import Text
from stacks.rollout.locking import lock_cloud
from stacks.rollout.recovery_lock import lock_cloud_for_recovery
from stacks.store import lease, moving, repair, sharing

CLOUD = "smalltown"
WORK = """
import os, sys
from govcloud.home import get_state_directory
from stacks.rollout.locking import lock_cloud
from stacks.store import lease

def emit(line):
    os.write(1, f"{line}\\n".encode())  # one write, because two threads print

def note(text):
    emit(f"note: {text.en}")

lease.LEASE_TTL_S, lease.PUSH_INTERVAL_S = float(os.environ["LEASE"]), 0.1
home = get_state_directory(os.environ["CLOUD"], os.environ)
with lock_cloud(home, "govcloud deploy", note) as (stop, share):
    emit("at work")
    for line in sys.stdin:
        word, _, rest = line.rstrip().partition(" ")
        if word == "write":
            name, _, text = rest.partition(" ")
            (home.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (home.folder / name).write_text(text)
        elif word == "share":
            share()
        elif word == "stopped":
            emit(f"stopped {stop.wait(20)}")
            continue
        emit("done")
"""


@dataclass
class Operator:
    """An operator's machine. `environ` holds the state backend's URL and credentials."""

    home: Path
    environ: dict[str, str]
    lease: float = 30
    started: list[subprocess.Popen[str]] = field(default_factory=list)

    @property
    def folder(self) -> Path:
        return self.home / "stacks" / CLOUD

    @property
    def settings(self) -> dict[str, str]:
        return {"PULUMI_CONFIG_PASSPHRASE": "of all", "GOVCLOUD_HOME": str(self.home), **self.environ}

    @contextmanager
    def holding(self, output: list[str] | None = None) -> Iterator[None]:
        """Hold the cloud's lock and lease during the block, appending any notes to `output`."""
        notes = [] if output is None else output
        with (
            patch.dict(os.environ, self.settings),
            patch.object(lease, "LEASE_TTL_S", self.lease),
            lock_cloud(get_state_directory(CLOUD, os.environ), "govcloud deploy", lambda text: notes.append(text.en)),
        ):
            yield

    def work(self, **files: str) -> str:
        """Write stack states in one command and return its notes, followed by any error with its code."""
        output: list[str] = []
        try:
            with self.holding(output):
                for name, text in files.items():
                    self.path(name).write_text(text)
        except GovcloudError as error:
            output.append(f"{error.code}: {error.say('en')}")
        return "\n".join(output)

    def run(self, command: Callable[[StateDirectory, lease.Note], object]) -> str:
        """Run a function on this machine and return its notes, followed by any error with its code."""
        output: list[str] = []
        try:
            with patch.dict(os.environ, self.settings):
                command(get_state_directory(CLOUD, os.environ), lambda text: output.append(text.en))
        except GovcloudError as error:
            output.append(f"{error.code}: {error.say('en')}")
        return "\n".join(output)

    def plan(self) -> str:
        def hold_lock(home: StateDirectory, note: lease.Note) -> None:
            with lock_cloud(home, "govcloud plan", note, needed=False):
                pass

        return self.run(hold_lock)

    def recover(self, **files: str) -> str:
        """Use the backend as `govcloud recover` does: read the state, then lock it and write."""

        def read_and_write(home: StateDirectory, note: lease.Note) -> None:
            with patch.dict(sharing._NEXT_PULL_AT, clear=True):
                sharing.try_pull_state(home, note)
            with lock_cloud_for_recovery(home, "govcloud recover", note):
                for name, text in files.items():
                    self.path(name).write_text(text)

        return self.run(read_and_write)

    def sync(self, prefer: repair.Side | None = None) -> str:
        return self.run(lambda home, note: repair.sync_backend(home, prefer, _agree, note))

    def adopt(self) -> str:
        return self.run(lambda home, note: repair.adopt_backend(home, _agree, note))

    def move(self, address: str) -> str:
        return self.run(lambda home, note: moving.move_backend(home, address, _agree, note))

    def using(self, *folders: Path) -> Operator:
        """Return the same machine with GOVCLOUD_STORE set to these folders, or unset."""
        return Operator(self.home, {**self.environ, "GOVCLOUD_STORE": format_address(*folders)})

    def states(self) -> dict[str, str]:
        return {path.name.split(".")[1]: path.read_text() for path in (self.folder / "states").glob(f"{CLOUD}.*.json")}

    def backups(self) -> list[str]:
        """Return the contents of the stack states that were saved before being replaced."""
        return sorted(path.read_text() for path in (self.folder / "replaced").rglob("*.json"))

    def begin(self) -> subprocess.Popen[str]:
        """Start a command in a separate process, which holds the lease until its input ends."""
        process = subprocess.Popen(
            [sys.executable, "-c", WORK],
            env={**os.environ, **self.settings, "LEASE": str(self.lease), "CLOUD": CLOUD},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            cwd=Path(__file__).parents[3],
        )
        self.started.append(process)
        return process

    def path(self, name: str) -> Path:
        return self.folder / "states" / f"{CLOUD}.{name}.json"

    def state(self, name: str) -> str:
        return self.path(name).read_text()

    def close(self) -> None:
        for process in self.started:
            if process.poll() is None:
                process.kill()
            process.communicate()


def _agree(_: Text) -> None:
    """Confirm whatever a command is about to do."""


def format_address(*folders: Path) -> str:
    return " ".join(f"file://{folder}" for folder in folders)


def read_tree(folder: Path) -> dict[str, bytes]:
    """Return the content of every file below a folder."""
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def send_line(process: subprocess.Popen[str], line: str) -> None:
    assert process.stdin
    process.stdin.write(f"{line}\n")
    process.stdin.flush()


def read_until(process: subprocess.Popen[str], word: str) -> str:
    """Return a command's output up to the first line that contains `word`."""
    assert process.stdout
    output = ""
    for line in process.stdout:
        output += line
        if word in line:
            return output
    raise AssertionError(output)


def kill(process: subprocess.Popen[str]) -> None:
    os.kill(process.pid, signal.SIGKILL)
    process.communicate(timeout=20)
