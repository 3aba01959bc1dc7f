"""The departments' applications in a drill's terminal output: their live status, and their measured results."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile
from statistics import median
from typing import TYPE_CHECKING, Any

from commands.drill.events import NOT_MEASURED, format_longest_outage
from govcloud.console import Table
from govcloud.text import Text, abbreviate_names

if TYPE_CHECKING:
    from dr_drills.workloads.attempts import Attempt

WINDOW_S = 10.0
"""The length of the sliding window over which an application's request rate and latency are computed."""
MAX_NAMED = 3
_COLUMNS = (
    Text("application", "应用"),
    Text("RTO", "RTO"),
    Text("longest outage", "最长中断"),
    Text("after database", "晚于数据库"),
    Text("records lost", "丢失记录"),
    Text("files lost", "丢失文件"),
    Text("result", "结果"),
)
_UNMEASURED_COLUMNS = (Text("not measured", "未测量"), Text("number", "数量"), Text("applications", "应用"))


@dataclass(frozen=True)
class ApplicationStatus:
    """The current status of one application's test client. `failing_s` is None while the application answers."""

    title: Text
    failing_s: float | None
    per_s: float
    latency_s: float | None


def summarize_application(
    title: Text, attempts: Sequence[Attempt], now_s: float, max_pause_s: float
) -> ApplicationStatus:
    """Return an application's live status from its test client's attempts, of which there must be at least one.

    The application is failing if the last attempt failed, or if none has succeeded for `max_pause_s`.
    """
    now_s = max(now_s, *(one.ended_s for one in attempts))  # Attempts go on ending after the caller reads the clock.
    served_s = next((one.ended_s for one in reversed(attempts) if one.acknowledged), attempts[0].began_s)
    is_failing = not attempts[-1].acknowledged or now_s - served_s > max_pause_s
    recent = takewhile(lambda one: now_s - one.ended_s < WINDOW_S, reversed(attempts))
    good = [one.ended_s - one.began_s for one in recent if one.acknowledged]
    span_s = min(WINDOW_S, now_s - attempts[0].began_s)
    per_s = len(good) / span_s if span_s > 0 else 0.0
    return ApplicationStatus(title, now_s - served_s if is_failing else None, per_s, median(good) if good else None)


def format_application_status(rows: Sequence[ApplicationStatus]) -> Text:
    """Return the applications' status on one line. If there are more than MAX_NAMED, only failing ones are named."""
    if len(rows) <= MAX_NAMED:
        parts = [_format_status(row) for row in rows]
    else:
        failing = [row for row in rows if row.failing_s is not None]
        count = f"{len(rows) - len(failing)}/{len(rows)}"
        parts = [Text(f"{count} applications answer", f"{count} 个应用有应答"), *map(_format_status, failing)]
    return Text("  ".join(part.en for part in parts), "  ".join(part.zh for part in parts))


def build_application_tables(entries: Sequence[Mapping[str, Any]]) -> Iterator[Table]:
    """Yield a table of the applications that a drill measured and a table of those it did not, unless empty."""
    from dr_drills.evidence.report.words import APPLICATION_RESULTS

    if measured := [entry for entry in entries if not entry["not_measured"]]:
        yield Table(_COLUMNS, tuple((*_build_cells(one), APPLICATION_RESULTS[one["result"]]) for one in measured))
    others = [entry for entry in entries if entry["not_measured"]]
    rows = tuple(
        (APPLICATION_RESULTS[result], str(count), _list_titles(one for one in others if one["result"] == result))
        for result, count in Counter(entry["result"] for entry in others).items()
    )
    if rows:
        yield Table(_UNMEASURED_COLUMNS, rows)


def _format_status(row: ApplicationStatus) -> Text:
    en, zh = row.title
    if row.failing_s is not None:
        return Text(f"{en} FAIL for {row.failing_s:.1f} s", f"{zh} 已失败 {row.failing_s:.1f} s")
    figures = f"{row.per_s:.1f}/s" + ("" if row.latency_s is None else f" {max(1.0, row.latency_s * 1000):.0f} ms")
    return Text(f"{en} {figures}", f"{zh} {figures}")


def _build_cells(entry: Mapping[str, Any]) -> tuple[Text | str, ...]:
    from dr_drills.evidence.report.bounds import summarize_outages

    outage, after_s = entry["outage"], entry["outage"]["after_database_s"]
    measured = format_longest_outage(outage, summarize_outages(outage))
    records = _format_losses(entry["records"]) if entry["records"] or entry["data"] == "none" else NOT_MEASURED
    after = "-" if after_s is None else f"{after_s:.1f} s"
    return Text(**entry["title"]), f"{entry['limit_s']:g} s", measured, after, records, _format_losses(entry["files"])


def _format_losses(counts: Mapping[str, Any] | None) -> Text | str:
    if counts is None:
        return "-"
    lost, acknowledged, unread = counts["lost"], counts["acknowledged"], counts["unverified"]
    en, zh = f"{lost} of {acknowledged}", f"{lost}（共 {acknowledged}）"
    return Text(f"{en}, {unread} not checked", f"{zh}，{unread} 未能核对") if unread else Text(en, zh)


def _list_titles(entries: Iterable[Mapping[str, Any]]) -> Text:
    return abbreviate_names((Text(entry["title"]["en"], entry["title"]["zh"]) for entry in entries), MAX_NAMED)
