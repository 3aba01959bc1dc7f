"""A superuser's psql session that stays open between statements, to hold locks or a transaction."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from subprocess import Popen

from playbooks.host.backup.restore_process import kill_on_stall, start
from playbooks.host.backup.restore_tables import SESSION, Server
from playbooks.host.calls import Failed


class PsqlSession:
    """An open session; `pid` is its server process. The first error ends it."""

    def __init__(self, server: Server, psql: Popen[str]) -> None:
        self._server, self._psql = server, psql
        self.pid = int(self.ask(f"{SESSION} SET idle_session_timeout = 0; SELECT pg_backend_pid()"))

    def ask(self, text: str) -> str:
        """Run SQL and return its output. Raises Failed."""
        psql, end, output = self._psql, f"{secrets.token_hex(16)}\n", ""
        assert psql.stdin and psql.stdout and psql.stderr  # noqa: PT018 - narrows their types
        with kill_on_stall(psql, "psql", self._server.measure_work):
            with suppress(BrokenPipeError):
                print(f"{text};\n\\echo {end}", file=psql.stdin, flush=True)
            for line in psql.stdout:
                if line == end:
                    return output.strip()
                output += line
        raise Failed(psql.stderr.read().strip()[-2000:] or "psql was killed")

    def close(self) -> None:
        self._psql.kill()


@contextmanager
def open_session(server: Server, database: str) -> Iterator[PsqlSession]:
    """Yield a session. What it has not committed at the end of the block is rolled back."""
    with start(server.psql(database)) as psql:
        try:
            yield PsqlSession(server, psql)
        finally:
            psql.kill()
            assert psql.stdin
            with suppress(BrokenPipeError):
                psql.stdin.close()
