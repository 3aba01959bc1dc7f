"""Proves recovery points by booting them in an isolated network, checking the application, and removing it all.

It is a test failover like that of managed applications, with the same lease, record and removal.
"""

import secrets
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cache, partial

from dr_drills.drills.remote_journals import load_journal_replicas
from dr_drills.evidence.approvals.operator_identity import get_operator_name
from dr_drills.evidence.isolated_failovers import (
    BootedPoint,
    IsolatedApplicationResult,
    IsolatedFailoverResult,
    locate_isolated_failover,
)
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from govcloud.durations import format_duration
from govcloud.errors import AnswerNo, Interrupted, OutcomeUnknown
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text
from govcloud.times import format_time
from inventories.protected_servers import ProtectedServer
from operations.isolated_failover.isolation import require_no_defects
from operations.isolated_failover.record import IsolatedRunRecord, to_stored_message, upload_test_records
from operations.isolated_failover.removal import LeftoverRemover
from operations.isolated_failover.run import RunAborter, acquire_site_lease, hold_lease, run_and_remove
from operations.protection.movers import MoverFleet
from operations.protection.prober import Judgement, Prober, open_prober
from operations.protection.verify import build_no_point_error
from stacks.isolated_network.api import NOVA, SiteApi
from stacks.isolated_network.quota import DEFAULT_EGRESS_RULES, require_free_quota
from stacks.isolated_network.spec import BOOT_TEST_PREFIX, IsolatedRunSpec
from stacks.recovery_points.boot import ServerBuilder, choose_flavor
from stacks.recovery_points.catalogue import (
    RecoveryPoint,
    find_failed_test,
    find_point,
    list_points,
    open_points,
    write_note,
)
from stacks.recovery_points.movers import resolve_reference
from stacks.recovery_points.sandbox import Sandbox
from stacks.recovery_points.storage import TIMEOUT_S_PER_GB
from topology.derived.applications import ResolvedNeed
from topology.derived.whole_servers import ProtectedApplication
from topology.model.applications import sort_by_dependencies

LIFETIME_S = 4 * 3600
"""The time until a test's deadline, in addition to the time for restoring its volumes."""
NO_PORT = Text(
    "the servers are up, but the application has no `port` to check", "服务器已启动，但应用没有可检查的 `port`"
)
NOT_TESTED = (
    Text("the failover itself: fencing, routes and DNS", "切换过程本身：隔离、路由与 DNS"),
    Text(
        "the servers' security groups, virtual addresses, IPv6 and TLS certificates",
        "服务器的安全组、虚拟地址、IPv6 与 TLS 证书",
    ),
    Text("calls to systems outside the test, such as licence servers", "对测试之外系统（如许可证服务器）的调用"),
)


def is_test_due(servers: Sequence[ProtectedServer], points: Mapping[str, Sequence[RecoveryPoint]]) -> bool:
    """Return whether one of the servers has failed its test, or had no pass in the last half of its test interval."""

    def has_recent_pass(server: ProtectedServer) -> bool:
        passes = (one.notes["tested"].at for one in points.get(server.id, ()) if one.get_result("tested") == "pass")
        ages = ((datetime.now(UTC) - at).total_seconds() for at in passes)
        is_recent = any(abs(age_s) < server.application.test_interval_s / 2 for age_s in ages)
        return is_recent and not find_failed_test(points.get(server.id, ()))

    return not all(map(has_recent_pass, servers))


def list_tested_servers(servers: Sequence[ProtectedServer], application: ProtectedApplication) -> list[ProtectedServer]:
    """Return the servers of an application in boot order, after those of the applications that it needs.

    Another department's servers are left out, because the test network has none of the rules that separate the two.
    """
    own = [one for one in servers if one.application.department == application.department]
    specs = {one.application.name: one.application.spec for one in own if one.target == application.protect.to}
    order = sort_by_dependencies({application.name: application.spec} | specs)
    return [one for name in order[: order.index(application.name) + 1] for one in own if one.application.name == name]


