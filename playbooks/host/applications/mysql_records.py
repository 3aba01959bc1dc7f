"""The compare-and-swap table of an application whose database is MySQL."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

import pymysql

from playbooks.host.applications.mysql_scripts import run_statements
from playbooks.host.applications.records import (
    TIMEOUT_S,
    DatabaseUnavailable,
    Record,
    ScriptFailed,
    Snapshot,
    limit_wait,
)
from playbooks.host.applications.settings import CA_FILE, LOOPBACK, Need

NO_SUCH_TABLE = 1146
# The epoch is the group's name. A failover loses no write. A restart of the group may, and always changes the name.
READ = """SELECT @@group_replication_group_name, @@report_host, UNIX_TIMESTAMP(NOW(6)), @@super_read_only,
    name, token, epoch, value FROM (SELECT 1) AS one LEFT JOIN {table} ON TRUE"""
INSERT = """INSERT IGNORE INTO {table} SELECT %(name)s, %(token)s, %(epoch)s, %(value)s
    WHERE @@group_replication_group_name = %(epoch)s"""
UPDATE = """UPDATE {table} SET token = %(token)s, epoch = %(epoch)s, value = %(value)s
    WHERE name = %(name)s AND token = %(expected)s AND @@group_replication_group_name = %(epoch)s"""
CREATE = """CREATE TABLE IF NOT EXISTS {table} (name varchar(200) PRIMARY KEY, token text NOT NULL,
    epoch text NOT NULL, value text NOT NULL) ENGINE = InnoDB COLLATE utf8mb4_bin"""
FIND_TABLE = """SELECT 1 FROM information_schema.tables
    WHERE table_schema = DATABASE() AND LEFT(table_name, 9) <> 'govcloud_' LIMIT 1"""


class MysqlRecords:
    """Reads and writes an application's coordination records over one persistent connection."""

    def __init__(self, need: Need, password: str, table: str) -> None:
        self._login: dict[str, Any] = {"host": LOOPBACK, "port": need.port, "ssl": {"ca": CA_FILE}}
        self._login |= {"database": need.name, "user": need.user, "password": password}
        self._table = f"govcloud_{table}"
        self._connection: Any = None

    def read(self) -> Snapshot:
        with self._use_cursor() as cursor:
            try:
                cursor.execute(READ.format(table=self._table))
            except pymysql.ProgrammingError as error:
                if error.args[0] != NO_SUCH_TABLE:
                    raise
                cursor.execute(CREATE.format(table=self._table))
                cursor.execute(READ.format(table=self._table))
            rows = cursor.fetchall()
        epoch, server, time, is_read_only = rows[0][:4]
        if is_read_only:
            raise DatabaseUnavailable("the server is not the primary")
        records = {name: Record(token, at, json.loads(value)) for *_, name, token, at, value in rows if name}
        return Snapshot(epoch, records, server, float(time))

    def swap(self, snapshot: Snapshot, name: str, value: Mapping[str, Any]) -> bool:
        expected = snapshot.find(name).token
        row = {"name": name, "token": os.urandom(12).hex(), "epoch": snapshot.epoch, "value": json.dumps(value)}
        with self._use_cursor() as cursor:
            statement = (UPDATE if expected else INSERT).format(table=self._table)
            return bool(cursor.execute(statement, row | {"expected": expected}) == 1)

    def require_primary(self) -> None:
        """Raise DatabaseUnavailable unless the login succeeds. Only the primary admits clients."""
        with self._use_cursor() as cursor:
            cursor.execute("SELECT 1")

    def has_tables(self) -> bool:
        with self._use_cursor() as cursor:
            return bool(cursor.execute(FIND_TABLE))

    def run_script(self, script: str, name: str, timeout: int) -> None:
        try:
            connection: Any = pymysql.connect(**self._login, charset="utf8mb4", read_timeout=timeout)
            with connection, limit_wait(connection._sock.fileno(), timeout):  # noqa: SLF001 - it has no public name
                run_statements(cursor := connection.cursor(), self._login["database"], script)
                cursor.execute("UNLOCK TABLES")
                cursor.execute(f"INSERT {self._table} VALUES (%s, '-', '', '{{}}')", [name])  # noqa: S608 - a constant
                connection.commit()
        except (pymysql.Error, OSError) as error:
            raise ScriptFailed(0, str(error)) from None

    def close(self) -> None:
        if self._connection:
            with suppress(pymysql.Error):
                self._connection.close()
        self._connection = None

    @contextmanager
    def _use_cursor(self) -> Iterator[Any]:
        try:
            self._connection = self._connection or pymysql.connect(
                **self._login,
                autocommit=True,
                **dict.fromkeys(("connect_timeout", "read_timeout", "write_timeout"), TIMEOUT_S),
                init_command="SET innodb_lock_wait_timeout = 1, lock_wait_timeout = 1",
            )
            with self._connection.cursor() as cursor:
                yield cursor
        except (pymysql.Error, OSError) as error:
            self.close()
            raise DatabaseUnavailable(str(error)) from error
