"""Injects faults into any deployed cloud, through SSH and Nova only. See docs/how-to/production-drills.md.

A plan cannot bypass a fault. A cut exempts one TCP connection, identified by both addresses and ports: the session
that renews the lease, which only manages faults and probes ports. All other connections from the controller or its
jump host are dropped, and a cut-off site's OpenStack API is treated as unreachable. Another controller cannot log in
to a cut-off host either, so its `drill heal` waits for the lease.

An expiring fault cannot cause split-brain:

- No plan relies on a fault. A promotion requires an expired leader lease, a fence or a stopped database, and an
  injected fault counts as none of these. Takeovers are refused while faults are active, and faults never change fences.
- A replaced PostgreSQL primary returns without its lease, so no proxy routes to it and Patroni demotes it. Until then,
  its commits wait for the promoted standby, which does not confirm them.
- A stopped or killed Patroni passes the boot guard, which checks that no other cluster has taken over.
- Expiry starts only units that ran before the fault. It skips Patroni if a plan has since stopped it, and disabled or
  masked units.
- Expiry starts no application. Only the application agent does.
"""

import secrets
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any, Self

from dr_drills.failover.hosts.nova import NovaPower, NovaServerRef
from dr_drills.faults import errors, servers
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.effects import FaultTargets, HostEffect, compute_fault_id
from dr_drills.faults.leases import LEASE_S, FaultLapse, LeaseRenewer
from dr_drills.faults.peers import PeerBaseline
from dr_drills.faults.rules import SessionAddresses, render_cut, render_renewal
from govcloud.errors import GovcloudError
from govcloud.parallel import BackgroundCalls, NoAnswer, Unknown, call_parallel, convert_failure
from govcloud.polling import poll
from govcloud.text import Text, abbreviate_names
from inventories.fences import site_networks
from inventories.fleet import Fleet
from inventories.loading import LoadedInventory
from playbooks.controller.connections import HostConnections, connect_hosts
from playbooks.controller.host_package import build_standalone_program
from playbooks.host.faults import DescribeSession, InspectFault, ListFaults, RemoveFault, SetFault
from topology.derived.production_faults import find_fault_support
from topology.derived.service_units import DATABASE_HOMES

LOGIN_TIMEOUT_S = 30.0
EFFECT_TIMEOUT_S = 120.0
"""How long services may take to stop. It is longer than the 90 s that systemd allows Patroni."""
POLL_INTERVAL_S = 0.3
RECORD_REMOVAL_WAIT_S = 3.0
SLOW_HOST_GRACE_S = 1.0
"""Extra seconds to wait for slower hosts to list their faults, on top of the time that the fastest host took."""


@dataclass
class _PreparedFault:
    """A fault whose hosts are reachable and ready for injection. `renewer` is set once it has been injected."""

    effects: Mapping[str, HostEffect]
    record_hosts: tuple[str, ...]
    baseline: PeerBaseline | None
    renewer: LeaseRenewer | None = None
    evidence: dict[str, Any] = field(default_factory=dict)