def run_boot_test(
    fleet: MoverFleet, servers: Sequence[ProtectedServer], until: datetime | None, *, is_production: bool
) -> IsolatedRunRecord:
    """Boot the servers' newest points, or the newest taken by `until`. The record includes the test's errors.

    Raises GovcloudError if a precondition fails. In that case nothing was created or recorded.
    """
    deployed, api = fleet.deployed, fleet.connect(servers[0].target)
    find_replicas = cache(lambda: load_journal_replicas(deployed).heads_only())
    LeftoverRemover(deployed.home, find_replicas, deployed.note).require_free_site(api)
    points, now = {server.id: _choose_point(fleet, server, until) for server in servers}, datetime.now(UTC)
    size_gb = sum(disk.size_gb for point in points.values() for disk in point.manifest.server.disks)
    spec = IsolatedRunSpec(
        cloud=fleet.cloud.name,
        run=f"{BOOT_TEST_PREFIX}{now:%Y%m%dT%H%M%SZ}-{secrets.token_hex(2)}",
        operator=get_operator_name(),
        deadline=now.replace(microsecond=0) + timedelta(seconds=LIFETIME_S + TIMEOUT_S_PER_GB * size_gb),
    )
    test = BootTest(fleet, api, spec, servers, points)
    require_free_quota(api, test.count_quota())
    result, aborter = test.create_result(is_production=is_production), RunAborter()
    facts = result.model_dump(mode="json", include={"cloud", "environment", "operator", "topology_sha256"})
    folder = locate_isolated_failover(deployed.home, spec.run)
    with Journal.begin(folder, spec.run, facts, targets=find_replicas()) as journal:
        record = IsolatedRunRecord(deployed.home, result, journal, deployed.note)
        # A signal during the removal is delivered afterwards, and must still end a series of tests.
        try:
            with allow_interrupts(0):
                run_and_remove(test, record, aborter, partial(test.run_phases, record, aborter))
        except KeyboardInterrupt:
            record.errors.append(Interrupted(Text("interrupted", "已中断"), code="interrupted"))
    upload_test_records(deployed.home, deployed.note)
    return record


def _choose_point(fleet: MoverFleet, server: ProtectedServer, until: datetime | None) -> RecoveryPoint:
    points = list_points(open_points(fleet.connect(server.target), fleet.cloud.name, server.id))
    if point := find_point(points, until):
        return point
    if oldest := next((one.manifest.taken for one in points if one.is_usable), None):
        raise AnswerNo(
            Text("the server has no recovery point that old", "该服务器没有那么早的恢复点"),
            code="recovery-point-missing",
            where=server.label,
            fix=Text(f"its oldest is of {format_time(oldest)}", f"最早的恢复点为 {format_time(oldest)}"),
        )
    raise build_no_point_error(server)


