"""The SSH connections to a cloud's hosts. Commands and short calls share one for each host; a long call has its own."""

import json
import subprocess
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from functools import cache
from math import inf
from pathlib import Path
from queue import Empty, SimpleQueue
from shlex import join, quote
from threading import Event, Lock, Thread
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from inventories.ansible import SshTarget
from inventories.jumps import ssh_environment
from inventories.loading import LoadedInventory
from playbooks.controller.calls import (
    MAX_MESSAGE_BYTES,
    ProgressCallback,
    RunningCall,
    build_call_command,
    build_closed_error,
    build_timeout_error,
    decode_reply,
    encode_call,
    read_loader,
    start_call,
)
from playbooks.controller.host_package import read_needed_sources
from playbooks.controller.readiness import ssh_command
from playbooks.controller.remote import RESIDENT
from playbooks.host.calls import Call, Reply, ResidentCall

KEEPALIVE_OPTIONS = ("-o", "ServerAliveInterval=2", "-o", "ServerAliveCountMax=3")
"""SSH options that close a connection after 6 s of silence. Pending commands then fail, and the next one reconnects."""
PATIENT_KEEPALIVE_OPTIONS = ("-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3")
LONG_CALL_OPTIONS = ("-C", "-o", "ServerAliveInterval=10", "-o", "ServerAliveCountMax=6")
"""Hours of work must outlast a short outage, and a dump is worth compressing."""
CALL_TIMEOUT_S = 20.0
GRACE_S = 0.5
"""Extra time after a command's deadline for the host's timeout response to arrive."""
RECONNECT_DELAY_S = 1.0
"""After a failed login, the delay before reconnecting and the longest wait for the new connection."""
LOGIN_TIMEOUT_S, SLOW_HOST_FACTOR, POLL_INTERVAL_S = 8.0, 5.0, 0.02
FIRST_LOGIN_TIMEOUT_S = 40.0
"""The wait while no login has succeeded, since a run without SSH cannot fence. ssh gives up on silent hosts earlier."""
MAX_ERROR_CHARACTERS = 800
_LOGIN_FAILED = Text("SSH login did not succeed", "SSH 登录未成功")