class HostFaultInjector:
    """Injects faults on production hosts over SSH and through Nova. Implements `FaultInjector`.

    A fault injected over SSH has a lease, which this object renews until it is closed. The host undoes the fault when
    the lease expires.

    A cut exempts the TCP connections of `sessions`, so nothing else may use them: a plan could bypass the fault.
    """

    def __init__(
        self, targets: FaultTargets, sessions: HostConnections, power: servers.ServerPower, lease_s: float = LEASE_S
    ) -> None:
        self._targets, self._sessions, self._power, self._lease_s = targets, sessions, power, lease_s
        self._owner = secrets.token_hex(8)
        self._prepared: dict[ActiveFault, _PreparedFault] = {}
        self._connections: dict[str, str] = {}
        """$SSH_CONNECTION of the session to each host."""
        self._renewers: list[LeaseRenewer] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stop renewing the faults' leases and close the SSH sessions. Remaining faults expire with their leases."""
        for renewer in self._renewers:
            renewer.stop()
        self._sessions.close()

    def prepare(self, faults: Iterable[ActiveFault]) -> None:
        """Log in to the hosts that a drill's faults affect, and record which are reachable. Injects nothing yet.

        Raises GateRefused if a fault needs a lab, a host does not answer, or the effect could not be verified.
        """
        faults = tuple(dict.fromkeys(faults))
        errors.require_faults_supported(self._targets.cloud, faults)
        effects = {fault: self._targets.map_effects(fault) for fault in faults if fault not in self._prepared}
        if not effects:
            return
        affected, keepers = (
            {host for hosts in effects.values() for host in hosts},
            self._targets.list_fault_record_hosts(),
        )
        failures = _list_failures(_call_hosts({*affected, *keepers}, self._log_in, LOGIN_TIMEOUT_S))
        keepers = tuple(host for host in keepers if host not in failures)
        if affected & failures.keys() or not keepers:
            raise errors.build_unreachable_error(failures)
        for fault, by_host in effects.items():
            self._require_ssh_route_unaffected(fault, by_host)
            if fault.fault == servers.SERVER_FAULT:
                servers.require_running(self._power, fault.name)
            others = tuple(host for host in keepers if host not in by_host and host != fault.name)
            self._prepared[fault] = _PreparedFault(by_host, others, self._measure_baseline(fault))

    def inject(self, fault: str, kind: str, name: str) -> None:
        """Inject a fault on its hosts and verify its effect. If either fails, undo it and raise OutsideFailed."""
        key = ActiveFault(fault, kind, name)
        if key not in self._prepared:
            self.prepare([key])
        prepared = self._prepared[key]
        if prepared.renewer and not prepared.renewer.is_stopped:
            return
        prepared.renewer = renewer = LeaseRenewer(self._sessions, key, self._lease_s)
        self._renewers.append(renewer)
        try:
            if fault == servers.SERVER_FAULT:
                self._stop_server(key, prepared)
            else:
                self._set_and_verify(key, prepared, renewer)
        except GovcloudError:
            with suppress(GovcloudError):  # A host that does not answer undoes the fault when its lease runs out.
                self._remove(key, owner=self._owner, retry_s=0.0)
            raise

    def heal(self, fault: str, kind: str, name: str) -> None:
        """Undo a fault and verify that it is gone. Raises OutcomeUnknown if a host does not confirm that.

        The fault may come from another govcloud process. A host that such a process has cut off accepts no login, so
        this waits for the fault's lease to expire.
        """
        key = ActiveFault(fault, kind, name)
        if find_fault_support(fault, kind).is_possible:
            self._remove(key, owner="", retry_s=self._lease_s * 1.5 if self._may_be_locked_out(key) else 0.0)

    def end_faults(self) -> None:
        """Start to undo all of this injector's leased faults at once, without waiting. `heal` then confirms each."""
        for fault, prepared in list(self._prepared.items()):
            if prepared.renewer and prepared.effects:
                prepared.renewer.stop()
                BackgroundCalls(
                    {host: partial(self._remove_on_host, fault, "", 0.0, host) for host in prepared.effects}
                )

    def in_force(self) -> set[ActiveFault]:
        """Return the active faults that any process has injected. Raises OutsideFailed if no host responds."""
        found = self._read_faults()
        return {
            fault
            for fault in found
            if fault.fault != servers.SERVER_FAULT or not servers.is_running(self._power, fault.name)
        }

    def list_lapses(self) -> tuple[FaultLapse, ...]:
        """Return an entry for each host on which one of this injector's faults ended before the drill undid it."""
        return tuple(lapse for renewer in self._renewers for lapse in renewer.lapses)

    def get_evidence(self, fault: ActiveFault) -> dict[str, Any]:
        """Return, as JSON values, how the effect of an injected fault was verified."""
        return dict(self._prepared[fault].evidence)

    def is_api_unreachable(self, site: str) -> bool:
        """Return whether an active fault simulates the loss of a site, so that plans must not use its OpenStack API."""
        return any((fault.kind, fault.name) == ("site", site) for fault, _ in self._list_injected())

    def _list_injected(self) -> list[tuple[ActiveFault, _PreparedFault]]:
        return [
            (fault, one) for fault, one in list(self._prepared.items()) if one.renewer and not one.renewer.is_stopped
        ]

    def _may_be_locked_out(self, fault: ActiveFault) -> bool:
        """Return whether a fault of another process may still keep this one from logging in to its hosts."""
        if fault in self._prepared or not any(effect.cut for effect in self._targets.map_effects(fault).values()):
            return False
        try:
            return fault in self._read_faults()
        except GovcloudError:
            return True

    def _log_in(self, host: str) -> None:
        connection = self._sessions.call(host, DescribeSession(), LOGIN_TIMEOUT_S)
        SessionAddresses.parse(connection)
        self._connections[host] = connection

    def _require_ssh_route_unaffected(self, fault: ActiveFault, effects: Mapping[str, HostEffect]) -> None:
        """Raise GateRefused if a fault would cut off this machine or its jump host, where the SSH sessions start."""
        clients = {str(SessionAddresses.parse(connection).client) for connection in self._connections.values()}
        cut = {host for host, effect in effects.items() if effect.cut and fault.kind != "link"}
        cut |= {fault.name} if fault.fault == servers.SERVER_FAULT else set()
        for host in self._targets.fleet.hosts:
            if host.name in cut and host.address in clients:
                raise errors.build_jump_host_error(fault, host.name)

    def _measure_baseline(self, fault: ActiveFault) -> PeerBaseline | None:
        if fault.fault not in {"cut", "power"}:
            return None
        probes = self._targets.map_peer_probes(fault)
        baseline = PeerBaseline.measure(self._sessions, probes, with_controller=fault.kind != "link")
        if not baseline.reached:
            raise errors.build_unverifiable_error(fault)
        return baseline

    def _set_and_verify(self, fault: ActiveFault, prepared: _PreparedFault, renewer: LeaseRenewer) -> None:
        """The recovery plan waits for this method while clients are already down, so its steps overlap."""

        def set_and_renew(host: str) -> None:
            began_s = time.monotonic()
            self._set_on_host(fault, prepared.effects.get(host, HostEffect()), self._lease_s, host)
            renewer.start(host, began_s, is_affected=host in prepared.effects)

        notes = BackgroundCalls({host: partial(set_and_renew, host) for host in prepared.record_hosts})
        if failures := _list_failures(_call_hosts(prepared.effects, set_and_renew, self._request_timeout_s)):
            raise errors.build_not_set_error(fault, failures)
        grace_ends_s = time.monotonic() + SLOW_HOST_GRACE_S
        self._verify(fault, prepared)
        notes.collect(max(0.0, grace_ends_s - time.monotonic()))

    def _set_on_host(self, fault: ActiveFault, effect: HostEffect, lease_s: float, host: str) -> None:
        fault_id, connection = compute_fault_id(fault), self._connections[host]
        call = SetFault(
            fault_id=fault_id,
            key=[str(word) for word in fault],
            owner=self._owner,
            lease_s=lease_s,
            action=effect.action,
            patterns=effect.units,
            homes=dict(DATABASE_HOMES),
            connection=connection,
            rules=render_cut(fault_id, effect.cut, SessionAddresses.parse(connection), lease_s) if effect.cut else "",
            renewal=render_renewal(fault_id, lease_s) if effect.cut else "",
            program=build_expiry_program(),
        )
        self._sessions.call(host, call, self._request_timeout_s)

    def _verify(self, fault: ActiveFault, prepared: _PreparedFault) -> None:
        if prepared.baseline and (leaks := prepared.baseline.find_leaks()):
            raise errors.build_not_effective_error(fault, leaks)
        reports = _call_hosts(prepared.effects, partial(self._await_effect, fault), EFFECT_TIMEOUT_S + self._lease_s)
        if failures := _list_failures(reports):
            raise errors.build_not_effective_error(fault, failures)
        prepared.evidence = {
            "hosts": sorted(reports),
            "lease_s": self._lease_s,
            "dropped_packets": sum(dropped for dropped in reports.values() if isinstance(dropped, int)),
            "endpoints_cut_by_peer": prepared.baseline.count_endpoints() if prepared.baseline else {},
        }

    def _await_effect(self, fault: ActiveFault, host: str) -> int:
        """Wait until a host reports the fault in full effect, and return how many packets it has dropped."""
        pending = ""
        for _ in poll(EFFECT_TIMEOUT_S, POLL_INTERVAL_S):
            report = self._sessions.call(host, InspectFault(compute_fault_id(fault)), self._request_timeout_s)
            if not (pending := ", ".join(report.pending)):
                return report.dropped
        raise NoAnswer(
            Text(f"the fault has not taken effect on: {pending}", f"故障尚未对以下对象生效：{pending}"),
            code="fault-not-effective",
        )

    def _stop_server(self, fault: ActiveFault, prepared: _PreparedFault) -> None:
        """Record the fault on other hosts, then shut the server down. Without that record it is never restarted."""
        servers.require_running(self._power, fault.name)
        leave_note = partial(self._set_on_host, fault, HostEffect(), 0.0)
        results = _call_hosts(prepared.record_hosts, leave_note, self._request_timeout_s)
        if len(failures := _list_failures(results)) == len(results):
            raise errors.build_not_set_error(fault, failures)
        servers.stop_server(self._power, fault)
        prepared.evidence = {"hosts": [fault.name], "lease_s": None, "nova_status": servers.SHUT_OFF}

    def _remove(self, fault: ActiveFault, *, owner: str, retry_s: float) -> None:
        effects = self._targets.map_effects(fault)
        if (prepared := self._prepared.get(fault)) and prepared.renewer:
            prepared.renewer.stop()
        if fault.fault == servers.SERVER_FAULT and fault in self._read_faults():
            servers.start_server(self._power, fault)
        keepers = [
            host for host in self._targets.list_fault_record_hosts() if host not in effects and host != fault.name
        ]
        notes = BackgroundCalls({host: partial(self._remove_on_host, fault, owner, 0.0, host) for host in keepers})
        remove = partial(self._remove_on_host, fault, owner, retry_s)
        failures = _list_failures(_call_hosts(effects, remove, retry_s + self._request_timeout_s))
        notes.collect(RECORD_REMOVAL_WAIT_S)
        if failures:
            raise errors.build_unhealed_error(fault, failures)

    def _remove_on_host(self, fault: ActiveFault, owner: str, retry_s: float, host: str) -> None:
        until_s = time.monotonic() + retry_s
        for _ in poll(retry_s, POLL_INTERVAL_S):
            try:
                left = self._sessions.call(host, RemoveFault(compute_fault_id(fault), owner), self._request_timeout_s)
            except NoAnswer:
                if time.monotonic() >= until_s:
                    raise
                continue
            if (names := abbreviate_names(left)).en:
                raise NoAnswer(Text(f"not restored: {names.en}", f"尚未恢复：{names.zh}"), code="fault-still-active")
            return

    def _read_faults(self) -> set[ActiveFault]:
        """Return the active faults from the hosts that record them, waiting only briefly for unreachable hosts."""
        began_s, keepers = time.monotonic(), self._targets.list_fault_record_hosts()
        calls = BackgroundCalls({host: partial(self._list_on_host, host) for host in keepers})
        results: dict[str, set[ActiveFault] | Unknown] = {}
        while finished := calls.take_next(began_s + LOGIN_TIMEOUT_S + 1 - time.monotonic()):
            results[finished[0]] = result = convert_failure(finished[1])
            if not isinstance(result, Unknown):
                late = calls.collect(SLOW_HOST_GRACE_S + time.monotonic() - began_s)
                return result.union(*(faults for faults in late.values() if isinstance(faults, set)))
        raise errors.build_unknown_state_error(_list_failures(results))

    def _list_on_host(self, host: str) -> set[ActiveFault]:
        return {ActiveFault(*key) for key in self._sessions.call(host, ListFaults(), LOGIN_TIMEOUT_S)}

    @property
    def _request_timeout_s(self) -> float:
        return self._lease_s * 2 / 3


