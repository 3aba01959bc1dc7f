"""Injects and heals named faults in a lab's sites, links and hosts. Both operations are idempotent."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from govcloud.errors import WrongUsage
from govcloud.text import Text
from lab import clock, cut, power
from lab.commands import run_command
from lab.hosts import cgroups, disk_faults
from lab.hosts.lookup import find_machine
from lab.hosts.machine import LabMachine
from lab.layout import LabLayout
from lab.locks import file_lock
from lab.namespaces import run_in_namespace
from lab.passwords import write_private
from lab.power_state import read_powered_off
from lab.shell import build_shell_argv
from lab.site import LabSite
from lab.up import StageListener, load_sites
from lab.wan.faults import NetworkFault
from lab.wan.reconcile import CLEAR_TABLE_SCRIPT, read_faults
from topology.derived.service_units import DATABASE_HOMES, SERVICE_UNITS
from topology.model import Cloud

STATE_FILE = "injected.json"
PATRONI_UNIT = "patroni.service"
BALLAST = "govcloud-drill-ballast"
FILL_DISK_SCRIPT = """
touch "$1" || exit
offset=0 length=$(df --output=avail -B1 "$1" | tail -1)
while [ "$length" -ge 4096 ]; do
    fallocate --offset "$offset" --length "$length" "$1" 2> /dev/null
    offset=$((offset + length)) length=$((length / 2))
done
dd if=/dev/zero of="$1" bs=64K count=1024 seek="$offset" oflag=seek_bytes conv=notrunc 2> /dev/null || true
"""
"""Fills the disk to the last block, and writes at most 64 MiB, because a volume can be larger than the machine's disk.

An allocation fails if a service has written since `df`, so ever smaller ones take what is left.
"""
STOP_UNITS_SCRIPT = 'systemctl stop $(systemctl list-units --plain --no-legend --state=active "$@" | cut -d" " -f1)'
SIGNAL_UNITS_SCRIPT = """
signal=$1; shift
for unit; do ! systemctl is-active --quiet "$unit" || systemctl kill --signal="$signal" "$unit"; done
"""
START_UNITS_SCRIPT = """
for unit; do [ "$(systemctl is-enabled "$unit" 2> /dev/null)" != enabled ] || systemctl start --no-block "$unit"; done
"""
SHUTDOWN_GRACE_S = 60.0
HOST_COMMAND_TIMEOUT_S = 60.0
LOCK_TIMEOUT_S = 10.0
API_TABLE = "govcloud_api_outage"
TARGET_FIELDS = {"site": "sites", "link": "links", "carrier": "carriers", "host": "hosts"}
DEGRADATIONS = {"slow-50ms": cut.LinkDegradation(latency_ms=50.0), "lossy-2pct": cut.LinkDegradation(loss=0.02)}
ONE_WAY_MATCHES = {"drop-inbound": "oifname", "drop-outbound": "iifname"}
"""How the bridge of a host's network recognises the packets that each one-way fault drops."""
RECORDED_ELSEWHERE = {("power", "site"), *((fault, kind) for fault in ("cut", *DEGRADATIONS) for kind in TARGET_FIELDS)}
"""The (fault, target kind) pairs whose active state the injector does not record in its own state file.

The lab's network and power modules keep their own records of these faults.
"""
AppliedFault = tuple[str, str, str]
"""An active fault: (fault name, target kind, target name)."""


@dataclass(frozen=True)
class FaultHandler:
    """The functions that inject and heal one fault; each takes the target's kind and name."""

    inject: Callable[[str, str], None]
    heal: Callable[[str, str], None]


