"""Health rules for PostgreSQL: commit durability, WAL archiving and retention, connections and XID wraparound."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from typing import TYPE_CHECKING

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kind import Rule
from health.probes.postgresql import FULL, ServerReading
from health.status.view import Remark, failed, silence

if TYPE_CHECKING:
    from health.kinds.postgresql import DatabaseView

WAITS_FOR_NOBODY = frozenset({"local", "off", "false", "no", "0"})
"""Values of synchronous_commit with which a commit is acknowledged before any standby has it."""
MOST_UNARCHIVED_BYTES = 80 << 20
"""Five WAL segments."""
MOST_UNARCHIVED_SECONDS = 300.0
"""Under write load a segment is archived every minute, and a failed attempt is retried after a minute."""
MOST_FAILURES = 12
"""Limit for a server that has never archived a segment; PostgreSQL makes three attempts a minute."""
LEAST_FREE_BYTES = 512 << 20
"""Minimum free disk space, equal to the amount of WAL that is always retained."""
MOST_XID_AGE = 1_000_000_000
"""About half of the age at which PostgreSQL stops accepting writes."""
HOLDERS = "SELECT usename, client_addr, state, count(*) FROM pg_stat_activity GROUP BY 1, 2, 3"


def _psql(*statements: str) -> str:
    """Return a command to paste on the host; ALTER SYSTEM refuses to share a `-c` with another statement."""
    return shlex.join(["sudo", "-u", "postgres", "psql", *(word for one in statements for word in ("-c", one))])


def _reset(owner: str, setting: str) -> str:
    return _psql(f"ALTER {owner} RESET {setting}", *["SELECT pg_reload_conf()"] * (owner == "SYSTEM"))


def waived(view: DatabaseView) -> Iterator[tuple[str, str, str]]:
    """Yield (host, scope, value) for each synchronous_commit setting that skips waiting for a standby."""
    for host, said in view.servers.items():
        if isinstance(said, ServerReading):
            # Role and database settings are replicated, so report them for the primary only.
            mine = (one for one in said.commits if one.owner == "SYSTEM" or host in view.primaries)
            yield from ((host, one.owner, one.value) for one in mine if one.value.lower() in WAITS_FOR_NOBODY)


def _waits(view: DatabaseView) -> Iterator[Remark]:
    for host, said in view.servers.items():
        if isinstance(said, ServerReading) and not said.fsync:
            back = _reset("SYSTEM", "fsync")
            yield failed(
                host,
                f"fsync is off, so commits are not flushed to disk. Run: {back}",
                f"fsync 已关闭，提交不落盘。请执行：{back}",
            )
    if not view.promised:
        return
    for host, owner, value in waived(view):
        back = _reset(owner, "synchronous_commit")
        yield failed(
            host,
            f"synchronous_commit is {value} for {owner}, so commits do not wait for a standby. Run: {back}",
            f"{owner} 的 synchronous_commit 为 {value}，提交不等待备库。请执行：{back}",
        )
    for host, said in view.primaries.items():
        if not said.standbys and any(copy.role == "replica" and copy.streams for copy in view.copies):
            back = _reset("SYSTEM", "synchronous_standby_names")
            yield failed(
                host,
                f"synchronous_standby_names is empty, so commits do not wait for a standby. Run: {back}",
                f"synchronous_standby_names 为空，提交不等待备库。请执行：{back}",
            )
    for copy in view.copies:
        if copy.runs and isinstance(unread := view.servers.get(copy.host), Unknown) and not _full(unread):
            yield silence(copy.host, unread)


def _full(said: ServerReading | Unknown) -> bool:
    return isinstance(said, Unknown) and bool(FULL.search(said.reason.en))


def _connections(view: DatabaseView) -> Iterator[Remark]:
    for host in (host for host, said in view.servers.items() if _full(said)):
        yield failed(
            host,
            f"all connections are in use and new clients are refused. To list the sessions: {_psql(HOLDERS)}",
            f"其连接已用尽，新客户端被拒绝。查看占用者：{_psql(HOLDERS)}",
        )


def _archived(view: DatabaseView) -> Iterator[Remark]:
    for host, own in view.servers.items():
        if isinstance(own, ServerReading) and view.archive_command not in {"", own.archive_command}:
            back = _reset("SYSTEM", "archive_command")
            yield failed(
                host,
                f"archive_command does not point to the backup repository. If it was changed manually, run: {back}",
                f"archive_command 未指向备份库。若系手工修改，请执行：{back}",
            )
    for host, queues in view.queued.items():
        for repository, seconds in queues.items():
            if seconds > MOST_UNARCHIVED_SECONDS:
                yield failed(
                    host,
                    f"WAL has not reached {repository} for {seconds:.0f} s: see journalctl -u govcloud-archive",
                    f"WAL 已有 {seconds:.0f} 秒未送达 {repository}：请查看 journalctl -u govcloud-archive",
                )
    for host, said in view.primaries.items():
        waiting, ago, tries = said.unarchived or 0, said.archived or 0.0, said.failures
        late = waiting > MOST_UNARCHIVED_BYTES and (tries or ago > MOST_UNARCHIVED_SECONDS)
        if said.archives and (late or (said.archived is None and tries > MOST_FAILURES)):
            yield failed(
                host,
                f"{waiting >> 20} MB of WAL is not archived; last success {ago:.0f} s ago, {tries} failed attempts",
                f"有 {waiting >> 20} MB WAL 等待归档，上次归档在 {ago:.0f} 秒前；失败 {tries} 次",
            )


def _kept(view: DatabaseView) -> Iterator[Remark]:
    for host, said in view.primaries.items():
        for slot in said.slots:
            if slot.status in {"unreserved", "lost"}:
                yield failed(
                    host,
                    f"replication slot {slot.name} has WAL status {slot.status}: its standby may need to be rebuilt",
                    f"复制槽 {slot.name} 的 WAL 状态为 {slot.status}：对应的备库可能需要重建",
                )
        held, free = max((slot.held or 0 for slot in said.slots), default=0), view.free.get(host)
        if free is not None and free < max(held, LEAST_FREE_BYTES):
            left = free / 2**20
            yield failed(
                host,
                f"only {left:.0f} MB of disk space is free; replication slots retain {held >> 20} MB of WAL",
                f"磁盘仅剩 {left:.0f} MB；复制槽保留了 {held >> 20} MB WAL",
            )


def _check_xid_age(view: DatabaseView) -> Iterator[Remark]:
    for host, reading in view.primaries.items():
        if reading.xid_age is not None and reading.xid_age > MOST_XID_AGE:
            vacuum = "sudo -u postgres vacuumdb --all --freeze"
            yield failed(
                host,
                f"its oldest transaction id is {reading.xid_age:,} transactions old, and writes stop at 2.1 billion."
                f" End old and prepared transactions, then run: {vacuum}",
                f"其最旧事务 ID 的年龄为 {reading.xid_age:,}，达到 21 亿时将停止写入。"
                f"请结束长事务与预备事务，然后执行：{vacuum}",
            )


RULES = (
    Rule("S08", Text("Commits are as durable as declared.", "提交的持久性符合声明。"), _waits),
    Rule("S09", Text("WAL archiving keeps up with writes.", "WAL 归档及时。"), _archived),
    Rule(
        "S10", Text("WAL has disk space and is retained for every standby.", "WAL 空间充足，并为每个备库保留。"), _kept
    ),
    Rule("S16", Text("Every database accepts new connections.", "数据库可接受新连接。"), _connections),
    Rule("S17", Text("Transaction ids are far from wraparound.", "事务 ID 远未回卷。"), _check_xid_age),
)
