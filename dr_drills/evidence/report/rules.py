"""The rules that decide a drill's verdict. Each checks one requirement against the recorded run."""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from dr_drills.evidence.approvals.statement import ApprovalStatement
from dr_drills.evidence.journal.event import JSON, EventKind
from dr_drills.evidence.journal.verify import JournalFinding
from dr_drills.evidence.report.application_rules import evaluate_application_rules, evaluate_coverage_rule
from dr_drills.evidence.report.bounds import bound_longest_outage
from dr_drills.evidence.report.client_lanes import MAX_ATTEMPT_GAP_S, find_longest_attempt_gap, group_by_client
from dr_drills.evidence.report.record import RunRecord
from dr_drills.evidence.report.rule_result import RuleResult
from dr_drills.workloads.attempts import Attempt
from govcloud.text import Text, join_texts
from health.verdicts import Verdict, combine_verdicts
from topology.derived.timings import REQUIRED_OBSERVERS

RESOLUTION_S, RESOLUTION_SHARE = 0.5, 0.02
"""An outage measurement is too coarse if its resolution exceeds both this many seconds and this share of the RTO."""
ERRORS_ONLY_REVISION = 4
"""From this revision of the rules, R08 depends only on the errors of the run itself."""
SECOND_PERSON = "second-person"
FAST_FAILOVER_RULE, BY_PERSON = "release-lease", "by-person"
REQUIREMENT = Text(
    "Every data flow stayed within its lag limit, and has the same rows at both ends.",
    "每个数据流的延迟均未超限，且两端的行一致。",
)


@dataclass(frozen=True)
class VerdictInput:
    """The input to the verdict rules: the run's events, its journal's integrity problems, and the clients' attempts."""

    record: RunRecord
    findings: Sequence[JournalFinding] = ()
    attempts: Sequence[Attempt] = field(default=())

    @property
    def expect(self) -> Mapping[str, JSON]:
        return self.record.facts.get("expect") or {}

    @property
    def whole(self) -> Mapping[str, JSON]:
        return self.record.measured.get("whole") or {}

    @property
    def ledger(self) -> Mapping[str, JSON]:
        return self.record.measured.get("ledger") or {}

    @property
    def tolerates_pauses(self) -> bool:
        """Whether the RTO rule can pass or fail even though the test clients sometimes stopped sending requests.

        Always false for runs measured without `observed`, so that their saved reports still verify.
        """
        is_bounded = "observed" in self.whole and self.expect.get("outage") != "none"
        return is_bounded and _check_rto(self).verdict is not Verdict.UNKNOWN


@dataclass(frozen=True)
class VerdictRule:
    """One requirement that a drill must meet to pass. `judge` returns unknown if the evidence is insufficient."""

    id: str
    reason: Text
    judge: Callable[[VerdictInput], RuleResult]


def evaluate_verdict(run: VerdictInput, *, ended: bool = True) -> tuple[Verdict, list[dict[str, Any]]]:
    """Return the overall verdict, which is the worst of all rules, and {rule, verdict, reason, en, zh} for each rule.

    Pass `ended=False` to evaluate a run before its run-ended event is written.
    """
    rules = (*VERDICT_RULES, OBJECT_RULE) if run.record.measured.get("objects") else VERDICT_RULES
    results = [(r.id, r.reason, r.judge(run)) for r in rules if ended or r.judge is not _check_finished]
    results += [(rule.id, rule.reason, result) for rule, result in evaluate_application_rules(run.record)]
    results += [*evaluate_flow_rules(run.record), *evaluate_coverage_rule(run.record)]
    verdict = combine_verdicts(result.verdict for _, _, result in results)
    return verdict, [result.document(name, reason) for name, reason, result in results]


def _build_result(verdict: Verdict, en: str, zh: str) -> RuleResult:
    return RuleResult(verdict, Text(en, zh))


def _passed(en: str, zh: str) -> RuleResult:
    return _build_result(Verdict.PASS, en, zh)


def _failed(en: str, zh: str) -> RuleResult:
    return _build_result(Verdict.FAIL, en, zh)


def _unknown(en: str, zh: str) -> RuleResult:
    return _build_result(Verdict.UNKNOWN, en, zh)


