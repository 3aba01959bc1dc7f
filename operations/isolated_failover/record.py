"""Writes the journal and report of a test failover. Each update of the report is also appended to the journal."""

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
    "isolate": Text("verifying that the test network is isolated", "正在验证测试网络已隔离"),
    "install": Text("installing packages", "正在安装软件包"),
    "copy": Text("copying the data", "正在复制数据"),
    "start": Text("starting and probing the applications", "正在启动并探测应用"),
    "remove": Text("deleting the test resources", "正在清除测试资源"),
}


def to_stored_message(text: Text, code: str = "") -> StoredMessage:
    return StoredMessage(en=text.en, zh=text.zh, code=code)


def error_to_stored_message(error: GovcloudError) -> StoredMessage:
    return StoredMessage(en=error.say("en"), zh=error.say("zh"), code=error.code)


def list_untested(plan: IsolatedFailoverPlan) -> list[StoredMessage]:
    """Return the aspects of a real failover that a test failover does not cover, for its report."""
    texts = [
        Text(
            "the takeover itself: fencing, promotion, DNS, and the servers that stand by at the DR site",
            "接管过程本身：隔离、提升备库、DNS，以及灾备中心的待命服务器",
        ),
        Text("the clients' route to the DR site, and their load", "客户端到灾备中心的网络路径及其负载"),
        Text("scheduled jobs, mail, and calls to systems outside the test", "定时任务、邮件，以及对测试之外系统的调用"),
    ]
    if plan.list_copies("store"):
        texts.append(Text("the age of the files in buckets and folders", "存储桶与共享文件夹中文件的滞后时间"))
    return [to_stored_message(text) for text in texts]


def judge_result(result: IsolatedFailoverResult) -> IsolatedVerdict:
    verdicts = {result.isolation, *(application.verdict for application in result.applications)}
    if "fail" in verdicts or any(error.code in FAILING_CODES for error in result.errors):
        return "fail"
    return "pass" if verdicts == {"pass"} and not result.errors else "unknown"


class IsolatedRunRecord:
    """The journal and report of a running test failover. `errors` holds only the errors of the current command."""

    def __init__(
        self, home: StateDirectory, result: IsolatedFailoverResult, journal: Journal, note: Callable[[Text], None]
    ) -> None:
        self.home, self.result, self.journal, self._note = home, result, journal, note
        self.errors: list[GovcloudError] = []

    def save(self, kind: EventKind, row: str = "", **data: Any) -> None:
        """Append the result to the journal and write the report. During cleanup, failing to write a file is ignored."""
        self.journal.append(kind, row, result=self.result.model_dump(mode="json"), **data)
        with suppress(*([OSError] if self.journal.undoing else [])):
            save_isolated_failover(self.home, self.result)

    @contextmanager
    def record_phase(self, name: Any) -> Iterator[None]:
        """Journal the start of a phase, run the block, and journal the end of the phase if the block succeeds."""
        self._note(PHASE_TITLES[name])
        phase = IsolatedPhase(name=name, began=datetime.now(UTC))
        self.result.phases.append(phase)
        self.save(EventKind.PHASE_BEGAN, name)
        yield
        phase.ended = datetime.now(UTC)
        self.save(EventKind.PHASE_ENDED, name)

    def add_error(self, error: GovcloudError) -> None:
        self.errors.append(error)
        self.result.errors.append(error_to_stored_message(error))

    def mark_removed(self) -> None:
        self.result.resources, self.result.removed = "removed", datetime.now(UTC)

    def end(self) -> None:
        """Record the test's verdict, and wait until the hash of the last journal event is replicated."""
        self.result.ended = self.result.ended or datetime.now(UTC)
        self.result.verdict = judge_result(self.result)
        self.save(EventKind.RUN_ENDED)
        self.journal.flush()


def upload_test_records(home: StateDirectory, note: Callable[[Text], None]) -> None:
    """Upload test failover records to the state backend. If the lock is taken, a later command uploads them."""
    with (
        suppress(GateRefused, OSError),
        hold_cloud_lock(home.lock, COMMAND),
        hold_shared_state_for_recovery(home, COMMAND, note, Event()),
    ):
        pass
