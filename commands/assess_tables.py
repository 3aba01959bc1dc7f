"""Renders a failure assessment as tables."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from commands.durations import format_duration
from govcloud.console import Cell, Table
from govcloud.text import Text
from topology.assess.components import ComponentKind, FailureComponent
from topology.assess.labels import abbreviate_names, label_component

if TYPE_CHECKING:
    from topology.assess.report import AssessmentReport

JSON = dict[str, Any]
MAX_PAIRS = 15

GRADES = {
    "kept": Text("automatic", "自动恢复"),
    "person": Text("manual decision", "须人工决策"),
    "unknown": Text("unknown", "未知"),
    "broken": Text("OBJECTIVE MISSED", "未达目标"),
    "down": Text("DOWN", "服务中断"),
}
_FAILURE_SCOPES = {"site": Text("one active site", "一个生产中心"), "city": Text("all active sites", "全部生产中心")}
_DATA_LOSS_LABELS = {
    "none": Text("none", "无"),
    "unsent": Text("unreplicated writes", "尚未复制的写入"),
    "unknown": Text("?", "?"),
}
_RECOVERY_LABELS = {
    "untouched": Text("unaffected", "不受影响"),
    "itself": Text("automatically", "自动"),
    "person": Text("after a manual decision", "须人工决策"),
    "unknown": Text("unknown", "未知"),
    "not": Text("NO", "否"),
}
_MET = {"yes": Text("yes", "是"), "no": Text("NO", "否"), "unknown": Text("unknown", "未知")}


def assess_tables(report: AssessmentReport) -> Iterator[Table]:
    """Yield the tables of single failures, harmful failure pairs, loss of all active sites, and standards levels."""
    document = report.document()
    yield _single_failures_table(document)
    yield _failure_pairs_table(document)
    yield _city_lost_table(document)
    yield from _standards_tables(document)


def _single_failures_table(document: JSON) -> Table:
    """Return the table of what happens when one component fails.

    Failures with the same result share a row. Host failures without impact are omitted.
    """
    kinds = {one["name"]: one["kind"] for one in document["subjects"]}
    alike: dict[tuple[Cell, ...], list[list[JSON]]] = {}
    for row in document["failures"]:
        noticed = row["grade"] != "kept" or any(one["seconds"] for one in row["outcomes"])
        if noticed or row["parts"][0]["kind"] != "host":
            alike.setdefault(tuple(_failure_cells(row, kinds)), []).append(row["parts"])
    columns = ("failure", "recovery", "primary at", "quorum", "outage", "writes lost", "enough capacity")
    zh = ("故障", "恢复方式", "主库所在", "仲裁多数", "中断", "丢失写入", "剩余容量足够")
    return Table(make_columns(columns, zh), tuple((label_failures(parts), *cells) for cells, parts in alike.items()))


def label_failures(failures: Sequence[Sequence[JSON]]) -> Text:
    """Return the label of a table row that covers one or more failures.

    A single failure is named in full. Several failures are each named by their first failed component.
    """
    if len(failures) == 1:
        return failure_name(failures[0])
    first = [failure_name(parts[:1]) for parts in failures]
    en, zh = abbreviate_names([text.en for text in first]), abbreviate_names([text.zh for text in first])
    return Text(en.en, zh.zh)


def _failure_cells(row: JSON, kinds: Mapping[str, str]) -> Iterator[Cell]:
    databases = [one for one in row["outcomes"] if kinds[one["subject"]] == "postgresql"]
    leaders = dict.fromkeys(site for one in databases for site in one["leaders"])
    longest = max(row["outcomes"], key=lambda one: one["seconds"] or 0, default={"seconds": 0})
    losses = [one["loss"] for one in row["outcomes"]]
    yield GRADES[row["grade"]]
    yield ", ".join(leaders) or "-"
    yield _MET["yes" if all(one["quorum"] for one in databases) else "no"] if databases else "-"
    yield (
        " - ".join(dict.fromkeys(format_duration(longest[of]) for of in ("usual_seconds", "seconds")))
        if longest["seconds"]
        else "-"
    )
    yield _DATA_LOSS_LABELS[max(losses, key=list(_DATA_LOSS_LABELS).index, default="none")]
    yield "-" if row["room"] is None else _MET["yes" if row["room"]["fits"] else "no"]


def _failure_pairs_table(document: JSON) -> Table:
    judged = {one["name"] for one in document["subjects"] if one["judged"]}
    members = {one["name"]: one["members"] for one in document["subjects"]}
    ended: dict[tuple[Text, Text], list[str]] = {}
    for row in document["pairs"]:
        if row["subject"] in judged and row["grade"] in {"broken", "down"}:
            one, other = map(failure_name, row["parts"])
            ended.setdefault((one, other), []).extend(members[row["subject"]])
    rows = [(one, other, abbreviate_names(names)) for (one, other), names in ended.items()]
    columns = make_columns(
        ("first failure", "second failure", "down or objective missed"), ("故障一", "故障二", "中断或未达目标的对象")
    )
    left = len(rows) - MAX_PAIRS
    more = [(Text(f"... {left} more pairs: --json", f"……另有 {left} 种组合：--json"), "", "")] if left > 0 else []
    return Table(columns, (*rows[:MAX_PAIRS], *more))


def _city_lost_table(document: JSON) -> Table:
    """Return the table for the loss of all active sites: one row per tier and outcome, strictest tier first."""
    known = {one["name"]: one for one in document["subjects"]}
    ends: dict[tuple[str, str], list[str]] = {}
    for row in document["city_lost"]:
        subject = known[row["subject"]]
        ends.setdefault((subject["tier"] or "-", row["survival"]), []).extend(subject["members"])
    order = {tier: number for number, tier in enumerate(document["tiers"])}
    rows = sorted(ends.items(), key=lambda entry: (order.get(entry[0][0], len(order)), entry[0][1] != "not"))
    columns = make_columns(
        ("all active sites lost: tier", "recovers", "services"), ("生产中心全部失效：等级", "能否恢复", "对象")
    )
    return Table(
        columns, tuple((tier, _RECOVERY_LABELS[survival], abbreviate_names(names)) for (tier, survival), names in rows)
    )


def _standards_tables(document: JSON) -> Iterator[Table]:
    (levels, grades), (items_of, items) = document["standards"].items()
    name, of = f"{levels}-{grades['edition']}", f"{items_of}-{items['edition']}"
    columns = make_columns(
        (f"{name}: tier", "failure", "claimed level", "highest possible", "needed for the next level", "last drill"),
        (f"{name}：等级", "失效范围", "声明级别", "最高可达", "达到更高一级所需", "最近演练"),
    )
    yield Table(columns, tuple(_level_row(row, document["topology_sha256"]) for row in grades["tiers"]))
    rows = tuple((Text(**row["text"]), str(row["level"]), _MET[row["met"]]) for row in items["items"])
    yield Table(make_columns((of, "level", "met"), (of, "级别", "满足")), rows)


def _level_row(row: JSON, topology: str) -> tuple[Cell, ...]:
    lacks = [Text(**one["text"]) for one in row["missing"]]
    by = abbreviate_names(list(dict.fromkeys(name for one in row["missing"] for name in one["by"])))
    missing = Text(f"{_join_texts(lacks).en}: {by.en}", f"{_join_texts(lacks).zh}：{by.zh}") if lacks else "-"
    loses = _FAILURE_SCOPES[row["lost"]]
    return (
        row["tier"],
        loses,
        str(row["claimed"]),
        str(row["at_most"]),
        missing,
        _describe_last_drill(row["drilled"], topology),
    )


def _describe_last_drill(drilled: JSON | None, topology: str) -> Text:
    if drilled is None:
        return Text("none on this machine", "本机无记录")
    shown = f"{drilled['day']} {drilled['scenario']}"
    same = drilled["topology_sha256"] == topology
    return Text(shown, shown) if same else Text(f"{shown}, topology changed since", f"{shown}，此后拓扑已改动")


def failure_name(parts: Sequence[JSON]) -> Text:
    """Return the display name of a failure. A host failure names the host's service or owners."""
    if parts[0]["kind"] == "host":
        one, names = parts[0], abbreviate_names(parts[0]["any_of"])
        if one["service"]:
            return Text(f"server {names.en}", f"服务器 {names.zh}")
        return Text(f"a server at {one['site']} of {names.en}", f"{one['site']} 的一台服务器（{names.zh}）")
    return _join_texts([label_component(FailureComponent(ComponentKind(part["kind"]), part["name"])) for part in parts])


def _join_texts(texts: Sequence[Text]) -> Text:
    return Text(", ".join(text.en for text in texts), "、".join(text.zh for text in texts))


def make_columns(en: Sequence[str], zh: Sequence[str]) -> tuple[Text, ...]:
    """Pair English and Chinese column headings."""
    return tuple(map(Text, en, zh))
