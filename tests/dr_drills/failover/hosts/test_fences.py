"""Tests fencing with real nftables rules; each host is a separate network namespace."""

import shutil
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace

import pytest

import playbooks
from dr_drills.drills.failover_tools import build_fleet
from dr_drills.failover.hosts.fences import HostFirewallFencer
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from govcloud.text import Text
from inventories.components import Component
from inventories.fences import site_networks
from inventories.hosts import build_host_registry
from playbooks.controller.connections import SshConnection, read_server_script
from tests.dr_drills import city
from tests.dr_drills.error_codes import raises_code
from tests.inventories import application_clouds
from tests.lab.mysql_city import TOPOLOGY as MYSQL_CITY
from topology.addressing.addresses import plan_addresses
from topology.load import load_cloud

SITES = ("donghai", "anxi", "changle")
MOUNT = 'mkdir -p /var/lib/govcloud; mount -t tmpfs own /var/lib/govcloud; exec "$@"'
"""Gives each host a private directory for its fence files, so that this machine's is not touched."""
REACH = """
ip link set lo up; ip address replace "$0" dev lo
bash -c "echo >/dev/udp/$0/9" 2>/dev/null && echo yes || echo no
"""
"""Gives the host's own namespace an address, and prints whether the firewall lets a packet go there."""
SERVE = (
    "unshare",
    "--net",
    "--mount",
    "sh",
    "-ec",
    MOUNT,
    "sh",
    sys.executable,
    "-I",
    "-S",
    "-c",
    read_server_script(),
)


@dataclass
class NamespaceHosts:
    """A command runner whose hosts are network namespaces; those in `unreachable` do not respond."""

    connections: dict[str, SshConnection] = field(default_factory=dict)
    unreachable: set[str] = field(default_factory=set)

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        if host in self.unreachable:
            raise NoAnswer(Text("no route", "无路由"))
        if host not in self.connections:
            self.connections[host] = SshConnection(host, SERVE)
        return self.connections[host].run(words, max(seconds, 20.0))


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> Iterator[NamespaceHosts]:
    if not shutil.which("nft"):
        pytest.skip("no nft on this machine")
    monkeypatch.setattr("dr_drills.failover.hosts.fences.POLL_TIMEOUT_S", 20.0)
    monkeypatch.setattr("dr_drills.failover.hosts.fences.COMMAND_TIMEOUT_S", 20.0)
    monkeypatch.setattr("dr_drills.failover.hosts.fences.CACHE_TTL_S", 0.0)
    namespaces = NamespaceHosts()
    yield namespaces
    for connection in namespaces.connections.values():
        connection.close()


@pytest.fixture
def fences(hosts: NamespaceHosts) -> HostFirewallFencer:
    fencer = HostFirewallFencer(city.everyone(), hosts, site_networks(city.hosts()))
    fencer.read_fences()  # As in a drill: only hosts that responded to an earlier poll are waited for.
    return fencer


def read_fence_states(fences: HostFirewallFencer, site: str) -> set[bool | None]:
    return set(fences.read_fences().get(site, {}).values())


def test_fence_is_on_all_hosts_of_other_sites_until_lifted(fences: HostFirewallFencer, hosts: NamespaceHosts) -> None:
    """Fencing twice is harmless, and no other site is fenced."""
    for _ in range(2):
        fences.fence("donghai")
    assert [read_fence_states(fences, site) for site in SITES] == [{True}, {False}, {False}]
    assert not any("donghai" in host for host in fences.read_fences()["donghai"])

    fences.unfence("donghai")
    assert [read_fence_states(fences, site) for site in SITES] == [{False}] * 3
    assert hosts.run("citizen-db-anxi-1", ("nft", "list", "tables"), 1) == ""


def test_fence_survives_a_reboot_until_lifted(fences: HostFirewallFencer, hosts: NamespaceHosts) -> None:
    """nftables.conf includes the fence, and is loaded at boot and by each deployment."""
    host, template = "citizen-db-anxi-1", Path(playbooks.__path__[0]) / "roles/base/templates/nftables.conf.j2"
    (include,) = [line for line in template.read_text(encoding="utf-8").splitlines() if line.startswith("include ")]
    fences.fence("donghai")
    hosts.run(host, ("nft", "flush", "ruleset"), 1)
    assert read_fence_states(fences, "donghai") == {True, False}

    load = ("sh", "-ec", f"printf '%s\\n' '{include}' | nft -f -")
    hosts.run(host, load, 1)
    assert read_fence_states(fences, "donghai") == {True}
    fences.unfence("donghai")
    hosts.run(host, load, 1)
    assert read_fence_states(fences, "donghai") == {False}


def test_unreachable_application_host_does_not_block_a_fence(fences: HostFirewallFencer, hosts: NamespaceHosts) -> None:
    """It neither elects the primary nor acknowledges writes."""
    hosts.unreachable.add("certificates-anxi-1")
    fences.fence("donghai")

    assert read_fence_states(fences, "donghai") == {True}


