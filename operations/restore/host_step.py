"""Runs a long restore step on a host and shows its progress. The host aborts the step when our heartbeats stop."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from queue import SimpleQueue
from subprocess import Popen, TimeoutExpired
from threading import Event, Lock, Thread
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text, make_printable
from operations.restore.host_program import start_process
from operations.restore.progress import ProgressPrinter
from operations.restore.service import TOOL_MISSING_PATTERN, RestoreService, build_tools_missing_error

HEARTBEAT_SECONDS, CLEAN_UP_SECONDS = 5.0, 120
SSH_FAILED = 255
ACTIVITIES = {
    "checksums": Text("computing checksums", "正在计算校验和"),
    "loading": Text("loading rows and building indexes", "正在载入数据并建立索引"),
}


class HostStep:
    """The controller's end of a program that uses `playbooks.host.backup.restore_supervision`."""

    def __init__(self, process: Popen[bytes], printer: ProgressPrinter) -> None:
        self.process, self._printer = process, printer
        self._received: SimpleQueue[dict[str, Any]] = SimpleQueue()
        self._ended, self._writing = Event(), Lock()
        for target in (self._read_lines, self._send_heartbeats):
            Thread(target=target, daemon=True).start()

    def send(self, value: object) -> None:
        self._write_line(json.dumps(value))

    def receive(self) -> Any:
        """Return the program's next message. Raises OutsideFailed if it ends without one."""
        if answer := self._received.get():
            return answer["message"]
        assert self.process.stderr
        why, host = self.process.stderr.read().decode(errors="replace").strip()[-2000:], self._printer.host
        code, why = self.process.wait(), make_printable(" ".join(why.split()))
        what = Text(f"exit code {code}: {why}", f"退出码 {code}：{why}")
        if TOOL_MISSING_PATTERN.search(what.en):
            raise build_tools_missing_error(host)
        if code == SSH_FAILED:
            raise NoAnswer(Text(f"{host}: {why}", f"{host}：{why}"), code="ssh-connection-closed")
        raise OutsideFailed(what, code="host-command-failed", where=host)

    def stop(self) -> None:
        """Let the host clean up and release its locks, so that the command can be repeated at once."""
        assert self.process.stdin
        self._ended.set()
        with self._writing, suppress(BrokenPipeError):
            self.process.stdin.close()
        with suppress(TimeoutExpired):
            self.process.wait(CLEAN_UP_SECONDS)

    def _write_line(self, line: str) -> None:
        assert self.process.stdin
        with self._writing, suppress(BrokenPipeError, ValueError):  # the program has ended, and `receive` says why
            self.process.stdin.write(f"{line}\n".encode())
            self.process.stdin.flush()

    def _send_heartbeats(self) -> None:
        while not self._ended.wait(HEARTBEAT_SECONDS):
            self._write_line("")

    def _read_lines(self) -> None:
        assert self.process.stdout
        try:
            with suppress(ValueError):  # the pipe was closed
                for line in self.process.stdout:
                    if line.startswith(b'{"message"') and line.endswith(b"\n"):
                        self._received.put(json.loads(line))
                    elif line.startswith(b'{"progress"'):
                        phase, done, total = json.loads(line)["progress"]
                        with suppress(OSError):
                            self._printer.show(ACTIVITIES[phase], done, total)
        finally:
            self._received.put({})


@contextmanager
def start_step(service: RestoreService, host: str, tool: str, *argv: str) -> Iterator[HostStep]:
    """Run restore_<tool>.py on a host for at most as long as the block."""
    with start_process(service.build_tool_command(host, tool, *argv)) as process:
        step = HostStep(process, ProgressPrinter(service.note, host))
        try:
            yield step
        finally:
            step.stop()
