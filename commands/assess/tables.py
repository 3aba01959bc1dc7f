"""Renders a failure assessment as tables."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, Any

from govcloud.console import Cell, Table
from govcloud.durations import format_duration
from govcloud.text import Text, abbreviate_names
from topology.assess.components import ComponentKind, FailureComponent
from topology.assess.labels import MAX_NAMES_SHOWN, abbreviate_titles, label_component
from topology.derived.protection import ProtectionState
from topology.derived.service_kind import get_kind_spec
from topology.planning.cluster_state import to_tristate

if TYPE_CHECKING:
    from topology.diagnostics.findings import Finding
    from topology.formats.assessment_report import AssessmentReport

JSON = dict[str, Any]
Titles = Mapping[str, Text]
MAX_PAIRS = 15
MAX_FINDINGS_PER_RULE = 8
MAX_APPLICATIONS = 45
"""Maximum number of applications listed per protection state and reason, in a terminal or pull request comment."""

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
    "unknown": Text("unknown", "未知"),
    "unsent": Text("unreplicated writes", "尚未复制的写入"),
    "volume": Text("UNREPLICATED VOLUMES", "没有副本的数据卷"),
}
"""The labels of data loss, from best to worst."""
_RECOVERY_LABELS = {
    "untouched": Text("unaffected", "不受影响"),
    "itself": Text("automatically", "自动"),
    "person": Text("after a manual decision", "须人工决策"),
    "unknown": Text("unknown", "未知"),
    "not": Text("NO", "否"),
}
_MET = {"yes": Text("yes", "是"), "no": Text("NO", "否"), "unknown": Text("unknown", "未知")}


def assess_tables(report: AssessmentReport, *, with_all_applications: bool = False) -> Iterator[Table]:
    """Yield the tables of protection, single failures, failure pairs, loss of all active sites, and standards."""
    document, titles = report.document(), report.assessment.titles
    yield _protection_table(document, titles, is_complete=with_all_applications)
    yield _single_failures_table(document, titles)
    yield _failure_pairs_table(document, titles)
    yield _city_lost_table(document, titles)
    yield from _standards_tables(document, titles)
    yield _estate_table(report.estate_findings)


def _estate_table(findings: Sequence[Finding]) -> Table:
    rows: list[tuple[Cell, ...]] = []
    for rule, group in groupby(findings, key=lambda one: one.id):
        listed = list(group)
        rows += ((rule, one.path, one.message, one.fix) for one in listed[:MAX_FINDINGS_PER_RULE])
        if left := len(listed[MAX_FINDINGS_PER_RULE:]):
            rows.append((rule, "", Text(f"and {left:,} more", f"另有 {left:,} 项"), "govcloud validate"))
    columns = (Text("rule", "规则"), Text("location", "位置"), Text("problem", "问题"), Text("fix", "处理建议"))
    return Table(columns, tuple(rows), Text("The discovered servers", "已发现的服务器"))


def _protection_table(document: JSON, titles: Titles, *, is_complete: bool) -> Table:
    """Return the table of the applications' protection, worst first. Those with the same reason are listed together."""
    alike: dict[tuple[ProtectionState, Text], list[str]] = {}
    for one in document["applications"]:
        alike.setdefault((ProtectionState(one["protection"]), Text(**one["reason"])), []).append(one["name"])
    rows: list[tuple[Cell, ...]] = []
    for (state, reason), names in sorted(alike.items(), key=lambda entry: -entry[0][0].rank):
        if is_complete:
            rows.append((state.label, reason, abbreviate_titles(names, titles, len(names))))
            continue
        # Output to a pipe is not wrapped, so a long list continues on further rows.
        shown = names[:MAX_APPLICATIONS]
        cells = [
            abbreviate_titles(shown[at : at + MAX_NAMES_SHOWN], titles) for at in range(0, len(shown), MAX_NAMES_SHOWN)
        ]
        if left := len(names) - len(shown):
            cells.append(Text(f"... {left:,} more: see --json", f"……另有 {left:,} 个：见 --json"))
        rows += [(state.label, reason, cells[0]), *(("", "", cell) for cell in cells[1:])]
    return Table(make_columns(("protection", "reason", "applications"), ("保护状态", "原因", "应用")), tuple(rows))


