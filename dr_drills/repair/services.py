"""Diagnoses the systemd units, database and etcd member of a host that accepts SSH. Has no side effects."""

from collections.abc import Iterator
from dataclasses import replace

from dr_drills.repair.guards import StartBlocker, check_database_start, check_etcd_start, is_takeover_active
from dr_drills.repair.state import (
    CATCHUP_UNIT,
    ETCD_UNIT,
    PATRONI_UNIT,
    CloudState,
    FailedComponent,
    HostState,
    Repair,
    RepairAction,
    RepairFinding,
)
from govcloud.text import Text
from health.probes.application_agent import InstanceState
from inventories.units import CHRONY_UNIT
from playbooks.host.host_report import DatabaseHostState, HostReport, UnitState
from topology.planning.cluster_state import NO_SITE
from topology.planning.recovery import find_primary_site

REPLICA_RULES = frozenset({"S03", "S04", "S05"})
QUORUM_UNITS = frozenset({ETCD_UNIT, "govcloud-etcd-filter.service"})
"""Starting either of these can give a database access to its etcd quorum again."""


def diagnose_services(state: CloudState, host: HostState, report: HostReport) -> Iterator[RepairFinding]:
    """Yield a finding for each service of a host that does not work."""
    for name, unit in report.units.items():
        if name == ETCD_UNIT and report.etcd_has_data is False:
            yield _diagnose_empty_member(state, host)
        elif name == PATRONI_UNIT and report.database:
            yield from _diagnose_database(state, host, unit, report.database)
        elif name == CHRONY_UNIT and "S74" not in state.list_failing_rules(host.name):
            continue
        elif finding := _diagnose_unit(host, name, unit):
            yield withhold_repair(
                finding, check_etcd_start(state, host) if name in QUORUM_UNITS and finding.repair else None
            )


def diagnose_program(state: CloudState, host: HostState) -> Iterator[RepairFinding]:
    """Yield a finding if a managed application's program is not ready although its agent and its database work.

    It has no repair, because the agent itself restarts the program.
    """
    reading = state.instances.get(host.name)
    if reading is None or reading.state not in {InstanceState.STARTING, InstanceState.FAILED}:
        return
    if any(check.rule == "S35" and check.subject == host.host.service for check in state.checks):
        return
    name, units = host.host.service, (*host.host.application.units, "govcloud-application.service")
    why = Text(f": {reading.reason}", f"：{reading.reason}") if reading.reason else Text("", "")
    id_, cause = "application-starting", Text(f"{name} is starting{why.en}", f"{name} 正在启动{why.zh}")
    if reading.state is InstanceState.FAILED:
        id_ = "application-failing"
        cause = Text(f"the program of {name} keeps failing{why.en}", f"{name} 的程序持续失败{why.zh}")
    command = " ".join(("journalctl", *(f"-u {unit}" for unit in units)))
    yield RepairFinding(id_, FailedComponent.SERVICE, host.name, cause, command=command)


def withhold_repair(finding: RepairFinding, hold: StartBlocker | None) -> RepairFinding:
    """Return the finding without its automatic repair, and with the reason, if `hold` forbids starting the service."""
    if hold is None:
        return finding
    cause = Text(f"{finding.cause.en}; {hold.value.en}", f"{finding.cause.zh}；{hold.value.zh}")
    return replace(finding, cause=cause, repair=None, command="", needs_operator=hold is StartBlocker.TAKEOVER)


def _diagnose_unit(host: HostState, name: str, unit: UnitState) -> RepairFinding | None:
    log = Text(f" (last log line: {unit.log})", f"（最后一行日志：{unit.log}）") if unit.log else Text("", "")

    def build_finding(id_: str, en: str, zh: str, action: RepairAction | None = None) -> RepairFinding:
        repair = Repair(action, host.name, name) if action else None
        cause = Text(f"{name} {en}", f"{name} {zh}")
        return RepairFinding(id_, FailedComponent.SERVICE, host.name, cause, name, repair, f"journalctl -u {name}")

    if unit.is_stopped and unit.file == "masked":
        finding = build_finding("service-masked", "is masked", "已被屏蔽")
        return replace(finding, command=f"systemctl unmask {name}", needs_operator=True)
    if unit.active == "failed":
        return build_finding("service-failed", f"has failed{log.en}", f"运行失败{log.zh}", RepairAction.START_SERVICE)
    if unit.is_stopped:
        return build_finding("service-stopped", "is stopped", "已停止", RepairAction.START_SERVICE)
    if unit.suspended:
        return build_finding("service-suspended", "is suspended by a signal", "被信号暂停", RepairAction.RESUME_SERVICE)
    if unit.active not in {"active", "reloading"}:
        status = f"{unit.active} ({unit.sub})"
        return build_finding("service-not-ready", f"is {status}{log.en}", f"状态为 {status}{log.zh}")
    return None


