"""The calls that the controller makes to a host, and the host's end of their protocol.

A call is a frozen dataclass in this package, whose `run` method does the work. The controller sends it together with
its code, so both ends always agree on its fields, and it works on a host whose installed package is old or damaged.
Each call has a process of its own, except a `ResidentCall`.

The controller writes `PULSE`, `RESUME`, `END_OF_INPUT`, or the size of a chunk of input followed by that chunk. The
host writes one JSON object on each line. After a `data` line follow that many bytes of output.
"""

from __future__ import annotations

import io
import json
import math
import os
import signal
import time
import traceback
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from threading import Event, Lock, Thread, main_thread
from typing import IO, ClassVar, Generic, TypeVar

from playbooks.host.paths import PROGRAM_FOLDER

REVISION = 2
"""Raise this when a call begins to rely on a unit, program or file that earlier deployments did not install."""
PULSE_SECONDS, SILENCE_SECONDS = 5.0, 60.0
"""Each end shows that it is alive at the first interval, and gives the other up after the second."""
PULSE, RESUME, END_OF_INPUT = b"\n", b"resume\n", b"end\n"
FAILED, INTERRUPTED, CRASHED, OTHER_REVISION = "failed", "interrupted", "crashed", "other-revision"
Reply = TypeVar("Reply")
Interim = TypeVar("Interim")


class Failed(Exception):
    """Work on a host failed. The message is shown to the operator, and the controller can act on the `cause`."""

    cause = FAILED

    def __init__(self, detail: str, cause: str = "") -> None:
        super().__init__(detail)
        self.cause = cause or self.cause


@dataclass(frozen=True)
class Progress:
    """In `phase`, `done` of `total` bytes are done. `detail` is shown instead if there is no total."""

    phase: str
    done: int = 0
    total: int = 0
    detail: str = ""
    left_s: float | None = None


class Channel:
    """A call's connection to the controller."""

    def __init__(self, output: IO[bytes]) -> None:
        self._output, self._writing = output, Lock()
        self._resumed, self._ended = Event(), Event()
        self._heard_at = math.inf

    def report(self, progress: Progress) -> None:
        self.send({"progress": progress})

    def watch(self, measure: Callable[[], Progress | None]) -> None:
        """Report the result of `measure` at intervals, until the call ends."""

        def repeat() -> None:
            while not self._ended.wait(PULSE_SECONDS):
                with suppress(Failed, OSError):
                    if progress := measure():
                        self.report(progress)

        Thread(target=repeat, daemon=True).start()

    def write(self, chunk: bytes) -> None:
        self.send({"data": len(chunk)}, chunk)

    def send(self, message: dict[str, object], chunk: bytes = b"") -> None:
        line = json.dumps(message, default=vars).encode()
        try:
            with self._writing:
                self._output.write(b"%b\n%b" % (line, chunk))
                self._output.flush()
        except OSError:
            self.interrupt()

    def pause(self, interim: object) -> None:
        with Path(os.devnull).open("rb") as nothing:
            os.dup2(nothing.fileno(), 0)  # unread input would otherwise block the controller's next message
        self.send({"interim": interim})
        if self._ended.is_set():  # the interruption was caught, and no controller is left to resume the call
            raise KeyboardInterrupt
        self._resumed.wait()

    def interrupt(self) -> None:
        """Raise KeyboardInterrupt in the call."""
        signal.pthread_kill(main_thread().ident or 0, signal.SIGINT)

    def end(self) -> bool:
        """Return whether the call was still running. It cannot be interrupted from now on."""
        was_running = not self._ended.is_set()
        self._ended.set()
        return was_running

    def supervise(self, controller: IO[bytes]) -> None:
        """Pass the controller's input on to standard input, and interrupt the call once the controller is gone."""
        reader, writer = os.pipe()
        os.dup2(reader, 0)
        os.close(reader)
        pipe = os.fdopen(writer, "wb")
        Thread(target=self._listen, args=(controller, pipe), daemon=True).start()
        Thread(target=self._pulse, args=(pipe,), daemon=True).start()

    def _listen(self, controller: IO[bytes], pipe: IO[bytes]) -> None:
        # While the call runs, only END_OF_INPUT closes the pipe, so it never takes a cut input for a whole one.
        self._heard_at = time.monotonic()
        with suppress(OSError, ValueError):
            while (line := controller.readline()).endswith(b"\n"):
                if line == RESUME:
                    self._resumed.set()
                elif line == END_OF_INPUT:
                    with suppress(BrokenPipeError):
                        pipe.close()
                elif line != PULSE:
                    chunk, self._heard_at = controller.read(int(line)), math.inf  # the call may be slow to read it
                    with suppress(BrokenPipeError):
                        pipe.write(chunk)
                        pipe.flush()
                self._heard_at = time.monotonic()
        self.interrupt()

    def _pulse(self, pipe: IO[bytes]) -> None:
        while True:
            was_interrupted = self._ended.is_set()
            time.sleep(PULSE_SECONDS)
            if was_interrupted:  # the clean-up may be waiting for a thread that still reads the input
                with suppress(BrokenPipeError):
                    pipe.close()
            self.send({})
            if time.monotonic() > self._heard_at + SILENCE_SECONDS:
                self.interrupt()


