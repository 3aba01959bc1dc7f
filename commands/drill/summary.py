"""The summary of a finished drill or incident: its measurements, next to the objectives or the decisions taken."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from commands.drill.client_status import CLIENT_KINDS, has_duplicate_kind
from commands.drill.events import NOT_MEASURED, format_longest_outage, format_rows_lost
from govcloud.console import Cell, Console, Table
from govcloud.text import NOTHING, Text
from govcloud.wrapping import MAX_WIDTH
from topology.language.labels import VERDICTS

_OUTAGE_KEYS = ("seconds", "low_s", "high_s", "resolution_s", "held", "attempts", "failed")
_OPTIONAL_KEYS = ("objects", "applications", "environment", "not_tested")
_ENVIRONMENTS = {"lab": Text("lab", "实验环境"), "production": Text("production", "生产环境")}
_ROW_COUNT_KEYS = ("acknowledged", "lost", "recovered", "unexpected", "indeterminate_present", "indeterminate_absent")
_RESULTS = {
    "pass": Text("met", "已达到"),
    "fail": Text("MISSED", "未达到"),
    "unknown": Text("unknown whether it was met", "无法确定是否达到"),
}


def summarize_run(report: Mapping[str, Any], verdict: str, page: str) -> dict[str, Any]:
    """Return a drill's objectives and measured results, taken from its JSON report. Unmeasured values are None.

    The keys are {run, verdict, promised, whole, longest_outage, clients: [{service, ...}], rows, rejoin_s, report},
    plus `objects` if the run wrote to object storage, `applications` if the cloud has any, and `environment` and
    `not_tested` if the run recorded them.
    """
    from dr_drills.evidence.report.bounds import find_longest_outage

    ledger = report.get("ledger")
    return {
        "run": report["run"],
        "verdict": verdict,
        "promised": report.get("expect"),
        "whole": _extract_outage(report.get("whole")),
        "longest_outage": find_longest_outage(report) or None,
        "clients": list(_group_outages_by_kind(report.get("outages") or ())),
        "rows": {name: ledger[name] for name in _ROW_COUNT_KEYS} if ledger else None,
        **{name: report[name] for name in _OPTIONAL_KEYS if name in report},
        "rejoin_s": report.get("rejoin_s"),
        "report": page,
    }


def summary_table(summary: Mapping[str, Any]) -> Table:
    """Return a table of a drill's objectives (RTO, RPO) next to the measured outage and data loss."""
    columns = (Text("metric", "项目"), Text("objective", "目标"), Text("measured", "实测"))
    several = has_duplicate_kind(row["kind"] for row in summary["clients"])
    overall = format_longest_outage(summary["whole"], summary["longest_outage"])
    rows: list[tuple[Cell, ...]] = [(Text("all clients (RTO)", "全部客户端（RTO）"), _describe_rto(summary), overall)]
    for row in summary["clients"]:
        name, prefix = CLIENT_KINDS[row["kind"]], f"{row['service']} " if several else ""
        outage = format_longest_outage(row, row["longest_outage"])
        rows.append((Text(f"  {prefix}{name.en}", f"  {prefix}{name.zh}"), "", outage))
    rejoin_s = summary["rejoin_s"]
    rejoined = NOT_MEASURED if rejoin_s is None else Text(f"{rejoin_s:.1f} s", f"{rejoin_s:.1f} 秒")
    rows += [
        (Text("acknowledged rows lost", "丢失的已确认记录"), _describe_rpo(summary), format_rows_lost(summary["rows"])),
        *(row for store in summary.get("objects", ()) for row in _object_store_rows(store)),
        (Text("time to healthy after heal", "撤除故障后恢复健康用时"), "", rejoined),
        *(
            [(Text("environment", "环境"), "", _ENVIRONMENTS[summary["environment"]])]
            if "environment" in summary
            else []
        ),
        (Text("verdict", "结论"), "", VERDICTS[summary["verdict"]]),
    ]
    return Table(columns, tuple(rows))