class SshConnection:
    """One SSH connection to a host, on which any number of commands can run concurrently."""

    def __init__(self, host: str, argv: Sequence[str], connect_timeout_s: float = inf) -> None:
        """Start ssh. `connect_timeout_s` limits how long a command waits for the connection to be established."""
        self._host, self._connect_timeout_s = host, connect_timeout_s
        self._ssh = subprocess.Popen(
            argv,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=ssh_environment(),
            start_new_session=True,  # ssh must survive Ctrl-C, because govcloud needs it to clean up.
        )
        self._lock, self._open, self._count = Lock(), Event(), 0
        self._waiting: dict[int, SimpleQueue[dict[str, Any] | None]] = {}
        self._ahead_s = 0.0
        """How far the host's clock is ahead of ours."""
        self._started_s = time.monotonic()
        self.login_s = inf
        """How long the login took; infinite unless it has succeeded."""
        self._reason = ""
        self.ended_s: float | None = None
        Thread(target=self._read_responses, daemon=True).start()

    def run(self, argv: Sequence[str], seconds: float, stdin: str = "") -> str:
        """Return a command's output. Raises NoAnswer if it did not start or finish, OutsideFailed if it failed."""
        until = time.monotonic() + seconds
        if not self._open.wait(min(seconds, self._connect_timeout_s)):
            raise NotReached(
                Text(f"{self._host}: {_LOGIN_FAILED.en}", f"{self._host}：{_LOGIN_FAILED.zh}"),
                code="ssh-connect-timeout",
            )
        response = self._send_request(argv, stdin, until)
        if response is None or response["code"] is None:
            raise build_timeout_error(self._host, seconds)
        if response["code"]:
            output = (response["err"] or response["out"]).strip()[-MAX_ERROR_CHARACTERS:]
            raise OutsideFailed(
                Text(f"exit code {response['code']}: {output}", f"退出码 {response['code']}：{output}"),
                code="host-command-failed",
                where=self._host,
            )
        return str(response["out"])

    @property
    def was_established(self) -> bool:
        """Whether the connection was ever established."""
        return self.login_s < inf

    @property
    def is_login_finished(self) -> bool:
        """Whether the login attempt has finished, successfully or not."""
        return self._open.is_set()

    @property
    def reason(self) -> Text | None:
        """Why the connection is unusable, or None while it is established."""
        if self.ended_s is None:
            return None if self.was_established else _LOGIN_FAILED
        return Text(self._reason, self._reason)

    def is_login_overdue(self, usual_s: float) -> bool:
        """Return whether the login has taken much longer than `usual_s`, or longer than its timeouts."""
        limit_s = min(self._connect_timeout_s, LOGIN_TIMEOUT_S, RECONNECT_DELAY_S + SLOW_HOST_FACTOR * usual_s)
        return time.monotonic() - self._started_s > limit_s

    def close(self) -> None:
        """Close the connection. Commands that are running on the host continue."""
        self._ssh.kill()

    def _send_request(self, argv: Sequence[str], stdin: str, until: float) -> dict[str, Any] | None:
        """Send a command and return the host's response, or None if there is none by the deadline."""
        responses: SimpleQueue[dict[str, Any] | None] = SimpleQueue()
        with self._lock:
            if self.ended_s is not None:
                raise build_closed_error(self._host, self._reason)
            self._count += 1
            request_id = self._count
            self._waiting[request_id] = responses
            request = {"id": request_id, "words": list(argv), "stdin": stdin, "until": until + self._ahead_s}
            assert self._ssh.stdin
            with suppress(OSError, ValueError):  # The connection has just closed; `_read_responses` reports that.
                self._ssh.stdin.write(json.dumps(request).encode() + b"\n")
                self._ssh.stdin.flush()
        try:
            response = responses.get(timeout=max(0.0, until - time.monotonic()) + GRACE_S)
        except Empty:
            self._waiting.pop(request_id, None)
            return None
        if response is None:
            raise build_closed_error(self._host, self._reason)
        return response

    def _read_responses(self) -> None:
        output = ""
        with suppress(OSError), self._ssh as ssh:  # A request may still be buffered when the connection closes.
            assert ssh.stdout
            assert ssh.stderr
            while line := ssh.stdout.readline(MAX_MESSAGE_BYTES):
                # Skip whatever is not a response, such as a login banner from the host's shell.
                with suppress(ValueError, TypeError, KeyError, RecursionError):
                    self._deliver_response(json.loads(line))
            output = ssh.stderr.read(MAX_MESSAGE_BYTES).decode(errors="replace").strip()
        with self._lock:
            self._reason = output.splitlines()[-1] if output else "the connection ended"
            self.ended_s = time.monotonic()
        self._open.set()
        for waiting in list(self._waiting.values()):  # A caller that times out removes its entry meanwhile.
            waiting.put(None)

    def _deliver_response(self, response: dict[str, Any]) -> None:
        if "clock" in response:
            now = time.monotonic()
            self._ahead_s, self.login_s = response["clock"] - now, now - self._started_s
            self._open.set()
        elif waiting := self._waiting.pop(response["id"], None):
            waiting.put(response)


