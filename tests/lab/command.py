"""Runs the govcloud command as a user would, in a separate process with its own state directory."""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

LIMIT_SECONDS = 240.0
PROGRAM = Path(sys.executable).with_name("govcloud")
PROGRAM_VARIABLE = "GOVCLOUD_TEST_PROGRAM"
"""Names another installation's command in the environment that a test passes."""


@dataclass(frozen=True)
class CommandResult:
    """The result of a command. `seconds` is wall time; `cpu` is user and system time, including children."""

    argv: tuple[str, ...]
    code: int
    out: str
    err: str
    seconds: float
    cpu: float

    @property
    def document(self) -> dict[str, Any]:
        """The document that --json printed."""
        found: dict[str, Any] = json.loads(self.out)
        return found

    @property
    def text(self) -> str:
        """Everything that was printed, for the message of a failed assertion."""
        return f"govcloud {' '.join(self.argv)} -> {self.code} after {self.seconds:.1f} s\n{self.out}\n{self.err}"


class RunningCommand:
    """A command that is still running."""

    def __init__(self, words: tuple[str, ...], environ: dict[str, str], through: Sequence[str] = ()) -> None:
        self.argv = words
        self.began = time.monotonic()
        self.process = subprocess.Popen(
            [*through, environ.get(PROGRAM_VARIABLE, PROGRAM), *words],
            env=environ,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def signal(self, number: signal.Signals) -> bool:
        """Send a signal; return whether the process was still running."""
        running = self.process.poll() is None
        if running:
            self.process.send_signal(number)
        return running

    def wait_for_stderr(self, words: str) -> str:
        """Wait for a text on stderr and return the output so far, which the final result then omits."""
        assert self.process.stderr is not None
        text = ""
        while words not in text:
            line = self.process.stderr.readline()
            assert line, f"{self.argv} ended without {words!r}\n{text}"
            text += line
        return text

    def wait(self, limit: float = LIMIT_SECONDS) -> CommandResult:
        """Wait for the command to exit; after `limit` seconds, kill it and fail the test."""
        before = os.times()
        try:
            out, err = self.process.communicate(timeout=limit)
        except subprocess.TimeoutExpired:
            self.process.kill()
            out, err = self.process.communicate()
            raise AssertionError(f"{self.argv} did not end in {limit} s\n{out}\n{err}") from None
        after = os.times()
        cpu = after.children_user + after.children_system - before.children_user - before.children_system
        return CommandResult(self.argv, self.process.returncode, out, err, time.monotonic() - self.began, cpu)


class Govcloud:
    """The govcloud command with one state directory and clouds.yaml; `through` is a wrapper command's argv."""

    def __init__(self, home: Path, clouds_file: Path, through: Sequence[str] = (), **environ: str) -> None:
        self.home, self.through = home, through
        self.environ = {
            **{key: value for key, value in os.environ.items() if not key.startswith(("OS_", "GOVCLOUD", "PULUMI"))},
            "GOVCLOUD_HOME": str(home),
            "GOVCLOUD_RENEWAL_TIMER": "off",
            "OS_CLIENT_CONFIG_FILE": str(clouds_file),
            "LC_ALL": "C.UTF-8",
            **environ,
        }

    def start(self, *words: str | Path) -> RunningCommand:
        return RunningCommand(tuple(map(str, words)), self.environ, self.through)

    def run(self, *words: str | Path, expect: int | None = 0, limit: float = LIMIT_SECONDS) -> CommandResult:
        """Run the command for at most `limit` seconds; the exit code must be `expect` unless that is None."""
        result = self.start(*words).wait(limit)
        assert expect is None or result.code == expect, result.text
        return result
