"""Observes the protected servers at their sites, and plans their failover. It changes nothing."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from ipaddress import ip_address, ip_network
from typing import Any, Literal

from dr_drills.repair.client_probes import probe_clients
from govcloud.errors import GateRefused, InputInvalid
from govcloud.parallel import BackgroundCalls, Unknown, call_parallel, convert_failure
from govcloud.text import Text, abbreviate_names, make_printable
from govcloud.times import format_time
from health.probes.credentials import ProbeCredentials
from inventories.protected_servers import ProtectedServer
from operations.protection.movers import MoverFleet
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.budget import SITE_CONNECT_TIMEOUT_S
from stacks.recovery_points.boot import choose_flavor
from stacks.recovery_points.catalogue import RecoveryPoint, find_point, list_site_points
from stacks.recovery_points.description import ServerDescription
from stacks.recovery_points.failover_site import RETURNED, RUNNING, STARTING, Failover, FailoverSite, find_failover
from stacks.recovery_points.fencing import list_locked
from topology.derived.estate import read_estate
from topology.planning.cluster_state import Tristate

_PROCEDURE = Text(
    "fence each server at its site, stop its replication, and start the copies in this order",
    "先在原中心隔离各服务器并停止其复制，再按以下顺序启动副本",
)
_TESTS = {
    "pass": Text("it passed a test boot", "已通过启动测试"),
    "fail": Text("it FAILED a test boot", "启动测试未通过"),
    "earlier": Text("it was not test-booted, but another point was", "未做启动测试，但其他恢复点已通过"),
    "never": Text("no point has passed a test boot", "没有任何恢复点通过启动测试"),
}


@dataclass(frozen=True)
class ServerState:
    """A protected server as its target site shows it. `copy` is Nova's record of its copy there, or None."""

    server: ProtectedServer
    points: Sequence[RecoveryPoint]
    copy: Any

    @property
    def failover(self) -> Failover | None:
        return find_failover(self.points)

    @property
    def described(self) -> ServerDescription | None:
        return self.points[-1].manifest.server if self.points else None

    @property
    def name(self) -> str:
        return f"{self.server.label} ({self.described.name})" if self.described else self.server.label

    @property
    def is_copy_outdated(self) -> bool:
        """Whether a failback has made a point with all that the copy holds."""
        if not (failover := self.failover) or failover.phase != RETURNED:
            return False
        servers = (point.manifest.server for point in self.points if point.is_usable)
        return any(failover.subject in {one.id, one.image} for one in servers)

    def judge_test(self, point: RecoveryPoint) -> str:
        if (result := point.get_result("tested")) in {"pass", "fail"}:
            return result
        return "earlier" if any(one.get_result("tested") == "pass" for one in self.points) else "never"


@dataclass(frozen=True)
class Survey:
    """The servers whose target answers, by ID. `unreachable` has the reason for each site whose API does not.

    `locked` has the servers at the sources that govcloud has stopped.
    """

    states: Mapping[str, ServerState]
    unreachable: Mapping[str, Text]
    locked: Collection[str]


def survey_servers(fleet: MoverFleet, servers: Sequence[ProtectedServer]) -> Survey:
    def read_target(site: str) -> tuple[Mapping[str, Sequence[RecoveryPoint]], Mapping[str, Any]]:
        api = fleet.connect(site)
        return list_site_points(api, fleet.cloud.name), FailoverSite(api, fleet.cloud.name).list_copies()

    def read_source(site: str) -> set[str]:
        return list_locked(fleet.connect(site))

    reading = BackgroundCalls({one.target: partial(read_target, one.target) for one in servers})
    # Logging in takes several requests.
    limit_s = SITE_CONNECT_TIMEOUT_S + 2 * max((fleet.cloud.sites[one.site].limits.api for one in servers), default=0)
    sources = call_parallel({one.site: partial(read_source, one.site) for one in servers}, limit_s)
    targets = {site: convert_failure(result) for site, result in reading.collect(None).items()}
    return Survey(
        {
            one.id: ServerState(one, found[0].get(one.id, ()), found[1].get(one.id))
            for one in servers
            if not isinstance(found := targets[one.target], Unknown)
        },
        {site: one.reason for site, one in (*sources.items(), *targets.items()) if isinstance(one, Unknown)},
        {server for found in sources.values() if not isinstance(found, Unknown) for server in found},
    )


