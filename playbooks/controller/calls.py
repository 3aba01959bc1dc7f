"""The controller's end of a call to a host. `playbooks.host.calls` describes the protocol.

A call ends in one of three ways: with its reply, with CallFailed if the host reports a failure, or with NoAnswer if
the connection ended, hung or carried something unreadable. After NoAnswer, what the call has done is unknown.
"""

import base64
import io
import json
import pickle
import tempfile
import time
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from queue import Empty, Queue
from subprocess import PIPE, Popen, TimeoutExpired
from threading import Event, Lock, Thread
from typing import IO, Any, Final, get_args, get_origin

from pydantic import TypeAdapter, ValidationError

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text, make_printable
from inventories.jumps import ssh_environment
from playbooks.host import calls
from playbooks.host.calls import Call, Interim, PausingCall, Progress, Reply

CLEAN_UP_SECONDS = 120
SSH_FAILED = 255
MAX_MESSAGE_BYTES = 64 << 20
"""Longer messages are not read, so that a department's host cannot exhaust the controller's memory."""
CHUNK_BYTES, QUEUED_CHUNKS = 1 << 18, 16
ProgressCallback = Callable[[Progress], None]
Message = tuple[str, Any]


class CallFailed(OutsideFailed):
    """A host reported that a call failed. `cause` and `detail` are those of its `Failed`, unfiltered."""

    code = "host-command-failed"
    json_kind = OutsideFailed.__name__

    def __init__(self, host: str, cause: str, detail: str) -> None:
        self.cause, self.detail = cause, detail
        shown = make_printable(" ".join(detail.split()), 2000)
        super().__init__(Text(shown, shown), where=host)


class OtherRevision(OutsideFailed):
    """A host lacks what this version's calls rely on. The call did not start."""

    code = "host-version-differs"
    json_kind = OutsideFailed.__name__

    def __init__(self, host: str) -> None:
        super().__init__(
            Text(
                "another version of govcloud deployed this host, or none did",
                "该主机由其他版本的 govcloud 部署，或尚未部署",
            ),
            where=host,
            fix=Text(
                "run `govcloud deploy`, or use the version that deployed it",
                "请执行 `govcloud deploy`，或改用部署该主机的版本",
            ),
        )


@cache
def read_loader() -> str:
    return Path(__file__).with_name("call_loader.py").read_text(encoding="utf-8")


def build_call_command(call: Call[Any]) -> list[str]:
    """Return the command with which root starts the process of a call."""
    switch = [] if call.account == "root" else ["runuser", "-u", call.account, "--"]
    return [*switch, call.interpreter, "-I", "-c", read_loader()]


def encode_call(call: Call[Any], sources: Mapping[str, str], *, is_supervised: bool) -> bytes:
    """Return the first line of the process's input. It is not an argument, because a call can hold secrets."""
    order = pickle.dumps((_pack_sources(tuple(sources.items())), pickle.dumps(call, 4), is_supervised), 4)
    return base64.b64encode(order) + b"\n"


@cache
def _pack_sources(sources: tuple[tuple[str, str], ...]) -> bytes:
    return zlib.compress(pickle.dumps(dict(sources), 4), 1)


def decode_reply(host: str, call: Call[Reply], output: str) -> Reply:
    """Return the reply in the whole output of a call."""
    answers = (message for message in _read_messages(io.BytesIO(output.encode())) if message[0] in {"reply", "error"})
    reply: Reply = _decode(host, call, "reply", next(answers, ("garbled", None)))
    return reply


def _read_messages(stream: IO[bytes]) -> Iterator[Message]:
    """Yield the kind and value of each message. Only a login banner, before the first, may be something else."""
    has_begun = False
    while (line := stream.readline(MAX_MESSAGE_BYTES)).endswith(b"\n"):
        try:
            kind, value = next(iter(json.loads(line).items()), ("pulse", 0))
            if kind == "data" and not 0 <= value <= MAX_MESSAGE_BYTES:
                break
        except ValueError, AttributeError, TypeError, RecursionError:
            if has_begun:
                break
            continue
        has_begun = True
        yield kind, stream.read(value) if kind == "data" else value
    if line:
        yield "garbled", None


@cache
def _build_adapter(call: type, kind: str) -> TypeAdapter[Any]:
    if kind in {"error", "progress"}:
        return TypeAdapter(Progress if kind == "progress" else tuple[str, str])
    bases = (base for one in call.__mro__ for base in vars(one).get("__orig_bases__", ()))
    arguments = next(get_args(base) for base in bases if issubclass(get_origin(base) or base, Call) and get_args(base))
    return TypeAdapter(arguments[-1 if kind == "reply" else 0])


def _decode(host: str, call: Call[Any], expected: str, message: Message) -> Any:
    kind, value = message
    with suppress(ValidationError):
        if kind == expected:
            return _build_adapter(type(call), kind).validate_python(value)
        if kind == "error":
            cause, detail = _build_adapter(Call, kind).validate_python(value)
            raise OtherRevision(host) if cause == calls.OTHER_REVISION else CallFailed(host, cause, detail)
    raise NoAnswer(Text(f"{host}: the reply is unreadable", f"{host}：应答无法解读"), code="host-reply-unreadable")