def test_unreachable_database_host_fails_the_fence(fences: HostFirewallFencer, hosts: NamespaceHosts) -> None:
    """A partial fence does not count, and the error names the host."""
    hosts.unreachable.add("citizen-db-anxi-1")
    with pytest.raises(OutsideFailed, match="citizen-db-anxi-1: no route"):
        fences.fence("donghai")

    assert read_fence_states(fences, "donghai") == {True, None}


def test_fully_unreachable_site_is_left_out_of_a_fence(fences: HostFirewallFencer, hosts: NamespaceHosts) -> None:
    """The fence's state is read from the remaining sites."""
    hosts.unreachable |= {host.name for host in city.everyone().hosts if host.site == "changle"}
    fences.fence("donghai")

    assert read_fence_states(fences, "donghai") == {True}
    assert not any("changle" in host for host in fences.read_fences()["donghai"])


def test_fence_fails_if_no_host_responds(fences: HostFirewallFencer, hosts: NamespaceHosts) -> None:
    """A fence that no host applied does not count."""
    hosts.unreachable |= {host.name for host in city.everyone().hosts}
    with raises_code(OutsideFailed, "fence-change-failed"):
        fences.fence("donghai")


def test_managed_applications_host_is_fenced_but_never_believed(
    hosts: NamespaceHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It gets the rules and loses them again, but neither removing them nor failing changes the fence's state."""
    monkeypatch.setattr("dr_drills.failover.hosts.department_fences.REMOVAL_WAIT_S", 20.0)
    registry, notes = application_clouds.hosts(), list[Text]()
    fleet = build_fleet(registry)
    lost = fleet.sites[0]
    working, failing = (host.name for host in fleet.running(Component.APPLICATION) if host.site != lost)
    hosts.unreachable.add(failing)
    hosts.run(working, ("true",), 1)
    fencer = HostFirewallFencer(fleet, hosts, site_networks(registry), notes.append)

    assert not {working, failing} & set(fencer.fence(lost))
    blocked = str(site_networks(registry)[lost][0])
    assert wait_until(lambda: blocked in hosts.run(working, ("nft", "list", "ruleset"), 1), 20.0, 0.05)
    fencer.unfence(lost)
    assert hosts.run(working, ("nft", "list", "tables"), 1) == ""
    assert [(failing in note.en, working in note.en) for note in notes] == [(True, False)]

    hosts.unreachable = {host.name for host in fleet.hosts} - {working}
    with raises_code(OutsideFailed, "fence-change-failed"):
        fencer.fence(lost)


def test_managed_applications_host_stops_blocking_by_itself(
    hosts: NamespaceHosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A host that misses the end of a fence must not stay cut off. The platform's fence does not expire."""
    monkeypatch.setattr("dr_drills.failover.hosts.department_fences.BLOCK_DURATION_S", 1)
    registry = application_clouds.hosts()
    fleet, networks = build_fleet(registry), site_networks(registry)
    lost = fleet.sites[0]
    host = next(host.name for host in fleet.running(Component.APPLICATION) if host.site != lost)
    fencer = HostFirewallFencer(fleet, hosts, networks)

    def has_expired() -> bool:
        rules = hosts.run(host, ("nft", "list", "ruleset"), 1)
        return "@blocked" in rules and str(networks[lost][0]) not in rules

    fencer.fence(lost)

    assert wait_until(has_expired, 20.0, 0.1)
    assert hosts.run(host, ("find", "/var/lib/govcloud", "-type", "f"), 1) == ""
    assert set(fencer.read_fences()[lost].values()) == {True}


def test_managed_application_still_reaches_a_cache_at_a_fenced_site(hosts: NamespaceHosts) -> None:
    """The cache's primary can move there as soon as the site has power again."""
    cloud = load_cloud(MYSQL_CITY)
    registry = build_host_registry(cloud, plan_addresses(cloud))
    fleet = build_fleet(registry)
    client = replace(build_fleet(application_clouds.hosts()).running(Component.APPLICATION)[0], site="away")
    fencer = HostFirewallFencer(replace(fleet, hosts=(*fleet.hosts, client)), hosts, site_networks(registry))

    def can_reach(name: str) -> bool:
        return hosts.run(client.name, ("sh", "-ec", REACH, fleet.get_host(name).address), 1).strip() == "yes"

    assert can_reach("content-north-1")
    fencer.fence("north")

    assert wait_until(lambda: not can_reach("content-north-1"), 20.0, 0.05)
    assert can_reach("caches-north-1")


def test_fences_of_hosts_that_always_answer_slowly_become_known(monkeypatch: pytest.MonkeyPatch) -> None:
    """One database host needs longer than the first poll allows, as on an overloaded site."""
    monkeypatch.setattr("dr_drills.failover.hosts.fences.POLL_TIMEOUT_S", 0.1)
    monkeypatch.setattr("dr_drills.failover.hosts.fences.CACHE_TTL_S", 0.0)

    def run(host: str, words: Sequence[str], seconds: float) -> str:
        time.sleep(0.4 if host == city.PRIMARY else 0)
        return '{"nftables": []}'

    fencer = HostFirewallFencer(city.everyone(), SimpleNamespace(run=run), site_networks(city.hosts()))

    assert wait_until(lambda: read_fence_states(fencer, "changle") == {False}, 10.0, 0.1)
