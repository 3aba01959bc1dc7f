"""Writes the journal and report of each restore and rehearsal to the state directory, whatever its outcome."""

import json
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from threading import Event
from typing import Any, Literal

from dr_drills.drills.remote_journals import load_journal_replicas
from dr_drills.evidence.approvals.approval import VerifiedApproval
from dr_drills.evidence.approvals.operator_identity import get_operator_name
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.verify import read_intact_prefix
from dr_drills.evidence.report.files import REPORT_HTML, REPORT_JSON, write_report
from dr_drills.evidence.report.history import RESTORES_FOLDER
from dr_drills.evidence.report.restores import get_restore_state
from govcloud.errors import GateRefused, GovcloudError, Interrupted, OutcomeUnknown
from govcloud.interrupts import allow_interrupts
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from govcloud.times import name_time_zone
from operations.restore.files import FileAccount
from operations.restore.lock import hold_restore_lock
from operations.restore.plan import TableComparison
from operations.restore.service import RestoreService
from playbooks.host.object_store.restore_replies import FileComparison
from stacks.store.sharing import hold_shared_state_for_recovery, try_pull_state


@dataclass
class RestoredCopy:
    """A database restored from one backup repository, and how its tables compare with the live ones.

    `loaded` says how much of it a rehearsal test-loaded on the primary: "database" (everything) or "sample".
    `load_seconds` is the time of that load. A copy of several databases instead has `predictions`: the `compare_s` and
    `put_back_s` of each, if it were restored alone. `estimated_load_seconds` scales a sample to the whole database.
    """

    repository: str
    backup: str
    at: str
    seconds: float
    tables: list[TableComparison]
    loaded: str | None = None
    predictions: dict[str, dict[str, float]] = field(default_factory=dict)
    load_seconds: float | None = None
    estimated_load_seconds: float | None = None


@dataclass(kw_only=True)
class PlannedChange:
    """One change to live data, and how far it got. Save the report with the state `unknown` before making it.

    `second_person` says whether it needs an approval; it has no default, so that no plan can omit it. `details` further
    describe what is restored, `kept` names the saved copies of replaced data, and `result` has a data flow's figures.
    """

    action: str
    second_person: bool
    database: str = ""
    table: str = ""
    flow: str = ""
    details: Mapping[str, str] = field(default_factory=dict)
    state: Literal["not-done", "unknown", "done"] = "not-done"
    kept: list[str] = field(default_factory=list)
    result: Mapping[str, Any] = field(default_factory=dict)

    def document(self) -> dict[str, Any]:
        """Return the change as journals and reports store it. The format for data flows has no `second_person`."""
        progress = {"state": self.state, "kept": self.kept}
        if self.flow:
            return {"action": self.action, "flow": self.flow, **progress, **self.result}
        target = {"database": self.database or None, "table": self.table or None, **self.details}
        return {"action": self.action, **target, "second_person": self.second_person, **progress}