def _single_failures_table(document: JSON, titles: Titles) -> Table:
    """Return the table of what happens when one component fails.

    Failures with the same result share a row. Host failures without impact are omitted.
    """
    kinds = {one["name"]: one["kind"] for one in document["subjects"]}
    alike: dict[tuple[bool, tuple[Cell, ...]], list[list[JSON]]] = {}
    for row in document["failures"]:
        noticed = row["grade"] != "kept" or any(one["seconds"] for one in row["outcomes"])
        if noticed or row["parts"][0]["kind"] != "host":
            is_own_server = row["parts"][0].get("service") == ""
            alike.setdefault((is_own_server, tuple(_failure_cells(row, kinds))), []).append(row["parts"])
    columns = ("failure", "recovery", "primary at", "quorum", "outage", "writes lost", "enough capacity")
    zh = ("故障", "恢复方式", "主库所在", "仲裁多数", "中断", "丢失写入", "剩余容量足够")
    return Table(
        make_columns(columns, zh), tuple((label_failures(parts, titles), *cells) for (_, cells), parts in alike.items())
    )


def label_failures(failures: Sequence[Sequence[JSON]], titles: Titles) -> Text:
    """Return the label of a table row that covers one or more failures.

    A single failure is named in full. Several failures are each named by their first failed component.
    """
    if len(failures) == 1:
        return format_failure_name(failures[0], titles)
    hosts = [parts[0] for parts in failures]
    if all(one["kind"] == "host" and not one["service"] for one in hosts):
        who = abbreviate_titles(list(dict.fromkeys(name for one in hosts for name in one["any_of"])), titles)
        sites = list(dict.fromkeys(one["site"] for one in hosts))
        return Text(f"a server at {' or '.join(sites)} of {who.en}", f"{'或'.join(sites)} 的一台服务器（{who.zh}）")
    first = [format_failure_name(parts[:1], titles) for parts in failures]
    return abbreviate_names(first, MAX_NAMES_SHOWN)


def _failure_cells(row: JSON, kinds: Mapping[str, str]) -> Iterator[Cell]:
    databases = [one for one in row["outcomes"] if get_kind_spec(kinds[one["subject"]]).is_database]
    leaders = dict.fromkeys(site for one in databases for site in one["leaders"])
    longest = max(row["outcomes"], key=lambda one: one["seconds"] or 0, default={"seconds": 0})
    losses = ["volume" if one["volume_lost"] else one["loss"] for one in row["outcomes"]]
    yield GRADES[row["grade"]]
    yield ", ".join(leaders) or "-"
    yield _MET["yes" if all(one["quorum"] for one in databases) else "no"] if databases else "-"
    yield (
        " - ".join(dict.fromkeys(format_duration(longest[of]) for of in ("usual_seconds", "seconds")))
        if longest["seconds"]
        else "-"
    )
    yield _DATA_LOSS_LABELS[max(losses, key=list(_DATA_LOSS_LABELS).index, default="none")]
    yield "-" if row["room"] is None else _MET[to_tristate(row["room"]["fits"])]


def _failure_pairs_table(document: JSON, titles: Titles) -> Table:
    judged = {one["name"] for one in document["subjects"] if one["judged"]}
    members = {one["name"]: one["members"] for one in document["subjects"]}
    ended: dict[tuple[Text, Text], list[str]] = {}
    for row in document["pairs"]:
        if row["subject"] in judged and row["grade"] in {"broken", "down"}:
            one, other = (format_failure_name(parts, titles) for parts in row["parts"])
            ended.setdefault((one, other), []).extend(members[row["subject"]])
    rows = [(one, other, abbreviate_titles(names, titles)) for (one, other), names in ended.items()]
    columns = make_columns(
        ("first failure", "second failure", "down or objective missed"), ("故障一", "故障二", "中断或未达目标的对象")
    )
    left = len(rows) - MAX_PAIRS
    more = (
        [(Text(f"... {left} more pairs: see --json", f"……另有 {left} 种组合：见 --json"), "", "")] if left > 0 else []
    )
    return Table(columns, (*rows[:MAX_PAIRS], *more))


