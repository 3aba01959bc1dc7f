"""Rules on what database servers say of themselves: what a commit waits for, where the log goes, connections."""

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
"""Values of synchronous_commit with which a commit counts before any copy has it."""
MOST_UNARCHIVED_BYTES = 80 << 20
"""Five segments of the log."""
MOST_UNARCHIVED_SECONDS = 300.0
"""A segment is archived each minute while somebody writes, and one that failed is tried again after a minute."""
MOST_FAILURES = 12
"""Of a server that has archived nothing yet: three tries a minute."""
LEAST_FREE_BYTES = 512 << 20
"""What is always kept of the log."""
MOST_XID_AGE = 1_000_000_000
"""About half of the age at which PostgreSQL stops accepting writes."""
HOLDERS = "SELECT usename, client_addr, state, count(*) FROM pg_stat_activity GROUP BY 1, 2, 3"


def _psql(*statements: str) -> str:
    """Return a command to paste on the host; ALTER SYSTEM refuses to share a `-c` with another statement."""
    return shlex.join(["sudo", "-u", "postgres", "psql", *(word for one in statements for word in ("-c", one))])


def _reset(owner: str, setting: str) -> str:
    return _psql(f"ALTER {owner} RESET {setting}", *["SELECT pg_reload_conf()"] * (owner == "SYSTEM"))


def waived(view: DatabaseView) -> Iterator[tuple[str, str, str]]:
    """Yield the host, the owner and the value of each setting with which a commit waits for no copy."""
    for host, said in view.servers.items():
        if isinstance(said, ServerReading):
            # what belongs to an account or a database is the same in every copy
            mine = (one for one in said.commits if one.owner == "SYSTEM" or host in view.primaries)
            yield from ((host, one.owner, one.value) for one in mine if one.value.lower() in WAITS_FOR_NOBODY)


def _waits(view: DatabaseView) -> Iterator[Remark]:
    for host, said in view.servers.items():
        if isinstance(said, ServerReading) and not said.fsync:
            back = _reset("SYSTEM", "fsync")
            yield failed(host, f"fsync is off: a commit waits for no disk: {back}", f"fsync 已关闭：提交不落盘：{back}")
    if not view.promised:
        return
    for host, owner, value in waived(view):
        back = _reset(owner, "synchronous_commit")
        yield failed(
            host,
            f"synchronous_commit of {owner} is {value}: a commit waits for no copy: {back}",
            f"{owner} 的 synchronous_commit 为 {value}：提交不等待任何副本：{back}",
        )
    for host, said in view.primaries.items():
        if not said.standbys and any(copy.role == "replica" and copy.streams for copy in view.copies):
            back = _reset("SYSTEM", "synchronous_standby_names")
            yield failed(host, f"a commit waits for none of its copies: {back}", f"提交不等待其任何副本：{back}")
    for copy in view.copies:
        if copy.runs and isinstance(unread := view.servers.get(copy.host), Unknown) and not _full(unread):
            yield silence(copy.host, unread)


def _full(said: ServerReading | Unknown) -> bool:
    return isinstance(said, Unknown) and bool(FULL.search(said.reason.en))


def _connections(view: DatabaseView) -> Iterator[Remark]:
    for host in (host for host, said in view.servers.items() if _full(said)):
        yield failed(
            host,
            f"all its connections are in use, and new clients are refused. Who holds them: {_psql(HOLDERS)}",
            f"其连接已用尽，新客户端被拒绝。查看占用者：{_psql(HOLDERS)}",
        )


def _archived(view: DatabaseView) -> Iterator[Remark]:
    for host, own in view.servers.items():
        if isinstance(own, ServerReading) and view.archive_command not in {"", own.archive_command}:
            back = _reset("SYSTEM", "archive_command")
            yield failed(
                host,
                f"its archive_command does not lead to the backups. If it was set by hand: {back}",
                f"其 archive_command 不指向备份库。若系手工设置：{back}",
            )
    for host, queues in view.queued.items():
        for repository, seconds in queues.items():
            if seconds > MOST_UNARCHIVED_SECONDS:
                yield failed(
                    host,
                    f"its log has not reached {repository} for {seconds:.0f} s: journalctl -u govcloud-archive",
                    f"其日志已有 {seconds:.0f} 秒未送达 {repository}：journalctl -u govcloud-archive",
                )
    for host, said in view.primaries.items():
        waiting, ago, tries = said.unarchived or 0, said.archived or 0.0, said.failures
        late = waiting > MOST_UNARCHIVED_BYTES and (tries or ago > MOST_UNARCHIVED_SECONDS)
        if said.archives and (late or (said.archived is None and tries > MOST_FAILURES)):
            yield failed(
                host,
                f"{waiting >> 20} MB of log wait to be archived, the last was {ago:.0f} s ago; {tries} tries failed",
                f"有 {waiting >> 20} MB 日志等待归档，上次归档在 {ago:.0f} 秒前；失败 {tries} 次",
            )


def _kept(view: DatabaseView) -> Iterator[Remark]:
    for host, said in view.primaries.items():
        for slot in said.slots:
            if slot.status in {"unreserved", "lost"}:
                yield failed(
                    host,
                    f"log that a copy needs is {slot.status} (slot {slot.name}): the copy may have to be made anew",
                    f"副本所需的日志为 {slot.status}（复制槽 {slot.name}）：该副本可能需要重建",
                )
        held, free = max((slot.held or 0 for slot in said.slots), default=0), view.free.get(host)
        if free is not None and free < max(held, LEAST_FREE_BYTES):
            left = free / 2**20
            yield failed(
                host,
                f"{left:.0f} MB are left on its disk, {held >> 20} MB of log are held for copies",
                f"其磁盘剩余 {left:.0f} MB，为副本保留的日志有 {held >> 20} MB",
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
    Rule("S08", Text("A commit waits for what is promised.", "提交等待所承诺的副本。"), _waits),
    Rule("S09", Text("The log is archived as it is written.", "日志随写随归档。"), _archived),
    Rule("S10", Text("The log has room, and is kept for every copy.", "日志空间充足，并为每份副本保留。"), _kept),
    Rule("S16", Text("A database takes new connections.", "数据库可接受新连接。"), _connections),
    Rule("S17", Text("Transaction ids are far from wraparound.", "事务 ID 远未回卷。"), _check_xid_age),
)
