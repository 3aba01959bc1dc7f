"""Runs SQL as root on a MySQL server of this host, and runs MySQL's programs."""

from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Any, Self

import pymysql

from playbooks.host.mysql.settings import PROGRAM, SOCKET, ToolFailed

LONG_TASK_TIMEOUT_S = 14 * 86400
"""Practically unlimited, because the time of a copy grows with the data."""
ENDS_WITH_CALLER = ("setpriv", "--pdeathsig=KILL")
"""Before a command, this keeps it from outliving a caller that is killed."""


class Server:
    """One connection, which is opened on first use and again after a failure. Statements raise pymysql.Error."""

    def __init__(self, socket: Path = SOCKET, timeout: float | None = None, user: str = "root") -> None:
        self.socket, self._timeout, self._user = socket, timeout, user
        self._connection: Any = None
        self._is_aborted = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def run(self, statement: str | bytes, *values: Any) -> Sequence[tuple[Any, ...]]:
        if self._connection is None or not self._connection.open:
            self._connection = pymysql.connect(
                unix_socket=str(self.socket),
                user=self._user,
                charset="utf8mb4",
                autocommit=True,
                read_timeout=self._timeout,
                # The server would keep a connection that waits for a lock after this side has given up.
                init_command=f"SET lock_wait_timeout = {self._timeout:.0f}" if self._timeout else None,
            )
        if self._is_aborted:
            raise pymysql.InterfaceError("the session was aborted")
        with self._connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            return list(cursor.fetchall())

    def read_value(self, statement: str, *values: Any) -> Any:
        return next((row[0] for row in self.run(statement, *values)), None)

    def copy(self) -> Server:
        """Return another session of the same account."""
        return Server(self.socket, self._timeout, self._user)

    def abort(self) -> None:
        """End the statement that another thread is running, and refuse further ones. A disconnect would not end it."""
        self._is_aborted = True
        if connection := self._connection:
            with suppress(pymysql.Error), Server(self.socket, 30) as other:
                other.run("KILL %s", connection.thread_id())

    def close(self) -> None:
        if self._connection:
            with suppress(pymysql.Error):
                self._connection.close()
        self._connection = None


def quote(*names: str) -> str:
    """Return an identifier, or a qualified one, for a statement without parameters."""
    return ".".join(f"`{name.replace('`', '``')}`" for name in names)


def build_command(program: str, *argv: str) -> list[str]:
    return [str(PROGRAM / "bin" / program), "--no-defaults", *argv]


def run_program(argv: Sequence[str], code: str, stdout: int | IO[bytes] = subprocess.PIPE, **options: Any) -> bytes:
    """Run a program and return its output. Raises ToolFailed with `code` and the end of its error output."""
    done = subprocess.run(
        argv, stdout=stdout, stderr=subprocess.PIPE, timeout=LONG_TASK_TIMEOUT_S, check=False, **options
    )
    if done.returncode:
        raise ToolFailed(code, done.stderr.decode(errors="replace").strip()[-600:] or f"{argv[0]} failed")
    return bytes(done.stdout or b"")


def feed_client(socket: Path, user: str, database: str, chunks: Iterable[bytes], code: str, password: str = "") -> None:
    """Run SQL text with MySQL's client, which stops at the first error. Raises ToolFailed with `code`.

    In binary mode the client runs none of its own commands, such as the one that starts a shell.
    """
    options = ("--binary-mode", "--default-character-set=utf8mb4", "--max-allowed-packet=1G", "--local-infile=0")
    # An account with a password also requires TLS.
    login = (f"--socket={socket}", f"--user={user}", *(["--ssl-mode=REQUIRED"] if password else []))
    argv, environment = build_command("mysql", *login, *options, *filter(None, [database])), {"MYSQL_PWD": password}
    with tempfile.TemporaryFile() as errors:
        client = subprocess.Popen(
            argv, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=errors, env=environment
        )
        assert client.stdin
        try:
            with suppress(BrokenPipeError), client.stdin:
                client.stdin.writelines(chunks)
        except BaseException:
            client.kill()
            raise
        finally:
            client.wait(LONG_TASK_TIMEOUT_S)
        if client.returncode:
            errors.seek(0)
            lines = errors.read().decode(errors="replace").strip().splitlines()
            raise ToolFailed(code, next((line[:300] for line in lines if line.startswith("ERROR")), "mysql failed"))


def stream_output(argv: Sequence[str], code: str, stdin: IO[bytes] | None = None) -> Iterable[bytes]:
    """Yield a program's output. Raises ToolFailed with `code` at its end if the program failed."""
    with (
        tempfile.TemporaryFile() as errors,
        # With a pipe of this size, the program writes the next block while the caller works on one.
        subprocess.Popen(
            [*ENDS_WITH_CALLER, *argv], stdin=stdin, stdout=subprocess.PIPE, stderr=errors, pipesize=1 << 20
        ) as process,
    ):
        assert process.stdout
        try:
            while chunk := process.stdout.read(1 << 20):
                yield chunk
        except BaseException:
            process.kill()
            raise
        if process.wait(LONG_TASK_TIMEOUT_S):
            errors.seek(0)
            raise ToolFailed(code, errors.read().decode(errors="replace").strip()[-600:])