def _check_rto(run: VerdictInput) -> RuleResult:
    whole, limit = run.whole, run.expect.get("rto_s")
    if not whole or whole.get("attempts") == 0:
        return _unknown("no outage was measured", "没有测得中断时间")
    if run.expect.get("outage") == "none":
        return _check_no_outage(whole)
    if limit is None:
        return _unknown("the run has no RTO to compare the outage with", "未给出中断时间上限")
    return _compare_with_rto(whole, run.record.measured.get("early") or (), float(limit))


def _compare_with_rto(whole: Mapping[str, JSON], early: Sequence[Mapping[str, JSON]], limit: float) -> RuleResult:
    if whole.get("seconds") is None:
        return _failed("the service did not recover during the observation period", "观测期内服务未恢复")
    if not whole.get("held"):
        return _unknown("the service recovered, but was not observed to stay up", "服务恢复后未能确认其持续稳定")
    low, high, count = bound_longest_outage(whole, early)
    en, zh = f"{low:.2f} to {high:.2f} s, limit {limit:g} s", f"{low:.2f} 至 {high:.2f} 秒，上限 {limit:g} 秒"
    if math.isinf(low):
        en, zh = f"a later outage did not end, limit {limit:g} s", f"其后的一次中断未结束，上限 {limit:g} 秒"
    if count > 1:
        en, zh = f"{en}, the longest of {count} outages", f"{zh}，{count} 次中断中最长的一次"
    if low <= limit < high:
        return _unknown(f"{en}: too close to the limit to decide", f"{zh}：过于接近，无法判定")
    return _passed(en, zh) if high <= limit else _failed(en, zh)


def _check_no_outage(whole: Mapping[str, JSON]) -> RuleResult:
    failed, tried = int(whole.get("failed") or 0), int(whole.get("attempts") or 0)
    if failed or whole.get("seconds") is None:
        return _failed(
            f"no outage was expected, but {failed} of {tried} attempts failed",
            f"应当无感，但 {tried} 次尝试中有 {failed} 次失败",
        )
    return _passed(f"none of {tried} attempts failed", f"{tried} 次尝试无一失败")


def _check_rpo(run: VerdictInput) -> RuleResult:
    lost, acknowledged, limit = run.ledger.get("lost"), run.ledger.get("acknowledged"), run.expect.get("rpo_rows")
    if lost is None or not acknowledged:
        return _unknown("no acknowledged rows were counted", "没有统计到已确认的记录")
    en, zh = f"{lost} of {acknowledged} acknowledged rows lost", f"{acknowledged} 条已确认记录中丢失 {lost} 条"
    if limit is None:
        return _check_rpo_seconds(run, en, zh) if lost else _passed(en, zh)
    en, zh = f"{en}, limit {limit}", f"{zh}，上限 {limit} 条"
    return _passed(en, zh) if lost <= limit else _failed(en, zh)


def _check_rpo_seconds(run: VerdictInput, en: str, zh: str) -> RuleResult:
    """Check an RPO in seconds: how long before the last fault the oldest lost row was acknowledged.

    The time between the first and the last fault is added to the limit, because a replica that the drill had already
    cut off could not receive those writes.
    """
    limit, since = run.expect.get("rpo_s"), run.ledger.get("lost_since_s")
    faults = [event.clock_s for event in run.record.select_events(EventKind.FAULT_INTENT)]
    if limit is None or since is None or not faults:
        return _unknown(f"{en}; their age is unknown", f"{zh}；其写入时间未知")
    oldest, cut_before = max(0.0, faults[-1] - float(since)), faults[-1] - faults[0]
    en = f"{en}, the oldest written {oldest:.2f} s before the last fault, limit {limit:g} s"
    zh = f"{zh}，最早一条在最后一次故障前 {oldest:.2f} 秒，上限 {limit:g} 秒"
    if cut_before:
        en = f"{en} plus {cut_before:.2f} s during which the drill had already cut replication"
        zh = f"{zh}，另加演练事先切断的 {cut_before:.2f} 秒"
    return _passed(en, zh) if oldest <= limit + cut_before else _failed(en, zh)


