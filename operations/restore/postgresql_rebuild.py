"""Rebuilds a database service from its backups after its primary and all replicas are lost.

The backup is restored next to the existing data on one active-site host before anything is stopped, and old data is
kept. An interrupted run can be repeated: if the new primary is already running, only the replicas are started.
"""

import json
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from hashlib import sha256
from pathlib import Path

from dr_drills.failover.actions.route import build_route_command
from dr_drills.failover.actions.servers import START_SCRIPT, STOP_SCRIPT, STOP_SECONDS
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from inventories.components import Component
from inventories.settings.backup import list_wal_archives
from operations.restore.approval import require_second_person
from operations.restore.plan_file import record_plan
from operations.restore.postgresql_hosts import (
    list_backups,
    list_stanzas,
)
from operations.restore.postgresql_scratch import choose_backup, choose_target_timeline
from operations.restore.progress import PROGRESS_SECONDS, describe_progress, show_progress
from operations.restore.report import PlannedChange, RestoredCopy, RestoreReport, record_restore_run
from operations.restore.service import RestoreService
from playbooks.controller.connections import CALL_TIMEOUT_S
from playbooks.host.backup.restore_scratch import ArchiveEnd, FindArchiveEnd
from playbooks.host.backup.restore_types import (
    BaseBackup,
    ReplayOrder,
)
from playbooks.host.database.patroni_restore import (
    InspectMember,
    InstallCopy,
    MemberState,
    ReadRebuildProgress,
    ResetClusterKeys,
    SetDataAside,
    UnpackBackup,
)
from stacks.rollout.recovery_lock import lock_cloud_for_recovery
from topology.planning.cluster_state import ClusterSide

TOOLS_DIR = "/usr/local/lib/govcloud"
START_SECONDS = 180
STALL_SECONDS = 900
SPARE_BYTES = 1 << 30
RESTORING, COPYING = Text("restoring", "正在恢复"), Text("copying from the primary", "正在从主库复制")
UNPACK_SECONDS = 14 * 86400.0
"""Practically unlimited, because the host ends a restore that stalls."""
COMMAND = "govcloud restore --rebuild"


@dataclass(frozen=True)
class RebuildSource:
    """The backup and WAL from which a cluster is rebuilt."""

    repository: str
    backup: BaseBackup
    head: ArchiveEnd
    at: datetime | None

    @property
    def digest(self) -> str:
        """The hash of the source, which an approval covers. It changes when the cluster archives more WAL."""
        named = ["rebuild", self.backup.stanza, self.backup.label, self.head.segment, self.at and self.at.isoformat()]
        return sha256(json.dumps(named).encode()).hexdigest()


def rebuild_cluster(
    service: RestoreService,
    at: datetime | None,
    approval: Path | None,
    show: Callable[[RestoreReport], None],
    confirm: Callable[[], None],
) -> RestoreReport:
    """Rebuild the cluster as of `at`, or up to the end of the WAL archive if `at` is None.

    `show` is called with the plan; `confirm` must raise to cancel it.
    """
    with record_restore_run(service, "rebuild") as report:
        source, hosts = _choose_source(service, at), _inspect_hosts(service)
        first, *others = _list_hosts(service)
        empty = [host for host in others if not hosts[host].has_data]
        if hosts[first].running == source.head.system and hosts[first].is_healthy and empty:
            _require_space(source, {host: hosts[host] for host in empty})
            names = ", ".join(empty)
            service.note(
                Text(
                    f"{first} is already running; only {names} will be cloned from it",
                    f"{first} 正在运行；仅复制 {names}",
                )
            )
            confirm()
            others = empty
        else:
            until = at or datetime.fromtimestamp(source.head.archived, UTC)
            details = {"repository": source.repository, "until": until.isoformat(timespec="seconds")}
            left_out = {host for host, _ in list_wal_archives(service.deployed.registry, service.name)} - list_stanzas(
                service
            ).keys()
            may_lose = _has_data(service, source, hosts) or bool(at or left_out)
            _require_space(source, {host: hosts[host] for host in others})
            change = PlannedChange(
                action="rebuild-cluster", second_person=may_lose, database=service.name, details=details
            )
            report.changes = [change]
            record_plan(
                service, report, source.digest, Text("rebuild a cluster from its backups", "从备份重建集群"), at
            )
            show(report)
            if may_lose:
                # Allow reusing an approval after a failure. Once the cluster runs again, the plan digest changes.
                require_second_person(service, report, approval, "", set())
            confirm()
            _restore_primary(service, source, report)
        _call_on_all_hosts(others, lambda host: service.hosts.run(host, ("sh", "-c", START_SCRIPT), STOP_SECONDS))
        _wait_for_replicas(service, others)
    return report