@dataclass
class RestoreReport:
    """The progress and result of a restore. `exit_code` means "outcome unknown" until the end, in case of a crash."""

    journal: Journal
    exit_code: int = OutcomeUnknown.exit_code
    seconds: float = 0.0
    copies: list[RestoredCopy] = field(default_factory=list)
    files: list[dict[str, Any]] = field(default_factory=list)
    logins: list[str] = field(default_factory=list)
    beside: list[str] = field(default_factory=list)
    plan_sha256: str | None = None
    approval: dict[str, Any] | None = None
    changes: list[PlannedChange] = field(default_factory=list)
    errors: list[dict[str, str]] = field(default_factory=list)
    examples: dict[str, str] = field(default_factory=dict)

    @property
    def service(self) -> str:
        return str(self.journal.events[0].data["service"])

    @property
    def needs_second_person(self) -> bool:
        return any(change.second_person for change in self.changes)

    @property
    def is_partly_applied(self) -> bool:
        return {change.state == "done" for change in self.changes} == {True, False}

    @property
    def page(self) -> str:
        return str(self.journal.folder / REPORT_HTML)

    def document(self) -> dict[str, Any]:
        first = self.journal.events[0]
        facts = {name: first.data[name] for name in ("run", "service", "operator")}
        facts |= {"kind": first.data["restore"], "began": first.at}
        files = {"report": str(self.journal.folder / REPORT_JSON), "page": self.page}
        return {"ok": not self.exit_code, **facts, **files, **self._state()}

    def save(self, kind: EventKind = EventKind.MEASURED) -> None:
        self.journal.append(kind, "", state=self._state())

    def record_approval(self, agreement: VerifiedApproval) -> None:
        self.approval = agreement.document()
        self.journal.append(EventKind.APPROVAL, "second-person", **self.approval)

    def record_files(self, account: FileAccount, host: str, at: datetime, result: FileComparison) -> None:
        """Record how a bucket or folder compares with the live one. File names may be personal, so none is saved."""
        counts = {key: getattr(result, key) for key in ("same", "changed", "missing", "new", "bytes")}
        facts = {"application": account.application, "need": account.need, "host": host}
        self.files.append({**facts, "at": at.isoformat(), **counts})
        self.examples |= {
            f"{account.need}/{path.removeprefix('data/')}": state for path, state in result.examples.items()
        }

    def record_error(self, error: GovcloudError) -> None:
        self.exit_code = error.exit_code
        self.errors.append({lang: error.say(lang) for lang in ("en", "zh")})

    def read_used_approvals(self, kind: str = "restore") -> set[str]:
        """Return the approvals that cannot be reused: an earlier restore used them and may have changed data."""
        folder = self.journal.folder.parent
        journals = folder.glob(f"{self.service}-{kind}-*/{JOURNAL}")
        earlier = [get_restore_state(read_intact_prefix(file.read_bytes())) for file in journals]
        # Older versions wrote one JSON file per restore instead of a journal.
        earlier += (json.loads(file.read_bytes()) for file in (folder / self.service).glob("*-restore.json"))
        return {
            one["approval"]["statement"]
            for one in earlier
            if one["approval"] and any(change["state"] != "not-done" for change in one["changes"])
        }

    def _state(self) -> dict[str, Any]:
        own = {name: value for name, value in vars(self).items() if name not in {"journal", "examples", "logins"}}
        return own | {
            "scratch": "; ".join(self.logins) or None,
            "copies": [asdict(copy) for copy in self.copies],
            "changes": [change.document() for change in self.changes],
        }


@contextmanager
def record_restore_run(service: RestoreService, kind: str) -> Iterator[RestoreReport]:
    """Start a restore's journal and yield its report. An error in the block is recorded in the report, not raised.

    Only this service's restore lock is held, so that a long restore cannot block a failover.
    """
    home, began = service.deployed.home, time.monotonic()
    try_pull_state(home, service.note)
    folder, run = home.folder / RESTORES_FOLDER, f"{service.name}-{kind}-{datetime.now(UTC):%Y%m%dT%H%M%S.%fZ}"
    facts = {"restore": kind, "cloud": service.cloud.name, "service": service.name, "operator": get_operator_name()}
    facts["time_zone"] = name_time_zone(service.cloud.time_zone)
    heads = load_journal_replicas(service.deployed).heads_only()
    with (
        hold_restore_lock(home, service.name, service.note, is_test=kind == "rehearsal"),
        Journal.begin(
            folder / run, run, {**facts, "topology_sha256": service.deployed.digest}, targets=heads
        ) as journal,
    ):
        report = RestoreReport(journal)
        try:
            yield report
        except GovcloudError as error:
            report.record_error(error)
        except KeyboardInterrupt:
            what = Text("interrupted; it is safe to run the command again", "已中断；可重新执行该命令")
            report.record_error(Interrupted(what, code="interrupted"))
        report.exit_code = report.exit_code if report.errors else 0
        report.seconds = round(time.monotonic() - began, 1)
        with allow_interrupts(0):
            report.save(EventKind.RUN_ENDED)
            write_report(journal.folder, journal.flush())
    # Upload the report to the state backend. If another command holds the lock, a later command uploads it.
    with (
        suppress(GateRefused),
        hold_cloud_lock(home.lock, "restore"),
        hold_shared_state_for_recovery(home, "restore", service.note, Event()),
    ):
        pass