def _city_lost_table(document: JSON, titles: Titles) -> Table:
    """Return the table for the loss of all active sites: one row per tier and outcome, strictest tier first."""
    known = {one["name"]: one for one in document["subjects"]}
    ends: dict[tuple[str, str], list[str]] = {}
    for row in document["city_lost"]:
        subject = known[row["subject"]]
        is_unconfirmed = subject["protection"] not in {None, ProtectionState.PROTECTED} and row["survival"] != "not"
        survival = "unknown" if is_unconfirmed else row["survival"]
        ends.setdefault((subject["tier"] or "-", survival), []).extend(subject["members"])
    order = {tier: number for number, tier in enumerate(document["tiers"])}
    rows = sorted(ends.items(), key=lambda entry: (order.get(entry[0][0], len(order)), entry[0][1] != "not"))
    columns = make_columns(
        ("all active sites lost: tier", "recovers", "services"), ("生产中心全部失效：等级", "能否恢复", "对象")
    )
    return Table(
        columns,
        tuple((tier, _RECOVERY_LABELS[survival], abbreviate_titles(names, titles)) for (tier, survival), names in rows),
    )


def _standards_tables(document: JSON, titles: Titles) -> Iterator[Table]:
    (levels, grades), (items_of, items) = document["standards"].items()
    name, of = f"{levels}-{grades['edition']}", f"{items_of}-{items['edition']}"
    columns = make_columns(
        (f"{name}: tier", "failure", "claimed level", "highest possible", "needed for the next level", "last drill"),
        (f"{name}：等级", "失效范围", "声明级别", "最高可达", "达到更高一级所需", "最近演练"),
    )
    yield Table(columns, tuple(_level_row(row, document["topology_sha256"], titles) for row in grades["tiers"]))
    rows = tuple(
        (
            Text(**row["text"]),
            str(row["level"]),
            _MET[row["met"]],
            abbreviate_titles(row["by"], titles) if row["by"] else "-",
        )
        for row in items["items"]
    )
    yield Table(make_columns((of, "level", "met", "because of"), (of, "级别", "满足", "原因所在")), rows)


def _level_row(row: JSON, topology: str, titles: Titles) -> tuple[Cell, ...]:
    lacks = [Text(**one["text"]) for one in row["missing"]]
    by = abbreviate_titles(list(dict.fromkeys(name for one in row["missing"] for name in one["by"])), titles)
    missing = Text(f"{_join_texts(lacks).en}: {by.en}", f"{_join_texts(lacks).zh}：{by.zh}") if lacks else "-"
    loses = _FAILURE_SCOPES[row["lost"]]
    return (
        row["tier"],
        loses,
        str(row["claimed"]),
        _describe_highest_level(row),
        missing,
        _describe_last_drill(row["drilled"], topology),
    )


def _describe_highest_level(row: JSON) -> Cell:
    level, count = row["at_most"], len(row["unconfirmed_by"])
    if not count:
        return str(level)
    return Text(
        f"{level}, unconfirmed: {count:,} application(s) not protected", f"{level}，未确认：{count:,} 个应用未受保护"
    )


def _describe_last_drill(drilled: JSON | None, topology: str) -> Text:
    if drilled is None:
        return Text("none on this machine", "本机无记录")
    shown = f"{drilled['day']} {drilled['scenario']}"
    same = drilled["topology_sha256"] == topology
    return Text(shown, shown) if same else Text(f"{shown}, topology changed since", f"{shown}，此后拓扑已改动")


def format_failure_name(parts: Sequence[JSON], titles: Titles) -> Text:
    """Return the display name of a failure. A host failure names the host's service or owners."""
    if parts[0]["kind"] == "host":
        one, names = parts[0], abbreviate_titles(parts[0]["any_of"], titles)
        if one["service"]:
            return Text(f"server {names.en}", f"服务器 {names.zh}")
        return Text(f"a server at {one['site']} of {names.en}", f"{one['site']} 的一台服务器（{names.zh}）")
    return _join_texts([label_component(FailureComponent(ComponentKind(part["kind"]), part["name"])) for part in parts])


def _join_texts(texts: Sequence[Text]) -> Text:
    return Text(", ".join(text.en for text in texts), "、".join(text.zh for text in texts))


def make_columns(en: Sequence[str], zh: Sequence[str]) -> tuple[Text, ...]:
    """Pair English and Chinese column headings."""
    return tuple(map(Text, en, zh, strict=True))