def _check_faults_healed(run: VerdictInput) -> RuleResult:
    left = [entry for entry in run.record.faults if entry["healed"] is not True]
    if not left:
        count = len(run.record.faults)
        return _passed(f"{count} of {count} faults healed", f"{count} 个故障已全部恢复")
    names = ", ".join(f"{entry['fault']} {entry['target']['name']}" for entry in left)
    return _failed(f"not healed, or not recorded as healed: {names}", f"未恢复或未记录恢复：{names}")


def _check_resolution(run: VerdictInput) -> RuleResult:
    resolution_s, limit = run.whole.get("resolution_s"), run.expect.get("rto_s") or 0.0
    if resolution_s is None:
        return _unknown("the measurement resolution is unknown", "测量分辨率未知")
    most = max(RESOLUTION_S, RESOLUTION_SHARE * float(limit))
    en, zh = f"{resolution_s:.2f} s, limit {most:g} s", f"{resolution_s:.2f} 秒，上限 {most:g} 秒"
    if resolution_s > most and run.tolerates_pauses:
        return _passed(
            f"{resolution_s:.2f} s; both outage bounds are on the same side of the RTO",
            f"{resolution_s:.2f} 秒；上下界位于目标的同一侧",
        )
    return _passed(en, zh) if resolution_s <= most else _unknown(en, zh)


def _check_client_gaps(run: VerdictInput) -> RuleResult:
    """Check that every test client kept sending requests until the end of the hold (observation) phase."""
    zero, tried = run.record.began_clock_s, group_by_client(run.attempts)
    held = next((entry["ended_t"] for entry in reversed(run.record.phases) if entry["phase"] == "hold"), None)
    if not tried or held is None:
        return _unknown("there is no record of client attempts to check", "没有可供核对的客户端尝试记录")
    fault = zero + (held if run.record.fault_t is None else run.record.fault_t)
    worst = {name: find_longest_attempt_gap(of, min(of[0].began_s, fault), zero + held) for name, of in tried.items()}
    measured = {str(entry.get("client")) for entry in run.record.measured.get("outages") or ()}
    quiet = [f"{name} {seconds:.1f} s" for name, seconds in worst.items() if seconds > MAX_ATTEMPT_GAP_S]
    absent = sorted(measured - set(tried))
    # A client that stopped for longer than the objective may have missed a whole outage.
    if quiet and not absent and run.tolerates_pauses and max(worst.values()) <= float(run.expect["rto_s"]):
        names = ", ".join(quiet)
        return _passed(f"pauses are included in the bounds of the outage: {names}", f"停顿已计入中断的上下界：{names}")
    quiet += absent
    if quiet:
        names = ", ".join(quiet)
        return _unknown(
            f"no attempt for more than {MAX_ATTEMPT_GAP_S:g} s: {names}",
            f"超过 {MAX_ATTEMPT_GAP_S:g} 秒没有发起尝试：{names}",
        )
    most = max(worst.values())
    return _passed(
        f"{len(tried)} clients, longest gap between attempts {most:.2f} s",
        f"{len(tried)} 个客户端，尝试间隔最长 {most:.2f} 秒",
    )


def _check_journal(run: VerdictInput) -> RuleResult:
    problem = next((f for f in run.findings if f.verdict is Verdict.FAIL), None) or next(iter(run.findings), None)
    if problem:
        return RuleResult(problem.verdict, problem.message)
    count = len(run.record.events)
    return _passed(f"{count} events, hash chain intact", f"共 {count} 个事件，哈希链完整")


def _check_no_split_brain(run: VerdictInput) -> RuleResult:
    watcher = run.record.measured.get("watcher") or {}
    dual, samples = watcher.get("dual_acknowledging"), watcher.get("samples")
    if dual is None or not samples:
        return _unknown("split-brain was not monitored", "未监测是否发生脑裂")
    if dual:
        return _failed(
            f"split-brain: two sites acknowledged writes in {dual} of {samples} samples",
            f"脑裂：{samples} 次采样中有 {dual} 次两个中心同时确认写入",
        )
    return _passed(f"no split-brain in {samples} samples", f"{samples} 次采样均未发现脑裂")