@dataclass(frozen=True)
class Start:
    """A copy to start from `point`.

    `resume` continues a recorded failover. `move` replaces the point by one of the stopped server. `restart` starts
    the copy that a failback has stopped, because no point has its data yet.
    """

    state: ServerState
    point: RecoveryPoint
    kind: Literal["point", "resume", "move", "restart"]

    @property
    def server(self) -> ProtectedServer:
        return self.state.server

    @property
    def is_running(self) -> bool:
        return self.kind == "resume" and bool(self.state.copy) and self.state.copy["status"] == "ACTIVE"

    def describe(self) -> tuple[Text, Text]:
        """Return what is done and what may be lost. Neither changes with time, because an approval signs them."""
        name, site, taken = self.state.name, self.server.target, format_time(self.point.manifest.taken)
        tested = _TESTS[self.state.judge_test(self.point)]
        if self.kind == "move":
            action = Text(
                f"{name}: shut down, copy once more, and start at {site}; {tested.en}",
                f"{name}：关机、再复制一次并在 {site} 启动；{tested.zh}",
            )
            return action, Text(f"{name}: nothing", f"{name}：无")
        action = Text(
            f"{name}: start at {site} from the point of {taken}; {tested.en}",
            f"{name}：在 {site} 从 {taken} 的恢复点启动；{tested.zh}",
        )
        if self.kind == "restart" and self.state.failover:
            taken = format_time(self.state.failover.since)
            action = Text(f"{name}: start the copy that its failback stopped", f"{name}：启动回切时关闭的副本")
        return action, Text(f"{name}: every write after {taken}", f"{name}：{taken} 之后的所有写入")


@dataclass(frozen=True)
class FailoverRequest:
    """Servers fail over if their site is `lost`, or to their last point until `at`. `is_move` moves all others."""

    lost: Collection[str] = ()
    at: datetime | None = None
    is_move: bool = False


@dataclass
class FailoverPlan:
    """`starts` are in boot order. `refused` says why a server cannot be recovered, `unfinished` what to repeat."""

    survey: Survey
    starts: list[Start] = field(default_factory=list)
    refused: dict[str, Text] = field(default_factory=dict)
    unfinished: dict[str, Literal["failover", "failback", "copy-stopped"]] = field(default_factory=dict)

    @property
    def needs_second_person(self) -> bool:
        return any(start.kind in {"point", "restart"} for start in self.starts)

    def list_unconfirmed_sites(self) -> list[str]:
        """Return the sites at which a server must be off although Nova cannot say so."""
        return sorted({one.server.site for one in self.starts if not one.is_running} & {*self.survey.unreachable})

    def build_content(self, topology_sha256: str) -> dict[str, Any]:
        """Return the plan file's content. It stays the same while the failover is being recorded."""
        described = [start.describe() for start in self.starts]
        numbered = (Text(*(f"{at}. {text}" for text in action)) for at, (action, _) in enumerate(described, 1))
        losses = [*(loss for _, loss in described), *self.describe_refusals()]
        return {
            "topology_sha256": topology_sha256,
            "points": {one.server.id: one.point.id for one in self.starts if one.kind != "move"},
            "actions": [line._asdict() for line in (_PROCEDURE, *numbered)],
            "losses": [line._asdict() for line in losses],
        }

    def describe_refusals(self) -> Iterator[Text]:
        for key, why in self.refused.items():
            name = self.survey.states[key].name
            yield Text(f"{name}: cannot be recovered: {why.en}", f"{name}：无法恢复：{why.zh}")


def plan_failover(
    fleet: MoverFleet, survey: Survey, chosen: Sequence[ProtectedServer], request: FailoverRequest
) -> FailoverPlan:
    plan = FailoverPlan(survey)
    for state in (survey.states[one.id] for wave in order_servers(chosen) for one in wave if one.id in survey.states):
        _plan_server(plan, state, request)
    unserved = _list_unserved(fleet.deployed, {name for one in plan.starts for name in _list_databases(one.server)})
    interrupted = {survey.states[key].server.application.name for key in plan.unfinished}
    for start in plan.starts[:]:
        if why := _find_obstacle(fleet, start, unserved):
            plan.refused[start.server.id] = why
        # The rest of a half-recorded application was stopped for the same failover, and may have to boot first.
        if why or (start.kind == "resume" and start.server.application.name in interrupted):
            plan.starts.remove(start)
    return plan


