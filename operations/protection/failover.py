"""Runs a failover plan: fence the sources, record the failover at the target, and start the copies in order.

Every step can be repeated, and the plan that is made after a kill continues from what the sites show.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from threading import Semaphore
from typing import Any

from dr_drills.drills.attestation import describe_witnesses, verify_attestations
from dr_drills.evidence.approvals import approval as approvals
from dr_drills.evidence.approvals import operator_identity as operator
from dr_drills.evidence.approvals.approvers_file import load_approvers
from dr_drills.evidence.approvals.plan_file import hash_plan
from dr_drills.evidence.journal.event import EventKind
from govcloud.errors import GateRefused, GovcloudError
from govcloud.parallel import BackgroundCalls
from govcloud.polling import poll
from govcloud.text import Text
from inventories.protected_servers import ProtectedServer
from operations.protection.failover_journal import FailoverJournal, describe_start, read_used_approvals, record_run
from operations.protection.failover_plan import FailoverPlan, Start, order_servers
from operations.protection.movers import MoverFleet, find_external_network
from operations.protection.replicate import replicate_server
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.calls import Progress
from stacks.recovery_points.catalogue import Manifest, find_point
from stacks.recovery_points.description import find_server
from stacks.recovery_points.failover_site import RUNNING, STARTING, FailoverSite
from stacks.recovery_points.fencing import fence_server, list_unfenced, release_server, stop_server
from stacks.recovery_points.movers import list_named_servers, name_mover, resolve_reference
from topology.derived.whole_servers import BYTES_PER_MEGABIT, compute_link_budget

PARALLEL = 8
LEASE_WAIT_S, BUSY_WAIT_S, POLL_S = 10.0, 6 * 3600.0, 1.0
"""A failover hardly waits for a scheduled copy to end. A planned move or a failback waits as long as one can take."""
ShowProgress = Callable[[ProtectedServer, Progress], None]


@dataclass(frozen=True)
class Route:
    """A subnet that the network team must route to `site`. `via` has the addresses of its router there, if known."""

    cidr: str
    site: str
    via: tuple[str, ...] = ()

    def describe(self) -> Text:
        hops = ", ".join(self.via)
        via = Text(f" via {hops}", f"，下一跳 {hops}") if hops else Text("", "")
        return Text(f"route {self.cidr} to {self.site}{via.en}", f"把 {self.cidr} 路由到 {self.site}{via.zh}")


@dataclass
class MoveResult:
    """What a failover or failback has done so far. `servers` has each started server's `id` and `seconds`."""

    journal: Path | None = None
    servers: dict[str, dict[str, Any]] = field(default_factory=dict)
    routes: list[Route] = field(default_factory=list)
    floating: dict[str, str] = field(default_factory=dict)

    def add_routes(self, run: FailoverJournal, routes: Iterable[Route]) -> None:
        """Announce routes at once, because clients wait for them while the command continues."""
        for route in dict.fromkeys(routes):
            self.routes.append(route)
            run.journal.append(EventKind.MEASURED, "route", **vars(route))
            run.deployed.note(route.describe())


@dataclass(frozen=True)
class Signatures:
    """A plan's verified approval, and the attestations that sites are off, as the journal records them."""

    approval: approvals.VerifiedApproval | None
    witnesses: list[dict[str, str]]


def run_each[Item](work: Callable[[Item], object], items: Iterable[Item]) -> None:
    """Work on all items, several at a time. One failure does not keep the others from finishing, and is raised then."""
    slots = Semaphore(PARALLEL)

    def run(item: Item) -> None:
        with slots:
            work(item)

    for result in BackgroundCalls({at: partial(run, one) for at, one in enumerate(items)}).collect(None).values():
        if isinstance(result, Exception):
            raise result


def compute_bandwidth(fleet: MoverFleet, server: ProtectedServer) -> int:
    link, own = compute_link_budget(fleet.cloud, server.site, server.target), server.application.protect.bandwidth_mbps
    return min(link, own * BYTES_PER_MEGABIT) if own else link


def make_point(fleet: MoverFleet, run: FailoverJournal, server: ProtectedServer, show: ShowProgress) -> Manifest:
    """Make a recovery point, after any that is being made."""
    with run.step("copy", server):
        for _ in poll(BUSY_WAIT_S, POLL_S):
            try:
                manifest = replicate_server(fleet, server, compute_bandwidth(fleet, server), partial(show, server))
            except GateRefused as error:
                if error.code != "server-copy-busy":
                    raise
                busy = error
            else:
                assert manifest  # it is always due
                return manifest
        raise busy


