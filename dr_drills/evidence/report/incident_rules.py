"""Judges an incident by the users' outage and data, because the test clients started only after the failure."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from dr_drills.evidence.report.incident import build_incident
from dr_drills.evidence.report.incident_runs import IncidentRun
from dr_drills.evidence.report.incident_text import describe_loss, describe_outage
from dr_drills.evidence.report.record import RunRecord
from dr_drills.evidence.report.rule_result import RuleResult
from govcloud.text import MAX_CHOICES, Text, abbreviate_names, join_texts
from health.verdicts import Verdict, combine_verdicts

Reason = dict[str, Any]
Figures = Mapping[str, Any]
CONDUCT_RULES = frozenset({"R06", "R07", "R08", "R09", "R10", "R12"})
"""The rules on how a run was carried out, which mean the same for a drill and an incident."""
DRILL_ONLY_RULES = frozenset({"R03", "R04", "R05"})
RENAMED_RULES = {
    "R01": ("R20", Text("Service returned within the RTO during this run.", "本次执行期间业务在 RTO 目标之内恢复。")),
    "R02": ("R21", Text("The test writes made during this run were kept.", "本次执行期间的测试写入均未丢失。")),
}
COPIED_RULE = "R22"
_COPIED_REQUIREMENT = Text(
    "No server that is copied whole was at an unreachable site.", "不可达的中心没有整机复制的服务器。"
)
_COMPLETED = Text("all phases completed", "已执行到最后阶段")


def judge_incident(record: RunRecord, reasons: Sequence[Reason]) -> list[Reason] | None:
    """Return an incident's rule results, given those that the run would have as a drill; None if it is a drill.

    What the test clients saw can count against an incident but never for it, so their passes are left out.
    """
    if (incident := build_incident(record)) is None:
        return None
    requirements = {one["rule"]: Text(**one["reason"]) for one in reasons}
    judged = [
        _judge_services(incident, judge).document(rule, requirements[rule])
        for rule, judge in (("R01", _judge_outage), ("R02", _judge_loss))
    ]
    return [*judged, *_judge_copied_servers(incident), *_select_drill_reasons(record, reasons)]


def _judge_copied_servers(incident: Figures) -> Iterator[Reason]:
    """The evidence is that of the databases, so it cannot pass for servers that the same failure may have stopped."""
    if copied := sorted({name for run in incident["runs"] for name in run.get("copied", ())}):
        names = abbreviate_names(copied, MAX_CHOICES)
        text = Text(
            f"the outage and data loss here leave out the servers of {names.en}, which may be down and may have lost "
            "writes; their failover has its own report",
            f"此处的中断时间和数据丢失不含 {names.zh} 的服务器，它们可能已中断并丢失写入；其切换另有报告",
        )
        yield RuleResult(Verdict.UNKNOWN, text).document(COPIED_RULE, _COPIED_REQUIREMENT)


def _select_drill_reasons(record: RunRecord, reasons: Sequence[Reason]) -> Iterator[Reason]:
    for reason in reasons:
        rule = reason["rule"]
        if rule == "R08" and record.ended and record.ended.data.get("completed"):  # even if it missed an objective
            yield RuleResult(Verdict.PASS, _COMPLETED).document(rule, Text(**reason["reason"]))
        elif rule in CONDUCT_RULES:
            yield reason
        elif reason["verdict"] != Verdict.PASS and rule not in DRILL_ONLY_RULES:
            rule, requirement = RENAMED_RULES.get(rule, (rule, Text(**reason["reason"])))
            yield {**reason, "rule": rule, "reason": requirement._asdict()}


def _judge_services(incident: Figures, judge: Callable[[Figures, IncidentRun], RuleResult]) -> RuleResult:
    """Judge each database by the objectives of the last run that found it down."""
    results, runs = {}, incident["runs"]
    for name, figures in incident["services"].items():
        results[name] = judge(figures, next((run for run in reversed(runs) if name in run["seen_down"]), runs[-1]))
    texts = (Text(f"database {name}: {one.message.en}", f"{name}：{one.message.zh}") for name, one in results.items())
    return RuleResult(combine_verdicts(one.verdict for one in results.values()), join_texts(*texts))


def _judge_outage(figures: Figures, run: IncidentRun) -> RuleResult:
    verdict = compare_bounds(figures["outage"], run["rto_s"])
    return RuleResult(verdict, _add_limit(describe_outage(figures), run["rto_s"]))


def _judge_loss(figures: Figures, run: IncidentRun) -> RuleResult:
    loss, limit = figures["loss"], run["rpo_s"]
    verdict, text = compare_bounds(loss, limit), _add_limit(describe_loss(figures), limit)
    if loss["transactions"] and verdict is not Verdict.PASS:
        if not run["may_lose_data"]:
            # A primary commits locally before its synchronous standby answers, and acknowledges only afterwards.
            doubt = Text("they may never have been acknowledged", "这些事务可能从未获得确认")
            return RuleResult(Verdict.UNKNOWN, join_texts(text, doubt))
        verdict = verdict if limit else Verdict.FAIL
    return RuleResult(verdict, text)


def compare_bounds(bounds: Figures, limit: float) -> Verdict:
    if bounds["low_s"] is not None and bounds["low_s"] > limit:
        return Verdict.FAIL
    return Verdict.PASS if bounds["high_s"] is not None and bounds["high_s"] <= limit else Verdict.UNKNOWN


def _add_limit(text: Text, limit: float) -> Text:
    return join_texts(text, Text(f"limit {limit:g} s", f"上限 {limit:g} 秒"))
