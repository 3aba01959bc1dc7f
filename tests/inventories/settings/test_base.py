"""Site-specific settings apply only to the hosts of that site."""

from typing import Any

from jinja2 import Environment

from inventories.derive import derive_inventory
from tests.inventories import clouds
from tests.inventories.recorded import ROOT

CHRONY = ROOT / "playbooks" / "roles" / "base" / "templates" / "chrony.conf.j2"
SERVERS = ["ntp.example.org", "192.0.2.5"]


def variables(host: str, *, repositories: bool = True, **site: Any) -> dict[str, Any]:
    """Return a host's variables in a cloud whose site `east` has these extra keys."""
    data = clouds.topology() if repositories else clouds.topology(packages=clouds.service("repository", east=0))
    data["sites"]["east"] |= site
    return dict(derive_inventory(clouds.hosts(data)).variables[host])


def sources(host_vars: dict[str, Any]) -> list[str]:
    """Return the time sources in a host's chrony configuration."""
    context = {"ansible_managed": "", "base_time_servers": [], "base_floating_networks": [], **host_vars}
    text = Environment(trim_blocks=True, keep_trailing_newline=True).from_string(CHRONY.read_text()).render(context)
    return [line for line in text.splitlines() if line.startswith(("server", "peer"))]


def test_only_the_sites_repository_uses_its_time_servers() -> None:
    """The site's other hosts use that repository, and other sites' repositories peer with it."""
    assert sources(variables("packages-east-1", time_servers=SERVERS))[:2] == [
        "server ntp.example.org iburst",
        "server 192.0.2.5 iburst",
    ]
    assert sources(variables("quorum-east-1", time_servers=SERVERS))[0] == "server packages-east-1 iburst prefer"
    assert sources(variables("packages-west-1", time_servers=SERVERS))[0] == "peer packages-east-1 xleave"


def test_all_hosts_use_the_time_servers_of_a_site_without_a_repository() -> None:
    """The repositories of other sites are the fallback."""
    assert sources(variables("quorum-east-1", repositories=False, time_servers=SERVERS)) == [
        "server ntp.example.org iburst prefer",
        "server 192.0.2.5 iburst prefer",
        "server packages-west-1 iburst",
        "server packages-far-1 iburst",
    ]


def test_site_management_network_is_allowed_only_at_that_site() -> None:
    """It is allowed in addition to the cloud's management network."""
    host_vars = variables("quorum-east-1", access={"management": "203.0.113.0/24"})

    assert (host_vars["base_management"], host_vars["base_management_here"]) == ("10.250.0.0/16", ["203.0.113.0/24"])
    assert "base_management_here" not in variables("quorum-west-1", access={"management": "203.0.113.0/24"})


def test_party_named_like_a_system_account_gets_no_account() -> None:
    """The service of that name would otherwise gain the operators' sudo rights."""
    parties = {name: {} for name in ("postgres", "pdns", "govcloud-app", "ubuntu", "provider")}
    data = clouds.topology() | {"duties": {"operate": parties}}
    data["images"]["debian-12"]["user"] = "ubuntu"
    groups = derive_inventory(clouds.hosts(data)).variables["quorum-east-1"]["base_groups"]

    assert {group["name"]: group["parties"] for group in groups} == {"gov-operate": ["provider"], "gov-supervise": []}
