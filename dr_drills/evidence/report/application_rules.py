"""The pass/fail rules for applications in a drill. Each application is checked against its tier's RTO and RPO."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from dr_drills.evidence.journal.event import JSON, EventKind
from dr_drills.evidence.report.record import FIRST_REVISION, RunRecord
from dr_drills.evidence.report.rule_result import RuleResult
from govcloud.text import Text
from health.verdicts import Verdict, combine_verdicts

Entry = Mapping[str, JSON]
"""One application in the journal's `measured` event."""
MAX_NAMED_APPLICATIONS = 5
NOT_MEASURED = "not-measured"
COVERAGE_RULE = "R19"
COVERAGE_REQUIREMENT = Text(
    "Every affected, protected application was measured, or excluded by name.",
    "每个受影响且已保护的应用均已测量，或已被点名排除。",
)
COUNTED_PARTS = {"records": Text("records", "条记录"), "files": Text("files", "个文件")}


@dataclass(frozen=True)
class ApplicationRule:
    """A pass/fail rule that a drill report applies to each application. `judge` returns None if it does not apply."""

    id: str
    aspect: str
    reason: Text
    judge: Callable[[Entry, RunRecord], RuleResult | None]


def evaluate_application_rules(record: RunRecord) -> Iterator[tuple[ApplicationRule, RuleResult]]:
    """Yield each rule with its worst result over all measured applications. The message names those applications."""
    measured = [entry for entry in record.measured.get("applications") or () if not entry["not_measured"]]
    for rule in APPLICATION_RULES:
        if results := [(entry, result) for entry in measured if (result := rule.judge(entry, record))]:
            verdict = combine_verdicts(result.verdict for _, result in results)
            worst = [(entry["title"], result.message) for entry, result in results if result.verdict is verdict]
            yield rule, RuleResult(verdict, _join_findings(worst))


def evaluate_coverage_rule(record: RunRecord) -> Iterator[tuple[str, Text, RuleResult]]:
    """Yield R19 if a drill did not measure an affected, protected application. It does not apply to a real recovery.

    Older journals do not say which applications were affected, so all of them count.
    """
    if record.revision == FIRST_REVISION or record.facts.get("script", {}).get("scenario", {}).get("mends"):
        return
    unmeasured = [
        entry
        for entry in record.measured.get("applications") or ()
        if entry["not_measured"] and entry["protection"] == "protected" and entry.get("affected", True)
    ]
    if unmeasured:
        missed = [entry for entry in unmeasured if not entry.get("excluded")]
        en, zh = _join_findings([(entry["title"], Text(**entry["not_measured"])) for entry in missed or unmeasured])
        result = _build_result(Verdict.UNKNOWN if missed else Verdict.PASS, f"not measured: {en}", f"未测量：{zh}")
        yield COVERAGE_RULE, COVERAGE_REQUIREMENT, result


def build_application_entries(record: RunRecord) -> list[dict[str, Any]]:
    """Return each application's measurements, with `verdicts` by aspect and its overall `result`.

    Only a protected application that was measured can have the result `pass`.
    """
    entries = []
    for entry in record.measured.get("applications") or ():
        judged = {} if entry["not_measured"] else {rule.aspect: rule.judge(entry, record) for rule in APPLICATION_RULES}
        verdicts = {aspect: result.verdict for aspect, result in judged.items() if result}
        result = str(combine_verdicts(verdicts.values())) if verdicts else NOT_MEASURED
        if result in {"pass", NOT_MEASURED} and entry["protection"] != "protected":
            result = entry["protection"]
        entries.append({**entry, "verdicts": {name: str(one) for name, one in verdicts.items()}, "result": result})
    return entries


def _join_findings(findings: Sequence[tuple[Mapping[str, str], Text]]) -> Text:
    named, more = findings[:MAX_NAMED_APPLICATIONS], len(findings) - MAX_NAMED_APPLICATIONS
    en = "; ".join(f"{title['en']}: {message.en}" for title, message in named)
    zh = "；".join(f"{title['zh']}：{message.zh}" for title, message in named)
    return Text(f"{en}; and {more} more", f"{zh}；另有 {more} 个") if more > 0 else Text(en, zh)


def _build_result(verdict: Verdict, en: str, zh: str) -> RuleResult:
    return RuleResult(verdict, Text(en, zh))


def _judge_outage(entry: Entry, _record: RunRecord) -> RuleResult:
    outage, limit = entry["outage"], entry["limit_s"]
    low, high = outage["longest_low_s"], outage["longest_high_s"]
    if not outage["attempts"]:
        return _build_result(Verdict.UNKNOWN, "no outage was measured", "没有测得中断时间")
    if outage["seconds"] is None and entry["lost_all_instances"]:
        return _build_result(Verdict.FAIL, "it has no server at a surviving site", "在幸存的中心没有服务器")
    if high is None:
        return _build_result(
            Verdict.FAIL if low > limit else Verdict.UNKNOWN,
            f"not recovered after {low:.1f} s, limit {limit:g} s",
            f"{low:.1f} 秒后仍未恢复，上限 {limit:g} 秒",
        )
    return _compare_with_rto(outage, low, high, limit)


