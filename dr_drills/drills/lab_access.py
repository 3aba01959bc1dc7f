"""Features that need a local lab: fault injection, power state, and host access that bypasses the lab's network."""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Protocol

from dr_drills.failover.hosts.fences import HostFirewallFencer
from dr_drills.failover.hosts.interfaces import CommandRunner, PowerControl
from dr_drills.faults.active_fault import ActiveFault
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from inventories.components import Component
from inventories.fences import SiteNetworks
from inventories.fleet import Fleet
from topology.model import Cloud


class LabInjector(Protocol):
    """Injects faults into a lab and runs commands on its hosts."""

    def inject(self, fault: str, kind: str, name: str) -> None: ...
    def heal(self, fault: str, kind: str, name: str) -> None: ...
    def in_force(self) -> Collection[tuple[str, str, str]]: ...
    def hold_down(self, host: str) -> None: ...
    def is_off(self, host: str) -> bool: ...
    def enter(self, host: str, argv: Sequence[str], seconds: float) -> str: ...


class LabSiteInfo(Protocol):
    """A site of a lab: its name, its entry in clouds.yaml, and its Keystone URL."""

    @property
    def name(self) -> str: ...
    @property
    def entry(self) -> str: ...
    @property
    def auth_url(self) -> str: ...


@dataclass(frozen=True)
class LabAccess:
    """Access to the lab that runs a cloud on this machine."""

    injector: LabInjector
    sites: Callable[[], Iterable[LabSiteInfo]]


FindLab = Callable[[Cloud], LabAccess | None]
"""Returns the lab of a cloud if it is up on this machine."""


def build_no_lab_error(what: str) -> GateRefused:
    """Return the error for an attempt to inject a fault without a lab."""
    return GateRefused(
        Text(
            "this machine runs no lab of this cloud, and faults on production are not enabled",
            "本机没有运行该云的实验环境，且未启用生产环境故障注入",
        ),
        code="lab-required",
        where=what,
        fix=Text(
            "start a lab with `govcloud lab up TOPOLOGY`, add `rehearsals` to the topology, or run a switchover drill",
            "请用 `govcloud lab up 拓扑文件` 启动实验环境，或在拓扑中添加 `rehearsals`，或改为演练计划内切换",
        ),
    )


class LabFaultInjector:
    """Injects and heals faults in a lab. Without a lab, no fault is active and injecting one is an error."""

    def __init__(self, lab: LabAccess | None) -> None:
        self._lab = lab

    def inject(self, fault: str, kind: str, name: str) -> None:
        self._require_injector(f"{fault} {kind} {name}").inject(fault, kind, name)

    def heal(self, fault: str, kind: str, name: str) -> None:
        self._require_injector(f"{fault} {kind} {name}").heal(fault, kind, name)

    def in_force(self) -> set[ActiveFault]:
        return {ActiveFault(*applied) for applied in self._lab.injector.in_force()} if self._lab else set()

    def _require_injector(self, what: str) -> LabInjector:
        if self._lab is None:
            raise build_no_lab_error(what)
        return self._lab.injector


class OutOfBandAccess:
    """Stops a site's databases and lifts its network fence during the cleanup of a drill.

    `connect` is called on first use to get a command runner for the hosts.
    """

    def __init__(
        self,
        fleet: Fleet,
        networks: SiteNetworks,
        lab: LabAccess | None,
        connect: Callable[[], CommandRunner],
        note: Callable[[Text], None] = lambda _: None,
    ) -> None:
        self._fleet, self._lab = fleet, lab
        self._fences = cache(lambda: HostFirewallFencer(fleet, connect(), networks, note))

    def stop_databases(self, site: str) -> None:
        if self._lab is None:
            raise build_no_lab_error(site)
        for host in self._fleet.running(Component.PATRONI):
            if host.site == site:
                self._lab.injector.hold_down(host.name)

    def is_fenced(self, site: str) -> bool:
        states = set(self._fences().read_fences().get(site, {}).values())
        if True not in states and states != {False}:
            raise OutsideFailed(
                Text(
                    "cannot tell whether the site is fenced: not all hosts responded",
                    "无法确定该中心是否已隔离：部分主机未应答",
                ),
                code="fence-state-unknown",
                where=site,
            )
        return True in states

    def unfence(self, site: str) -> None:
        self._fences().unfence(site)


class LabPowerControl:
    """Power control for a lab's hosts: a host is off if a drill cut its power or if its cloud reports it off."""

    def __init__(self, injector: LabInjector, cloud: PowerControl) -> None:
        self._injector, self._cloud = injector, cloud

    def off(self, host: str) -> bool:
        return self._injector.is_off(host) or self._cloud.off(host)

    def shut_off(self, host: str) -> bool:
        return self._injector.is_off(host) or self._cloud.shut_off(host)

    def start(self, host: str) -> None:
        self._cloud.start(host)


class LabCommandRunner:
    """Runs commands on a lab's hosts without SSH. Used only by `drill heal`, which has no credentials."""

    def __init__(self, injector: LabInjector) -> None:
        self._injector = injector

    def run(self, host: str, argv: Sequence[str], seconds: float) -> str:
        """Return a command's output. Raises NoAnswer if it did not start or finish, OutsideFailed if it failed."""
        if self._injector.is_off(host):
            raise NoAnswer(Text(f"{host} is powered off", f"{host} 已关机"), code="host-powered-off")
        try:
            return self._injector.enter(host, argv, seconds)
        except OutsideFailed as error:
            if error.__cause__ is None:
                raise
            raise NoAnswer(error.what, code=error.code) from error
