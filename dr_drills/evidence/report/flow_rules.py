"""The verdict rule for the data flows that a drill measured."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from dr_drills.evidence.report.record import RunRecord
from dr_drills.evidence.report.rule_result import RuleResult
from govcloud.text import Text
from health.verdicts import Verdict, combine_verdicts

REQUIREMENT = Text(
    "Every data flow stayed within its lag limit, and has the same rows at both ends.",
    "每个数据流的延迟均未超限，且两端的行一致。",
)


def evaluate_flow_rules(record: RunRecord) -> Iterator[tuple[str, Text, RuleResult]]:
    """Yield the rule's id, requirement and result, unless the run measured no flow."""
    if results := {flow["name"]: _check_flow(flow) for flow in record.measured.get("flows") or ()}:
        message = Text(
            "; ".join(f"{name}: {result.message.en}" for name, result in results.items()),
            "；".join(f"{name}：{result.message.zh}" for name, result in results.items()),
        )
        yield "R18", REQUIREMENT, RuleResult(combine_verdicts(result.verdict for result in results.values()), message)


def _check_flow(flow: Mapping[str, Any]) -> RuleResult:
    rows, lag, limit = flow.get("rows"), flow["peak_lag_s"], flow["max_lag_s"]
    if differing := flow.get("differing_rows"):
        return RuleResult(Verdict.FAIL, Text(f"{differing} rows differ", f"{differing} 行不一致"))
    if not rows:
        why = f" ({flow['problem']})" if "problem" in flow else ""
        return RuleResult(Verdict.UNKNOWN, Text(f"no rows were compared{why}", f"未比对任何行{why}"))
    if lag is None:
        return RuleResult(Verdict.UNKNOWN, Text("the lag was not measured", "未测得延迟"))
    message = Text(
        f"0 of {rows} rows lost, lag at most {lag:g} s, limit {limit} s",
        f"{rows} 行中丢失 0 行，延迟不超过 {lag:g} 秒，上限 {limit} 秒",
    )
    return RuleResult(Verdict.PASS if lag <= limit else Verdict.FAIL, message)