def _diagnose_database(
    state: CloudState, host: HostState, unit: UnitState, database: DatabaseHostState
) -> Iterator[RepairFinding]:
    def build_finding(id_: str, en: str, zh: str) -> RepairFinding:
        return RepairFinding(
            id_, FailedComponent.SERVICE, host.name, Text(en, zh), PATRONI_UNIT, command=f"journalctl -u {PATRONI_UNIT}"
        )

    is_behind = bool(REPLICA_RULES & state.list_failing_rules(host.name))
    if database.kept_down and unit.is_stopped:
        finding = build_finding(
            "database-kept-down",
            "Patroni was stopped and disabled because another site took over; only a recovery plan starts it",
            "Patroni 因接管而被停止并禁用；只有恢复方案可以启动它",
        )
        yield replace(finding, command="")
    elif database.reseeding and is_behind:
        finding = build_finding(
            "replica-reseeding", "the replica is catching up or being re-seeded", "副本正在追赶或重建"
        )
        yield replace(finding, command=f"journalctl -u {CATCHUP_UNIT}")
    elif stopped := _diagnose_unit(host, PATRONI_UNIT, unit):
        cluster = state.worlds.get(host.host.service)
        if stopped.id == "service-suspended" and cluster and host.host.site in cluster.outdated:
            # On a host without the leader guard, a resumed primary would take the lease. A restarted one is a standby.
            stopped = replace(stopped, repair=Repair(RepairAction.RESTART_SERVICE, host.name, PATRONI_UNIT))
        yield withhold_repair(stopped, check_database_start(state, host) if stopped.repair else None)
    elif database.boot_wait:
        why = database.boot_wait
        yield build_finding(
            "database-waiting",
            f"the boot guard (a split-brain check) is delaying Patroni: {why}",
            f"开机检查正在推迟 Patroni 启动：{why}",
        )
    elif is_behind and database.replay_error and "S94" not in state.list_failing_rules(host.name):
        why = database.reseed_error or database.replay_error
        finding = build_finding(
            "replica-cannot-follow", f"the replica cannot follow the primary: {why}", f"副本无法跟随主库：{why}"
        )
        finding = replace(finding, command=f"journalctl -u {PATRONI_UNIT} -u {CATCHUP_UNIT}")
        cluster_state = state.worlds.get(host.host.service)
        if cluster_state and find_primary_site(cluster_state) != NO_SITE:
            finding = replace(finding, repair=Repair(RepairAction.RESEED_REPLICA, host.name, CATCHUP_UNIT))
        yield withhold_repair(finding, check_database_start(state, host))


def _diagnose_empty_member(state: CloudState, host: HostState) -> RepairFinding:
    lost = Text("the etcd member has lost its data", "etcd 成员的数据已丢失")
    finding = RepairFinding("etcd-data-lost", FailedComponent.SERVICE, host.name, lost, ETCD_UNIT)
    if any(is_takeover_active(state, service) for service in state.worlds):
        return withhold_repair(finding, StartBlocker.TAKEOVER)
    names = {member.name for member in host.host.etcd.members} - {host.name}
    others = [other for other in state.hosts if other.name in names]
    # etcd would remove the old member and then refuse the new one while any other member is down.
    if down := ", ".join(
        member.name for member in others if not member.report or "S13" in state.list_failing_rules(member.name)
    ):
        cause = Text(
            f"{lost.en}; it can be replaced once these members are healthy: {down}",
            f"{lost.zh}；须待以下成员恢复正常后方可替换：{down}",
        )
        are_empty = any(member.report and member.report.etcd_has_data is False for member in others)
        return replace(finding, cause=cause, command="govcloud deploy TOPOLOGY" * are_empty, needs_operator=are_empty)
    return replace(finding, repair=Repair(RepairAction.REPLACE_ETCD_MEMBER, host.name, ETCD_UNIT))