def _compare_with_rto(outage: Mapping[str, JSON], low: float, high: float, limit: float) -> RuleResult:
    en, zh = f"{low:.1f} to {high:.1f} s, limit {limit:g} s", f"{low:.1f} 至 {high:.1f} 秒，上限 {limit:g} 秒"
    if outage["other_interruptions"]:
        en, zh = f"{en}, for its longest interruption", f"{zh}（最长的一次中断）"
    if low > limit:
        return _build_result(Verdict.FAIL, en, zh)
    if high > limit:
        return _build_result(Verdict.UNKNOWN, f"{en}: too close to the limit to decide", f"{zh}：过于接近，无法判定")
    if not outage["held"]:
        return _build_result(Verdict.UNKNOWN, f"{en}, but not observed to stay up", f"{zh}，但未能确认其持续稳定")
    return _build_result(Verdict.PASS, en, zh)


def _judge_losses(part: str, entry: Entry, record: RunRecord) -> RuleResult | None:
    counts, noun = entry[part], COUNTED_PARTS[part]
    if counts is None:
        return None
    if not counts["acknowledged"]:
        return _build_result(Verdict.UNKNOWN, "no test write was acknowledged", "没有已确认的写入")
    lost, acknowledged, unread, why = (counts[n] for n in ("lost", "acknowledged", "unverified", "unverified_reason"))
    text = Text(f"{lost} of {acknowledged} {noun.en} lost", f"{acknowledged} {noun.zh}中丢失 {lost}")
    result = _judge_allowed_loss(text, counts, entry, record) if lost else RuleResult(Verdict.PASS, text)
    if result.verdict is not Verdict.PASS:
        return result
    en, zh = result.message
    if unread:
        return _build_result(
            Verdict.UNKNOWN, f"{en}, {unread} could not be checked ({why})", f"{zh}，{unread} 个无法核对（{why}）"
        )
    if entry["control"] != "missing":
        return _build_result(
            Verdict.UNKNOWN,
            f"{en}, but its probe was not shown to detect data loss (R17)",
            f"{zh}，但未能证实其探针可发现数据丢失（R17）",
        )
    return result


def _judge_allowed_loss(text: Text, counts: Mapping[str, JSON], entry: Entry, record: RunRecord) -> RuleResult:
    """Check an application's lost records or files against its RPO, as rule R02 does for database rows.

    A scenario's limit of zero loss does not apply to an application that replicates its data itself.
    """
    en, zh = text
    if (record.facts.get("expect") or {}).get("rpo_rows") == 0 and entry["data"] != "own-replication":
        return _build_result(Verdict.FAIL, f"{en}, limit 0", f"{zh}，上限 0")
    if later := counts["lost_later"]:
        return _build_result(
            Verdict.FAIL, f"{en}, {later} of them after the failover", f"{zh}，其中 {later} 发生在切换之后"
        )
    faults = [event.clock_s for event in record.select_events(EventKind.FAULT_INTENT)]
    if not faults:
        return _build_result(Verdict.UNKNOWN, f"{en}; their age is unknown", f"{zh}；其写入时间未知")
    oldest, cut_before, limit = max(0.0, faults[-1] - counts["lost_since_s"]), faults[-1] - faults[0], entry["rpo_s"]
    en = f"{en}, the oldest written {oldest:.1f} s before the last fault, limit {limit:g} s"
    zh = f"{zh}，最早一条在最后一次故障前 {oldest:.1f} 秒，上限 {limit:g} 秒"
    if cut_before:
        en = f"{en} plus {cut_before:.1f} s during which the drill had already cut replication"
        zh = f"{zh}，另加演练事先切断的 {cut_before:.1f} 秒"
    return _build_result(Verdict.PASS if oldest <= limit + cut_before else Verdict.FAIL, en, zh)


def _judge_control(entry: Entry, _record: RunRecord) -> RuleResult | None:
    return None if entry["control"] is None else _CONTROL_RESULTS[entry["control"]]


_CONTROL_RESULTS = {
    "missing": _build_result(
        Verdict.PASS,
        "the probe correctly reported a test record that was never written as missing",
        "探针正确地报告从未写入的测试记录不存在",
    ),
    "found": _build_result(
        Verdict.UNKNOWN,
        "the probe found a test record that was never written; its read steps must check stored data with `contains`",
        "探针找到了从未写入的测试记录；其读取步骤须用 `contains` 核对已保存的数据",
    ),
    "unknown": _build_result(
        Verdict.UNKNOWN,
        "the probe gave no definite answer when reading a test record that was never written",
        "探针读取从未写入的测试记录时未得到明确结果",
    ),
}
APPLICATION_RULES: tuple[ApplicationRule, ...] = (
    ApplicationRule(
        "R14",
        "outage",
        Text("Each measured application is back within its own tier's RTO.", "每个受测应用均在其等级的 RTO 之内恢复。"),
        _judge_outage,
    ),
    ApplicationRule(
        "R15",
        "records",
        Text("Each application's lost records are within its own RPO.", "每个应用丢失的记录均在其 RPO 之内。"),
        partial(_judge_losses, "records"),
    ),
    ApplicationRule(
        "R16",
        "files",
        Text("Each application's lost files are within its own RPO.", "每个应用丢失的文件均在其 RPO 之内。"),
        partial(_judge_losses, "files"),
    ),
    ApplicationRule(
        "R17",
        "control",
        Text("Each application's probe can detect a missing record.", "每个应用的探针均能发现记录缺失。"),
        _judge_control,
    ),
)
