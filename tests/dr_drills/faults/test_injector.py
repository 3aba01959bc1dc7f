"""The injector sets a fault on all its hosts or on none, keeps it alive, and tells when it has lapsed."""

import shutil
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from dr_drills.drills.failover_tools import build_fleet
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.effects import FaultTargets
from dr_drills.faults.injector import HostFaultInjector
from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from govcloud.text import Text
from inventories.fences import site_networks
from inventories.hosts import build_host_registry
from playbooks.controller.connections import HostConnections, read_server_script
from playbooks.controller.host_package import read_needed_sources
from playbooks.host.calls import Call
from playbooks.host.faults import FaultRefused
from playbooks.host.tcp_probe import ProbeEndpoints
from tests.dr_drills.faults.simulated_host import CONNECTION, SimulatedHost
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud

SMALL_CITY = Path(__file__).parents[2] / "lab/serve/small_city.yaml"
SITE_CUT, DATABASE, DNS = ActiveFault("cut", "site", "south"), "records-south-1", "entrance-south-1"
SERVER_STOP = ActiveFault("stop-server", "host", DNS)


@cache
def load_targets() -> FaultTargets:
    cloud = load_cloud(SMALL_CITY)
    registry = build_host_registry(cloud, load_address_plan(cloud, SMALL_CITY))
    return FaultTargets(cloud, build_fleet(registry), site_networks(registry))


@dataclass
class SimulatedCloud:
    """The sessions to simulated hosts, and their Nova. A peer reaches every host that has no cut, or is `leaky`."""

    hosts: dict[str, SimulatedHost]
    silent: set[str] = field(default_factory=set)
    leaky: set[str] = field(default_factory=set)
    stopped: set[str] = field(default_factory=set)
    injectors: list[HostFaultInjector] = field(default_factory=list)

    def create_injector(self, lease_s: float = 15.0, targets: FaultTargets | None = None) -> HostFaultInjector:
        self.injectors.append(HostFaultInjector(targets or load_targets(), self, self, lease_s))
        return self.injectors[-1]

    def list_cut(self) -> set[str]:
        return {name for name, host in self.hosts.items() if host.tables}

    def call(self, host: str, call: Call[Any], seconds: float) -> Any:
        if host in self.silent | self.stopped:
            raise NoAnswer(Text("no answer", "没有应答"))
        if isinstance(call, ProbeEndpoints):
            assert not call.counts_refusals
            cut = {load_targets().fleet.get_host(name).address for name in self.list_cut() - self.leaky}
            return {end: 0.001 for end in call.endpoints if end.partition(":")[0] not in cut}
        try:
            return self.hosts[host].ask(call)
        except FaultRefused as error:
            raise OutsideFailed(Text(str(error), str(error))) from error

    def close(self) -> None:
        pass

    def read_status(self, host: str) -> str:
        return "SHUTOFF" if host in self.stopped else "ACTIVE"

    def shut_off(self, host: str) -> bool:
        self.stopped.add(host)
        return True

    def start(self, host: str) -> None:
        self.stopped.discard(host)


@pytest.fixture
def cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SimulatedCloud]:
    """The hosts count as behind a jump host, so that this machine never probes their addresses."""
    monkeypatch.setattr("dr_drills.faults.peers.is_forwarded", lambda _: True)
    made = SimulatedCloud({host.name: SimulatedHost(tmp_path / host.name) for host in load_targets().fleet.hosts})
    yield made
    for injector in made.injectors:
        injector.close()


def list_hosts(*sites: str) -> set[str]:
    return {host.name for host in load_targets().fleet.hosts if host.site in sites}


def get_code(action: Any, *arguments: Any) -> str:
    with pytest.raises(GovcloudError) as raised:
        action(*arguments)
    return raised.value.code