def build_stale_error(where: str) -> GateRefused:
    return GateRefused(
        Text("the plan is stale: a server or its points have changed", "计划已过期：服务器或其恢复点已变化"),
        code="plan-stale",
        where=where,
        fix=Text("run the command again, to see the current plan", "请重新执行该命令以查看当前计划"),
    )


def _check_approval(deployed: DeployedCloud, digest: str, file: Path | None) -> approvals.VerifiedApproval:
    """Return a second person's approval of the plan with this digest. Raises GateRefused."""
    operator.require_named_operator()
    if not (found := file and approvals.find_approval(file, digest)):
        what = Text("this plan can lose data, so a second person must sign it", "该计划可能丢失数据：需第二人签名")
        raise GateRefused(what, code="approval-required", where=digest)
    signers = load_approvers(deployed.path, deployed.cloud, deployed.home.folder, found.parsed_statement.who)
    verified = approvals.verify_approval(found, signers)
    identity = operator.get_operator_names(), operator.read_operator_fingerprints()
    required = approvals.ApprovalRequirement(
        deployed.cloud.name, digest, deployed.digest, *identity, read_used_approvals(deployed)
    )
    approvals.require_valid_approval(verified, required, datetime.now(UTC))
    return verified


def check_signatures(
    deployed: DeployedCloud, plan: FailoverPlan, approval: Path | None, attestations: Sequence[Path]
) -> Signatures:
    """Verify the signed files that a plan needs. Raises GateRefused."""
    digest = hash_plan(plan.build_content(deployed.digest))
    verified = _check_approval(deployed, digest, approval) if plan.needs_second_person else None
    for site in sorted({*plan.list_unconfirmed_sites()} - {*verify_attestations(deployed, attestations)}):
        what = Text(
            "the site's API does not answer, so a witness must attest that its servers are off",
            "该中心的 API 无应答，须由见证人确认其服务器已断电",
        )
        raise GateRefused(what, code="attestation-required", where=site)
    return Signatures(verified, describe_witnesses(attestations))


def fail_over(
    fleet: MoverFleet, plan: FailoverPlan, signed: Signatures, show: ShowProgress, result: MoveResult
) -> None:
    """Run a plan. Raises GovcloudError; `result` has what was done."""
    content, began = plan.build_content(fleet.deployed.digest), time.monotonic()
    facts = {"plan": content, "plan_sha256": hash_plan(content), "witnesses": signed.witnesses}
    refused = [text._asdict() for text in plan.describe_refusals()]
    with record_run(fleet.deployed, "failover", map(describe_start, plan.starts), refused=refused, **facts) as run:
        result.journal = run.path
        if signed.approval:
            run.journal.append(EventKind.APPROVAL, "second-person", **signed.approval.document())
        FailoverRun(fleet, plan, run, {one["site"] for one in signed.witnesses}, result, began).execute(show)


