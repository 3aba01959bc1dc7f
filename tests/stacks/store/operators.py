"""Operators with homes of their own who share a cloud, each command of theirs a real process."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from unittest.mock import patch

from govcloud.errors import GovcloudError
from govcloud.home import get_state_directory
from stacks.rollout.locking import lock_cloud
from stacks.store import lease as turn

CLOUD = "smalltown"
WORK = """
import os, sys
from govcloud.home import home_of
from stacks.rollout.locking import alone
from stacks.store import turn

def tell(line):
    os.write(1, f"{line}\\n".encode())  # in one piece, as two threads write

def note(text):
    tell(f"note: {text.en}")

turn.LEASE, turn.EVERY = float(os.environ["LEASE"]), 0.1
home = home_of(os.environ["CLOUD"], os.environ)
with alone(home, "govcloud deploy", note) as (stop, share):
    tell("at work")
    for line in sys.stdin:
        word, _, rest = line.rstrip().partition(" ")
        if word == "write":
            name, _, text = rest.partition(" ")
            (home.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (home.folder / name).write_text(text)
        elif word == "share":
            share()
        elif word == "stopped":
            tell(f"stopped {stop.wait(20)}")
            continue
        tell("done")
"""


@dataclass
class Operator:
    """A person with a machine; `environ` names the store and what it needs."""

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
    def holding(self, said: list[str] | None = None) -> Iterator[None]:
        """Be at work while the block runs; what the command says is added to `said`."""
        notes = [] if said is None else said
        with (
            patch.dict(os.environ, self.settings),
            patch.object(turn, "LEASE_TTL_S", self.lease),
            lock_cloud(get_state_directory(CLOUD, os.environ), "govcloud deploy", lambda text: notes.append(text.en)),
        ):
            yield

    def work(self, **files: str) -> str:
        """Write states of stacks in one command and return all that it said, its refusal too."""
        said: list[str] = []
        try:
            with self.holding(said):
                for name, text in files.items():
                    self.path(name).write_text(text)
        except GovcloudError as error:
            said.append(error.say("en"))
        return "\n".join(said)

    def begin(self) -> subprocess.Popen[str]:
        """Start a command of its own process, which holds the cloud until its input ends."""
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


def say(process: subprocess.Popen[str], line: str) -> None:
    assert process.stdin
    process.stdin.write(f"{line}\n")
    process.stdin.flush()


def until(process: subprocess.Popen[str], word: str) -> str:
    """Return what a command says up to a line that has the word."""
    assert process.stdout
    said = ""
    for line in process.stdout:
        said += line
        if word in line:
            return said
    raise AssertionError(said)


def kill(process: subprocess.Popen[str]) -> None:
    os.kill(process.pid, signal.SIGKILL)
    process.communicate(timeout=20)
