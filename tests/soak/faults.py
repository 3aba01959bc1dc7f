"""Injects the faults of one round into a lab city, and undoes those that an operator cannot be asked to repair."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial

from govcloud.errors import OutsideFailed
from inventories.fleet import Host
from inventories.units import list_units
from lab import cut
from lab.injector import FILL_DISK_SCRIPT
from tests.soak.city import LabCity
from tests.soak.cluster import Roles
from tests.soak.schedule import POSTGRES, PRIMARY, STANDBY, FaultTargets, PlannedFault

LAB_FAULTS = {
    "host-freeze": ("freeze", "host"),
    "host-cut": ("cut", "host"),
    "link-cut": ("cut", "link"),
    "link-flap": ("cut", "link"),
    "link-loss": ("lossy-2pct", "link"),
    "partition": ("cut", "link"),
    "site-cut": ("cut", "site"),
    "site-flap": ("cut", "site"),
    "site-power": ("power", "site"),
}
"""What the lab's injector does and undoes by itself."""
FILLER = "govcloud-soak-filler"
LIST_POSTGRES = (
    "pid=$(head -1 /var/lib/postgresql/*/main/postmaster.pid) && echo $pid $(cat /proc/$pid/task/$pid/children)"
)
Undo = Callable[[], object]


class NotApplicable(Exception):
    """An earlier fault of the round has already taken the target away."""


def survey_targets(city: LabCity, roles: Roles) -> FaultTargets:
    units = {host.name: _list_services(host) for host in city.fleet.hosts}
    units[PRIMARY] = units[STANDBY] = units[roles.primary.name]
    disks = [
        host.name for host in city.fleet.hosts if "disk_path" in host._variables or "etcd_cluster" in host._variables
    ]
    links = {name: line.ends for name, line in cut.load_wiring(city.place).links.items()}
    return FaultTargets(units, disks, city.fleet.sites, links)


def _list_services(host: Host) -> list[str]:
    """Return the services of a host that have a process. chrony cannot run in a lab host."""
    names = {unit.removesuffix(".service") for unit in list_units(host) if unit.endswith(".service")}
    return sorted(names - {"chrony", "nftables"})


class FaultRound:
    """Plays the faults of one round. `broken_units` and `stopped_hosts` are left for the cloud to repair."""

    def __init__(self, city: LabCity, roles: Roles) -> None:
        self.injected: list[PlannedFault] = []
        self.log: list[str] = []
        self.broken_units: list[tuple[str, str]] = []
        self.stopped_hosts: list[str] = []
        self._city, self._roles = city, {PRIMARY: roles.primary, STANDBY: roles.standby}
        self._fillers: dict[str, str] = {}
        self._undo: dict[int, list[Undo]] = {}

    def play(self, faults: Sequence[PlannedFault]) -> None:
        """Inject and undo each fault at its time. Whatever happens, nothing that this class undoes stays in force."""
        events = sorted(
            (moment, index, is_start)
            for index, fault in enumerate(faults)
            for period in fault.periods
            for moment, is_start in zip(period, (True, False), strict=True)
        )
        started_at = time.monotonic()
        try:
            for moment, index, is_start in events:
                time.sleep(max(0.0, started_at + moment - time.monotonic()))
                if is_start:
                    self._start(index, faults[index])
                else:
                    self._end(index)
        finally:
            for index in list(self._undo):
                self._end(index)
            for host in list(self._fillers):  # those of hosts that had no power when their time was up
                self._remove_filler(host)

    def _start(self, index: int, fault: PlannedFault) -> None:
        stamp = time.strftime("%H:%M:%S")
        try:
            for target in fault.targets:
                role = self._roles.get(target)
                name = target if role is None else role.site if fault.kind.startswith("site") else role.name
                self._inject(fault, name, self._undo.setdefault(index, []))
                self.log.append(f"{stamp} {fault.kind} {fault.unit} {name}")
        except NotApplicable as reason:
            self.log.append(f"{stamp} skipped {fault.describe()}: {reason}")
        else:
            self.injected += [] if fault in self.injected else [fault]

    def _end(self, index: int) -> None:
        for undo in self._undo.pop(index, []):
            undo()
            self.log.append(f"{time.strftime('%H:%M:%S')} ended fault {index + 1}")

    def _inject(self, fault: PlannedFault, name: str, undo: list[Undo]) -> None:
        injector = self._city.injector
        if fault.kind.startswith(("host", "process", "disk")):
            if injector.is_off(name) or ("freeze", "host", name) in injector.in_force():
                raise NotApplicable(f"{name} is off or frozen")
        elif fault.kind == "site-power":
            self._thaw_site(name)
        if fault.kind in LAB_FAULTS:
            undo.append(partial(injector.heal, *LAB_FAULTS[fault.kind], name))
            injector.inject(*LAB_FAULTS[fault.kind], name)
        elif fault.kind == "host-power":
            self._remove_filler(name)  # nobody can remove it from a host that stays off
            self._city.power_off_host(name)
            self.stopped_hosts.append(name)
        elif fault.kind == "disk-full":
            undo.append(partial(self._remove_filler, name))
            self._fillers[name] = f"{self._city.find_host(name)._variables.get('disk_path', '/var/lib')}/{FILLER}"
            self._city.run_on(name, "bash", "-c", FILL_DISK_SCRIPT, "fill", self._fillers[name])
        else:
            self._break_process(fault, name, undo)

    def _thaw_site(self, site: str) -> None:
        """Thaw a site's hosts before it loses power: the lab would otherwise boot them into a frozen control group."""
        for host in self._city.fleet.hosts:
            if host.site == site:
                self._city.injector.heal("freeze", "host", host.name)

    def _break_process(self, fault: PlannedFault, host: str, undo: list[Undo]) -> None:
        pids = self._find_pids(host, fault.unit)
        if fault.kind == "process-freeze":
            undo.append(partial(self._send_signal, host, "CONT", pids))
            self._send_signal(host, "STOP", pids)
            return
        if fault.kind == "process-kill":
            self._send_signal(host, "KILL", pids[:1])
        else:
            self._city.run_on(host, "systemctl", "stop", "--no-block", fault.unit)
        self.broken_units.append((host, "patroni" if fault.unit == POSTGRES else fault.unit))

    def _find_pids(self, host: str, unit: str) -> list[str]:
        """Return the main process of a unit, or the postmaster followed by its children."""
        show = ("systemctl", "show", "--property=MainPID", "--value", unit)
        try:
            pids = self._city.run_on(host, *(("sh", "-c", LIST_POSTGRES) if unit == POSTGRES else show)).split()
        except OutsideFailed as error:
            raise NotApplicable(f"{unit} does not run on {host}") from error
        if pids[:1] in ([], ["0"]):
            raise NotApplicable(f"{unit} does not run on {host}")
        return pids

    def _send_signal(self, host: str, name: str, pids: Sequence[str]) -> None:
        if not self._city.injector.is_off(host):
            # Some of the processes may have ended since they were listed.
            self._city.run_on(host, "sh", "-c", f'kill -{name} "$@" || true', "kill", *pids)

    def _remove_filler(self, host: str) -> None:
        if host in self._fillers and not self._city.injector.is_off(host):
            self._city.run_on(host, "rm", "-f", self._fillers.pop(host))
