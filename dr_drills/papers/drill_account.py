"""Builds the content of the printed record and summary of a drill or recovery from its journal and report."""

import math
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.report import incident_text, words
from dr_drills.papers.account import ENVIRONMENTS, RunAccount, RunKind
from dr_drills.papers.drill_log import list_log_entries, name_fault
from dr_drills.papers.paper import CellPart, FieldTable, GridTable, PaperBlock, PaperCell, StyledText
from dr_drills.papers.participants import list_owning_departments
from dr_drills.papers.verification import Verification
from dr_drills.papers.wording import (
    NOT_MEASURED,
    NOT_RECORDED,
    RESULT,
    capitalize,
    format_measured_seconds,
    join_names,
    label_value,
    make_sentence,
    name_site,
    name_target,
    read_text,
)
from govcloud.durations import format_limit
from govcloud.text import Text
from topology.derived.rehearsals import add_dependents
from topology.model import Cloud

Report = Mapping[str, Any]
MAX_NAMED_APPLICATIONS = 12
_INDICATOR_COLUMNS = [
    (Text("Indicator", "指标"), 30),
    (Text("Objective", "目标值"), 22),
    (Text("Measured", "实测值"), 32),
    (RESULT, 16),
]
_APPLICATION_COLUMNS = [
    (Text("Application", "应用"), 28),
    (Text("RTO", "RTO 目标"), 12),
    (Text("Longest outage", "最长中断"), 16),
    (Text("Records lost / written", "记录丢失数/写入数"), 14),
    (Text("Files lost / written", "文件丢失数/写入数"), 14),
    (RESULT, 16),
]
_NO_LIMITS_RECORDED = Text(
    "The version of govcloud that made this run did not record what it left untested, so this list may be incomplete.",
    "本次执行所用的 govcloud 版本不记录检验范围，本清单可能不完整。",
)


def build_drill_account(
    cloud: Cloud, events: Sequence[Event], report: Report, verification: Verification
) -> RunAccount:
    """Return the content of a run's printed record and summary, from its journal events and its JSON report."""
    facts = events[0].data
    script = facts.get("script") or {}
    measured = [entry for entry in report.get("applications", ()) if not entry["not_measured"]]
    incident = report.get("incident")
    details = _list_incident_blocks(incident) if incident else _list_application_blocks(measured, verification)
    # A stopped run has no measurements, but it still affected every application that depends on its databases.
    affected = add_dependents(cloud, {"service": script.get("services", ())})["service"]
    names = {*affected, *(one["service"] for one in report["outages"])}
    # The versions that did not record the environment could inject faults only into a lab.
    environment = facts.get("environment") or ("lab" if report["faults"] else "unknown")
    return RunAccount(
        kind=RunKind.RECOVERY if script.get("scenario", {}).get("mends") else RunKind.DRILL,
        title=read_text(facts["title"]),
        purpose=read_text(facts["meaning"]) if facts.get("meaning") else NOT_RECORDED,
        scenario=list(_describe_scenario(cloud, report, script.get("services", ()))),
        environment=environment if environment in ENVIRONMENTS else "unknown",
        began=datetime.fromisoformat(report["began"]),
        ended=datetime.fromisoformat(report["ended"]) if report["ended"] else None,
        sites=[name_site(cloud, site) for site in report["sites"] or ()],
        departments=list_owning_departments(cloud, names | {entry["name"] for entry in measured}),
        operator=str(report["operator"] or ""),
        verdict=report["verdict"],
        log=list(list_log_entries(cloud, events)),
        results=[_build_indicator_table(report, verification), *details],
        criteria=[(_name_rule(one), capitalize(read_text(one)), one["verdict"]) for one in report["reasons"]],
        problems=[_describe_problem(one) for one in report["reasons"] if one["verdict"] != "pass"],
        not_tested=list(_list_not_tested(report, facts)),
        references={} if incident else _collect_references(report),
        is_incident=bool(incident),
    )


def _describe_scenario(cloud: Cloud, report: Report, services: Sequence[str]) -> Iterator[CellPart]:
    if report["faults"]:
        yield label_value(Text("Faults", "故障"), join_names(name_fault(cloud, one) for one in report["faults"]))
    elif targets := report["target"]:
        yield label_value(Text("Target", "对象"), join_names(name_target(cloud, *one) for one in targets.items()))
    if services:
        yield label_value(Text("Databases", "数据库"), join_names(services))
    yield label_value(Text("Scenario name", "场景名称"), join_names([str(report["scenario"])]))


def _name_rule(reason: Report) -> Text:
    requirement = read_text(reason["reason"])
    return Text(f"{reason['rule']} {requirement.en}", f"{reason['rule']} {requirement.zh}")


def _describe_problem(reason: Report) -> Text:
    return make_sentence(Text(f"{reason['en']} ({reason['rule']})", f"{reason['zh']}（{reason['rule']}）"))