class HostConnections:
    """Runs commands and calls on a cloud's hosts. `targets` maps each host to its address and SSH settings.

    A silent host must not delay a failover. With `is_patient`, a connection instead outlasts 15 s of silence, and a
    command waits for a new login even if the last one failed.
    """

    def __init__(self, targets: Mapping[str, tuple[str, SshTarget]], *, is_patient: bool = False) -> None:
        self._targets, self._is_patient = targets, is_patient
        self._lock = Lock()
        self._connections: dict[str, SshConnection] = {}

    def open(self, hosts: Iterable[str], seconds: float = FIRST_LOGIN_TIMEOUT_S) -> bool:
        """Connect to hosts in advance and return whether any login succeeded within `seconds`.

        Logins that take much longer than the fastest one are not waited for, because their site may be unreachable.
        """
        until, connections = time.monotonic() + seconds, [self._get_connection(host) for host in hosts]
        while time.monotonic() < until and (pending := [one for one in connections if not one.is_login_finished]):
            fastest_s = min(one.login_s for one in connections)
            if fastest_s < inf and all(one.is_login_overdue(fastest_s) for one in pending):
                break
            time.sleep(POLL_INTERVAL_S)
        return any(connection.was_established for connection in connections)

    def run(self, host: str, argv: Sequence[str], seconds: float, stdin: str = "") -> str:
        """Return a command's output. Raises NoAnswer if it did not start or finish, OutsideFailed if it failed."""
        return self._get_connection(host).run(argv, seconds, stdin)

    def call(self, host: str, call: Call[Reply], seconds: float = CALL_TIMEOUT_S) -> Reply:
        """Return the reply to a short call. It is never interrupted: after `seconds`, only the wait for it ends."""
        order = encode_call(call, self._read_sources(call), is_supervised=False)
        argv = (RESIDENT, read_loader()) if isinstance(call, ResidentCall) else self._build_call_command(call)
        try:
            output = self.run(host, argv, seconds, order.decode())
        except NoAnswer:
            raise
        except OutsideFailed as error:  # the process was killed, or did not start
            raise NoAnswer(Text(error.say("en"), error.say("zh")), code=error.code) from error
        return decode_reply(host, call, output)

    def start[Request: Call[Any]](
        self, host: str, call: Request, show: ProgressCallback | None = None, chunks: Iterable[bytes] = ()
    ) -> AbstractContextManager[RunningCall[Request]]:
        """Start a long call with `chunks` as its input. It is interrupted when the block or this process ends."""
        order = encode_call(call, self._read_sources(call), is_supervised=True)
        return start_call(host, self._build_login(host, self._build_call_command(call)), call, order, show, chunks)

    def perform(
        self, host: str, call: Call[Reply], show: ProgressCallback | None = None, chunks: Iterable[bytes] = ()
    ) -> Reply:
        """Return the reply to a long call."""
        with self.start(host, call, show, chunks) as running:
            return running.wait()

    def list_login_failures(self) -> dict[str, Text]:
        """Return, by host, why its SSH connection has failed or is not established yet."""
        with self._lock:
            return {host: connection.reason for host, connection in self._connections.items() if connection.reason}

    def close(self) -> None:
        """Close all connections."""
        with self._lock:
            for connection in self._connections.values():
                connection.close()

    def _read_sources(self, call: Call[Any]) -> Mapping[str, str]:
        return read_needed_sources(type(call).__module__)

    def _build_call_command(self, call: Call[Any]) -> Sequence[str]:
        return build_call_command(call)

    def _build_login(self, host: str, argv: Sequence[str]) -> Sequence[str]:
        address, target = self._targets[host]
        first, *rest = ssh_command(address, target, join(target.add_sudo(*argv)))
        return (first, *LONG_CALL_OPTIONS, *rest)

    def _get_connection(self, host: str) -> SshConnection:
        with self._lock:
            connection = self._connections.get(host)
            if connection is None or (
                connection.ended_s is not None and time.monotonic() > connection.ended_s + RECONNECT_DELAY_S
            ):
                is_doubtful = connection and not connection.was_established and not self._is_patient
                keepalive = PATIENT_KEEPALIVE_OPTIONS if self._is_patient else KEEPALIVE_OPTIONS
                connection = self._connections[host] = SshConnection(
                    host, build_ssh_command(*self._targets[host], keepalive), RECONNECT_DELAY_S if is_doubtful else inf
                )
            return connection


def connect_hosts(inventory: LoadedInventory, *, is_patient: bool = False) -> HostConnections:
    """Return the connections to an inventory's hosts. Each is made on first use."""
    targets = {host.name: (host.address, inventory.ssh_targets[host.name]) for host in inventory.registry.hosts}
    return HostConnections(targets, is_patient=is_patient)


def build_ssh_command(address: str, target: SshTarget, keepalive: Sequence[str] = KEEPALIVE_OPTIONS) -> Sequence[str]:
    """Return the ssh command that starts the command server (remote.py) as root on a host."""
    python = " ".join(target.add_sudo("python3"))
    first, *rest = ssh_command(address, target, f'{python} -I -S -c {quote(read_server_script())} "$SSH_CONNECTION"')
    return (first, *keepalive, *rest)


@cache
def read_server_script() -> str:
    """Return the source of the command server that is sent to hosts."""
    return (Path(__file__).parent / "remote.py").read_text(encoding="utf-8")