def _plan_server(plan: FailoverPlan, state: ServerState, request: FailoverRequest) -> None:
    server, failover, point = state.server, state.failover, find_point(state.points, request.at)
    is_forced = server.site in request.lost or request.at is not None
    if failover and failover.phase == STARTING and (state.copy or not request.at or point == failover.point):
        plan.starts.append(Start(state, failover.point, "resume"))
    elif failover and failover.phase == RUNNING and state.copy:
        if state.copy["status"] != "ACTIVE":
            plan.unfinished[server.id] = "copy-stopped"
    elif failover and not failover.is_at_target and not is_forced:
        plan.unfinished[server.id] = "failback"
    elif failover and not failover.is_at_target and state.copy and not state.is_copy_outdated:
        plan.starts.append(Start(state, failover.point, "restart"))
    elif failover and failover.is_at_target and not request.at:  # someone has deleted the copy
        plan.starts.append(Start(state, failover.point, "point"))
    elif not (is_forced or request.is_move):
        if any(key in plan.survey.locked for key in (server.id, state.described and state.described.id)):
            plan.unfinished[server.id] = "failover"
    elif point:
        plan.starts.append(Start(state, point, "point" if is_forced else "move"))
    else:
        until = Text(f" until {format_time(request.at)}", "该时刻之前") if request.at else Text("", "")
        plan.refused[server.id] = Text(f"it has no usable recovery point{until.en}", f"{until.zh}没有可用的恢复点")


def _find_obstacle(fleet: MoverFleet, start: Start, unserved: Collection[str]) -> Text | None:
    if down := ", ".join(name for name in _list_databases(start.server) if name in unserved):
        return Text(
            f"it needs {down}, which accepts no writes; recover that first", f"其依赖的 {down} 无法写入，请先恢复"
        )
    try:
        if not start.state.copy:
            choose_flavor(fleet.connect(start.server.target), start.point.manifest.server)
    except GateRefused as error:
        return Text(f"{error.what.en}; {error.fix.en}", f"{error.what.zh}；{error.fix.zh}")
    return None


def _list_databases(server: ProtectedServer) -> list[str]:
    return sorted({need.database for need in server.application.spec.needs.values() if need.database})


def _list_unserved(deployed: DeployedCloud, services: set[str]) -> set[str]:
    """Return those database services that do not acknowledge a test write."""
    if not services or not deployed.operator:
        return services
    clients = probe_clients(deployed.fleet, ProbeCredentials.from_operator_keys(deployed.operator), deployed.hosts)
    return services - {client.service for client in clients if client.served is Tristate.YES}


def order_servers(servers: Sequence[ProtectedServer]) -> Iterator[list[ProtectedServer]]:
    """Yield the servers in groups whose applications need none in the same or a later group, unless in a cycle."""
    while servers:
        waiting = {one.application.name for one in servers}
        needs = ((one, {need.application for need in one.application.spec.needs.values()}) for one in servers)
        wave = [one for one, needed in needs if not needed & waiting] or list(servers)
        yield wave
        done = {one.id for one in wave}
        servers = [one for one in servers if one.id not in done]


def describe_neighbours(deployed: DeployedCloud, plan: FailoverPlan) -> Iterator[Text]:
    """Yield the servers that stay on each subnet that moves, as far as the points and the last discovery show them."""
    moving = {start.server.id for start in plan.starts}
    staying: dict[str, dict[str, str]] = defaultdict(dict)
    gone = set[tuple[str, str]]()
    estates = {}
    with suppress(InputInvalid):
        estates = dict(read_estate(deployed.path))
    for estate in estates.values():
        for found in (one for one in estate.ports.values() if one.server in estate.servers):
            staying[found.network] |= dict.fromkeys(found.addresses, estate.servers[found.server].name)
    for key, state in plan.survey.states.items():
        for port in state.described.ports if state.described else ():
            staying[port.network] |= dict.fromkeys(port.addresses, state.name)
            if key in moving or (state.failover and state.failover.is_at_target):
                gone |= {(port.network, address) for address in port.addresses}
    subnets = {
        (start.server.site, port.network, start.point.manifest.server.subnets[subnet]["cidr"])
        for start in plan.starts
        for port in start.point.manifest.server.ports
        for subnet in port.addresses.values()
    }
    for site, network, cidr in sorted(subnets):
        left = [(at, name) for at, name in staying[network].items() if ip_address(at) in ip_network(cidr)]
        names: list[str | Text] = [f"{make_printable(name)} at {at}" for at, name in left if (network, at) not in gone]
        if site not in estates:
            names.append(Text("any server that is not protected", "所有未受保护的服务器"))
        listed = abbreviate_names(names or [Text("no known server", "没有已知的服务器")], len(names) + 1)
        yield Text(f"{cidr} moves whole; left at {site}: {listed.en}", f"{cidr} 整体迁移；留在 {site}：{listed.zh}")