def _restore_primary(service: RestoreService, source: RebuildSource, report: RestoreReport) -> None:
    began, (change,) = time.monotonic(), report.changes
    last = _restore_backup(service, _list_hosts(service)[0], source)
    report.copies.append(
        RestoredCopy(source.repository, source.backup.label, last, round(time.monotonic() - began, 1), [])
    )
    with lock_cloud_for_recovery(service.deployed.home, COMMAND, service.note):
        unsigned = _has_data(service, source, _inspect_hosts(service)) and not change.second_person
        if unsigned or _choose_source(service, source.at).digest != source.digest:
            what = Text(
                "the cluster changed after the rebuild was planned; run the command again",
                "制定重建计划后集群已有变化；请重试",
            )
            raise GateRefused(what, code="rebuild-plan-stale")
        change.state = "unknown"
        report.save()
        _replace_cluster_data(service, source, change.kept)
        change.state = "done"
        report.save()


def _choose_source(service: RestoreService, at: datetime | None) -> RebuildSource:
    """Choose the repository with the newest WAL, and a backup in it. Raises OutsideFailed or InputInvalid."""
    calls = {
        host: partial(service.hosts.call, host, FindArchiveEnd(stanzas))
        for host, stanzas in list_stanzas(service).items()
    }
    ends: dict[str, ArchiveEnd] = {}
    for host, result in call_parallel(calls, CALL_TIMEOUT_S).items():
        if isinstance(result, Unknown):
            fix = Text(
                "bring this repository back, or choose another with --from", "请恢复该备份库，或用 --from 指定另一个"
            )
            what = Text(
                f"cannot read this backup repository, which may have newer WAL: {result.reason.en}",
                f"无法读取该备份库，其中可能有更新的 WAL：{result.reason.zh}",
            )
            raise OutsideFailed(what, code="rebuild-repository-unreachable", where=host, fix=fix)
        if result:
            ends[host] = result
    if not ends:
        what = Text("no repository has a backup of this database", "没有备份库存有该数据库的备份")
        raise OutsideFailed(what, code="rebuild-backup-missing", where=service.name)
    backups = list_backups(service)
    host = max(ends, key=lambda one: (bool(backups[one]), ends[one].segment))
    return RebuildSource(host, choose_backup(host, backups[host], at or datetime.now(UTC), ends[host]), ends[host], at)


def _inspect_hosts(service: RestoreService) -> dict[str, MemberState]:
    """Return each host's data and PostgreSQL status. Raises GateRefused if any host is unreachable."""
    return _call_on_all_hosts(_list_hosts(service), lambda host: service.hosts.call(host, InspectMember()), GateRefused)


def _has_data(service: RestoreService, source: RebuildSource, results: Mapping[str, MemberState]) -> bool:
    """Return whether any host has data. Raises GateRefused if a member of the backed-up cluster is still running."""
    if running := [host for host, result in results.items() if result.running == source.head.system]:
        raise GateRefused(
            Text(
                "a member of the cluster is still running and may have newer data",
                "该数据库仍有节点在运行，其数据可能更新",
            ),
            code="rebuild-member-running",
            where=", ".join(running),
            fix=Text(
                f"run `govcloud recover {service.deployed.path}`, or restore with --at TIME --put-back; "
                "if that member is damaged, run `systemctl stop patroni` on it first",
                f"请执行 `govcloud recover {service.deployed.path}`，或用 --at 时刻 --put-back 恢复；"
                "若该节点已损坏，请先在其上执行 `systemctl stop patroni`",
            ),
        )
    return any(result.has_data for result in results.values())


def _require_space(source: RebuildSource, replicas: Mapping[str, MemberState]) -> None:
    """Raise GateRefused unless each replica has disk space for a new copy of the database next to its old data.

    The future primary checks its own space, because it may already hold a restored copy from an earlier attempt.
    """
    need = source.backup.size * 6 // 5 + SPARE_BYTES
    if short := {host: state.free >> 20 for host, state in replicas.items() if state.free < need}:
        least = min(short.values())
        raise GateRefused(
            Text(
                f"a new replica needs {need >> 20} MB in addition to the old data, but only {least} MB are free",
                f"新副本需在旧数据之外占用 {need >> 20} MB，而剩余空间只有 {least} MB",
            ),
            code="rebuild-space-insufficient",
            where=", ".join(short),
            fix=Text(
                "raise volume_gb and deploy, or move the old data off the volume",
                "请增大 volume_gb 并部署，或将旧数据移出该卷",
            ),
        )


def _restore_backup(service: RestoreService, host: str, source: RebuildSource) -> str:
    """Restore the backup next to a host's existing data; return the time of the last replayed transaction."""
    order = ReplayOrder(
        **vars(source.backup),
        stanzas=sorted(list_stanzas(service)[source.repository], key=lambda name: name != source.backup.stanza),
        at=source.at.isoformat(" ") if source.at else "",
        segment=source.head.segment,
        target_timeline=choose_target_timeline(source.backup, source.head),
    )
    service.note(describe_progress(host, RESTORING, "", 0))
    with show_progress(service.note, host, RESTORING, lambda: service.hosts.call(host, ReadRebuildProgress())):
        last = service.hosts.call(host, UnpackBackup(source.repository, order), UNPACK_SECONDS)
    return (datetime.fromisoformat(last) if last else datetime.fromtimestamp(source.backup.ended, UTC)).isoformat()


