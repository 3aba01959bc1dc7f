"""A model of Quanzhou's hosts and systemd units, built on the planner's three-site model."""

from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import NamedTuple

import topology
from dr_drills.drills.failover_tools import build_fleet
from dr_drills.repair.state import ETCD_UNIT, PATRONI_UNIT, CloudState, HostState, Repair, RepairAction
from govcloud.text import Text
from health.verdicts import CheckResult, Verdict
from inventories.fleet import Host
from inventories.hosts import build_host_registry
from inventories.units import CHRONY_UNIT, list_units
from playbooks.host.host_report import DatabaseHostState, HostReport, UnitState
from tests.topology.planning.sites import DR, OPERATOR, SITES
from tests.topology.planning.truth import SimulatedCloud
from tests.topology.planning.walks import settle
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud
from topology.planning.cluster_state import ClusterSide, ClusterState, NodeRole, Tristate

QUANZHOU = Path(topology.__path__[0]) / "quanzhou.yaml"
SERVICE = "citizen-db"
SILENT = Text("no answer", "没有应答")


class Failure(NamedTuple):
    """A stopped unit, or without one a server that is shut off."""

    host: str
    unit: str = ""

    @property
    def repair(self) -> Repair:
        return Repair(RepairAction.START_SERVICE if self.unit else RepairAction.START_SERVER, *self)


@cache
def list_places() -> tuple[Host, ...]:
    """Return Quanzhou's hosts, with the site names of the model."""
    cloud = load_cloud(QUANZHOU)
    names = dict(zip(cloud.sites, SITES, strict=True))
    hosts = build_fleet(build_host_registry(cloud, load_address_plan(cloud, QUANZHOU))).hosts
    return tuple(replace(host, site=names[host.site]) for host in hosts)


@cache
def get_host(kind: str, site: str) -> str:
    return next(host.name for host in list_places() if (host.kind, host.site) == (kind, site))


@cache
def get_units(host: Host) -> tuple[str, ...]:
    """Leave out chrony, which counts only where time servers are declared."""
    return tuple(unit for unit in list_units(host) if unit != CHRONY_UNIT)


def list_failures() -> list[Failure]:
    return [Failure(host.name, unit) for host in list_places() for unit in ("", *get_units(host))]


@dataclass(frozen=True)
class ModelCloud:
    """A simulated cloud. `truth.stopped` and `truth.wiped` include failures; `kept_down` is what a plan stopped."""

    truth: SimulatedCloud
    failures: frozenset[Failure] = frozenset()
    kept_down: frozenset[str] = frozenset()

    @classmethod
    def from_truth(cls, truth: SimulatedCloud) -> ModelCloud:
        return cls(truth, kept_down=truth.stopped)

    def fail(self, *failures: Failure) -> ModelCloud:
        """Return the cloud at the moment of the failures, before anything has reacted."""
        cloud = replace(self, failures=self.failures | set(failures))
        truth = cloud.truth
        for site in SITES:
            if Failure(get_host("postgresql", site)) in failures:
                truth = replace(truth.without_power(site), up=truth.up)
        return replace(cloud, truth=truth)._sync(self)

    def settle(self) -> ModelCloud:
        return replace(self, truth=_settle(self.truth))

    def repair(self, repairs: set[Repair]) -> ModelCloud:
        return replace(
            self, failures=frozenset(failure for failure in self.failures if failure.repair not in repairs)
        )._sync(self)

    def observe(self) -> CloudState:
        hosts = tuple(self._observe_host(host) for host in list_places())
        checks = [CheckResult("S71", Verdict.UNKNOWN, "hosts", host.name, SILENT) for host in hosts if not host.report]
        checks += [
            CheckResult("S13", Verdict.FAIL, "etcd", failure.host, SILENT)
            for failure in self.failures
            if failure.unit == ETCD_UNIT
        ]
        fenced = frozenset(site for other, site in self.truth.fences if self.truth.linked(OPERATOR, other))
        unreachable = {site: SILENT for site in SITES if not self.truth.linked(OPERATOR, site)}
        return CloudState(hosts, {SERVICE: self._observe_world()}, tuple(checks), fenced, unreachable)

    def _sync(self, before: ModelCloud) -> ModelCloud:
        stopped = self.kept_down | self._list_down("postgresql", PATRONI_UNIT)
        wiped = (self.truth.wiped - before._list_down("etcd", ETCD_UNIT)) | self._list_down("etcd", ETCD_UNIT)
        return replace(self, truth=replace(self.truth, stopped=stopped, wiped=wiped, minds=self.truth.minds - stopped))

    def _list_down(self, kind: str, unit: str) -> frozenset[str]:
        hosts = {failure.host for failure in self.failures if failure.unit in {"", unit}}
        return frozenset(site for site in SITES if get_host(kind, site) in hosts)

    def _observe_world(self) -> ClusterState:
        """The real observer cannot tell a stopped database from a silent one, nor read a cluster without its etcd."""
        state = self.truth.observe(OPERATOR)
        state = state.with_nodes(dict.fromkeys(self.truth.stopped, NodeRole.UNKNOWN), Tristate.UNKNOWN)
        if DR in self._list_down("postgresql", ETCD_UNIT):
            state = state.with_follows(ClusterSide.DR, Tristate.UNKNOWN)
        if state.quorum is not Tristate.YES:
            state = replace(state.with_follows(ClusterSide.CITY, Tristate.UNKNOWN), forced="")
        return state

    def _observe_host(self, host: Host) -> HostState:
        if not self.truth.linked(OPERATOR, host.site):
            return HostState(host, None)
        if Failure(host.name) in self.failures:
            return HostState(host, None, "SHUTOFF")
        stopped = {failure.unit for failure in self.failures if failure.host == host.name}
        database = None
        if host.kind == "postgresql":
            database = DatabaseHostState(self.truth.runs(host.site), kept_down=host.site in self.kept_down)
            stopped |= {PATRONI_UNIT} if database.kept_down else set()
        return HostState(host, HostReport(_build_units(host, frozenset(stopped)), database=database))


@cache
def _build_units(host: Host, stopped: frozenset[str]) -> dict[str, UnitState]:
    return {unit: UnitState("inactive", "dead") if unit in stopped else UnitState() for unit in get_units(host)}


@cache
def _settle(truth: SimulatedCloud) -> SimulatedCloud:
    """Let the cluster react; this checks after every event that there is one writer and no lost write."""
    return settle(truth, [])
