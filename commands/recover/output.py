"""What `govcloud recover` prints: findings, client impact, repairs and the recovery plan, as text and as JSON."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from commands.drill.tables import planned_steps_table
from govcloud.console import Console
from govcloud.text import Text, abbreviate_names
from topology.planning.cluster_state import Tristate, tristate_all

if TYPE_CHECKING:
    from dr_drills.drills.planning import PlannedDrill
    from dr_drills.drills.recovery import RecoveryAssessment
    from dr_drills.failover.observe.loss import DataLossEstimate
    from dr_drills.repair.state import ClientImpact, Repair, RepairFinding
    from topology.planning.recovery import ServiceDiagnosis

PROVE_OFF_STEPS = frozenset({"prove-off", "stop-newest"})
"""The ids of the steps that verify that a lost site is powered off, remotely or by an on-site attestation."""
MAX_LISTED_APPLICATIONS = 5
"""Maximum number of working applications that `recover` lists by name; above it, only their count is printed."""
COMPONENTS = {"host": "主机", "service": "服务", "link": "线路", "site": "中心", "certificate": "证书", "disk": "磁盘"}
SERVED = {
    Tristate.YES: Text("served", "业务正常"),
    Tristate.NO: Text("NOT SERVED", "业务中断"),
    Tristate.UNKNOWN: Text("unknown", "情况未知"),
}
DR_AHEAD = {
    Tristate.YES: Text(
        "the DR replica has newer data than this standby (docs/runbooks/recover.md#the-newest-server-is-down)",
        "灾备副本的数据比该备库更新（见 docs/zh/recover.md#数据最新的服务器未运行）",
    ),
    Tristate.NO: Text("the DR replica has nothing that this standby lacks", "灾备副本没有该备库缺少的数据"),
    Tristate.UNKNOWN: Text("it is unknown whether the DR replica has newer data", "无法确定灾备副本的数据是否更新"),
}
REPAIRS = {
    "start-server": Text("start the server {host} through Nova", "通过 Nova 启动云服务器 {host}"),
    "start-service": Text("start {unit} on {host}", "在 {host} 上启动 {unit}"),
    "resume-service": Text("resume {unit} on {host}", "在 {host} 上恢复运行 {unit}"),
    "restart-service": Text("kill and restart {unit} on {host}", "在 {host} 上强制终止并重启 {unit}"),
    "reboot-server": Text("hard-reboot the server {host} through Nova", "通过 Nova 硬重启云服务器 {host}"),
    "move-primary": Text(
        "kill the primary on {host} and promote the synchronous standby at {to}; no acknowledged write is lost",
        "强制终止 {host} 上的主库，并提升 {to} 的同步备库；不丢失已确认的数据",
    ),
    "reseed-replica": Text(
        "re-seed the replica {host}, unless it may hold acknowledged writes that the primary lacks",
        "重建副本 {host}（若其可能存有主库没有的已确认写入，则不重建）",
    ),
    "replace-etcd-member": Text("replace the etcd member {host}", "替换 etcd 成员 {host}"),
}


def show_diagnosis(
    console: Console, assessment: RecoveryAssessment, findings: Sequence[RepairFinding], clients: Sequence[ClientImpact]
) -> None:
    """Print which components have failed, the state of each database, and whether its clients are being served."""
    for line in _list_findings(findings):
        console.say(line)
    has_cause = _has_root_cause(findings)
    for name, diagnosis in assessment.diagnoses.items():
        console.say(Text(f"{name}: {diagnosis.problem.en}", f"{name}：{diagnosis.problem.zh}"))
        for line in () if diagnosis.plan else _explain_no_plan(diagnosis, has_cause=has_cause):
            console.say(line)
    working = [one for one in clients if one.kind == "application" and one.served is Tristate.YES]
    summarized = working if len(working) > MAX_LISTED_APPLICATIONS else []
    if count := len(summarized):
        console.say(Text(f"clients of {count} applications: served", f"{count} 个应用的客户端：业务正常"))
    for one in (one for one in clients if one not in summarized):
        served = SERVED[one.served]
        console.say(
            Text(
                f"clients of {one.service}: {served.en} ({one.detail.en})",
                f"{one.service} 的客户端：{served.zh}（{one.detail.zh}）",
            )
        )


def show_warnings(console: Console, warnings: Sequence[RepairFinding]) -> None:
    for cause in dict.fromkeys(one.cause for one in warnings):
        names = abbreviate_names(dict.fromkeys(one.where for one in warnings if one.cause == cause))
        console.say(Text(f"warning: {names.en}: {cause.en}", f"警告：{names.zh}：{cause.zh}"))


def show_repairs(console: Console, findings: Sequence[RepairFinding]) -> None:
    for text in (describe_repair(one.repair) for one in findings if one.repair):
        console.say(Text(f"repair: {text.en}", f"修复：{text.zh}"))


def show_plan(console: Console, assessment: RecoveryAssessment) -> None:
    if assessment.planned:
        for line in _summarize_plan(assessment.planned, assessment):
            console.say(line)
        console.print_table(planned_steps_table(assessment.planned.steps))
        console.say(Text(f"plan {assessment.planned.digest}", f"计划 {assessment.planned.digest}"))


def describe_repair(repair: Repair) -> Text:
    return Text(*(text.format(host=repair.host, unit=repair.unit, to=repair.to) for text in REPAIRS[repair.action]))


def describe_wait(findings: Sequence[RepairFinding]) -> Text:
    """Return a "waiting" line that gives the number of remaining problems and the first that may clear by itself."""
    first, count = next((one for one in findings if not one.needs_operator), findings[0]), len(findings)
    return Text(
        f"waiting ({count} left): {first.where}: {first.cause.en}",
        f"等待中（剩余 {count} 项）：{first.where}：{first.cause.zh}",
    )


def _has_root_cause(findings: Sequence[RepairFinding]) -> bool:
    return any(not (one.is_symptom or one.is_advisory) for one in findings)


def _list_findings(findings: Sequence[RepairFinding]) -> Iterator[Text]:
    """Yield one line per cause of failure, naming the affected components, plus any command to run.

    If a root cause is known, failed health checks that are only its symptoms are counted rather than listed.
    """
    causes = [one for one in findings if not one.is_symptom]
    checks = [one for one in findings if one.is_symptom and one.rule]
    listed = [one for one in checks if one.component == "link"] if _has_root_cause(findings) else checks
    groups: dict[tuple[str, Text, str], list[str]] = {}
    for one in (*causes, *listed):
        groups.setdefault((one.component, one.cause, one.command), []).append(one.where)
    for (component, cause, command), places in groups.items():
        names = abbreviate_names(dict.fromkeys(places))
        yield Text(f"{component} {names.en}: {cause.en}", f"{COMPONENTS[component]} {names.zh}：{cause.zh}")
        if command.startswith("journalctl"):
            yield Text(f"  log: {command}", f"  日志：{command}")
        elif command:
            yield Text(f"  run: {command}", f"  请执行：{command}")
    if count := len(checks) - len(listed):
        yield Text(
            f"other checks that do not pass: {count} (see govcloud status)",
            f"另有 {count} 项检查未通过（见 govcloud status）",
        )


def _explain_no_plan(diagnosis: ServiceDiagnosis, *, has_cause: bool) -> Iterator[Text]:
    """Yield what the operator can do for a database that has no recovery plan, and which steps are not allowed.

    The disallowed steps are left out if a root cause is known, unless the primary or the etcd majority is lost.
    """
    if diagnosis.situation == "not-writable" and not has_cause:
        yield Text(
            "  check the proxies and the primary's log; if the primary is at fault, run: govcloud switchover",
            "  请检查数据库代理与主库日志；若问题在主库，请执行：govcloud switchover",
        )
    if diagnosis.fix:
        yield Text(f"  {diagnosis.fix.en}", f"  {diagnosis.fix.zh}")
    for one in diagnosis.refused if not has_cause or diagnosis.situation in {"primary-lost", "majority-lost"} else ():
        step, why = one.step.id, one.unmet
        yield Text(f"  {step} is not allowed: {why.en}", f"  不得执行 {step}：{why.zh}")


def _summarize_plan(planned: PlannedDrill, assessment: RecoveryAssessment) -> Iterator[Text]:
    """Yield the summary of a recovery plan: its predicted duration, possible data loss and required approvals."""
    title, seconds = planned.resolved.scenario.title, planned.predicted_s
    names = ", ".join(planned.resolved.services)
    yield Text(
        f"recovery plan: {title.en} ({names}), about {seconds:.0f} s",
        f"恢复方案：{title.zh}（{names}），约 {seconds:.0f} 秒",
    )
    yield from _describe_data_loss(planned, assessment.loss)
    for name, answer in assessment.dr_ahead.items():
        yield Text(f"    {name}: {DR_AHEAD[answer].en}", f"    {name}：{DR_AHEAD[answer].zh}")
    if planned.needs_second_person:
        who = ", ".join(assessment.approvers)
        yield Text(
            f"  needs approval by a second person: {who or 'none listed (docs/how-to/go-live.md#who-may-approve)'}",
            f"  须第二人批准：{who or '尚无批准人（见 docs/how-to/go-live.md#who-may-approve）'}",
        )
    if off := " ".join(dict.fromkeys(one.step.target for one in planned.steps if one.step.rule.id in PROVE_OFF_STEPS)):
        yield Text(
            f"  must be powered off: {off}; if its hosts and OpenStack API are unreachable, "
            "someone on site must attest to this: govcloud vouch",
            f"  须已断电：{off}；如其主机与云平台均不可达，须由现场人员签署断电确认：govcloud vouch",
        )


def _describe_data_loss(planned: PlannedDrill, loss: DataLossEstimate | None) -> Iterator[Text]:
    site = planned.resolved.courses[0].case.to
    if planned.resolved.scenario.scenario == "takeover":
        yield Text(
            f"  no acknowledged write will be lost, unless the other sites kept writing while cut off from {site}",
            f"  不丢失已确认的数据，除非其他中心在与 {site} 失去联系后仍在写入",
        )
        return
    if planned.resolved.scenario.expect.rows == "none":
        yield Text("  no acknowledged write will be lost", "  不丢失已确认的数据")
        return
    if loss is None:
        yield Text(
            f"  possible data loss: writes that had not reached {site}; the amount is unknown",
            f"  可能丢失：{site} 尚未收到的数据；数量未知",
        )
        return
    now, newest = datetime.now(UTC), f"{loss.newest.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"
    yield Text(
        f"  possible data loss: writes after {newest}, at most {loss.seconds(now):.0f} s of writes",
        f"  可能丢失：{newest} 之后写入的数据，最多 {loss.seconds(now):.0f} 秒",
    )
    if (rows := loss.rows(now)) is not None:
        yield Text(
            f"    about {rows:,} rows, if the active sites kept writing {loss.rows_per_s:.1f} rows/s until now",
            f"    若生产中心以每秒 {loss.rows_per_s:.1f} 行持续写入至今，约 {rows:,} 行",
        )


def describe_services(assessment: RecoveryAssessment, clients: Sequence[ClientImpact]) -> dict[str, Any]:
    """Return each database's diagnosis as JSON. `served` is yes if it and all its applications pass their probes."""
    return {
        name: {
            "situation": one.situation,
            "matter": one.problem._asdict(),
            "served": str(
                tristate_all([probe.served for probe in clients if probe.database == name] or [Tristate.UNKNOWN])
            ),
            "leader": one.leader or None,
            "refused": [{"step": r.step.id, "answer": str(r.answer)} for r in one.refused],
        }
        for name, one in assessment.diagnoses.items()
    }


def describe_recovery_plan(assessment: RecoveryAssessment) -> dict[str, Any] | None:
    if assessment.planned is None:
        return None
    loss, now = assessment.loss, datetime.now(UTC)
    return {
        **describe_plan(assessment.planned),
        "newest_at_dr": loss.newest.isoformat() if loss and not assessment.is_forced_failover else None,
        "dr_ahead": {name: str(answer) for name, answer in assessment.dr_ahead.items()},
        "may_lose": loss and {"seconds": round(loss.seconds(now), 1), "rows": loss.rows(now)},
        "approvers": list(assessment.approvers),
    }


def describe_plan(planned: PlannedDrill) -> dict[str, Any]:
    return {
        "plan": planned.resolved.scenario.scenario,
        "plan_sha256": planned.digest,
        "services": list(planned.resolved.services),
        "to": planned.resolved.courses[0].case.to,
        "lost": list(planned.resolved.courses[0].case.lost),
        "second_person": planned.needs_second_person,
        "predicted_s": round(planned.predicted_s, 1),
        "steps": [one.document() for one in planned.steps],
    }