def _replace_cluster_data(service: RestoreService, source: RebuildSource, kept: list[str]) -> None:
    """Stop every member, move its data aside, and start the restored data as the primary."""
    hosts, fleet = _list_hosts(service), service.deployed.fleet
    run, stamp = service.hosts.run, f"{datetime.now(UTC):%Y%m%dT%H%M%SZ}"
    service.note(Text("stopping all cluster members; their data is kept", "正在停止所有节点；其数据将保留"))
    _call_on_all_hosts(hosts, lambda host: run(host, ("sh", "-c", STOP_SCRIPT), STOP_SECONDS))
    for host in hosts:
        kept += (f"{host}:{folder}" for folder in service.hosts.call(host, SetDataAside(stamp)))
    for host in {fleet.get_host(host).patroni.scope: host for host in hosts}.values():
        patroni = fleet.get_host(host).patroni
        system = "" if patroni.is_dr_standby else source.head.system
        service.hosts.call(host, ResetClusterKeys(system, [member.address for member in patroni.etcd_members]))
    service.hosts.call(hosts[0], InstallCopy())
    service.note(Text(f"{hosts[0]}: starting as primary", f"{hosts[0]}：正在启动为主库"))
    for proxy in fleet.running(Component.PROXY):
        if service.name in proxy.proxy.services:  # The proxy's other databases may have their primary at the DR site.
            alone = len(proxy.proxy.services) > 1
            run(proxy.name, build_route_command(service.name, ClusterSide.CITY, alone=alone), CALL_TIMEOUT_S)
    run(hosts[0], ("sh", "-c", START_SCRIPT), STOP_SECONDS)
    run(hosts[0], (f"{TOOLS_DIR}/patroni_node.py", "settle", f"--wait={START_SECONDS}"), 2 * START_SECONDS)


def _wait_for_replicas(service: RestoreService, hosts: list[str]) -> None:
    """Wait for the replicas to be cloned from the new primary. Raises OutsideFailed if all of them stall.

    Progress on any replica extends the wait, because one replica may be waiting for another.
    """
    began = advanced = time.monotonic()
    before: dict[str, str] = {}
    shown = -1.0
    while hosts := [host for host in hosts if not service.hosts.call(host, InspectMember()).is_healthy]:
        progress, now = {host: _read_replica_progress(service, host) for host in hosts}, time.monotonic()
        if progress != before:
            before, advanced = progress, now
        if now - advanced > STALL_SECONDS:
            what = Text(
                f"the primary is serving, but this replica has made no progress for {STALL_SECONDS} s",
                f"主库已提供服务，但此副本已有 {STALL_SECONDS} 秒没有进展",
            )
            raise OutsideFailed(
                what,
                code="rebuild-replica-stalled",
                where=", ".join(hosts),
                fix=Text("check `journalctl -u patroni` on the replica", "请在该主机查看 `journalctl -u patroni`"),
            )
        if shown != (shown := (now - began) // PROGRESS_SECONDS):
            for host in hosts:
                service.note(describe_progress(host, COPYING, progress[host], now - began))
        time.sleep(2)


def _read_replica_progress(service: RestoreService, host: str) -> str:
    try:
        return service.hosts.call(host, ReadRebuildProgress())
    except OutsideFailed:
        return ""


def _list_hosts(service: RestoreService) -> list[str]:
    """Return the service's hosts, those at the active sites first."""
    names = (host.name for host in service.deployed.registry.of_service(service.name))
    return sorted(names, key=lambda name: service.deployed.fleet.get_host(name).patroni.is_dr_standby)


def _call_on_all_hosts[Result](
    hosts: Iterable[str], do: Callable[[str], Result], failure: type[GateRefused | OutsideFailed] = OutsideFailed
) -> dict[str, Result]:
    """Call `do` for all hosts in parallel and return the results. Raises `failure` if any call fails."""
    results = call_parallel({host: partial(do, host) for host in hosts}, STOP_SECONDS + 1)
    for host, result in results.items():
        if isinstance(result, Unknown):
            fix = Text(
                "a rebuild must reach every database host, or an old member could return with stale data: "
                "start or redeploy this host",
                "重建时必须能连到该数据库的每台主机，否则旧副本可能恢复运行：请启动或重新部署该主机",
            )
            raise failure(result.reason, code="rebuild-host-unavailable", where=host, fix=fix)
    return {host: result for host, result in results.items() if not isinstance(result, Unknown)}