class LabInjector:
    """The fault injector for a lab; `listen` receives startup progress when a site is powered back on."""

    def __init__(self, cloud: Cloud, layout: LabLayout, listen: StageListener = lambda *_: None) -> None:
        self._cloud, self._layout, self._listen = cloud, layout, listen
        self._handlers = {
            "cut": FaultHandler(self._cut, self._uncut),
            **{fault: FaultHandler(self._slow(slowness), self._uncut) for fault, slowness in DEGRADATIONS.items()},
            "power": FaultHandler(self._power_off, self._power_on),
            "freeze": FaultHandler(self._freeze, self._thaw),
            "crash-database": FaultHandler(self._crash_database, self._start_database),
            "stop-database": FaultHandler(self._stop_database, self._start_database),
            "stop-service": FaultHandler(self._stop_service, self._start_service),
            "freeze-service": FaultHandler(
                partial(self._signal_service, "STOP"), partial(self._signal_service, "CONT")
            ),
            "stop-server": FaultHandler(self._shut_down, self._power_on),
            "disk-full": FaultHandler(self._fill_disk, self._free_disk),
            "disk-stall": FaultHandler(self._stall_disk, self._resume_disk),
            "disk-fail": FaultHandler(self._fail_disk, self._remount_disk),
            **{
                fault: FaultHandler(partial(self._drop_one_way, match), partial(self._restore_one_way, match))
                for fault, match in ONE_WAY_MATCHES.items()
            },
            "clock-step": FaultHandler(self._skew_clock, self._restore_clock),
            "api-outage": FaultHandler(self._block_api, self._unblock_api),
        }

    @property
    def faults(self) -> frozenset[str]:
        return frozenset(self._handlers)

    def inject(self, fault: str, kind: str, name: str) -> None:
        """Inject a fault. Raises WrongUsage for an unknown fault or target, OutsideFailed if the injection fails."""
        handler = self._handler(fault)
        if (fault, kind) not in RECORDED_ELSEWHERE:
            self._record((fault, kind, name), there=True)  # record first, so a crash leaves no unrecorded fault
        handler.inject(kind, name)

    def heal(self, fault: str, kind: str, name: str) -> None:
        """Heal a fault. Raises OutsideFailed if that fails; the fault then remains active."""
        handler = self._handler(fault)
        if (fault, kind, name) in self.in_force():
            handler.heal(kind, name)
        self._record((fault, kind, name), there=False)

    def in_force(self) -> set[AppliedFault]:
        """Return all active faults, including those injected with `govcloud lab` commands."""
        powered_off = read_powered_off(self._layout)
        found = self._read_recorded() | self._network_faults(powered_off)
        found |= {("power", "site", name) for name in powered_off}
        # A site that was replaced stays off.
        return {(fault, kind, name) for fault, kind, name in found if kind != "site" or name in self._cloud.sites}

    def hold_down(self, host: str) -> None:
        """Stop and disable Patroni on a host without using the network, so that it does not start at boot."""
        machine = self._container(host)
        if machine.running():
            cgroups.freeze(machine.group, frozen=False)
            disk_faults.resume_disk(machine.folder)
            self._run_in_host(host, "systemctl", "disable", "--now", PATRONI_UNIT)
        for top in (machine.root, machine.root_disk / "upper"):
            (top / "etc/systemd/system/multi-user.target.wants" / PATRONI_UNIT).unlink(missing_ok=True)

    def is_off(self, host: str) -> bool:
        """Return whether the host is powered off. Raises WrongUsage for an unknown host."""
        return not self._machine(host).running()

    def enter(self, host: str, words: Sequence[str], seconds: float) -> str:
        """Run a command as root in a host, bypassing the network, and return its output. Raises OutsideFailed."""
        return run_command(*build_shell_argv(self._cloud, self._layout, host, words), seconds=seconds)

    def _handler(self, fault: str) -> FaultHandler:
        if fault not in self._handlers:
            there = ", ".join(self._handlers)
            raise WrongUsage(
                Text(f"the lab does not support the fault {fault}", f"实验环境不支持故障 {fault}"),
                code="lab-fault-unsupported",
                fix=Text(f"choose one of: {there}", f"可选：{there}"),
            )
        return self._handlers[fault]

    def _read_recorded(self) -> set[AppliedFault]:
        path = self._layout.run / STATE_FILE
        return {(row[0], row[1], row[2]) for row in json.loads(path.read_text())} if path.exists() else set()

    def _record(self, applied: AppliedFault, *, there: bool) -> None:
        with file_lock(self._layout.run / "injected.lock", seconds=LOCK_TIMEOUT_S):
            rows = self._read_recorded()
            changed = rows | {applied} if there else rows - {applied}
            if changed != rows:
                write_private(self._layout.run / STATE_FILE, json.dumps(sorted(changed)))

    def _network_faults(self, powered_off: Mapping[str, bool]) -> set[AppliedFault]:
        """Return the active network faults, omitting a site's disconnection if it only results from a power outage."""
        found: set[AppliedFault] = set()
        for fault in read_faults(self._layout.run):
            powerless = fault.kind == "site" and powered_off.get(fault.name) is False
            if fault.act == "cut" and not powerless:
                found.add(("cut", fault.kind, fault.name))
            elif fault.act == "slow":
                found.add((_slowdown_name(fault), fault.kind, fault.name))
        return found

    def _cut(self, kind: str, name: str) -> None:
        cut.cut_targets(self._cloud, self._layout, _network_targets(kind, name))

    def _uncut(self, kind: str, name: str) -> None:
        cut.heal_targets(self._cloud, self._layout, _network_targets(kind, name))

    def _slow(self, slowness: cut.LinkDegradation) -> Callable[[str, str], None]:
        def slow(kind: str, name: str) -> None:
            cut.slow_targets(self._cloud, self._layout, _network_targets(kind, name), slowness)

        return slow

    def _power_off(self, kind: str, name: str) -> None:
        power.power_off(self._cloud, self._layout, _power_targets(kind, name))

    def _power_on(self, kind: str, name: str) -> None:
        power.power_on(self._cloud, self._layout, _power_targets(kind, name), self._listen)

    def _machine(self, name: str) -> LabMachine:
        return find_machine(load_sites(self._cloud, self._layout), name)

    def _container(self, name: str) -> LabMachine:
        machine = self._machine(name)
        machine.require_container()
        return machine

    def _freeze(self, _kind: str, name: str) -> None:
        cgroups.freeze(self._machine(name).group, frozen=True)

    def _thaw(self, _kind: str, name: str) -> None:
        cgroups.freeze(self._machine(name).group, frozen=False)

    def _run_in_host(self, name: str, *argv: str) -> str:
        return self.enter(name, argv, HOST_COMMAND_TIMEOUT_S)

    def _find_database_unit(self, host: str) -> str:
        units = self._container(host).root / "etc/systemd/system"
        return next((unit for unit in DATABASE_HOMES if (units / unit).exists()), PATRONI_UNIT)

    def _locate_ballast(self, host: str) -> str:
        return f"{DATABASE_HOMES[self._find_database_unit(host)]}/{BALLAST}"

    def _crash_database(self, _kind: str, name: str) -> None:
        self._run_in_host(
            name, "systemctl", "kill", "--kill-who=all", "--signal=SIGKILL", self._find_database_unit(name)
        )

    def _stop_database(self, _kind: str, name: str) -> None:
        self._run_in_host(name, "systemctl", "stop", self._find_database_unit(name))

    def _start_database(self, _kind: str, name: str) -> None:
        # systemd forgets a stopped unit that it has not loaded at boot, and then has no failure to reset.
        script = 'systemctl reset-failed "$0" 2> /dev/null; systemctl start "$0"'
        self._run_in_host(name, "sh", "-c", script, self._find_database_unit(name))

    def _stop_service(self, _kind: str, name: str) -> None:
        self._run_in_host(name, "sh", "-c", STOP_UNITS_SCRIPT, "stop", *SERVICE_UNITS)

    def _start_service(self, _kind: str, name: str) -> None:
        self._run_in_host(name, "sh", "-c", START_UNITS_SCRIPT, "start", *SERVICE_UNITS)

    def _signal_service(self, signal: str, _kind: str, name: str) -> None:
        self._run_in_host(name, "sh", "-c", SIGNAL_UNITS_SCRIPT, "signal", signal, *SERVICE_UNITS)

    def _shut_down(self, _kind: str, name: str) -> None:
        self._machine(name).stop(SHUTDOWN_GRACE_S)

    def _fill_disk(self, _kind: str, name: str) -> None:
        self._run_in_host(name, "bash", "-c", FILL_DISK_SCRIPT, "fill", self._locate_ballast(name))

    def _free_disk(self, kind: str, name: str) -> None:
        self._run_in_host(name, "rm", "-f", self._locate_ballast(name))
        self._start_database(kind, name)

    def _stall_disk(self, _kind: str, name: str) -> None:
        if (machine := self._container(name)).running():
            disk_faults.stall_disk(machine.folder, machine.data_disk_file)

    def _resume_disk(self, _kind: str, name: str) -> None:
        disk_faults.resume_disk(self._machine(name).folder)

    def _fail_disk(self, _kind: str, name: str) -> None:
        if (machine := self._container(name)).running():
            disk_faults.fail_disk(machine.folder, machine.data_disk_file, has_journal=bool(machine.spec.volumes))

    def _remount_disk(self, kind: str, name: str) -> None:
        """Power-cycle the host, because a file system that has shut down works only after it is mounted again."""
        machine = self._machine(name)
        if disk_faults.has_failed_disk(machine.folder) and machine.running():
            machine.stop()
            self._power_on(kind, name)

    def _drop_one_way(self, match: str, _kind: str, name: str) -> None:
        machine = self._machine(name)
        run_in_namespace(machine.edge, "nft", "-f", "-", stdin=build_one_way_rules(machine, match, drop=True))

    def _restore_one_way(self, match: str, _kind: str, name: str) -> None:
        machine = self._machine(name)
        run_in_namespace(machine.edge, "nft", "-f", "-", stdin=build_one_way_rules(machine, match, drop=False))

    def _skew_clock(self, kind: str, name: str) -> None:
        clock.skew_clock(
            self._container(name).root, partial(self._run_in_host, name), Path(self._find_database_unit(name)).stem
        )
        self._crash_database(kind, name)

    def _restore_clock(self, kind: str, name: str) -> None:
        clock.restore_clock(
            self._container(name).root, partial(self._run_in_host, name), Path(self._find_database_unit(name)).stem
        )
        self._crash_database(kind, name)
        self._start_database(kind, name)

    def _site(self, name: str) -> LabSite:
        sites = {site.name: site for site in load_sites(self._cloud, self._layout)}
        if name not in sites:
            raise cut.unknown_target_error("site", name, sites)
        return sites[name]

    def _block_api(self, _kind: str, name: str) -> None:
        run_in_namespace(self._site(name).namespace, "nft", "-f", "-", stdin=api_outage_rules())

    def _unblock_api(self, _kind: str, name: str) -> None:
        run_in_namespace(
            self._site(name).namespace,
            "nft",
            "-f",
            "-",
            stdin=CLEAR_TABLE_SCRIPT.format(family="inet", table=API_TABLE),
        )