def _check_finished(run: VerdictInput) -> RuleResult:
    ended = run.record.ended
    if ended is None:
        return _unknown("the run has not ended", "执行尚未结束")
    claimed = str(ended.data.get("verdict", ""))
    reasons: Sequence[Mapping[str, JSON]] = ended.data.get("reasons") or ()
    why = next(iter(reasons), {})
    # The other reasons are results of the verdict rules, which report them themselves.
    errors = [Text(one["en"], one["zh"]) for one in reasons if not str(one.get("rule")).startswith("R")]
    is_explained = bool(reasons) and run.record.revision >= ERRORS_ONLY_REVISION
    if claimed == Verdict.PASS or (is_explained and not errors):
        return _passed("all phases completed", "已执行到最后阶段")
    if is_explained:
        return RuleResult(Verdict.UNKNOWN, join_texts(*errors))
    verdict = Verdict.FAIL if claimed == Verdict.FAIL else Verdict.UNKNOWN
    return _build_result(verdict, f"ended as {claimed}: {why.get('en', '')}", f"以“{claimed}”结束：{why.get('zh', '')}")


def _check_steps_done(run: VerdictInput) -> RuleResult:
    """Check that every started step succeeded. Planned steps that never started had turned out to be unnecessary."""
    begun = [entry for entry in run.record.steps if entry["began_t"] is not None]
    for verdict, answers in ((Verdict.FAIL, {"no"}), (Verdict.UNKNOWN, {"unknown", None})):
        left = ", ".join(f"{entry['rule']} {entry['target']}" for entry in begun if entry["answer"] in answers)
        if left:
            return _build_result(verdict, f"not verified as done: {left}", f"未证实完成：{left}")
    idle = len(run.record.steps) - len(begun)
    return _passed(
        f"{len(begun)} steps verified as done; {idle} more were planned but not needed",
        f"{len(begun)} 个步骤已证实完成，另有 {idle} 个计划步骤无需执行",
    )


def _check_second_person(run: VerdictInput) -> RuleResult:
    """Check that someone other than the operator signed the plan before the first step that needs approval."""
    facts = run.record.facts
    needed = [entry for entry in run.record.steps if entry["consent"] == SECOND_PERSON and entry["began_t"] is not None]
    if not needed:
        return _passed("no step needed a second person's approval", "未执行需要第二人批准的步骤")
    if any(entry.get("plan_sha256") != facts.get("plan_sha256") for entry in run.record.approvals):
        return _failed("an approval was signed for a different plan", "批准对应的是另一份计划")
    begun_t = min(entry["began_t"] for entry in needed)
    others = [
        entry
        for entry in run.record.approvals
        if entry["who"]
        and facts.get("operator") not in {entry["who"], *(entry.get("names") or ())}
        and entry["t"] <= begun_t
    ]
    if not others:
        return _failed("no second person approved before the step started", "执行之前除操作员外无人批准")
    signed = [entry for entry in others if entry.get("key") and entry.get("signature") and _matches_statement(entry)]
    names = ", ".join(f"{entry['who']} ({entry['key']})" for entry in signed)
    if signed:
        return _passed(f"signed by {names}", f"已由 {names} 签名批准")
    return _failed("the approval has a name but no valid signature", "批准只有姓名而无有效签名")


def _matches_statement(approval: Mapping[str, JSON]) -> bool:
    """Return whether the signed statement names the same person and plan as the approval event."""
    try:
        statement = ApprovalStatement.parse(str(approval.get("statement")))
    except ValueError:
        return False
    return (statement.who, statement.plan_sha256) == (approval["who"], approval.get("plan_sha256"))


def _check_failover_decision(run: VerdictInput) -> RuleResult:
    """Check that a fast failover was decided by a person, or by two locations that could not reach the failed site."""
    failovers = [
        entry for entry in run.record.steps if entry["rule"] == FAST_FAILOVER_RULE and entry["began_t"] is not None
    ]
    if not failovers:
        return _passed("no fast failover was started", "未执行快速切换")
    first_t = min(entry["began_t"] for entry in failovers)
    decisions = [entry for entry in run.record.decisions if entry["passed"] and entry["t"] <= first_t]
    people = [entry for entry in decisions if entry["rule"] == BY_PERSON]
    locations = {
        str(observer["where"]) for entry in decisions for observer in entry["observers"] if observer.get("sees") == "no"
    }
    seeing = {
        str(observer["where"])
        for entry in decisions
        for observer in entry["observers"]
        if observer.get("sees") == "yes"
    }
    if len(locations) >= REQUIRED_OBSERVERS and not seeing:
        seconds, names = decisions[-1]["seconds"], ", ".join(sorted(locations))
        return _passed(
            f"unreachable from {names}, {seconds:.2f} s after the fault",
            f"从 {names} 均不可达，故障后 {seconds:.2f} 秒",
        )
    if people:
        return _passed(f"decided by {people[-1]['who']}", f"由 {people[-1]['who']} 决定")
    return _failed("the failover started before two observers agreed", "在两处观察点一致之前即已执行")


