"""Runs commands on hosts as root over SSH: one connection to each, opened before it is needed, for all commands."""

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
"""A host that says nothing for 6 s is gone: whoever waits for it hears that, and who asks next connects anew."""
GRACE_S = 0.5
"""A host gives a command up in time; its word of that may take so long."""
PAUSE_S = 1.0
"""A host that did not let us in is not tried again at once, nor waited for longer than this while it is."""
OPEN_S, PATIENCE, STEP_S = 8.0, 4.0, 0.02
TAIL = 800
_BARRED = Text("it does not let us in", "无法登录")


class Connection:
    """One SSH connection, on which any number of commands run at once."""

    def __init__(self, host: str, words: Sequence[str], patience_s: float = inf) -> None:
        """`patience_s` is how long a command waits at most for the connection to come about."""
        self._host, self._patience_s = host, patience_s
        self._ssh = subprocess.Popen(
            words,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=environment(),
            start_new_session=True,  # Ctrl-C is for the command, which goes on to undo what it has done
        )
        self._lock, self._open, self._count = Lock(), Event(), 0
        self._waiting: dict[int, SimpleQueue[dict[str, Any] | None]] = {}
        self._ahead_s = 0.0
        """How far the host's clock is ahead of ours."""
        self.served = False
        """Whether it ever came about."""
        self._reason = ""
        self.ended_s: float | None = None
        Thread(target=self._hear, daemon=True).start()

    def run(self, words: Sequence[str], seconds: float) -> str:
        """Return what a command printed. Raises NoAnswer when it did not run or end, OutsideFailed when it failed."""
        until = time.monotonic() + seconds
        if not self._open.wait(min(seconds, self._patience_s)):
            raise NotReached(Text(f"{self._host}: {_BARRED.en}", f"{self._host}：{_BARRED.zh}"))
        told = self._ask(words, until)
        if told["code"] is None:
            raise self._silent(seconds)
        if told["code"]:
            said = (told["err"] or told["out"]).strip()[-TAIL:]
            raise OutsideFailed(
                Text(f"exit code {told['code']}: {said}", f"退出码 {told['code']}：{said}"), where=self._host
            )
        return str(told["out"])

    @property
    def settled(self) -> bool:
        """Whether the host has let us in, or did not."""
        return self._open.is_set()

    @property
    def reason(self) -> Text | None:
        """Why the host does not let us in; None while it does."""
        if self.ended_s is None:
            return None if self.served else _BARRED
        return Text(self._reason, self._reason)

    def close(self) -> None:
        """End the connection; commands that run on the host go on."""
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
            with suppress(OSError, ValueError):  # it ended just now, which `_hear` says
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
        with suppress(OSError), self._ssh as ssh:  # an order may be on its way when the connection ends
            assert ssh.stdout
            assert ssh.stderr
            for line in ssh.stdout:
                try:
                    told = json.loads(line)
                except ValueError:  # a greeting of the host's shell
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
        return NoAnswer(Text(f"{host}: no answer within {seconds:g} s", f"{host}：{seconds:g} 秒内没有应答"))

    def _barred(self) -> NoAnswer:
        return NoAnswer(Text(f"{self._host}: {self._reason}", f"{self._host}：{self._reason}"))


class SshHosts:
    """The hosts of a cloud, entered as its inventory says; `doors` gives the address and the door of each."""

    def __init__(self, doors: Mapping[str, tuple[str, Door]]) -> None:
        self._doors = doors
        self._lock = Lock()
        self._connections: dict[str, Connection] = {}

    def open(self, hosts: Iterable[str], seconds: float = OPEN_S) -> bool:
        """Connect to hosts, so that commands find their connections there; return whether any of them lets us in.

        Who takes much longer than the first is not waited for: a site may be dark.
        """
        began = time.monotonic()
        until, found = began + seconds, [self._connection(host) for host in hosts]
        while (now := time.monotonic()) < until and not all(connection.settled for connection in found):
            if any(connection.served for connection in found):
                until = min(until, now + PAUSE_S + PATIENCE * (now - began))
            time.sleep(STEP_S)
        return any(connection.served for connection in found)

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        """Return what a command printed. Raises NoAnswer when it did not run or end, OutsideFailed when it failed."""
        return self._connection(host).run(words, seconds)

    def silent(self) -> dict[str, Text]:
        """Return why each host that was asked does not let us in."""
        with self._lock:
            return {host: made.reason for host, made in self._connections.items() if made.reason}

    def close(self) -> None:
        """End all connections."""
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
    """Return the ssh command that serves orders as root on a host."""
    root = "" if door.user == "root" else "sudo -n "
    first, *rest = command(address, door, f"{root}python3 -I -S -c {quote(program())}")
    return (first, *ALIVE, *rest)


@cache
def program() -> str:
    """Return the text that a host's Python runs to serve orders."""
    return (Path(__file__).parent / "remote.py").read_text(encoding="utf-8")