class Call(ABC, Generic[Reply]):
    """A request to a host. The reply is a JSON value, a dataclass, or a collection of them."""

    account: ClassVar[str] = "root"
    interpreter: ClassVar[str] = "/usr/bin/python3"
    failures: ClassVar[tuple[type[Exception], ...]] = (OSError,)
    """The exceptions besides Failed that are no fault of the code, and whose message the operator can act on."""
    is_recovery: ClassVar[bool] = False
    """Whether the call also runs on a host of another `REVISION`. It must then rely on nothing that is new."""

    @abstractmethod
    def run(self, channel: Channel, /) -> Reply:
        """Do the work on the host. Raises Failed. The controller's input, if any, is on standard input."""


class PausingCall(Call[Reply], Generic[Interim, Reply]):
    """A call that stops halfway, such as before it changes live data, until the controller resumes it."""

    def pause(self, channel: Channel, interim: Interim) -> None:
        channel.pause(interim)


class ResidentCall(Call[Reply]):
    """A short call that is repeated often, and so runs in a thread of the connection's command server.

    That saves the start of Python. The call runs as root, on a host of any revision and with only the standard library.
    It must not print, fork, or change the state of its process.
    """

    is_recovery = True

    def answer_in_place(self) -> str:
        """Return what the call would have written in a process of its own."""
        output = io.BytesIO()
        _carry_out(self, Channel(output), None)
        return output.getvalue().decode()


def read_input() -> Iterator[bytes]:
    """Yield the chunks of the controller's input. They end only if the input is complete."""
    return iter(partial(os.read, 0, 1 << 20), b"")


def _require_revision() -> None:
    file = PROGRAM_FOLDER / "REVISION"
    installed = file.read_text().strip() if file.exists() else "1"
    if installed != str(REVISION):
        raise Failed(installed, OTHER_REVISION)


def answer(call: Call[object], controller: IO[bytes] | None) -> None:
    """Run a call, write its reply or error, and end the process. With a `controller`, it ends when that is gone."""
    channel = Channel(os.fdopen(os.dup(1), "wb"))
    os.dup2(2, 1)  # what the call or its programs print must not be taken for a message
    os.chdir("/")

    def abort(*_: object) -> None:
        if channel.end():  # a second signal must not interrupt the clean-up
            raise KeyboardInterrupt

    for number in (signal.SIGINT, signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, abort)
    _carry_out(call, channel, controller)
    os._exit(0)  # other threads may still be reading


def _carry_out(call: Call[Reply], channel: Channel, controller: IO[bytes] | None) -> None:
    message: dict[str, object]
    try:
        if controller:
            channel.supervise(controller)
        if not call.is_recovery:
            _require_revision()
        message = {"reply": call.run(channel)}
        channel.end()
    except Failed as failed:
        message = {"error": [failed.cause, str(failed)]}
    except call.failures as error:
        message = {"error": [FAILED, str(error)]}
    except KeyboardInterrupt:
        message = {"error": [INTERRUPTED, "the work was interrupted, or the operator's connection was lost"]}
    except Exception as error:  # noqa: BLE001 - reported to the controller
        where = traceback.extract_tb(error.__traceback__)[-1]
        message = {"error": [CRASHED, f"{type(error).__name__}: {error} ({where.filename}:{where.lineno})"]}
    channel.end()
    channel.send(message)