@dataclass
class FailoverRun:
    """One run of a plan. `vouched` are the sites that a witness saw powered off."""

    fleet: MoverFleet
    plan: FailoverPlan
    run: FailoverJournal
    vouched: Collection[str]
    result: MoveResult
    began: float

    def execute(self, show: ShowProgress) -> None:
        starts = {start.server.id: start for start in self.plan.starts}
        edges = {site: self._find_edge(site) for site in {start.server.target for start in starts.values()}}
        run_each(self._require_unchanged, starts.values())
        moves = self._copy_stopped([start for start in starts.values() if start.kind == "move"], show)
        # Until it is recorded, a planned move leaves the ports alone, so that starting the server gives it up.
        run_each(self._commit, moves)
        starts |= {start.server.id: replace(start, kind="resume") for start in moves}
        run_each(self._fence, (start for start in starts.values() if not start.is_running))
        run_each(self._commit, new := [start for start in starts.values() if start.kind != "resume"])
        leases = BackgroundCalls({one.server.id: partial(self._await_lease, one.server) for one in new})
        copies: dict[str, dict[str, str]] = {}
        for site, edge in edges.items():
            copies[site] = self._build_networks([one for one in starts.values() if one.server.target == site], edge)
        leases.collect(LEASE_WAIT_S)

        def start_in_order(servers: Sequence[ProtectedServer]) -> None:
            for server in servers:
                self._start(starts[server.id], copies[server.target], edges[server.target])

        for wave in order_servers([start.server for start in starts.values()]):
            applications = defaultdict(list)
            for server in wave:
                applications[server.application.name].append(server)
            run_each(start_in_order, applications.values())

    def _open_target(self, server: ProtectedServer) -> FailoverSite:
        return FailoverSite(self.fleet.connect(server.target), self.fleet.cloud.name)

    def _find_edge(self, site: str) -> str:
        api = self.fleet.connect(site)
        return find_external_network(api, resolve_reference(api, "network", self.fleet.get_settings(site).network))

    def _require_unchanged(self, start: Start) -> None:
        """The operator may have taken long to confirm, and another command may have acted meanwhile."""
        now = replace(start.state, points=self._open_target(start.server).read_points(start.server.id))
        phases = {one and (one.point.id, one.phase) for one in (now.failover, start.state.failover)}
        has_point = any(point.id == start.point.id and point.is_usable for point in now.points)
        if len(phases) > 1 or not (has_point or start.kind in {"move", "restart"} or start.is_running):
            raise build_stale_error(start.server.label)

    def _copy_stopped(self, moves: Sequence[Start], show: ShowProgress) -> list[Start]:
        """Shut servers down in reverse boot order, and return their starts with points that hold all their data."""
        for start in moves:  # this leaves little to copy during the outage, and shows that copying works
            make_point(self.fleet, self.run, start.server, show)
        for server in (start.server for start in reversed(moves)):
            api = self.fleet.connect(server.site)
            with self.run.step("stop", server):
                stop_server(api, find_server(api, server.id, server.project)["id"])
        numbers = [make_point(self.fleet, self.run, start.server, show).number for start in moves]
        stopped = []
        for start, number in zip(moves, numbers, strict=True):
            # Scheduled copies continue, and may have replaced the point by an equal one.
            point = find_point(self._open_target(start.server).read_points(start.server.id))
            if not point or point.manifest.number < number or not point.manifest.was_stopped:
                raise build_stale_error(start.server.label)
            stopped.append(replace(start, point=point))
        return stopped

    def _fence(self, start: Start) -> None:
        server = start.server
        if server.site in self.plan.survey.unreachable:  # `check_signatures` has required an attestation
            return
        with self.run.step("fence", server) as facts:
            try:
                api = self.fleet.connect(server.site)
                for one in list_unfenced(api, server.id, server.project, start.point.manifest.server):
                    fence_server(api, one)
            except GovcloudError as error:
                if server.site not in self.vouched:
                    raise
                facts["only_attested"] = error.what.en

    def _commit(self, start: Start) -> None:
        """Record the failover. From now on no new copy of the source begins, and any machine can continue."""
        server, target = start.server, self._open_target(start.server)
        if start.state.is_copy_outdated:
            with self.run.step("remove", server):
                target.remove_copy(server.id)
        with self.run.step("commit", server, point=start.point.id, taken=start.point.manifest.taken.isoformat()):
            target.record_phase(server.id, start.point, STARTING)

    def _await_lease(self, server: ProtectedServer) -> None:
        """Let a copy end that began before the note was written, because it could still prune the point.

        Without a mover there is no such copy. The caller gives up soon, so that a dead mover blocks no recovery.
        """
        department = server.application.department
        movers = list_named_servers(self.fleet.connect(server.target), name_mover(self.fleet.cloud.name, department))
        if any(mover["status"] == "ACTIVE" for mover in movers):
            for _ in poll(LEASE_WAIT_S, POLL_S):
                with (
                    suppress(GateRefused),
                    self.fleet.use(server.target, department) as mover,
                    mover.hold_lease("copy", server.id),
                ):
                    return

    def _build_networks(self, starts: Sequence[Start], edge: str) -> dict[str, str]:
        servers, target = [start.point.manifest.server for start in starts], self._open_target(starts[0].server)
        others = filter(None, (state.described for state in self.plan.survey.states.values()))
        reserved = {address for one in (*servers, *others) for port in one.ports for address in port.addresses}
        copies, hops = target.build_networks(servers, reserved, edge)
        cidrs = {key: subnet["cidr"] for server in servers for key, subnet in server.subnets.items()}
        self.result.add_routes(self.run, (Route(cidrs[key], target.api.site, tuple(via)) for key, via in hops.items()))
        return copies

    def _start(self, start: Start, copies: dict[str, str], edge: str) -> None:
        server, manifest, target = start.server, start.point.manifest, self._open_target(start.server)
        with self.run.step("start", server, point=start.point.id) as facts:
            volumes = target.restore_volumes(server.id, manifest)
            # A failback that finds no volumes starts the old server. It writes its phase first, and then looks again.
            now = target.read_failover(server.id)
            if not now or not now.is_at_target or now.point.id != start.point.id:
                raise build_stale_error(server.label)
            zone = self.fleet.cloud.sites[server.target].availability_zone
            facts["id"] = target.start_copy(server.id, manifest.server, volumes, copies, zone)
            release_server(target.api, facts["id"])
            facts["seconds"] = round(time.monotonic() - self.began, 1)
            self.result.floating |= target.provide_floating(server.id, manifest.server, edge)
            target.record_phase(server.id, start.point, RUNNING)
        self.result.servers[server.id] = facts