@dataclass
class BootTest:
    """One test of `servers`, which are in boot order. `points` are by the ID of the server."""

    fleet: MoverFleet
    api: SiteApi
    spec: IsolatedRunSpec
    servers: Sequence[ProtectedServer]
    points: Mapping[str, RecoveryPoint]

    def __post_init__(self) -> None:
        self.site = self.fleet.cloud.sites[self.api.site]
        self.builder = ServerBuilder(self.api, self.spec.mark, self.spec.run)
        self.described = {server: point.manifest.server for server, point in self.points.items()}
        self.sandbox = Sandbox(self.builder, list(self.described.values()))
        self.applications = {server.application.name: server.application for server in self.servers}

    def count_quota(self) -> Counter[str]:
        """Return what the test needs of each quota, with the prober and the network that holds the lease."""
        api, site = self.api, self.api.site
        prober = resolve_reference(api, "flavor", self.fleet.get_settings(site).flavor)
        flavors = [choose_flavor(api, server) for server in self.described.values()]
        flavors.append(api.send(NOVA, "GET", f"/flavors/{prober}")["flavor"])
        sizes = [disk.size_gb for server in self.described.values() for disk in server.disks]
        return Counter(self.sandbox.count_quota()) + Counter(
            {
                "instances": len(flavors),
                "cores": sum(flavor["vcpus"] for flavor in flavors),
                "ram": sum(flavor["ram"] for flavor in flavors),
                "volumes": len(sizes),
                "gigabytes": sum(sizes),
                **dict.fromkeys(("networks", "ports", "secgroups"), 1),
                "secgroup-rules": max(len(self.fleet.cloud.management_at(site)), DEFAULT_EGRESS_RULES),
                "floating-ips": int(self.site.access.floating),
            }
        )

    def create_result(self, *, is_production: bool) -> IsolatedFailoverResult:
        return IsolatedFailoverResult(
            run=self.spec.run,
            cloud=self.spec.cloud,
            site=self.api.site,
            environment="production" if is_production else "lab",
            source="point",
            operator=self.spec.operator,
            topology_sha256=self.fleet.deployed.digest,
            began=datetime.now(UTC),
            deadline=self.spec.deadline,
            applications=[IsolatedApplicationResult(name=name) for name in self.applications],
            points=[
                BootedPoint(
                    application=server.application.name,
                    server=server.id,
                    name=self.described[server.id].name,
                    point=self.points[server.id].id,
                    taken=self.points[server.id].manifest.taken,
                )
                for server in self.servers
            ],
            not_tested=[to_stored_message(text) for text in NOT_TESTED],
        )

    def run_phases(self, record: IsolatedRunRecord, aborter: RunAborter) -> None:
        api, spec, result = self.api, self.spec, record.result
        what = Text("the test reached its deadline before it finished", "测试未完成即已到达截止时间")
        overdue = OutcomeUnknown(what, code="test-failover-deadline-reached", where=spec.run)
        record.save(EventKind.STEP_INTENT, "create", mark=spec.mark)
        with ExitStack() as stack:
            stack.enter_context(hold_lease(api, spec, acquire_site_lease(api, spec), partial(aborter.abort, overdue)))
            for point in self.points.values():
                if point.get_result("tested") not in {"pass", "fail"}:  # a note keeps it from being pruned meanwhile
                    write_note(api, point, "tested", "unknown")
            with record.record_phase("build"):
                self.sandbox.build()
                prober = stack.enter_context(open_prober(self.fleet, self.builder, self.sandbox))
                self.sandbox.start_dhcp()
            with record.record_phase("copy"):
                volumes = {key: self.builder.restore_volumes(point.manifest) for key, point in self.points.items()}
            # Restoring can take hours, so the isolation is read only now, just before the first guest starts.
            with record.record_phase("isolate"):
                defects = list(self.sandbox.list_defects(prober.server))
                result.isolation = "fail" if defects else "pass"
                require_no_defects(defects)
            with record.record_phase("start"):
                for outcome in result.applications:
                    self._test_application(record, outcome, prober, volumes)

    def _test_application(
        self,
        record: IsolatedRunRecord,
        outcome: IsolatedApplicationResult,
        prober: Prober,
        volumes: Mapping[str, list[str]],
    ) -> None:
        result, application = record.result, self.applications[outcome.name]
        booted = [one for one in result.points if one.application == outcome.name]
        outcome.data_age_s = max((result.began - one.taken).total_seconds() for one in booted)
        judged = self._boot_servers(application, booted, prober, volumes)
        outcome.verdict, reason = judged or self._check(application, booted, prober, result)
        outcome.reason = reason and to_stored_message(reason)
        if outcome.verdict == "pass":
            outcome.time_to_service_s = (datetime.now(UTC) - result.began).total_seconds()
        record.save(EventKind.MEASURED, outcome.name)
        for one in booted:
            point = self.points[one.server]
            # An inconclusive test must not erase a failure, because an older pass would then count again.
            if (outcome.verdict, point.get_result("tested")) != ("unknown", "fail"):
                write_note(self.api, point, "tested", outcome.verdict)

    def _boot_servers(
        self,
        application: ProtectedApplication,
        booted: Sequence[BootedPoint],
        prober: Prober,
        volumes: Mapping[str, list[str]],
    ) -> Judgement | None:
        """Start each server once the one before it is up. Return None if all are."""
        for one in booted:
            server, waited = self.described[one.server], format_duration(prober.timeout_s)
            self.fleet.deployed.note(Text(f"booting the copy of {one.name}", f"正在启动 {one.name} 的副本"))
            start = partial(
                self.builder.start_server,
                *(
                    server,
                    f"{self.spec.run}-{one.server[:8]}",
                    volumes[one.server],
                    self.sandbox.guest_ports[server.id],
                ),
                config_drive=True,  # it stands in for the metadata service
                availability_zone=self.site.availability_zone,
            )
            one.answer = prober.watch_boot(server, application.test_port, start)
            if not prober.list_addresses(server):
                return "unknown", Text(f"{one.name} has no IPv4 address to check", f"{one.name} 没有可检查的 IPv4 地址")
            if not one.answer:
                return "fail", Text(
                    f"{one.name} sent no packet within {waited} (`limits.boot`): it has not booted, or has no network",
                    f"{one.name} 在 {waited}（`limits.boot`）内未发出任何数据包：它未能启动，或网络未配置",
                )
        return None

    def _check(
        self,
        application: ProtectedApplication,
        booted: Sequence[BootedPoint],
        prober: Prober,
        result: IsolatedFailoverResult,
    ) -> Judgement:
        spec = application.spec.model_copy(update={"port": application.test_port})
        serving = {*self.applications} - {one.application for one in result.points if not one.answer}
        if lacking := [key for key, need in spec.needs.items() if not need.secret and need.application not in serving]:
            return "unknown", Text(
                f"the servers are up, but the test network lacks what they need: {', '.join(lacking)}",
                f"服务器已启动，但测试网络中缺少其依赖项：{'、'.join(lacking)}",
            )
        if not spec.port:
            return "unknown", NO_PORT
        names = {
            key: ResolvedNeed(application.name, key, need).secret_name
            for key, need in spec.needs.items()
            if need.secret
        }
        known = operator.passwords if names and (operator := self.fleet.deployed.operator) else {}
        given = {key: known[name] for key, name in names.items() if name in known}
        return prober.check_application(spec, [self.described[one.server] for one in booted], given)