def _build_indicator_table(report: Report, verification: Verification) -> GridTable:
    """Return the table of objectives and results (RTO, RPO and so on). It quotes the verdict rules' own findings."""
    rules, expect = {one["rule"]: one for one in report["reasons"]}, report["expect"] or {}
    if expect.get("outage") == "none":
        rto = Text("No interruption", "业务无中断")
    else:
        rto = _describe_limit(expect.get("rto_s"))
    no_loss = Text("No loss", "零丢失")
    indicators = (
        ("R01", Text("Service interruption (RTO)", "业务中断时间（RTO）"), rto),
        (
            "R02",
            Text("Data loss (RPO)", "数据丢失量（RPO）"),
            no_loss if expect.get("rpo_rows") == 0 else _describe_limit(expect.get("rpo_s")),
        ),
        ("R13", Text("Stored objects", "对象存储数据"), no_loss),
        ("R07", Text("Two primaries at once", "双主写入（脑裂）"), Text("Never", "不得发生")),
        *([("R03", Text("Removal of faults", "故障撤除"), Text("All", "全部撤除"))] if report["faults"] else []),
    )
    rows: list[list[PaperCell]] = [
        [name, objective, capitalize(read_text(rules[rule])), verification.label(rules[rule]["verdict"])]
        for rule, name, objective in indicators
        if rule in rules
    ]
    return GridTable(_INDICATOR_COLUMNS, rows, frozenset({3}))


def _describe_limit(seconds: float | None) -> Text:
    if seconds is None:
        return NOT_RECORDED
    limit = format_limit(seconds)
    return Text(f"At most {limit.en}", f"不超过 {limit.zh}")


def _list_incident_blocks(incident: Report) -> Iterator[PaperBlock]:
    """Yield the users' outage and data loss, the saved transactions and the decisions."""
    rows: list[list[tuple[Text, PaperCell]]] = [
        [(capitalize(label), text)] for label, text in incident_text.list_findings(incident)
    ]
    for copy in incident["saved"]:
        where: list[CellPart] = [
            capitalize(incident_text.describe_saved_copy(copy)),
            StyledText(copy["command"], "code"),
        ]
        rows.append([(Text("Saved", "已保存"), where)])
    rows.append([(Text("Decisions", "决策"), list(map(incident_text.describe_decision, incident["decisions"])))])
    yield FieldTable(rows)


def _list_application_blocks(measured: Sequence[Report], verification: Verification) -> Iterator[PaperBlock]:
    if not measured:
        return
    yield Text(
        "Each application was tested through its own interface, and checked against the objectives of its tier.",
        "各应用均通过其自身接口测量，并按其所属等级的目标判定。",
    )
    rows: list[list[PaperCell]] = [
        [
            read_text(entry["title"]),
            format_limit(entry["limit_s"]),
            _describe_outage(entry["outage"]),
            _describe_losses(entry["records"]),
            _describe_losses(entry["files"]),
            _label_application(entry["result"], verification),
        ]
        for entry in measured
    ]
    yield GridTable(_APPLICATION_COLUMNS, rows, frozenset(range(1, 6)))
    for entry in measured:
        for note in words.list_application_notes(entry):
            yield StyledText(label_value(read_text(entry["title"]), note), "note")


def _describe_outage(outage: Report) -> Text:
    if not outage["attempts"]:
        return NOT_MEASURED
    if outage["longest_high_s"] is None:
        return Text("Not recovered", "未恢复")
    longest = format_measured_seconds(math.ceil(outage["longest_high_s"] * 10) / 10)
    return Text(f"≤ {longest.en}", f"≤ {longest.zh}")


def _describe_losses(counts: Report | None) -> PaperCell:
    if not counts:
        return NOT_MEASURED
    unread = counts["unverified"]
    notes = [StyledText(Text(f"{unread} not checked", f"{unread} 个未能核对"), "unknown")] if unread else []
    return [f"{counts['lost']} / {counts['acknowledged']}", *notes]


def _label_application(result: str, verification: Verification) -> StyledText:
    if result in words.VERDICTS:
        return verification.label(result)
    return StyledText(capitalize(words.APPLICATION_RESULTS.get(result, Text(result, result))), "unknown")


def _list_not_tested(report: Report, facts: Report) -> Iterator[Text]:
    yield from (make_sentence(read_text(one)) for one in facts.get("not_tested") or ())
    unmeasured: dict[Text, list[Text]] = {}
    for entry in report.get("applications", ()):
        if entry["not_measured"]:
            unmeasured.setdefault(read_text(entry["not_measured"]), []).append(read_text(entry["title"]))
    for reason, titles in unmeasured.items():
        names, count = join_names(titles[:MAX_NAMED_APPLICATIONS]), len(titles)
        if count > MAX_NAMED_APPLICATIONS:
            names = Text(f"{names.en} and others, {count} in all", f"{names.zh}等 {count} 个应用")
        yield Text(
            f"Applications that were not measured ({reason.en}): {names.en}.",
            f"以下应用未予测量（{reason.zh}）：{names.zh}。",
        )
    if "not_tested" not in facts:
        yield _NO_LIMITS_RECORDED


def _collect_references(report: Report) -> dict[str, Text]:
    rules = {one["rule"]: capitalize(read_text(one)) for one in report["reasons"]}
    references = {
        "feasibility": rules["R09"],
        "support": rules["R03"],
        "objectives": Text(f"{rules['R01'].en}. {rules['R02'].en}", f"{rules['R01'].zh}；{rules['R02'].zh}"),
    }
    if not report["faults"]:
        del references["support"]
    seconds = next((one["seconds"] for one in report["decisions"] if one["passed"] and one["seconds"]), None)
    if seconds is not None:
        taken = format_measured_seconds(seconds)
        references["locating"] = Text(
            f"The software confirmed the failure after {taken.en}", f"故障发生 {taken.zh}后由程序确认"
        )
    return references
