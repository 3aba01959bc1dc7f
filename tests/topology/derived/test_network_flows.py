"""What network flows open, and what they leave closed."""

import random

import pytest

from stacks.shard_inputs import department_inputs
from tests.stacks import small
from tests.topology.application_town import build_town, read_findings, summarize
from topology.assess.limitations import list_external_systems
from topology.derived.network_flows import subtract_port_ranges

CLIENT = {"template": "closed", "tier": "standard"}
TOWN = {
    "/templates.closed": {"flavor": {"vcpus": 1, "ram_gb": 1, "disk_gb": 10}, "zone": "extranet"},
    "/departments.tax": {
        "quota": {"vcpus": 8, "ram_gb": 8, "disk_gb": 99},
        "applications": {"billing": CLIENT, "mail": CLIENT},
    },
    "/external_systems.province": {"networks": ["192.0.2.0/24", "198.51.100.7/32"]},
}


def declare_flow(source, target):
    return TOWN | {"/network_flows.one": {"source": source, "target": target, "ports": ["9000-9010"]}}


def list_admitted(changes, department):
    """Return the sources of the flow's rules by application, from the groups that its servers really have."""
    inputs = department_inputs(*small.planned(build_town(changes)), "east", department)
    found = {}
    for servers in inputs.sets:
        for rule in (rule for one in inputs.security_groups if one.name in servers.groups for rule in one.openings):
            if (rule.protocol, rule.port, rule.last_port) == ("tcp", 9000, 9010):
                found.setdefault(servers.name, set()).add(rule.prefix)
    return found


@pytest.mark.parametrize(("source", "target"), [("tax-billing", "health-notes"), ("health-notes", "tax-billing")])
def test_flow_from_an_application_admits_only_its_servers(source, target) -> None:
    """One end is managed, and the other is self-managed without a port or an ingress rule."""
    changes = declare_flow(source, target)
    planned = small.planned(build_town(changes))
    sets = (one for site in ("east", "west") for one in department_inputs(*planned, site, source.split("-")[0]).sets)
    servers = {f"{server.address}/32" for one in sets if one.name == source for server in one.servers}

    assert len(servers) == 2
    assert list_admitted(changes, target.split("-")[0]) == {target: servers}
    assert list_admitted(changes, source.split("-")[0]) == {}


def test_flow_between_departments_admits_subnets_to_every_application() -> None:
    """A rename of the source keeps the rules."""
    changes = declare_flow("tax", "health")
    addresses = small.planned(build_town(changes))[1]
    subnets = {str(addresses.subnet("extranet", site, "tax")) for site in ("east", "west", "far")}
    renamed = declare_flow("revenue", "health")
    renamed["/departments.revenue"] = renamed.pop("/departments.tax") | {"renamed_from": "tax"}

    assert list_admitted(changes, "health") == {"health-notes": subnets, "health-portal": subnets}
    assert list_admitted(renamed, "health") == list_admitted(changes, "health")


@pytest.mark.parametrize(
    ("source", "prefixes"),
    [("province", {"192.0.2.0/24", "198.51.100.7/32"}), ("203.0.113.0/28", {"203.0.113.0/28"}), ("0.0.0.0/0", {None})],
)
def test_flow_from_outside_admits_its_networks(source, prefixes) -> None:
    """The department's other application stays closed."""
    assert list_admitted(declare_flow(source, "tax-mail"), "tax") == {"tax-mail": prefixes}


def test_external_system_is_not_assessed_and_names_its_clients() -> None:
    """A flow to it is a dependency and opens nothing."""
    changes = declare_flow("tax-billing", "province")

    (phrase,) = list_external_systems(small.planned(build_town(changes))[0])

    assert all("province" in text and "tax-billing" in text and "tax-mail" not in text for text in phrase)
    assert list_admitted(changes, "tax") == {}


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        (declare_flow("192.0.2.1/24", "tax"), "T431 /network_flows.one.source"),
        (
            declare_flow("tax", "health") | {"/external_systems.tax": {"networks": ["192.0.2.0/24"]}},
            "T431 /network_flows.one.source",
        ),
        (declare_flow("192.0.2.0/24", "province"), "T432 /network_flows.one"),
        (declare_flow("tax", "cloud"), "T432 /network_flows.one.target"),
        (declare_flow("tax", "health") | {"/network_flows.one.ports": [65536]}, "T434 /network_flows.one.ports.0"),
    ],
)
def test_flow_that_cannot_be_opened_is_an_error(tmp_path, changes, expected) -> None:
    """Each mistake has one finding."""
    assert summarize(read_findings(tmp_path, changes)) == [expected]


def test_subtraction_of_port_ranges_agrees_with_sets() -> None:
    """The ranges are random, and may overlap or touch."""
    generator = random.Random(1)
    for _ in range(500):
        ports, *others = (tuple(sorted(generator.choices(range(1, 20), k=2))) for _ in range(generator.randint(1, 5)))
        expected = [port for port in range(ports[0], ports[1] + 1) if not any(a <= port <= b for a, b in others)]

        assert [port for a, b in subtract_port_ranges(ports, others) for port in range(a, b + 1)] == expected
