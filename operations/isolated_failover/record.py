"""Keeps the journal and the report of a test failover. The journal has each state that the report has had."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from threading import Event
from typing import Any

from dr_drills.evidence.isolated_failovers import (
    IsolatedFailoverResult,
    IsolatedPhase,
    IsolatedVerdict,
    StoredMessage,
    save_isolated_failover,
)
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from govcloud.errors import GateRefused, GovcloudError
from govcloud.home import StateDirectory
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from operations.isolated_failover.plan import IsolatedFailoverPlan
from stacks.store.sharing import hold_shared_state_for_recovery

COMMAND = "govcloud drill test-failover"
FAILING_CODES = frozenset(
    {"test-failover-not-isolated", "test-failover-deadline-unarmed", "test-failover-removal-incomplete"}
)
"""The errors that make the verdict a failure. Any other error leaves it unknown."""
PHASE_TITLES = {
    "build": Text("creating the test network and its servers", "正在创建测试网络及其服务器"),
    "isolate": Text("proving that the network is isolated", "正在验证网络已隔离"),
    "install": Text("installing packages", "正在安装软件包"),
    "copy": Text("copying the data", "正在复制数据"),
    "start": Text("starting and probing the applications", "正在启动并探测应用"),
    "remove": Text("removing the test", "正在清除测试资源"),
}


def store_message(text: Text, code: str = "") -> StoredMessage:
    return StoredMessage(en=text.en, zh=text.zh, code=code)


def store_error(error: GovcloudError) -> StoredMessage:
    return StoredMessage(en=error.say("en"), zh=error.say("zh"), code=error.code)


def list_untested(plan: IsolatedFailoverPlan) -> list[StoredMessage]:
    """Return what a pass of this test does not show."""
    texts = [
        Text(
            "the takeover itself: fencing, promotion, DNS, and the servers that stand by at the DR site",
            "接管过程本身：隔离、提升备库、DNS，以及灾备中心的待命服务器",
        ),
        Text("the clients' route to the DR site, and their load", "客户端到灾备中心的网络路径及其负载"),
        Text("scheduled jobs, mail, and calls to systems outside the test", "定时任务、邮件，以及对测试之外系统的调用"),
    ]
    if plan.list_copies("store"):
        texts.append(Text("the age of the files in buckets and folders", "存储桶与共享目录中文件的滞后时间"))
    return [store_message(text) for text in texts]


def judge_result(result: IsolatedFailoverResult) -> IsolatedVerdict:
    verdicts = {result.isolation, *(application.verdict for application in result.applications)}
    if "fail" in verdicts or any(error.code in FAILING_CODES for error in result.errors):
        return "fail"
    return "pass" if verdicts == {"pass"} and not result.errors else "unknown"


class RunRecord:
    """The open record of one run. `errors` are those that the current command met."""

    def __init__(
        self, home: StateDirectory, result: IsolatedFailoverResult, journal: Journal, note: Callable[[Text], None]
    ) -> None:
        self.home, self.result, self.journal, self._note = home, result, journal, note
        self.errors: list[GovcloudError] = []

    def save(self, kind: EventKind, row: str = "", **data: Any) -> None:
        """Journal the result and write the report. Once the journal is `undoing`, a full disk is no error."""
        self.journal.append(kind, row, result=self.result.model_dump(mode="json"), **data)
        with suppress(*([OSError] if self.journal.undoing else [])):
            save_isolated_failover(self.home, self.result)

    @contextmanager
    def record_phase(self, name: Any) -> Iterator[None]:
        """Journal a phase before the block acts, and its end if the block succeeds."""
        self._note(PHASE_TITLES[name])
        phase = IsolatedPhase(name=name, began=datetime.now(UTC))
        self.result.phases.append(phase)
        self.save(EventKind.PHASE_BEGAN, name)
        yield
        phase.ended = datetime.now(UTC)
        self.save(EventKind.PHASE_ENDED, name)

    def add_error(self, error: GovcloudError) -> None:
        self.errors.append(error)
        self.result.errors.append(store_error(error))

    def mark_removed(self) -> None:
        self.result.resources, self.result.removed = "removed", datetime.now(UTC)

    def end(self) -> None:
        """Record the verdict, and wait until the journal's head is stored elsewhere."""
        self.result.ended = self.result.ended or datetime.now(UTC)
        self.result.verdict = judge_result(self.result)
        self.save(EventKind.RUN_ENDED)
        self.journal.flush()


def share_records(home: StateDirectory, note: Callable[[Text], None]) -> None:
    """Upload the records to the state backend. If another command holds the lock, a later command uploads them."""
    with (
        suppress(GateRefused, OSError),
        hold_cloud_lock(home.lock, COMMAND),
        hold_shared_state_for_recovery(home, COMMAND, note, Event()),
    ):
        pass
