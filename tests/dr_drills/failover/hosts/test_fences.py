"""A fence is what the kernels of hosts list; each host here is a network of its own with real rules."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import pytest

import playbooks
from dr_drills.failover.hosts.fences import HostFirewallFencer
from dr_drills.failover.hosts.ssh import SshConnection, read_server_script
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from inventories.fences import site_networks
from tests.dr_drills import city

SITES = ("donghai", "anxi", "changle")
MOUNT = 'mkdir -p /var/lib/govcloud; mount -t tmpfs own /var/lib/govcloud; exec "$@"'
"""Where a fence is written each host has a folder of its own, and this machine's is not touched."""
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
class Networks:
    """Hosts that have nothing but a network; `dark` ones do not answer."""

    made: dict[str, SshConnection] = field(default_factory=dict)
    dark: set[str] = field(default_factory=set)

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        if host in self.dark:
            raise NoAnswer(Text("no route", "无路由"))
        if host not in self.made:
            self.made[host] = SshConnection(host, SERVE)
        return self.made[host].run(words, max(seconds, 20.0))


@pytest.fixture
def hosts(monkeypatch: pytest.MonkeyPatch) -> Iterator[Networks]:
    if not shutil.which("nft"):
        pytest.skip("no nft on this machine")
    monkeypatch.setattr("dr_drills.failover.hosts.fences.POLL_TIMEOUT_S", 20.0)
    monkeypatch.setattr("dr_drills.failover.hosts.fences.COMMAND_TIMEOUT_S", 20.0)
    monkeypatch.setattr("dr_drills.failover.hosts.fences.CACHE_TTL_S", 0.0)
    made = Networks()
    yield made
    for connection in made.made.values():
        connection.close()


@pytest.fixture
def fences(hosts: Networks) -> HostFirewallFencer:
    made = HostFirewallFencer(city.everyone(), hosts, site_networks(city.hosts()))
    made.read_fences()  # as in a drill: only hosts that answered an earlier look are waited for
    return made


def answers(fences: HostFirewallFencer, site: str) -> set[bool | None]:
    return set(fences.read_fences().get(site, {}).values())


def test_fence_is_listed_by_every_host_of_other_sites_until_it_is_lifted(
    fences: HostFirewallFencer, hosts: Networks
) -> None:
    """It may be set twice; nobody else is shut out by it."""
    for _ in range(2):
        fences.fence("donghai")
    assert [answers(fences, site) for site in SITES] == [{True}, {False}, {False}]
    assert not any("donghai" in host for host in fences.read_fences()["donghai"])

    fences.unfence("donghai")
    assert [answers(fences, site) for site in SITES] == [{False}] * 3
    assert hosts.run("citizen-db-anxi-1", ("nft", "list", "tables"), 1) == ""


def test_fence_is_set_again_by_a_host_that_boots_and_is_gone_for_good_once_lifted(
    fences: HostFirewallFencer, hosts: Networks
) -> None:
    """As its nftables.conf has it, which is loaded at boot and by whoever configures the host."""
    host, template = "citizen-db-anxi-1", Path(playbooks.__path__[0]) / "roles/base/templates/nftables.conf.j2"
    (include,) = [line for line in template.read_text(encoding="utf-8").splitlines() if line.startswith("include ")]
    fences.fence("donghai")
    hosts.run(host, ("nft", "flush", "ruleset"), 1)
    assert answers(fences, "donghai") == {True, False}

    load = ("sh", "-ec", f"printf '%s\\n' '{include}' | nft -f -")
    hosts.run(host, load, 1)
    assert answers(fences, "donghai") == {True}
    fences.unfence("donghai")
    hosts.run(host, load, 1)
    assert answers(fences, "donghai") == {False}


def test_application_that_is_silent_does_not_keep_a_site_from_being_shut_out(
    fences: HostFirewallFencer, hosts: Networks
) -> None:
    """Nobody is promoted by it, and no write counts for it."""
    hosts.dark.add("certificates-anxi-1")
    fences.fence("donghai")

    assert answers(fences, "donghai") == {True}


def test_host_that_is_silent_beside_others_leaves_the_fence_open(fences: HostFirewallFencer, hosts: Networks) -> None:
    """Half a site that is shut is not shut; the host is named."""
    hosts.dark.add("citizen-db-anxi-1")
    with pytest.raises(OutsideFailed, match="citizen-db-anxi-1: no route"):
        fences.fence("donghai")

    assert answers(fences, "donghai") == {True, None}


def test_site_that_is_dark_altogether_cannot_let_anybody_in(fences: HostFirewallFencer, hosts: Networks) -> None:
    """The fence is what the sites that are left say."""
    hosts.dark |= {place.host for place in city.everyone().hosts if place.site == "changle"}
    fences.fence("donghai")

    assert answers(fences, "donghai") == {True}
    assert not any("changle" in host for host in fences.read_fences()["donghai"])


def test_fence_that_no_host_took_is_refused(fences: HostFirewallFencer, hosts: Networks) -> None:
    """Nothing answers: nothing is shut out."""
    hosts.dark |= {place.host for place in city.everyone().hosts}
    with pytest.raises(OutsideFailed, match="no host"):
        fences.fence("donghai")
