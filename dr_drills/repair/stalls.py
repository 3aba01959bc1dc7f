"""Diagnoses a host that answers but cannot write: a stalled or failed volume, or a hung PostgreSQL. No I/O."""

from dataclasses import replace

from dr_drills.repair.guards import check_database_start, check_server_start
from dr_drills.repair.services import withhold_repair
from dr_drills.repair.state import (
    PATRONI_UNIT,
    CloudState,
    FailedComponent,
    HostState,
    Repair,
    RepairAction,
    RepairFinding,
)
from govcloud.text import Text
from inventories.components import Component
from playbooks.host.host_report import HostReport
from topology.planning.cluster_state import ClusterSide, NodeRole, Tristate

VOLUME_FAULTS = {
    "disk-stalled": Text(
        "{mount} has stopped completing writes: have the site's storage team check the volume's backend",
        "{mount} 的写入已停滞：请联系该中心的存储团队检查该卷的存储后端",
    ),
    "disk-failing": Text(
        "{mount} returns I/O errors; if a reboot does not help, repair the file system or replace the volume",
        "{mount} 返回 I/O 错误；若重启无效，请修复文件系统或更换该卷",
    ),
    "disk-read-only": Text(
        "{mount} is mounted read-only; if a reboot does not help, repair the file system or replace the volume",
        "{mount} 已变为只读；若重启无效，请修复文件系统或更换该卷",
    ),
}
HANGS = {
    "postgresql-hung": Text("PostgreSQL is running but hangs", "PostgreSQL 仍在运行，但已挂起"),
    "replication-hung": Text("commits hang while waiting for replication", "提交因等待复制而挂起"),
}


def diagnose_stall(state: CloudState, host: HostState, report: HostReport) -> RepairFinding | None:
    """Return why a host cannot write, with the repair that serves clients soonest; None if it can."""
    finding = _diagnose_volume(state, host, report) or _diagnose_hang(state, host, report)
    if finding and (site := _find_successor_site(state, host)):
        repair = Repair(RepairAction.MOVE_PRIMARY, host.name, PATRONI_UNIT, site)
        return replace(finding, repair=repair, needs_operator=False)
    return finding


def _diagnose_volume(state: CloudState, host: HostState, report: HostReport) -> RepairFinding | None:
    if not report.volume_faults:
        return None
    mount, fault = next(iter(report.volume_faults.items()))
    cause = Text(*(text.format(mount=mount) for text in VOLUME_FAULTS[fault]))
    finding = RepairFinding(fault, FailedComponent.DISK, host.name, cause, command="journalctl -k")
    # A host would hang in its boot on a stalled volume, and a department decides when its own host is reset.
    if fault == "disk-stalled" or host.host.runs(Component.APPLICATION):
        return replace(finding, needs_operator=True)
    finding = replace(finding, repair=Repair(RepairAction.REBOOT_SERVER, host.name))
    if _is_lease_holder(state, host) and _is_served(state, host) is not Tristate.NO:
        return replace(finding, repair=None, command="govcloud switchover TOPOLOGY", needs_operator=True)
    return withhold_repair(finding, check_server_start(state, host))


def _diagnose_hang(state: CloudState, host: HostState, report: HostReport) -> RepairFinding | None:
    database, unit = report.database, report.units.get(PATRONI_UNIT)
    # Resuming or starting the unit is the gentler repair.
    if not (database and unit) or database.hang not in HANGS or unit.suspended or unit.is_stopped:
        return None
    if database.hang == "replication-hung" and not _find_successor_site(state, host):
        return None  # The standby is the cause, and has its own finding.
    command = f"journalctl -u {PATRONI_UNIT}"
    finding = RepairFinding(
        database.hang, FailedComponent.SERVICE, host.name, HANGS[database.hang], PATRONI_UNIT, command=command
    )
    if _is_lease_holder(state, host) and _is_served(state, host) is not Tristate.NO:
        return finding  # It is only slow.
    repair = Repair(RepairAction.RESTART_SERVICE, host.name, PATRONI_UNIT)
    return withhold_repair(replace(finding, repair=repair), check_database_start(state, host))


def _find_successor_site(state: CloudState, host: HostState) -> str:
    """Return the site of a working synchronous standby if this host is a primary that fails its clients, else ""."""
    if not _is_lease_holder(state, host) or _is_served(state, host) is not Tristate.NO:
        return ""
    cluster = state.worlds[host.host.service]
    is_paused = any(check.rule == "S07" and check.subject == host.host.service for check in state.checks)
    if is_paused or cluster.following(ClusterSide.CITY) is not Tristate.NO or host.host.site == cluster.dr:
        return ""
    impaired = {one.host.site for one in state.list_database_hosts(host.host.service) if not _can_write(one)}
    sites = sorted((cluster.copies or frozenset()) - impaired - state.fenced)
    return next((site for site in sites if cluster.nodes[site].role is NodeRole.STANDBY), "")


def _can_write(host: HostState) -> bool:
    if not (host.report and host.report.database):
        return False
    return not (host.report.volume_faults or host.report.database.hang or host.report.units[PATRONI_UNIT].suspended)


def _is_lease_holder(state: CloudState, host: HostState) -> bool:
    """Return whether a host holds the active sites' leader lease, or belongs to a promoted DR cluster."""
    if (cluster := state.worlds.get(host.host.service)) is None:
        return False
    if cluster.following(ClusterSide.DR) is Tristate.NO:
        return host.host.site == cluster.dr
    return cluster.holder_host == host.name


def _is_served(state: CloudState, host: HostState) -> Tristate:
    return next((one.served for one in state.clients if one.service == host.host.service), Tristate.UNKNOWN)