class RunningCall[Request: Call[Any]]:
    """A call that has a connection of its own. It has no deadline, because the host ends work that stalls."""

    def __init__(
        self, host: str, call: Request, process: Popen[bytes], errors: IO[bytes], show: ProgressCallback | None
    ) -> None:
        self.call: Final = call
        self.host, self.process, self._errors, self._show = host, process, errors, show
        self._received: Queue[Message] = Queue(QUEUED_CHUNKS)
        self._stopped, self._writing = Event(), Lock()
        self._heard_at = time.monotonic()
        self._input_failure: Exception | None = None

    def begin(self, order: bytes, chunks: Iterable[bytes]) -> None:
        Thread(target=self._listen, daemon=True).start()
        Thread(target=self._feed, args=(order, chunks), daemon=True).start()

    @property
    def is_unreachable(self) -> bool:
        """Whether ssh has failed, as opposed to the call's process on the host."""
        with suppress(TimeoutExpired):
            return self.process.wait(calls.PULSE_SECONDS) == SSH_FAILED
        return False

    def wait(self: RunningCall[Call[Reply]]) -> Reply:
        reply: Reply = _decode(self.host, self.call, "reply", self._receive())
        return reply

    def wait_for_pause(self: RunningCall[PausingCall[Interim, Any]]) -> Interim:
        interim: Interim = _decode(self.host, self.call, "interim", self._receive())
        return interim

    def resume(self: RunningCall[PausingCall[Any, Reply]]) -> Reply:
        """Let a paused call finish, and return its reply."""
        self._write(calls.RESUME)
        return self.wait()

    def read_output(self) -> Iterator[bytes]:
        """Yield the chunks that the call writes. They end without an error only if the call has succeeded."""
        while (message := self._receive())[0] == "data":
            yield message[1]
        _decode(self.host, self.call, "reply", message)

    def stop(self) -> None:
        """Interrupt the call if it still runs. Wait for its clean-up, so that the command can be repeated at once."""
        self._stopped.set()
        with suppress(Empty):  # the listener may be waiting for room
            self._received.get_nowait()
        self._close_input()
        with suppress(TimeoutExpired):
            self.process.wait(CLEAN_UP_SECONDS)

    def _receive(self) -> Message:
        while True:
            with suppress(Empty):
                kind, value = message = self._received.get(timeout=calls.PULSE_SECONDS)
                if self._input_failure:
                    raise self._input_failure
                if kind == "closed":
                    self._received.put(message)
                    raise build_closed_error(self.host, value)
                return message
            if time.monotonic() > self._heard_at + calls.SILENCE_SECONDS:
                self.process.kill()
                raise build_timeout_error(self.host, calls.SILENCE_SECONDS)

    def _listen(self) -> None:
        assert self.process.stdout
        with suppress(ValueError), self.process.stdout as stream:
            for kind, value in _read_messages(stream):
                if kind == "progress" and self._show:
                    with suppress(OSError, NoAnswer):  # a closed terminal must not end the work
                        self._show(_decode(self.host, self.call, kind, (kind, value)))
                elif kind not in {"pulse", "progress"} and not self._stopped.is_set():
                    self._received.put((kind, value))
                self._heard_at = time.monotonic()
        with suppress(ValueError):  # the file is closed once the call has been stopped
            self._errors.seek(max(0, self._errors.seek(0, io.SEEK_END) - 2000))
            last = self._errors.read().decode(errors="replace").strip().rpartition("\n")[2]
            if not self._stopped.is_set():
                self._received.put(("closed", make_printable(last) or "the connection ended"))

    def _feed(self, order: bytes, chunks: Iterable[bytes]) -> None:
        self._write(order)
        Thread(target=self._pulse, daemon=True).start()
        try:
            for chunk in chunks:
                for start in range(0, len(chunk), CHUNK_BYTES):
                    part = chunk[start : start + CHUNK_BYTES]
                    if not self._write(b"%d\n%b" % (len(part), part)):
                        return
            self._write(calls.END_OF_INPUT)
        except Exception as error:  # noqa: BLE001 - raised in the caller's thread
            self._input_failure = error
            self._close_input()

    def _pulse(self) -> None:
        while not self._stopped.wait(calls.PULSE_SECONDS):
            self._write(calls.PULSE)

    def _write(self, content: bytes) -> bool:
        assert self.process.stdin
        with self._writing, suppress(BrokenPipeError, ValueError):  # the call has ended, and its answer says why
            self.process.stdin.write(content)
            self.process.stdin.flush()
            return not self._stopped.is_set()
        return False

    def _close_input(self) -> None:
        assert self.process.stdin
        if not self._writing.acquire(timeout=calls.PULSE_SECONDS):
            self.process.kill()  # the call reads nothing at present; it learns of the end when its next pulse fails
            return
        with suppress(BrokenPipeError):
            self.process.stdin.close()
        self._writing.release()


@contextmanager
def start_call[Request: Call[Any]](
    host: str, argv: Sequence[str], call: Request, order: bytes, show: ProgressCallback | None, chunks: Iterable[bytes]
) -> Iterator[RunningCall[Request]]:
    """Run a call through the command `argv`, for at most as long as the block."""
    with tempfile.TemporaryFile() as errors:
        # ssh must survive Ctrl-C, so that the host's clean-up can be waited for.
        process = Popen(argv, stdin=PIPE, stdout=PIPE, stderr=errors, env=ssh_environment(), start_new_session=True)
        running = RunningCall(host, call, process, errors, show)
        try:
            running.begin(order, chunks)
            try:
                yield running
            finally:
                running.stop()
        finally:
            process.kill()
            process.wait()


def build_closed_error(host: str, reason: str) -> NoAnswer:
    return NoAnswer(Text(f"{host}: {reason}", f"{host}：{reason}"), code="ssh-connection-closed")


def build_timeout_error(host: str, seconds: float) -> NoAnswer:
    return NoAnswer(
        Text(f"{host}: no answer within {seconds:g} s", f"{host}：{seconds:g} 秒内没有应答"),
        code="host-command-timeout",
    )
