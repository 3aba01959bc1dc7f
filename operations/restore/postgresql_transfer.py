"""Moves a PostgreSQL dump to a primary without storing it. The load commits only if the dump is complete."""

import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from threading import Event

from govcloud.errors import OutcomeUnknown, OutsideFailed
from govcloud.text import Text
from operations.restore.postgresql_scratch import ScratchCopy
from operations.restore.progress import ProgressPrinter
from operations.restore.service import RestoreService
from playbooks.controller.calls import CallFailed, OtherRevision
from playbooks.host.backup.restore_load import LoadScript
from playbooks.host.backup.restore_offer import OfferDump
from playbooks.host.backup.restore_pull import PullDump
from playbooks.host.backup.restore_stream import OfferedDump
from playbooks.host.backup.restore_types import PutBack
from playbooks.host.calls import FAILED

PROGRESS_SECONDS = 5.0
PHASES = {
    "checksums": Text("computing checksums", "正在计算校验和"),
    "loading": Text("loading rows and building indexes", "正在载入数据并建立索引"),
}
TRY_AGAIN = Text(
    "fix the cause and try again; use --database to restore tables that depend on each other together",
    "请排除原因后重试；相互依赖的表可用 --database 一并恢复",
)
FOREIGN_OBJECTS = Text(
    "the owner's code never runs as the superuser, so another role's objects cannot be loaded with it; put back "
    "single tables with --table, and protect later backups with ALTER ... OWNER TO the database's owner",
    "属主的代码不会以超级用户身份运行，因此无法与其他角色的对象一同载入；请用 --table 逐表放回，"
    "并用 ALTER ... OWNER TO 将这些对象交给数据库属主，以保护此后的备份",
)


def build_stamp() -> str:
    """Return the present time as it appears in the names under which replaced data is kept."""
    return f"{datetime.now(UTC):%Y%m%d_%H%M%Sz}"


def copy_to_primary(
    service: RestoreService,
    scratch: ScratchCopy,
    primary: str,
    change: PutBack,
    before_swap: Callable[[], None] = lambda: None,
) -> list[str]:
    """Have the primary fetch and load a dump of the restored copy. Return where the replaced data is kept."""
    source = OfferedDump(scratch.host, service.deployed.fleet.get_host(scratch.host).address)
    show = ProgressPrinter(service.note, primary, PHASES)
    with (
        _report_outcome(change.database) as may_commit,
        service.hosts.start(scratch.host, OfferDump(change, scratch.socket, source, primary)) as sender,
        service.hosts.start(primary, PullDump(change, sender.wait_for_pause()), show) as loader,
    ):
        loader.wait_for_pause()
        before_swap()
        may_commit.set()
        return loader.resume()


def relay_script(service: RestoreService, primary: str, change: PutBack, script: Iterable[bytes]) -> list[str]:
    """Load a script that passes through this process. Return where the replaced data is kept."""

    def relay(may_commit: Event) -> Iterator[bytes]:
        sent, shown_at, where = 0, time.monotonic(), change.database
        for chunk in script:
            yield chunk
            sent += len(chunk)
            if time.monotonic() > shown_at + PROGRESS_SECONDS:
                service.note(Text(f"{where}: {sent >> 20} MB loaded", f"{where}：已载入 {sent >> 20} MB"))
                shown_at = time.monotonic()
        may_commit.set()

    with _report_outcome(change.database) as may_commit:
        return service.hosts.perform(primary, LoadScript(change), chunks=relay(may_commit))


@contextmanager
def _report_outcome(where: str) -> Iterator[Event]:
    """Turn a load's failure into OutsideFailed if it has certainly changed nothing, and else into OutcomeUnknown.

    The block sets the event before it lets the host commit.
    """
    may_commit = Event()
    try:
        yield may_commit
    except KeyboardInterrupt:
        if may_commit.is_set():
            raise _build_unknown_outcome_error(where, "interrupted") from None
        raise
    except OtherRevision:
        raise
    except OutsideFailed as error:
        # The loader rolls back before it reports a failure, unless it lost its server, possibly during the commit.
        why = error.what.en
        is_rolled_back = isinstance(error, CallFailed) and error.cause == FAILED and "connection to server" not in why
        if may_commit.is_set() and not is_rolled_back:
            raise _build_unknown_outcome_error(where, why) from error
        is_foreign = "must be member of role" in why or "must be able to SET ROLE" in why
        raise build_unchanged_error(where, Text(why, why), FOREIGN_OBJECTS if is_foreign else TRY_AGAIN) from error


def build_unchanged_error(where: str, why: Text, fix: Text) -> OutsideFailed:
    what = Text(
        f"loading the dump failed, and this database is unchanged: {why.en}",
        f"载入转储失败，该数据库未被修改：{why.zh}",
    )
    return OutsideFailed(what, code="dump-load-failed", where=where, fix=fix)


def _build_unknown_outcome_error(where: str, why: str) -> OutcomeUnknown:
    return OutcomeUnknown(
        Text(
            f"the outcome is unknown; the data was loaded either completely or not at all: {why}",
            f"结果未知，数据或已完整载入，或完全未载入：{why}",
        ),
        code="dump-load-unconfirmed",
        where=where,
        fix=Text(
            "run the command again without --put-back to see whether the data was loaded",
            "请去掉 --put-back 重新执行以确认",
        ),
    )
