"""What only a lab on this machine has: faults, power, and a way to its hosts that needs none of its lines."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Protocol

from dr_drills.drills.scenarios.faults import InForce
from dr_drills.failover.actions.tools import Hosts, Power
from dr_drills.failover.hosts.fences import HostFences
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.fleet import Fleet
from inventories.fences import Networks
from topology.model import Cloud


class LabInjector(Protocol):
    """What a lab does on purpose, and its way into its hosts."""

    def inject(self, fault: str, kind: str, name: str) -> None: ...
    def heal(self, fault: str, kind: str, name: str) -> None: ...
    def in_force(self) -> Collection[tuple[str, str, str]]: ...
    def hold_down(self, host: str) -> None: ...
    def is_off(self, host: str) -> bool: ...
    def enter(self, host: str, words: Sequence[str], seconds: float) -> str: ...


class LabSite(Protocol):
    """A site of a lab: its name, its entry in clouds.yaml, and where its own Keystone is."""

    @property
    def name(self) -> str: ...
    @property
    def entry(self) -> str: ...
    @property
    def auth_url(self) -> str: ...


@dataclass(frozen=True)
class Lab:
    """The lab of a cloud on this machine."""

    injector: LabInjector
    sites: Callable[[], Iterable[LabSite]]


FindLab = Callable[[Cloud], Lab | None]
"""Returns the lab of a cloud if it is up on this machine."""


def no_lab(what: str) -> GateRefused:
    """Return why nothing can be broken where no lab is."""
    return GateRefused(
        Text("faults can be injected into a lab on this machine only", "只能对本机的实验环境注入故障"),
        where=what,
        fix=Text("govcloud lab up TOPOLOGY, or rehearse a switchover", "govcloud lab up 拓扑文件，或演练切换"),
    )


class LabFaults:
    """Injects faults into a lab and heals them; without a lab none is in force, and none can be injected."""

    def __init__(self, lab: Lab | None) -> None:
        self._lab = lab

    def inject(self, fault: str, kind: str, name: str) -> None:
        self._injector(f"{fault} {kind} {name}").inject(fault, kind, name)

    def heal(self, fault: str, kind: str, name: str) -> None:
        self._injector(f"{fault} {kind} {name}").heal(fault, kind, name)

    def in_force(self) -> set[InForce]:
        return {InForce(*applied) for applied in self._lab.injector.in_force()} if self._lab else set()

    def _injector(self, what: str) -> LabInjector:
        if self._lab is None:
            raise no_lab(what)
        return self._lab.injector


class OutOfBandAccess:
    """Undoes what a run has left; `enter` opens the way into the hosts, once it is needed."""

    def __init__(self, fleet: Fleet, networks: Networks, lab: Lab | None, enter: Callable[[], Hosts]) -> None:
        self._fleet, self._lab = fleet, lab
        self._fences = cache(lambda: HostFences(fleet, enter(), networks))

    def stop_databases(self, site: str) -> None:
        if self._lab is None:
            raise no_lab(site)
        for place in self._fleet.running("patroni_scope"):
            if place.site == site:
                self._lab.injector.hold_down(place.host)

    def is_shut_out(self, site: str) -> bool:
        told = set(self._fences().fenced().get(site, {}).values())
        if True not in told and told != {False}:
            raise OutsideFailed(Text("hosts do not say whether they refuse it", "主机未说明是否拒绝其访问"), where=site)
        return True in told

    def let_in(self, site: str) -> None:
        self._fences().unfence(site)


class DrillPower:
    """Power of a lab's hosts: a drill knows what it took the power from itself, their cloud says the rest."""

    def __init__(self, injector: LabInjector, cloud: Power) -> None:
        self._injector, self._cloud = injector, cloud

    def off(self, host: str) -> bool:
        return self._injector.is_off(host) or self._cloud.off(host)

    def shut_off(self, host: str) -> bool:
        return self._injector.is_off(host) or self._cloud.shut_off(host)

    def start(self, host: str) -> None:
        self._cloud.start(host)


class LabHosts:
    """Enters a lab's hosts without SSH, for `drill heal` alone: it has to work without credentials."""

    def __init__(self, injector: LabInjector) -> None:
        self._injector = injector

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        """Return what a command printed. Raises NoAnswer when it did not run or end, OutsideFailed when it failed."""
        if self._injector.is_off(host):
            raise NoAnswer(Text(f"{host} is not up", f"{host} 没有启动"))
        try:
            return self._injector.enter(host, words, seconds)
        except OutsideFailed as error:
            if error.__cause__ is None:
                raise
            raise NoAnswer(error.what) from error
