"""Asks the agent of a MySQL member for its status, and runs SQL on a MySQL service as a client."""

import ssl
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any

import pymysql
from pymysql.cursors import SSCursor

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.endpoints import resolve_probe_endpoint
from health.probes.http_client import ProbeClient
from playbooks.host.mysql.group import MemberStatus
from topology.kinds.mysql import STATUS_PORT

REJECTIONS = frozenset({1044, 1054, 1062, 1064, 1142, 1146, 1205, 1290, 1305, 3098})
"""The errors after which a statement has certainly had no effect."""
MISSING_OBJECTS = frozenset({1146, 1305})
TEST_TABLE = "CREATE TABLE IF NOT EXISTS test_write (id int PRIMARY KEY, n bigint NOT NULL)"
TEST_WRITE = "INSERT INTO test_write VALUES (1, 1) ON DUPLICATE KEY UPDATE n = n + 1"


class StatementFailed(NoAnswer):
    """A statement failed with the error `number`. The message has no more, because MySQL's own can quote data."""

    code = "database-query-failed"

    def __init__(self, number: int) -> None:
        what = Text(f"the statement failed (MySQL error {number})", f"SQL 语句执行失败（MySQL 错误 {number}）")
        super().__init__(what)
        self.number = number


def read_member(web: ProbeClient, address: str) -> MemberStatus:
    """Return a member's status. Raises NoAnswer."""
    return MemberStatus.from_document(web.get(f"https://{address}:{STATUS_PORT}/status").parse_json())


class MysqlConnection:
    """A connection through a proxy, in which each statement commits. No wait for the server exceeds its timeout."""

    def __init__(self, login: DatabaseLogin, keys: ProbeCredentials, seconds: float, *, writes: bool) -> None:
        """Raises NotReached."""
        endpoint = resolve_probe_endpoint(login.address, login.port)
        self._context = _create_context(keys.ca_certificate)
        try:
            self._connection: Any = pymysql.connect(
                host=endpoint.host,
                port=endpoint.port,
                database=login.database,
                user=login.user,
                password=keys.passwords_of(login.secret_name)[0],
                ssl=self._context,
                autocommit=True,
                connect_timeout=seconds,
                read_timeout=seconds,
                write_timeout=seconds,
                cursorclass=SSCursor,
                init_command=None if writes else "SET SESSION TRANSACTION READ ONLY",
            )
        except (pymysql.Error, OSError) as error:
            what = Text(f"cannot log in to the database: {error}", f"无法登录数据库：{error}")
            raise NotReached(what, code="database-connect-failed") from error

    def run(self, statement: str, parameters: Sequence[Any] = (), seconds: float = 0) -> list[tuple[Any, ...]]:
        return list(self.read_rows(statement, parameters, seconds))

    def read_rows(self, statement: str, parameters: Sequence[Any], seconds: float = 0) -> Iterator[tuple[Any, ...]]:
        """Yield a statement's rows as they arrive. Raises StatementFailed."""
        if seconds:
            self._connection._read_timeout = seconds  # noqa: SLF001 - PyMySQL has no other way to change it
        # Since Python 3.13, a write to a reset connection leaves its error in the thread's OpenSSL queue. All of that
        # thread's later reads then fail with it, on any connection, until it creates a TLS object.
        self._context.wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO())
        try:
            cursor = self._connection.cursor()
            cursor.execute(statement, parameters or None)
            yield from cursor
        except (pymysql.Error, OSError) as error:
            raise StatementFailed(error.args[0] if error.args and isinstance(error.args[0], int) else 0) from None

    def close(self) -> None:
        with suppress(pymysql.Error, OSError):
            self._connection.close()


@lru_cache(maxsize=2)
def _create_context(ca_certificate: str) -> ssl.SSLContext:
    context = ssl.create_default_context(cadata=ca_certificate)
    context.check_hostname = False  # the certificate is that of whichever member the proxy chose
    return context


def make_test_write(login: DatabaseLogin, keys: ProbeCredentials, seconds: float) -> tuple[str, str]:
    """Commit a write in the probe's database. Return the server's address and its GTIDs. Raises NoAnswer."""
    connection = MysqlConnection(login, keys, seconds, writes=True)
    try:
        if not connection.run("SHOW TABLES LIKE 'test_write'"):
            connection.run(TEST_TABLE)
        connection.run(TEST_WRITE)
        address, gtids = connection.run("SELECT @@report_host, @@gtid_executed")[0]
        return address, gtids
    finally:
        connection.close()