def _check_refused_rows(run: VerdictInput) -> RuleResult:
    unexpected = run.ledger.get("unexpected")
    if unexpected is None:
        return _unknown("the database was not checked for refused rows", "未查找被拒绝的记录")
    en, zh = f"{unexpected} refused rows are in the database", f"发现 {unexpected} 条被拒绝却存在的记录"
    return _failed(en, zh) if unexpected else _passed("no refused row is in the database", "没有被拒绝却存在的记录")


def _check_objects(run: VerdictInput) -> RuleResult:
    """Check that no acknowledged object was lost. Rejected uploads are expected while the store has no quorum."""
    stores = run.record.measured["objects"]
    acknowledged, lost, few, unverified, refused = (
        sum(store[name] for store in stores)
        for name in ("acknowledged", "lost", "too_few_copies", "unverified", "not_acknowledged")
    )
    en, zh = f"{lost} of {acknowledged} acknowledged objects lost", f"{acknowledged} 个已确认对象中丢失 {lost} 个"
    if lost or few:
        return _failed(f"{en}, {few} stored at too few sites", f"{zh}，{few} 个副本不足")
    if unverified:
        return _unknown(f"{en}, {unverified} could not be checked", f"{zh}，{unverified} 个无法核对")
    if not all(store["acknowledged"] for store in stores):
        return _unknown("an object store did not acknowledge any write", "有对象存储未确认任何对象")
    if refused:
        en = f"{en}; {refused} writes were not acknowledged, which is expected while too few sites are reachable"
        zh = f"{zh}；{refused} 次写入未获确认（可达的中心不足时无法确认）"
    return _passed(en, zh)


OBJECT_RULE = VerdictRule(
    "R13", Text("Every acknowledged object can be read back.", "每个已确认的对象均可读回。"), _check_objects
)
"""The verdict rule for object storage. It applies only to drills whose test clients uploaded objects."""
VERDICT_RULES: tuple[VerdictRule, ...] = (
    VerdictRule(
        "R01",
        Text("The outage is within the tier's RTO.", "中断时间在该等级的 RTO 目标之内。"),
        _check_rto,
    ),
    VerdictRule("R02", Text("Data loss is within the RPO.", "数据丢失在 RPO 目标之内。"), _check_rpo),
    VerdictRule("R03", Text("Every fault was healed.", "所有故障均已恢复。"), _check_faults_healed),
    VerdictRule("R04", Text("The outage was measured precisely enough.", "测量分辨率足够。"), _check_resolution),
    VerdictRule(
        "R05",
        Text("The test clients sent requests continuously.", "客户端持续发起请求，没有停顿。"),
        _check_client_gaps,
    ),
    VerdictRule("R06", Text("The journal is complete and unmodified.", "日志完整且未被改动。"), _check_journal),
    VerdictRule(
        "R07",
        Text("Two sites never acknowledged writes at once (no split-brain).", "从未有两个中心同时确认写入（无脑裂）。"),
        _check_no_split_brain,
    ),
    VerdictRule("R08", Text("The run finished without an error.", "执行完毕且没有错误。"), _check_finished),
    VerdictRule("R09", Text("Every step was verified as done.", "每个步骤均被证实完成。"), _check_steps_done),
    VerdictRule(
        "R10",
        Text("A second person approved any step that can lose data.", "可能丢失数据时须有第二人批准。"),
        _check_second_person,
    ),
    VerdictRule(
        "R11",
        Text("No write that was reported as failed is in the database.", "被拒绝的写入没有出现在数据库中。"),
        _check_refused_rows,
    ),
    VerdictRule(
        "R12",
        Text(
            "Any fast failover was decided by two observers at different locations.", "快速切换由两处观察点一致判定。"
        ),
        _check_failover_decision,
    ),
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
