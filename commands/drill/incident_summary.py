"""Prints an incident's outage, data loss, decisions and saved transactions in the terminal."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from govcloud.console import Console, Table
from govcloud.text import NOTHING, Text
from govcloud.wrapping import MAX_WIDTH
from topology.language.labels import VERDICTS

_RESULTS = {
    "pass": Text("met", "已达到"),
    "fail": Text("MISSED", "未达到"),
    "unknown": Text("unknown whether it was met", "无法确定是否达到"),
}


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