def _object_store_rows(store: Mapping[str, Any]) -> Iterable[tuple[Cell, ...]]:
    name, lost, acknowledged, found = (store[key] for key in ("service", "lost", "acknowledged", "found"))
    counted = Text(f"{lost} of {acknowledged}, {found} read back", f"{lost}（共 {acknowledged} 个，读回 {found} 个）")
    yield Text(f"objects lost ({name})", f"丢失的对象（{name}）"), Text("none", "不得丢失"), counted
    if (pause := store["longest_pause_s"]) is not None:
        yield Text("  longest pause", "  最长停顿"), "", Text(f"{pause:.1f} s", f"{pause:.1f} 秒")
    if refused := store["not_acknowledged"]:
        needed, sites = store["sites_needed"], store["sites"]
        why = Text(
            f"{refused} (a write needs {needed} of {sites} sites)",
            f"{refused}（写入需要 {sites} 个中心中的 {needed} 个）",
        )
        yield Text("  not acknowledged", "  未获确认"), "", why


def _extract_outage(document: Mapping[str, Any] | None) -> dict[str, Any] | None:
    return {name: document.get(name) for name in _OUTAGE_KEYS} if document else None


def _group_outages_by_kind(outages: Iterable[Mapping[str, Any]]) -> Iterable[dict[str, Any]]:
    """Yield one row per service and client kind: the worst outage of its clients and their total attempts."""
    from dr_drills.evidence.report.bounds import summarize_outages

    groups: dict[tuple[str, str], list[Mapping[str, Any]]] = {}
    for one in outages:
        groups.setdefault((one["service"], one["kind"]), []).append(one)
    kinds = list(CLIENT_KINDS)
    for service, kind in sorted(groups, key=lambda group: (kinds.index(group[1]), group[0])):
        found = groups[service, kind]
        worst = max(found, key=_rank_outage)
        sums = {name: sum(one[name] for one in found) for name in ("attempts", "failed")}
        worst_outage = {name: worst.get(name) for name in _OUTAGE_KEYS}
        worst_outage["longest_outage"] = max(filter(None, map(summarize_outages, found)), key=_rank_outage)
        held = all(one["held"] for one in found)
        yield {"service": service, "kind": kind, "clients": len(found), **worst_outage, **sums, "held": held}


def _rank_outage(outage: Mapping[str, Any]) -> tuple[bool, float]:
    return outage["seconds"] is None, outage["seconds"] or 0.0


def _describe_rto(summary: Mapping[str, Any]) -> Text:
    promised = summary["promised"] or {}
    if promised.get("outage") == "none":
        return Text("no outage", "客户端无感")
    limit = promised.get("rto_s")
    return NOTHING if limit is None else Text(f"at most {limit:g} s", f"不超过 {limit:g} 秒")


def _describe_rpo(summary: Mapping[str, Any]) -> Text:
    promised = summary["promised"] or {}
    rows = promised.get("rpo_rows")
    if rows is not None:
        return Text(f"at most {rows}", f"不超过 {rows} 条") if rows else Text("none", "不得丢失")
    limit = promised.get("rpo_s")
    return NOTHING if limit is None else Text(f"none older than {limit:g} s", f"不早于故障前 {limit:g} 秒")


def print_incident(console: Console, report: Mapping[str, Any]) -> None:
    """Print the `incident` section of a report. A command stays outside the table, which would fold it."""
    from dr_drills.evidence.report.incident_text import describe_saved_copy

    incident = report["incident"]
    columns = (Text("incident", "事件"), Text(incident["id"], incident["id"]))
    console.say("")
    console.print_table(Table(columns, tuple(_list_rows(report)), max_width=MAX_WIDTH))
    for copy in incident["saved"]:
        console.say(describe_saved_copy(copy))
        console.say(f"  {copy['command']}")


def _list_rows(report: Mapping[str, Any]) -> Iterator[tuple[Text, Text]]:
    from dr_drills.evidence.report.incident_text import describe_decision, list_findings

    incident, rules = report["incident"], {one["rule"]: one for one in report["reasons"]}
    yield from list_findings(incident)
    for number, decision in enumerate(incident["decisions"]):
        yield NOTHING if number else Text("decisions", "决策"), describe_decision(decision)
    for rule, name, key in (("R01", "RTO", "rto_s"), ("R02", "RPO", "rpo_s")):
        limit, result = incident["runs"][0][key], _RESULTS[rules.pop(rule)["verdict"]]
        yield Text(name, name), Text(f"at most {limit:g} s: {result.en}", f"不超过 {limit:g} 秒：{result.zh}")
    for rule, one in rules.items():
        if one["verdict"] != "pass":
            yield Text(rule, rule), Text(one["en"], one["zh"])
    yield Text("verdict", "结论"), VERDICTS[report["verdict"]]
