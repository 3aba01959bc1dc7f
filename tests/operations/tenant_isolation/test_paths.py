"""Which paths an isolation check probes, and how it judges them. tests/lab/test_network_flows.py uses real servers."""

from dataclasses import replace
from ipaddress import IPv4Address, IPv4Network
from types import SimpleNamespace

import pytest
from openstack.network.v2.port import Port
from openstack.network.v2.security_group_rule import SecurityGroupRule

from commands.status.isolation import isolation_tables
from govcloud.text import Text
from operations.tenant_isolation.check import IsolationReport, PathResult
from operations.tenant_isolation.paths import MAX_PEERS, NetworkPath, find_undeclared_paths, list_closed_paths
from operations.tenant_isolation.servers import Admission, TenantServer, read_admissions

# openstacksdk warns about its own calls.
pytestmark = pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK50Warning")

DECLARED = frozenset(
    {Admission("tcp", (22, 22), IPv4Network("10.250.0.0/16")), Admission("tcp", (443, 443), IPv4Network("10.0.0.0/16"))}
)


def build_server(name, department, address, **more):
    return TenantServer(name, name, "main", department, "zone", name, IPv4Address(address), declared=DECLARED, **more)


TARGET, COLLEAGUE = build_server("target", "tax", "10.0.1.5"), build_server("colleague", "tax", "10.0.1.6")
STRANGER = build_server("stranger", "land", "10.0.2.5")
WEBSITE = build_server("website", "land", "10.0.2.6", floating_ip=IPv4Address("172.20.0.9"))


def find_leaks(*rules, is_secured=True):
    """Return the undeclared paths to TARGET if Neutron has these rules in its security group."""
    ports = [
        Port(id="port", device_id="target", security_groups=["own"] if is_secured else [], fixed_ips=[]),
        Port(id="other", device_id="stranger", security_groups=["land"], fixed_ips=[{"ip_address": "10.0.2.5"}]),
    ]
    network = SimpleNamespace(
        ports=lambda: ports,
        security_group_rules=lambda **_: [
            SecurityGroupRule(id="rule", security_group_id="own", **one) for one in rules
        ],
        get_address_group=lambda _: SimpleNamespace(addresses=["10.0.2.0/24", "2001:db8::/64"]),
    )
    actual = read_admissions("main", SimpleNamespace(network=network))
    paths = find_undeclared_paths([TARGET, COLLEAGUE, WEBSITE, STRANGER], actual)
    return [(path.source.name, path.protocol, *path.ports) for path in paths]


def build_rule(first, last, **more):
    return {"protocol": "tcp", "port_range_min": first, "port_range_max": last, **more}


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        (build_rule(443, 443, remote_ip_prefix="10.0.0.0/16"), []),
        (build_rule(443, 443, remote_ip_prefix="10.0.2.0/24"), []),
        (build_rule(80, 80, remote_ip_prefix="10.0.1.0/24"), []),
        (build_rule(80, 80, remote_ip_prefix="10.0.2.6/32"), []),
        ({"protocol": "icmp"}, []),
        (build_rule(443, 450, remote_ip_prefix="10.0.2.9/24"), [("stranger", "tcp", 444, 450)]),
        (build_rule(443, 443), [("website", "tcp", 443, 443)]),
        (build_rule(443, 443, protocol="17"), [("stranger", "udp", 443, 443)]),
        (build_rule(80, 80, remote_group_id="land"), [("stranger", "tcp", 80, 80)]),
        (build_rule(80, 80, remote_address_group_id="list"), [("stranger", "tcp", 80, 80)]),
    ],
)
def test_rule_is_reported_if_it_admits_another_department_to_more(rule, expected) -> None:
    """A server with a floating IP is matched by that address."""
    assert find_leaks(rule) == expected


def test_port_without_security_is_as_open_as_a_rule_for_everything() -> None:
    """Both protocols are reported."""
    assert find_leaks(is_secured=False) == find_leaks({})
    assert [protocol for _, protocol, *_ in find_leaks({})] == ["tcp", "udp"]


def test_closed_paths_leave_out_what_is_declared_and_grow_linearly() -> None:
    """Port 443 is open to the zone, so only SSH is probed. Every server is a target."""
    servers = [build_server(f"s{number}", f"d{number}", f"10.0.{number}.5") for number in range(100)]

    paths = list(list_closed_paths(servers))

    assert ({path.ports for path in paths}, len(paths)) == ({(22, 22)}, len(servers) * MAX_PEERS)
    assert {path.target for path in paths} == set(servers)
    assert list(list_closed_paths([TARGET, COLLEAGUE])) == []


@pytest.mark.parametrize(
    ("changes", "is_open", "exit_code"),
    [
        ({}, False, 0),
        ({}, True, 1),
        ({}, None, 5),
        ({"flow": "fees"}, True, 0),
        ({"flow": "fees"}, False, 1),
        ({"flow": "fees", "is_configured": False}, True, 1),
        ({"origin": "rule"}, False, 1),
        ({"origin": "rule"}, None, 1),
    ],
)
def test_exit_code_prefers_a_difference_to_an_unknown(changes, is_open, exit_code) -> None:
    """Each difference has a row in the second table."""
    path = replace(NetworkPath(STRANGER, TARGET, "tcp", (80, 80)), **changes)
    unchecked = {STRANGER.label: Text("off", "关机")} if is_open is None else {}

    report = IsolationReport("town", (PathResult(path, is_open),), unchecked)

    assert report.document()["exit_code"] == exit_code
    assert [len(table.rows) for table in isolation_tables(report)] == [1, exit_code == 1, len(unchecked)]
