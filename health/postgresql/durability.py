"""Health rules for PostgreSQL: commit durability, WAL archiving and retention, connections and XID wraparound."""

import shlex
from collections.abc import Iterator

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, probe_failure
from health.postgresql.view import DatabaseView, find_async_commit_settings
from health.probes.postgresql import CONNECTION_LIMIT_PATTERN, PostgresReading
from health.service_checks import HealthRule

MAX_UNARCHIVED_BYTES = 80 << 20
"""Limit on the WAL that may wait for archiving on a primary: five 16 MiB segments."""
MAX_UNARCHIVED_SECONDS = 300.0
"""Limit on how long WAL may wait for archiving.

Under write load a segment is archived every minute, and a failed attempt is retried after a minute.
"""
MAX_ARCHIVE_FAILURES = 12
"""Failed archive attempts tolerated on a server that has never archived WAL; PostgreSQL makes three a minute."""
MIN_FREE_BYTES = 512 << 20
"""Minimum free disk space, equal to the amount of WAL that is always retained."""
MAX_XID_AGE = 1_000_000_000
"""Limit on the age of the oldest transaction id: about half of the age at which PostgreSQL stops accepting writes."""
SESSIONS_QUERY = "SELECT usename, client_addr, state, count(*) FROM pg_stat_activity GROUP BY 1, 2, 3"


def _format_psql_command(*statements: str) -> str:
    """Return a psql command line that an operator can paste on a database host to run the SQL statements.

    Each statement gets its own `-c`, because ALTER SYSTEM cannot run together with another statement.
    """
    return shlex.join(
        ["sudo", "-u", "postgres", "psql", *(argument for statement in statements for argument in ("-c", statement))]
    )


def _format_reset_command(owner: str, setting: str) -> str:
    return _format_psql_command(f"ALTER {owner} RESET {setting}", *["SELECT pg_reload_conf()"] * (owner == "SYSTEM"))


def _check_commit_durability(view: DatabaseView) -> Iterator[HealthFinding]:
    for host, reading in view.servers.items():
        if isinstance(reading, PostgresReading) and not reading.fsync:
            reset_command = _format_reset_command("SYSTEM", "fsync")
            yield failed(
                host,
                f"fsync is off, so commits are not flushed to disk. Run: {reset_command}",
                f"fsync 已关闭，提交不落盘。请执行：{reset_command}",
            )
    if not view.requires_sync:
        return
    for host, owner, value in find_async_commit_settings(view):
        reset_command = _format_reset_command(owner, "synchronous_commit")
        yield failed(
            host,
            f"synchronous_commit is {value} for {owner}, so commits do not wait for a standby. Run: {reset_command}",
            f"{owner} 的 synchronous_commit 为 {value}，提交不等待备库。请执行：{reset_command}",
        )
    for host, reading in view.primaries.items():
        if not reading.standbys and any(member.role == "replica" and member.streams for member in view.members):
            reset_command = _format_reset_command("SYSTEM", "synchronous_standby_names")
            yield failed(
                host,
                f"synchronous_standby_names is empty, so commits do not wait for a standby. Run: {reset_command}",
                f"synchronous_standby_names 为空，提交不等待备库。请执行：{reset_command}",
            )
    for member in view.members:
        if (
            member.is_running
            and isinstance(unread := view.servers.get(member.host), Unknown)
            and not _is_out_of_connections(unread)
        ):
            yield probe_failure(member.host, unread)


def _is_out_of_connections(reading: PostgresReading | Unknown) -> bool:
    return isinstance(reading, Unknown) and bool(CONNECTION_LIMIT_PATTERN.search(reading.reason.en))


def _check_connections(view: DatabaseView) -> Iterator[HealthFinding]:
    for host in (host for host, reading in view.servers.items() if _is_out_of_connections(reading)):
        yield failed(
            host,
            f"all connections are in use and new clients are refused. "
            f"To list the sessions: {_format_psql_command(SESSIONS_QUERY)}",
            f"其连接已用尽，新客户端被拒绝。查看占用者：{_format_psql_command(SESSIONS_QUERY)}",
        )