def test_site_cut_is_seen_and_healed_by_another_controller(cloud: SimulatedCloud) -> None:
    """The other controller learns of it from the sites that it can still reach."""
    first, second = cloud.create_injector(), cloud.create_injector()
    first.inject(*SITE_CUT)
    assert cloud.list_cut() == list_hosts("south") == set(first.get_evidence(SITE_CUT)["hosts"])
    assert [site for site in ("north", "south", "away") if first.is_api_unreachable(site)] == ["south"]

    cloud.silent = list_hosts("south")
    assert second.in_force() == {SITE_CUT}
    cloud.silent = set()
    second.heal(*SITE_CUT)
    assert (cloud.list_cut(), second.in_force()) == (set(), set())


def test_cut_is_set_and_healed_through_real_command_servers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The hosts have no package. Their tools are substitutes that log their input, and no peer probes."""
    listed = '{"nftables": [{"counter": {"packets": 2}}, {"set": {"elem": ["ipv4"]}}]}'
    for tool in ("nft", "systemctl", "systemd-run"):
        (tmp_path / tool).write_text(f"#!/bin/sh\n/bin/cat >>{tmp_path}/log; echo '{listed}'\n")
        (tmp_path / tool).chmod(0o755)

    class LocalServers(HostConnections):
        def _read_sources(self, call):
            sources = dict(read_needed_sources(type(call).__module__))
            text = sources["playbooks.host.faults"].replace('Path("/")', f'Path("{tmp_path}", str(os.getpid()))')
            return sources | {"playbooks.host.faults": text.replace("/usr/sbin:/usr/bin:/sbin:/bin", str(tmp_path))}

    server = ("/usr/bin/python3", "-I", "-S", "-c", read_server_script(), CONNECTION)
    monkeypatch.setattr("playbooks.controller.connections.build_ssh_command", lambda *_: server)
    monkeypatch.setattr(HostFaultInjector, "_measure_baseline", lambda *_: None)
    sessions, cut = (
        LocalServers({host.name: () for host in load_targets().fleet.hosts}),
        ActiveFault("cut", "host", DNS),
    )
    with HostFaultInjector(load_targets(), sessions, SimulatedCloud({})) as injector:
        injector.inject(*cut)
        assert (injector.in_force(), injector.get_evidence(cut)["dropped_packets"]) == ({cut}, 2)
        assert "tcp sport 40000 tcp dport 22 accept" in (tmp_path / "log").read_text()
        injector.heal(*cut)
        assert injector.in_force() == set()


def test_partition_cuts_both_sites_but_not_their_apis_or_spared_hosts(cloud: SimulatedCloud) -> None:
    """One link alone is refused."""
    links = [ActiveFault("cut", "link", f"north-south-{carrier}") for carrier in ("one", "two")]
    base = load_targets()
    injector = cloud.create_injector(targets=FaultTargets(base.cloud, base.fleet, base.networks, {DNS}))
    assert get_code(injector.inject, *links[0]) == "fault-needs-lab"

    injector.prepare(links)
    injector.inject(*links[0])
    assert cloud.list_cut() == list_hosts("north", "south") - {DNS}
    assert not injector.is_api_unreachable("north")
    injector.end_faults()
    assert wait_until(lambda: not cloud.list_cut(), 5.0, 0.01)


@pytest.mark.parametrize(("is_prepared", "code"), [(False, "fault-hosts-unreachable"), (True, "fault-not-set")])
def test_fault_is_undone_when_half_of_the_hosts_do_not_answer(
    cloud: SimulatedCloud, code: str, *, is_prepared: bool
) -> None:
    """They may fall silent before or after the logins."""
    injector = cloud.create_injector()
    injector.prepare([SITE_CUT] if is_prepared else [])
    cloud.silent = set(sorted(list_hosts("south"))[::2])

    assert get_code(injector.inject, *SITE_CUT) == code
    assert (cloud.list_cut(), injector.in_force()) == (set(), set())
    assert not injector.is_api_unreachable("south")


def test_cut_is_undone_when_a_peer_still_gets_through(cloud: SimulatedCloud) -> None:
    """The hosts' own word is not enough."""
    cloud.leaky = {DATABASE}

    assert get_code(cloud.create_injector().inject, *SITE_CUT) == "fault-not-effective"
    assert cloud.list_cut() == set()


