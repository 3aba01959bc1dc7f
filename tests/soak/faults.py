"""Injects the faults of one round into a lab city, and undoes those that an operator cannot be asked to repair."""

import time
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, ExitStack
from functools import partial, singledispatch

from govcloud.errors import OutsideFailed
from inventories.fleet import Host
from inventories.units import list_units
from lab import cut
from lab.injector import FILL_DISK_SCRIPT
from tests.lab.mysql_accidents import build_applier_error
from tests.lab.tenant_accidents import ACCIDENTS
from tests.soak.city import LabCity
from tests.soak.cluster import Roles
from tests.soak.schedule import (
    APPLIER_ERROR,
    NEW_PRIMARY,
    PAUSED_PROCESSES,
    POSTGRES,
    PRIMARY,
    STANDBY,
    TENANT_ACCIDENT,
    FaultTargets,
    PlannedFault,
)

LAB_FAULTS = {
    "host-freeze": ("freeze", "host"),
    "host-cut": ("cut", "host"),
    "link-cut": ("cut", "link"),
    "link-flap": ("cut", "link"),
    "link-loss": ("lossy-2pct", "link"),
    "partition": ("cut", "link"),
    "site-cut": ("cut", "site"),
    "site-flap": ("cut", "site"),
    "disk-stall": ("disk-stall", "host"),
    "disk-fail": ("disk-fail", "host"),
}
"""What the lab's injector does and undoes by itself."""
FILLER = "govcloud-soak-filler"
LIST_POSTGRES = r"""
pid=$(head -1 /var/lib/postgresql/*/main/postmaster.pid) && children=$(cat /proc/$pid/task/$pid/children) || exit
case $1 in
postgres) echo $pid $children;;
postmaster) echo $pid;;
*) for child in $children; do ! grep -qsa ": $1\b" /proc/$child/cmdline || echo $child; done;;
esac
"""
"""Prints the PIDs of all of PostgreSQL, of the postmaster, or of its children with a given title."""
Undo = Callable[[], object]


class NotApplicable(Exception):
    """An earlier fault of the round has already taken the target away."""


@singledispatch
def survey_targets(city: LabCity, roles: Roles) -> FaultTargets:
    units = {host.name: _list_services(host) for host in city.fleet.hosts}
    units[PRIMARY] = units[STANDBY] = units[roles.primary.name]
    disks = [
        host.name for host in city.fleet.hosts if "disk_path" in host._variables or "etcd_cluster" in host._variables
    ]
    links = {name: line.ends for name, line in cut.load_wiring(city.place).links.items()}
    return FaultTargets(units, disks, city.fleet.sites, links, list(ACCIDENTS))


@singledispatch
def cause_accident(city: LabCity, name: str) -> AbstractContextManager[None]:
    return ACCIDENTS[name](city.other_tenant.connect)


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
        self._city = city
        self._roles = {PRIMARY: roles.primary, STANDBY: roles.standby, NEW_PRIMARY: roles.standby}
        self._disk_faults: dict[str, str] = {}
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
                    self.start(index, faults[index])
                else:
                    self.end(index)
        finally:
            self.end_all()

    def end_all(self) -> None:
        with ExitStack() as stack:  # which continues after an error
            for index in self._undo:
                stack.callback(self.end, index)

    def start(self, index: int, fault: PlannedFault) -> None:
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

    def end(self, index: int) -> None:
        for undo in self._undo.pop(index, []):
            undo()
            self.log.append(f"{time.strftime('%H:%M:%S')} ended fault {index + 1}")

    def _inject(self, fault: PlannedFault, name: str, undo: list[Undo]) -> None:
        injector = self._city.injector
        if fault.kind.startswith(("host", "process", "disk")):
            self._claim_host(fault, name)
        if fault.kind in LAB_FAULTS:
            undo.append(partial(injector.heal, *LAB_FAULTS[fault.kind], name))
            injector.inject(*LAB_FAULTS[fault.kind], name)
        elif fault.kind == "site-power":
            self._prepare_power_loss(name)
            undo.append(partial(self._city.power_on_site, name))
            injector.inject("power", "site", name)
        elif fault.kind == "host-one-way":
            undo.append(partial(injector.heal, f"drop-{fault.unit}", "host", name))
            injector.inject(f"drop-{fault.unit}", "host", name)
        elif fault.kind == TENANT_ACCIDENT:
            accident = ExitStack()
            undo.append(accident.close)
            accident.enter_context(cause_accident(self._city, fault.unit))
        elif fault.kind == APPLIER_ERROR:
            self._city.run_sql_on(name, build_applier_error())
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

    def _claim_host(self, fault: PlannedFault, host: str) -> None:
        """Raise NotApplicable if a fault could not be injected or undone because of an earlier one on its host."""
        if self._is_down(host) or ("freeze", "host", host) in self._city.injector.in_force():
            raise NotApplicable(f"{host} is off or frozen, or its disk has failed")
        if fault.kind.startswith("disk"):
            if host in self._disk_faults:
                raise NotApplicable(f"{host} already has {self._disk_faults[host]}")
            self._disk_faults[host] = fault.kind

    def _is_down(self, host: str) -> bool:
        """A host with a failed disk may be unable to run a command, and reboots when that fault ends."""
        return self._city.injector.is_off(host) or self._disk_faults.get(host) == "disk-fail"

    def _prepare_power_loss(self, site: str) -> None:
        """Undo what would outlast a site's power loss: its hosts stay off until `recover` starts them."""
        for host in self._city.fleet.hosts:
            if host.site == site:
                self._city.injector.heal("freeze", "host", host.name)
                self._remove_filler(host.name)
                self.stopped_hosts.append(host.name)

    def _break_process(self, fault: PlannedFault, host: str, undo: list[Undo]) -> None:
        pids = self._find_pids(host, fault)
        if fault.kind in {"process-freeze", "process-pause"}:
            undo.append(partial(self._send_signal, host, "CONT", pids))
            self._send_signal(host, "STOP", pids)
            return
        if fault.kind == "process-kill":
            self._send_signal(host, "KILL", pids[:1])
        else:
            self._city.run_on(host, "systemctl", "stop", "--no-block", fault.unit)
        self.broken_units.append((host, "patroni" if fault.unit == POSTGRES else fault.unit))

    def _find_pids(self, host: str, fault: PlannedFault) -> list[str]:
        """Return the main process of a unit, or processes of PostgreSQL, of which the postmaster comes first."""
        unit = fault.unit
        is_postgres = unit == POSTGRES or unit in {*PAUSED_PROCESSES[PRIMARY], *PAUSED_PROCESSES[STANDBY]} - {"patroni"}
        show = ("systemctl", "show", "--property=MainPID", "--value", unit)
        try:
            pids = self._city.run_on(
                host, *(("sh", "-c", LIST_POSTGRES, "list", unit) if is_postgres else show)
            ).split()
        except OutsideFailed as error:
            raise NotApplicable(f"{unit} does not run on {host}") from error
        if pids[:1] in ([], ["0"]):
            raise NotApplicable(f"{unit} does not run on {host}")
        return pids

    def _send_signal(self, host: str, name: str, pids: Sequence[str]) -> None:
        if not self._is_down(host):
            # Some of the processes may have ended since they were listed.
            self._city.run_on(host, "sh", "-c", f'kill -{name} "$@" || true', "kill", *pids)

    def _remove_filler(self, host: str) -> None:
        if host in self._fillers and not self._city.injector.is_off(host):
            self._city.run_on(host, "rm", "-f", self._fillers.pop(host))
