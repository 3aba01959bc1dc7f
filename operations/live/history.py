"""The past runs of a cloud with their reports, and when each application was last rehearsed."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple

from dr_drills.coverage.load import list_all_rehearsals
from dr_drills.coverage.rehearsals import Rehearsal
from dr_drills.evidence.isolated_failovers import ISOLATED_FAILOVERS_FOLDER, read_isolated_failovers
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.report.files import REPORT_HTML, REPORT_JSON
from dr_drills.evidence.report.history import DRILLS_FOLDER, RESTORES_FOLDER
from dr_drills.evidence.report.incident import build_incident
from dr_drills.evidence.report.words import FLOW_RUNS, RESTORES
from govcloud.home import StateDirectory
from govcloud.text import Text
from health.status.cloud import StatusTarget
from operations.live.journals import FollowedRun


class PastRun(NamedTuple):
    """A finished drill, recovery, restore or test failover. `page` is its HTML report, if this machine has one.

    A recovery has `incident` instead of `measured`, because its test clients began only after the failure.
    """

    name: str
    title: Text
    began: datetime
    verdict: str
    page: Path | None = None
    measured: Event | None = None
    incident: dict[str, Any] | None = None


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
        home, ended = target.workspace.home, [run for run in runs if run.record.ended]
        folders = (DRILLS_FOLDER, RESTORES_FOLDER, ISOLATED_FAILOVERS_FOLDER)
        reports = [file.stat().st_mtime_ns for name in folders for file in (home.folder / name).glob("*/report.*")]
        version = target.workspace.digest, [run.record.events[-1].digest for run in ended], reports
        if version != self._version:
            past = sorted((*map(_describe_drill, ended), *_list_other_runs(home)), key=lambda run: run.began)
            found = list_all_rehearsals(target.workspace.cloud, home, (run.record.events for run in ended))
            rehearsals = sorted((one for one in found if one.subject.kind == "application"), key=lambda one: one.at)
            by_application = {one.subject.name: one for one in rehearsals}
            self._version, self._history = version, RunHistory({one.name: one for one in past[::-1]}, by_application)
        return self._history


def _describe_drill(run: FollowedRun) -> PastRun:
    record = run.record
    verdict = record.ended.data.get("verdict", "unknown") if record.ended else "unknown"
    began, incident = datetime.fromisoformat(record.events[0].at), build_incident(record)
    measured = None if incident else record.find_last(EventKind.MEASURED)
    return PastRun(run.name, run.title, began, verdict, run.folder and _find_page(run.folder), measured, incident)


def _list_other_runs(home: StateDirectory) -> Iterator[PastRun]:
    for test in read_isolated_failovers(home):
        yield PastRun(test.run, Text("Isolated test failover", "隔离切换测试"), test.began, test.verdict)
    for file in (home.folder / RESTORES_FOLDER).glob(f"*/{REPORT_JSON}"):
        with suppress(OSError, ValueError, KeyError, TypeError):  # one damaged report must not hide the others
            report = json.loads(file.read_bytes())
            title = Text(*(f"{words} · {report['service']}" for words in (RESTORES | FLOW_RUNS)[report["restore"]]))
            began = datetime.fromisoformat(report["began"]).astimezone(UTC)
            yield PastRun(file.parent.name, title, began, str(report["verdict"]), _find_page(file.parent))


def _find_page(folder: Path) -> Path | None:
    return page if (page := folder / REPORT_HTML).is_file() else None
