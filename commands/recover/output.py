"""What `govcloud recover` prints: findings, client impact, repairs, the plan and commands, as text and as JSON."""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.plan_text import MAY_LOSE, WILL_DO, build_section, describe_steps, format_command, read_stated_loss
from commands.recover.copies import build_copy_documents, list_copies
from commands.recover.loss import NOTHING_LOST, SAVED_FIRST, describe_estimates, describe_loss
from govcloud.text import Text, abbreviate_names
from topology.planning.cluster_state import EMPTY_RANK, Tristate, tristate_all
from topology.planning.steps import PlanKind

if TYPE_CHECKING:
    from dr_drills.drills.planning import PlannedRun
    from dr_drills.recovery.planning import RecoveryAssessment
    from dr_drills.repair.state import ClientImpact, Repair, RepairFinding
    from topology.planning.recovery import ServiceDiagnosis

UNFINISHED = "-unfinished"
"""The end of the ID of a warning about an unfinished operation, such as `rotation-unfinished`."""
MAX_LISTED_APPLICATIONS = 5
"""Maximum number of working applications that `recover` lists by name; above it, only their count is printed."""
COMPONENTS = {"host": "主机", "service": "服务", "link": "线路", "site": "中心", "certificate": "证书", "disk": "磁盘"}
SERVED = {
    Tristate.YES: Text("served", "业务正常"),
    Tristate.NO: Text("NOT SERVED", "业务中断"),
    Tristate.UNKNOWN: Text("unknown", "情况未知"),
}
REJOIN_PLANS = {
    PlanKind.FAILBACK: Text(
        "then the plan failback: the databases of the active sites stay closed to writes until they have caught up "
        "with the DR site, and writes pause briefly while the primary moves back",
        "随后执行 failback 方案：生产中心的数据库在追平灾备中心之前不接受写入；主库迁回时写入会短暂暂停",
    ),
    PlanKind.TAKE_BACK: Text(
        "then the plan take-back: the databases of the lost sites stay closed to writes, and rejoin as standbys",
        "随后执行 take-back 方案：失效中心的数据库不接受写入，并作为备库重新加入",
    ),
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


def describe_diagnosis(
    assessment: RecoveryAssessment, findings: Sequence[RepairFinding], clients: Sequence[ClientImpact]
) -> Iterator[Text]:
    """Yield which components have failed, the state of each database, and whether its clients are being served."""
    yield from _list_findings(findings)
    has_cause = _has_root_cause(findings)
    for name, diagnosis in assessment.diagnoses.items():
        yield Text(f"{name}: {diagnosis.problem.en}", f"{name}：{diagnosis.problem.zh}")
        yield from () if diagnosis.leader else list_copies(assessment.states[name])
        yield from () if diagnosis.plan else _explain_no_plan(diagnosis, has_cause=has_cause)
    working = [one for one in clients if one.kind == "application" and one.served is Tristate.YES]
    summarized = working if len(working) > MAX_LISTED_APPLICATIONS else []
    if count := len(summarized):
        yield Text(f"clients of {count} applications: served", f"{count} 个应用的客户端：业务正常")
    for one in (one for one in clients if one not in summarized):
        served = SERVED[one.served]
        yield Text(
            f"clients of {one.service}: {served.en} ({one.detail.en})",
            f"{one.service} 的客户端：{served.zh}（{one.detail.zh}）",
        )


def describe_warnings(warnings: Sequence[RepairFinding]) -> Iterator[Text]:
    for cause in dict.fromkeys(one.cause for one in warnings):
        names = abbreviate_names(dict.fromkeys(one.where for one in warnings if one.cause == cause))
        yield Text(f"warning: {names.en}: {cause.en}", f"警告：{names.zh}：{cause.zh}")
        for command in (one.command for one in warnings if one.cause == cause and one.id.endswith(UNFINISHED)):
            yield Text(f"    {command}", f"    {command}")


def list_repairs(findings: Sequence[RepairFinding]) -> list[Text]:
    repairs = (describe_repair(one.repair) for one in findings if one.repair)
    return [Text(f"repair: {text.en}", f"修复：{text.zh}") for text in repairs]


def describe_actions(
    findings: Sequence[RepairFinding], assessment: RecoveryAssessment | None = None, rejoin: PlanKind | None = None
) -> list[Text]:
    """Return what will be done and what may be lost: the findings' repairs, then the plan or else the `rejoin` plan."""
    actions = list_repairs(findings)
    losses = [NOTHING_LOST] if actions else []
    if assessment and (planned := assessment.planned):
        seconds, content = f"{planned.predicted_s:.0f}", planned.content
        actions += describe_steps(content)
        for step, why in ((one.step.id, one.refused.unmet) for one in planned.steps if one.refused):
            actions.append(Text(f"{step} is not allowed: {why.en}", f"不得执行 {step}：{why.zh}"))
        actions.append(Text(f"about {seconds} s; plan {planned.digest}", f"约 {seconds} 秒；计划 {planned.digest}"))
        losses = read_stated_loss(content) if planned.stated_loss else describe_loss(assessment)
        losses += describe_estimates(assessment)
    elif actions and rejoin:
        actions.append(REJOIN_PLANS[rejoin])
        losses.append(SAVED_FIRST)
    return build_section(WILL_DO, actions) + build_section(MAY_LOSE, losses)


def describe_commands(assessment: RecoveryAssessment, findings: Sequence[RepairFinding], path: Path) -> Iterator[Text]:
    """Yield the commands that the findings and diagnoses suggest, each under a line that says where to run it."""
    places: dict[str, list[str]] = {}
    listed = _select_listed(findings)
    for one in (one for one in listed if one.command):
        places.setdefault(one.command, []).append(one.where)
    for command, where in places.items():
        names = abbreviate_names(dict.fromkeys(where))
        if command.startswith(("govcloud ", "openstack ")):
            yield Text(f"for {names.en}, on this machine:", f"针对 {names.zh}，在本机执行：")
        else:
            yield Text(f"on {names.en}, as root:", f"在 {names.zh} 上以 root 身份执行：")
        yield Text(f"    {command}", f"    {command}")
    for name, diagnosis in assessment.diagnoses.items():
        if diagnosis.situation == "not-writable" and not _has_root_cause(findings):
            yield Text(
                f"check the proxies and the primary's log of {name}; if the primary is at fault, run:",
                f"请检查 {name} 的数据库代理与主库日志；若问题在主库，请执行：",
            )
            yield format_command("govcloud", "switchover", path, "--service", name)
        if diagnosis.fix and not diagnosis.plan:
            yield Text(f"{name}: {diagnosis.fix.en}", f"{name}：{diagnosis.fix.zh}")
    if count := sum(bool(one.rule) for one in findings if one not in listed):
        yield Text(f"to see the other checks that do not pass ({count}):", f"查看另外 {count} 项未通过的检查：")
        yield format_command("govcloud", "status", path)


def describe_rebuilds(assessment: RecoveryAssessment, path: Path) -> Iterator[Text]:
    """Yield the command that rebuilds a service from its backups, unless one of its servers is known to have data."""
    for name, state in assessment.states.items():
        if assessment.diagnoses[name].leader or any(state.rank_copy(site) != EMPTY_RANK for site in state.data_copies):
            continue
        yield Text(f"if no replica of {name} has intact data, run:", f"若 {name} 的所有副本均已损坏，请执行：")
        yield format_command("govcloud", "restore", path, "--service", name, "--rebuild")


def describe_missing_attestations(sites: Sequence[str]) -> Text:
    names = abbreviate_names(sites)
    return Text(
        f"warning: neither SSH nor Nova reaches {names.en}, and --vouched is missing. Unless a power-off command "
        "confirms that the databases there are off, the plan will wait and then fail.",
        f"警告：SSH 与 Nova 均无法连接 {names.zh}，且未提供 --vouched。"
        "除非断电命令能确认其数据库已关闭，否则方案将在等待后失败。",
    )


def describe_repair(repair: Repair) -> Text:
    return Text(*(text.format(host=repair.host, unit=repair.unit, to=repair.to) for text in REPAIRS[repair.action]))


def find_awaited(findings: Sequence[RepairFinding]) -> RepairFinding:
    """Return the first finding that may clear by itself. A fence never does."""
    return min(findings, key=lambda one: (one.id == "site-fenced", one.needs_operator))


def describe_wait(findings: Sequence[RepairFinding]) -> Text:
    first, count = find_awaited(findings), len(findings)
    return Text(
        f"waiting ({count} left): {first.where}: {first.cause.en}",
        f"等待中（剩余 {count} 项）：{first.where}：{first.cause.zh}",
    )


def _has_root_cause(findings: Sequence[RepairFinding]) -> bool:
    return any(not (one.is_symptom or one.is_advisory) for one in findings)


def _select_listed(findings: Sequence[RepairFinding]) -> list[RepairFinding]:
    """Return the causes of failure. Failed checks are added if no root cause is known, or if they are of a link."""
    causes = [one for one in findings if not one.is_symptom]
    checks = [one for one in findings if one.is_symptom and one.rule]
    return causes + ([one for one in checks if one.component == "link"] if _has_root_cause(findings) else checks)


def _list_findings(findings: Sequence[RepairFinding]) -> Iterator[Text]:
    """Yield one line per cause of failure, naming the affected components."""
    groups: dict[tuple[str, Text], list[str]] = {}
    for one in _select_listed(findings):
        groups.setdefault((one.component, one.cause), []).append(one.where)
    for (component, cause), places in groups.items():
        names = abbreviate_names(dict.fromkeys(places))
        yield Text(f"{component} {names.en}: {cause.en}", f"{COMPONENTS[component]} {names.zh}：{cause.zh}")


def _explain_no_plan(diagnosis: ServiceDiagnosis, *, has_cause: bool) -> Iterator[Text]:
    """Yield the steps that are not allowed for a database that has no recovery plan.

    They are left out if a root cause is known, unless the primary or the etcd majority is lost.
    """
    for one in diagnosis.refused if not has_cause or diagnosis.situation in {"primary-lost", "majority-lost"} else ():
        step, why = one.step.id, one.unmet
        yield Text(f"  {step} is not allowed: {why.en}", f"  不得执行 {step}：{why.zh}")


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
            "copies": build_copy_documents(assessment.states[name]),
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


def describe_plan(planned: PlannedRun) -> dict[str, Any]:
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