@cache
def build_expiry_program() -> str:
    """Return the program with which a host's timer ends a fault. It needs neither the controller nor the package."""
    return build_standalone_program("faults") + "module.HostFaults().answer(module.ExpireFault(sys.argv[1]))\n"


def _call_hosts[T](hosts: Iterable[str], call: Callable[[str], T], seconds: float) -> dict[str, T | Unknown]:
    return call_parallel({host: partial(call, host) for host in sorted(hosts)}, seconds + 1)


def _list_failures(results: Mapping[str, object]) -> dict[str, Text]:
    return {host: result.reason for host, result in results.items() if isinstance(result, Unknown)}


def build_host_fault_injector(inventory: LoadedInventory, spared: Collection[str] = ()) -> HostFaultInjector:
    """Return the injector for a deployed cloud; it connects on first use. Site and link faults skip `spared` hosts."""
    cloud, hosts = inventory.cloud, inventory.registry.hosts
    fleet = Fleet.from_variables(inventory.inventory.variables)
    entries = {host.name: cloud.sites[host.site].openstack for host in hosts}
    return HostFaultInjector(
        FaultTargets(cloud, fleet, site_networks(inventory.registry), spared),
        # A cut-off host accepts no new login, so its session must last as long as a lease.
        connect_hosts(inventory, is_patient=True),
        NovaPower({host: NovaServerRef(entries[host], id_) for host, id_ in inventory.deployed.servers.items()}),
    )