def api_outage_rules() -> str:
    """Return nftables rules that make a control plane drop all incoming traffic except loopback."""
    clear = CLEAR_TABLE_SCRIPT.format(family="inet", table=API_TABLE)
    chain = 'chain in { type filter hook input priority -300; policy accept; iifname != "lo" drop; }'
    return f"{clear}table inet {API_TABLE} {{\n  {chain}\n}}\n"


def build_one_way_rules(machine: LabMachine, match: str, *, drop: bool) -> str:
    """Return nftables rules that begin or end the loss of a host's IP packets in one direction.

    ARP passes, because without it the other direction would soon fail too.
    """
    table = f"govcloud_{match}_{machine.uuid.replace('-', '')}"
    clear = CLEAR_TABLE_SCRIPT.format(family="bridge", table=table)
    hook = "prerouting" if match == "iifname" else "postrouting"
    rules = "".join(f'{match} "{card.tap}" ether type ip drop; ' for card in machine.spec.cards)
    chain = f"chain loss {{ type filter hook {hook} priority -400; policy accept; {rules}}}"
    return f"{clear}table bridge {table} {{\n  {chain}\n}}\n" if drop else clear


def _network_targets(kind: str, name: str) -> cut.NetworkTargets:
    return cut.NetworkTargets(**{TARGET_FIELDS[kind]: (name,)})


def _power_targets(kind: str, name: str) -> power.PowerTargets:
    return power.PowerTargets(**{f"{kind}s": (name,)})


def _slowdown_name(fault: NetworkFault) -> str:
    """Return the name that drills use for a link slowdown, or `slow` if its parameters match no predefined fault."""
    asked = cut.LinkDegradation(fault.latency_ms, fault.loss, fault.bandwidth_mbps)
    return next((name for name, slowness in DEGRADATIONS.items() if slowness == asked), "slow")