def test_cut_that_no_peer_could_confirm_is_refused(cloud: SimulatedCloud) -> None:
    """Here the host's firewall already drops everything."""
    cloud.hosts[DNS].tables.add("other")

    assert get_code(cloud.create_injector().inject, "cut", "host", DNS) == "fault-unverifiable"


def test_second_team_neither_sets_nor_removes_the_same_fault(cloud: SimulatedCloud) -> None:
    """Both prepared before either injected."""
    first, second = cloud.create_injector(), cloud.create_injector()
    second.prepare([SITE_CUT])
    first.inject(*SITE_CUT)

    assert get_code(second.inject, *SITE_CUT) == "fault-not-set"
    assert cloud.list_cut() == list_hosts("south")


@pytest.mark.slow
def test_fault_lives_while_it_is_renewed_and_lapses_are_reported(cloud: SimulatedCloud) -> None:
    """One host reboots, one loses its network and one has its rules flushed. A silent witness is no lapse."""
    injector = cloud.create_injector(lease_s=2.0)
    injector.inject(*SITE_CUT)
    time.sleep(2.2)
    assert (injector.in_force(), injector.list_lapses()) == ({SITE_CUT}, ())

    shutil.rmtree(cloud.hosts[DNS].root / "run")
    cloud.silent = {DATABASE, "quorum-north-1"}
    cloud.hosts["files-south-1"].tables.clear()
    assert wait_until(lambda: len(injector.list_lapses()) >= 3, 10.0, 0.05)
    injector.close()

    assert {lapse.host for lapse in injector.list_lapses()} == {DNS, DATABASE, "files-south-1"}
    assert wait_until(lambda: not injector.in_force(), 10.0, 0.1)


def test_heal_is_unconfirmed_while_a_host_is_dead(cloud: SimulatedCloud) -> None:
    """The other hosts are healed all the same. With no answer at all, the state is unknown and not empty."""
    injector = cloud.create_injector()
    injector.inject(*SITE_CUT)
    cloud.silent = {DNS}

    assert get_code(injector.heal, *SITE_CUT) == "fault-heal-unconfirmed"
    assert cloud.list_cut() == {DNS}
    cloud.silent = set(cloud.hosts)
    assert get_code(injector.in_force) == "fault-state-unknown"


def test_heal_starts_only_a_server_that_a_drill_stopped(cloud: SimulatedCloud) -> None:
    """The note of the fault survives a reboot of the hosts that keep it."""
    cloud.stopped = {DNS}
    assert get_code(cloud.create_injector().inject, *SERVER_STOP) == "fault-server-not-running"
    cloud.create_injector().heal(*SERVER_STOP)
    assert cloud.stopped == {DNS}

    cloud.stopped = set()
    cloud.create_injector().inject(*SERVER_STOP)
    for host in cloud.hosts.values():
        shutil.rmtree(host.root / "run", ignore_errors=True)
    other = cloud.create_injector()
    assert (cloud.stopped, other.in_force()) == ({DNS}, {SERVER_STOP})
    other.heal(*SERVER_STOP)
    assert (cloud.stopped, other.in_force()) == (set(), set())


def test_fault_on_the_jump_host_or_an_unknown_target_is_refused(cloud: SimulatedCloud) -> None:
    """The sessions show that they come from a host of the site."""
    cloud.hosts[DATABASE].agent._connection = f"{load_targets().fleet.get_host(DNS).address} 40000 10.89.0.5 22"
    injector = cloud.create_injector()

    assert get_code(injector.inject, *SITE_CUT) == "fault-cuts-jump-host"
    assert get_code(injector.inject, "cut", "site", "west") == "drill-target-unknown"
    assert cloud.list_cut() == set()
