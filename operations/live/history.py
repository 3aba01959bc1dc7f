"""The past runs of a cloud with their reports, and when each application was last rehearsed."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

from dr_drills.coverage.load import list_all_rehearsals
from dr_drills.coverage.rehearsals import Rehearsal
from dr_drills.evidence.isolated_failovers import ISOLATED_FAILOVERS_FOLDER, read_isolated_failovers
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.file import HEAD
from dr_drills.evidence.journal.heads import read_head
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.verify import read_intact_prefix, verify_journal
from dr_drills.evidence.report.files import REPORT_JSON
from dr_drills.evidence.report.history import DRILLS_FOLDER, RESTORES_FOLDER, SERVER_RUNS_FOLDER
from dr_drills.evidence.report.incident import build_incident
from dr_drills.evidence.report.restores import build_restore_report
from dr_drills.evidence.report.whole_servers import TITLES, build_server_report, is_server_run
from dr_drills.evidence.report.words import FLOW_RUNS, RESTORES
from govcloud.errors import GovcloudError
from govcloud.home import StateDirectory
from govcloud.text import Text, abbreviate_names
from health.status.cloud import StatusTarget
from operations.live.journals import FollowedRun

_DAMAGED = Text("the journal was altered after it was written", "日志在写入后被改动过")


class PastRun(NamedTuple):
    """A finished drill, recovery, restore or test failover. `folder` has its evidence, if it has a report here.

    A recovery has `incident` instead of `measured`, because its test clients began only after the failure.
    """

    name: str
    title: Text
    at: datetime
    verdict: str
    folder: Path | None = None
    measured: Event | None = None
    incident: dict[str, Any] | None = None
    is_drill: bool = False
    targets: tuple[str, ...] = ()
    reasons: Sequence[Mapping[str, str]] = ()


class RunHistory(NamedTuple):
    """The past runs by name, newest first, and the last rehearsal by application."""

    runs: dict[str, PastRun]
    rehearsals: dict[str, Rehearsal]


class HistoryReader:
    """Builds the history again only when a report or the topology has changed."""

    def __init__(self) -> None:
        self._version: object = None
        self._history = RunHistory({}, {})

    def read(self, target: StatusTarget, runs: Sequence[FollowedRun]) -> RunHistory:
        home, ended = target.workspace.home, [run for run in runs if run.record.ended or run.is_damaged]
        folders = (DRILLS_FOLDER, RESTORES_FOLDER, ISOLATED_FAILOVERS_FOLDER, SERVER_RUNS_FOLDER)
        reports = [file.stat().st_mtime_ns for name in folders for file in (home.folder / name).glob("*/report.*")]
        version = target.workspace.digest, [run.record.events[-1].digest for run in ended], reports
        if version != self._version:
            past = sorted((*map(_describe_drill, ended), *_list_other_runs(home)), key=lambda run: run.at)
            found = list_all_rehearsals(
                target.workspace.cloud, home, (run.record.events for run in ended if run.record.ended)
            )
            rehearsals = sorted((one for one in found if one.subject.kind == "application"), key=lambda one: one.at)
            by_application = {one.subject.name: one for one in rehearsals}
            self._version, self._history = version, RunHistory({one.name: one for one in past[::-1]}, by_application)
        return self._history


def _describe_drill(run: FollowedRun) -> PastRun:
    record = run.record
    result: Mapping[str, Any] = record.ended.data if record.ended else {"reasons": [_DAMAGED._asdict()]}
    began, incident = datetime.fromisoformat(record.events[0].at), build_incident(record)
    sites = (site for one in incident["runs"] for site in (*one["lost"], one["to"]) if site) if incident else ()
    return PastRun(
        run.name,
        run.title,
        began,
        result.get("verdict", "unknown"),
        run.folder,
        None if incident else record.find_last(EventKind.MEASURED),
        incident,
        run.is_drill,
        tuple(dict.fromkeys((*run.targets, *sites))),
        result.get("reasons") or (),
    )


def _list_other_runs(home: StateDirectory) -> Iterator[PastRun]:
    for test in read_isolated_failovers(home):
        title = Text("Drill: isolated test failover", "演练：隔离切换测试")
        yield PastRun(test.run, title, test.began, test.verdict, targets=(test.site,))
    restores = (home.folder / RESTORES_FOLDER).glob(f"*/{REPORT_JSON}")
    for file in (*restores, *(home.folder / SERVER_RUNS_FOLDER).glob(f"*/{JOURNAL}")):
        with suppress(OSError, ValueError, LookupError, TypeError, GovcloudError):  # one must not hide the others
            yield _describe_other_run(file.parent)


def _describe_other_run(folder: Path) -> PastRun:
    """Take the verdict from the journal, because report.json may have been edited."""
    raw = (folder / JOURNAL).read_bytes()
    events, findings = read_intact_prefix(raw), verify_journal(raw, read_head(folder / HEAD))
    if is_server_run(events):
        report = build_server_report(events, findings)
        kind, names = TITLES[report["scenario"]], {one["application"]: None for one in report["whole_servers"]}
    else:
        report = build_restore_report(events, findings, ())
        kind, names = (RESTORES | FLOW_RUNS)[report["restore"]], {report["service"]: None}
    title = Text(*map(" · ".join, zip(kind, abbreviate_names(names), strict=True)))
    reasons = [one for one in report["reasons"] if one["verdict"] != "pass"]
    return PastRun(
        folder.name, title, datetime.fromisoformat(report["began"]), report["verdict"], folder, reasons=reasons
    )
