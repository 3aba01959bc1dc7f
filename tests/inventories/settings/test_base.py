"""What a site has of its own reaches its hosts, and no other site's."""

from __future__ import annotations

from typing import Any

from jinja2 import Environment

from inventories.derive import derive_inventory
from tests.inventories import clouds
from tests.inventories.recorded import ROOT

CHRONY = ROOT / "playbooks" / "roles" / "base" / "templates" / "chrony.conf.j2"
SERVERS = ["ntp.example.org", "192.0.2.5"]


def variables(host: str, *, repositories: bool = True, **site: Any) -> dict[str, Any]:
    """Return a host's variables in a cloud whose east has these keys."""
    data = clouds.topology() if repositories else clouds.topology(packages=clouds.service("repository", east=0))
    data["sites"]["east"] |= site
    return dict(derive_inventory(clouds.hosts(data)).variables[host])


def sources(own: dict[str, Any]) -> list[str]:
    """Return where chrony of a host takes the time from."""
    words = {"ansible_managed": "", "base_time_servers": [], **own}
    text = Environment(trim_blocks=True, keep_trailing_newline=True).from_string(CHRONY.read_text()).render(words)
    return [line for line in text.splitlines() if line.startswith(("server", "peer"))]


def test_time_servers_of_a_site_are_asked_by_its_repository() -> None:
    """The others ask that one, and other sites' repositories nobody outside."""
    assert sources(variables("packages-east-1", time_servers=SERVERS))[:2] == [
        "server ntp.example.org iburst",
        "server 192.0.2.5 iburst",
    ]
    assert sources(variables("quorum-east-1", time_servers=SERVERS))[0] == "server packages-east-1 iburst prefer"
    assert sources(variables("packages-west-1", time_servers=SERVERS))[0] == "peer packages-east-1 xleave"


def test_time_servers_of_a_site_without_a_repository_are_asked_by_all_its_hosts() -> None:
    """Other sites' repositories come after them."""
    assert sources(variables("quorum-east-1", repositories=False, time_servers=SERVERS)) == [
        "server ntp.example.org iburst prefer",
        "server 192.0.2.5 iburst prefer",
        "server packages-west-1 iburst",
        "server packages-far-1 iburst",
    ]


def test_management_of_a_site_is_let_in_by_its_hosts_beside_the_cloud_s() -> None:
    """Other sites' hosts do not know of it."""
    own = variables("quorum-east-1", access={"management": "203.0.113.0/24"})

    assert (own["base_management"], own["base_management_here"]) == ("10.250.0.0/16", ["203.0.113.0/24"])
    assert "base_management_here" not in variables("quorum-west-1", access={"management": "203.0.113.0/24"})


def test_party_that_is_called_like_a_service_gets_no_account() -> None:
    """It would lend the service its rights: who operates may use sudo."""
    parties = {name: {} for name in ("postgres", "pdns", "govcloud-app", "ubuntu", "provider")}
    data = clouds.topology() | {"duties": {"operate": parties}}
    data["images"]["debian-12"]["user"] = "ubuntu"
    groups = derive_inventory(clouds.hosts(data)).variables["quorum-east-1"]["base_groups"]

    assert {group["name"]: group["parties"] for group in groups} == {"gov-operate": ["provider"], "gov-supervise": []}
