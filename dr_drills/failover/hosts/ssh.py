"""Runs commands on hosts as root over SSH, with one persistent connection per host that is opened in advance."""

from __future__ import annotations

import json
import subprocess
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache
from math import inf
from pathlib import Path
from queue import Empty, SimpleQueue
from shlex import quote
from threading import Event, Lock, Thread
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from inventories.ansible import Door
from inventories.jumps import environment
from playbooks.controller.readiness import command

ALIVE = ("-o", "ServerAliveInterval=2", "-o", "ServerAliveCountMax=3")
"""After 6 s without a response the connection is closed: pending commands fail, and the next command reconnects."""
GRACE_S = 0.5
"""Extra time after a command's deadline for the host's timeout response to arrive."""
PAUSE_S = 1.0
"""After a failed login, the delay before reconnecting and the longest wait for the new connection."""
OPEN_S, PATIENCE, STEP_S = 8.0, 4.0, 0.02
TAIL = 800
_BARRED = Text("SSH login did not succeed", "SSH 登录未成功")


class Connection:
    """One SSH connection to a host, on which any number of commands can run concurrently."""

    def __init__(self, host: str, words: Sequence[str], patience_s: float = inf) -> None:
        """Start ssh. `connect_timeout_s` limits how long a command waits for the connection to be established."""
        self._host, self._patience_s = host, patience_s
        self._ssh = subprocess.Popen(
            words,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=environment(),
            start_new_session=True,  # ssh must survive Ctrl-C, because govcloud needs it to clean up.
        )
        self._lock, self._open, self._count = Lock(), Event(), 0
        self._waiting: dict[int, SimpleQueue[dict[str, Any] | None]] = {}
        self._ahead_s = 0.0
        """How far the host's clock is ahead of ours."""
        self.served = False
        """Whether the connection was ever established."""
        self._reason = ""
        self.ended_s: float | None = None
        Thread(target=self._hear, daemon=True).start()

    def run(self, words: Sequence[str], seconds: float) -> str:
        """Return a command's output. Raises NoAnswer if it did not start or finish, OutsideFailed if it failed."""
        until = time.monotonic() + seconds
        if not self._open.wait(min(seconds, self._patience_s)):
            raise NotReached(
                Text(f"{self._host}: {_BARRED.en}", f"{self._host}：{_BARRED.zh}"), code="ssh-connect-timeout"
            )
        told = self._ask(words, until)
        if told["code"] is None:
            raise self._silent(seconds)
        if told["code"]:
            said = (told["err"] or told["out"]).strip()[-TAIL:]
            raise OutsideFailed(
                Text(f"exit code {told['code']}: {said}", f"退出码 {told['code']}：{said}"),
                code="host-command-failed",
                where=self._host,
            )
        return str(told["out"])

    @property
    def settled(self) -> bool:
        """Whether the login attempt has finished, successfully or not."""
        return self._open.is_set()

    @property
    def reason(self) -> Text | None:
        """Why the connection is unusable, or None while it is established."""
        if self.ended_s is None:
            return None if self.served else _BARRED
        return Text(self._reason, self._reason)

    def close(self) -> None:
        """Close the connection. Commands that are running on the host continue."""
        self._ssh.kill()

    def _ask(self, words: Sequence[str], until: float) -> dict[str, Any]:
        answers: SimpleQueue[dict[str, Any] | None] = SimpleQueue()
        with self._lock:
            if self.ended_s is not None:
                raise self._barred()
            self._count += 1
            self._waiting[self._count] = answers
            order = {"id": self._count, "words": list(words), "until": until + self._ahead_s}
            assert self._ssh.stdin
            with suppress(OSError, ValueError):  # The connection has just closed; `_read_responses` reports that.
                self._ssh.stdin.write(json.dumps(order).encode() + b"\n")
                self._ssh.stdin.flush()
        try:
            told = answers.get(timeout=max(0.0, until - time.monotonic()) + GRACE_S)
        except Empty:
            raise self._silent(GRACE_S) from None
        if told is None:
            raise self._barred()
        return told

    def _hear(self) -> None:
        said = ""
        with suppress(OSError), self._ssh as ssh:  # A request may still be buffered when the connection closes.
            assert ssh.stdout
            assert ssh.stderr
            for line in ssh.stdout:
                try:
                    told = json.loads(line)
                except ValueError:  # Skip a login banner from the host's shell.
                    continue
                if "clock" in told:
                    self._ahead_s, self.served = told["clock"] - time.monotonic(), True
                    self._open.set()
                elif waiting := self._waiting.pop(told["id"], None):
                    waiting.put(told)
            said = ssh.stderr.read().decode(errors="replace").strip()
        with self._lock:
            self._reason = said.splitlines()[-1] if said else "the connection ended"
            self.ended_s = time.monotonic()
        self._open.set()
        for waiting in self._waiting.values():
            waiting.put(None)

    def _silent(self, seconds: float) -> NoAnswer:
        host = self._host
        return NoAnswer(
            Text(f"{host}: no answer within {seconds:g} s", f"{host}：{seconds:g} 秒内没有应答"),
            code="host-command-timeout",
        )

    def _barred(self) -> NoAnswer:
        return NoAnswer(
            Text(f"{self._host}: {self._reason}", f"{self._host}：{self._reason}"), code="ssh-connection-closed"
        )


class SshHosts:
    """Runs commands on a cloud's hosts over SSH. `targets` maps each host to its address and SSH settings."""

    def __init__(self, doors: Mapping[str, tuple[str, Door]]) -> None:
        self._doors = doors
        self._lock = Lock()
        self._connections: dict[str, Connection] = {}

    def open(self, hosts: Iterable[str], seconds: float = OPEN_S) -> bool:
        """Connect to hosts in advance and return whether any login succeeded.

        Hosts that take much longer than the first one are not waited for, because their site may be unreachable.
        """
        began = time.monotonic()
        until, found = began + seconds, [self._connection(host) for host in hosts]
        while (now := time.monotonic()) < until and not all(connection.settled for connection in found):
            if any(connection.served for connection in found):
                until = min(until, now + PAUSE_S + PATIENCE * (now - began))
            time.sleep(STEP_S)
        return any(connection.served for connection in found)

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        """Return a command's output. Raises NoAnswer if it did not start or finish, OutsideFailed if it failed."""
        return self._connection(host).run(words, seconds)

    def silent(self) -> dict[str, Text]:
        """Return the reason for each host whose connection has failed or is not established yet."""
        with self._lock:
            return {host: made.reason for host, made in self._connections.items() if made.reason}

    def close(self) -> None:
        """Close all connections."""
        with self._lock:
            for connection in self._connections.values():
                connection.close()

    def _connection(self, host: str) -> Connection:
        with self._lock:
            found = self._connections.get(host)
            if found is None or (found.ended_s is not None and time.monotonic() > found.ended_s + PAUSE_S):
                patience_s = PAUSE_S if found and not found.served else inf
                found = self._connections[host] = Connection(host, entry(*self._doors[host]), patience_s)
            return found


def entry(address: str, door: Door) -> Sequence[str]:
    """Return the ssh command that starts the command server (remote.py) as root on a host."""
    root = "" if door.user == "root" else "sudo -n "
    first, *rest = command(address, door, f"{root}python3 -I -S -c {quote(program())}")
    return (first, *ALIVE, *rest)


@cache
def program() -> str:
    """Return the source of the command server that is sent to hosts."""
    return (Path(__file__).parent / "remote.py").read_text(encoding="utf-8")