def _check_archiving(view: DatabaseView) -> Iterator[HealthFinding]:
    for host, server in view.servers.items():
        if isinstance(server, PostgresReading) and view.archive_command not in {"", server.archive_command}:
            reset_command = _format_reset_command("SYSTEM", "archive_command")
            yield failed(
                host,
                f"archive_command does not point to the backup repository. "
                f"If it was changed manually, run: {reset_command}",
                f"archive_command 未指向备份库。若系手工修改，请执行：{reset_command}",
            )
    for host, queues in view.queued.items():
        for repository, seconds in queues.items():
            if seconds > MAX_UNARCHIVED_SECONDS:
                yield failed(
                    host,
                    f"WAL has not reached {repository} for {seconds:.0f} s: see journalctl -u govcloud-archive",
                    f"WAL 已有 {seconds:.0f} 秒未送达 {repository}：请查看 journalctl -u govcloud-archive",
                )
    for host, reading in view.primaries.items():
        waiting, ago, tries = reading.unarchived or 0, reading.archived or 0.0, reading.failures
        late = waiting > MAX_UNARCHIVED_BYTES and (tries or ago > MAX_UNARCHIVED_SECONDS)
        if reading.archives and (late or (reading.archived is None and tries > MAX_ARCHIVE_FAILURES)):
            yield failed(
                host,
                f"{waiting >> 20} MB of WAL is not archived; last success {ago:.0f} s ago, {tries} failed attempts",
                f"有 {waiting >> 20} MB WAL 等待归档，上次归档在 {ago:.0f} 秒前；失败 {tries} 次",
            )


def _check_wal_retention(view: DatabaseView) -> Iterator[HealthFinding]:
    for host, reading in view.primaries.items():
        for slot in reading.slots:
            if slot.status in {"unreserved", "lost"}:
                yield failed(
                    host,
                    f"replication slot {slot.name} has WAL status {slot.status}: its standby may need to be rebuilt",
                    f"复制槽 {slot.name} 的 WAL 状态为 {slot.status}：对应的备库可能需要重建",
                )
        held, free = max((slot.held or 0 for slot in reading.slots), default=0), view.free.get(host)
        if free is not None and free < max(held, MIN_FREE_BYTES):
            left = free / 2**20
            yield failed(
                host,
                f"only {left:.0f} MB of disk space is free; replication slots retain {held >> 20} MB of WAL",
                f"磁盘仅剩 {left:.0f} MB；复制槽保留了 {held >> 20} MB WAL",
            )


def _check_xid_age(view: DatabaseView) -> Iterator[HealthFinding]:
    for host, reading in view.primaries.items():
        if reading.xid_age is not None and reading.xid_age > MAX_XID_AGE:
            vacuum = "sudo -u postgres vacuumdb --all --freeze"
            yield failed(
                host,
                f"the oldest transaction id is {reading.xid_age:,} transactions old, and writes stop at 2.1 billion."
                f" End old and prepared transactions, then run: {vacuum}",
                f"其最旧事务 ID 的年龄为 {reading.xid_age:,}，达到 21 亿时将停止写入。"
                f"请结束长事务与预备事务，然后执行：{vacuum}",
            )


RULES = (
    HealthRule("S08", Text("Commits are as durable as declared.", "提交的持久性符合声明。"), _check_commit_durability),
    HealthRule("S09", Text("WAL archiving keeps up with writes.", "WAL 归档及时。"), _check_archiving),
    HealthRule(
        "S10",
        Text("WAL has disk space and is retained for every standby.", "WAL 空间充足，并为每个备库保留。"),
        _check_wal_retention,
    ),
    HealthRule("S16", Text("Every database accepts new connections.", "数据库可接受新连接。"), _check_connections),
    HealthRule("S17", Text("Transaction ids are far from wraparound.", "事务 ID 远未回卷。"), _check_xid_age),
)
