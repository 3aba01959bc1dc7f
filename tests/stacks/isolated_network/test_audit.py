"""Tests of reading back whether a test network is closed."""

import pytest

from stacks.isolated_network.audit import list_isolation_defects
from tests.stacks.isolated_network.fake_site import FakeSite, build_spec, build_test


def find_port(site: FakeSite, suffix: str) -> dict:
    return next(port for port in site.rows["ports"].values() if port["name"].endswith(suffix))


def allow_egress(site: FakeSite, suffix: str, peer: str | None) -> None:
    group = find_port(site, suffix)["security_groups"][0]
    site.add("security_group_rules", security_group_id=group, direction="egress", remote_ip_prefix=peer)


DEFECTS = {
    "gateway": lambda site, _: next(iter(site.rows["subnets"].values())).update(gateway_ip="192.168.252.1"),
    "dhcp": lambda site, _: next(iter(site.rows["subnets"].values())).update(enable_dhcp=True),
    "router": lambda site, built: site.add("ports", network_id=built.network_id, device_id="router"),
    "no-port-security": lambda site, _: find_port(site, "db-1").update(port_security_enabled=False),
    "address-pair": lambda site, _: find_port(site, "routed").update(allowed_address_pairs=[{"ip_address": "0/0"}]),
    "second-network": lambda site, _: find_port(site, "db-1").update(network_id="routed"),
    "copy-egress": lambda site, _: allow_egress(site, "db-1", "10.0.0.0/8"),
    "ipv6-egress": lambda site, _: allow_egress(site, "db-1", "::/0"),
    "default-egress": lambda site, _: allow_egress(site, "db-1", None),
    "routed-egress": lambda site, _: allow_egress(site, "routed", "192.168.252.0/24"),
}


@pytest.mark.parametrize("defect", DEFECTS)
def test_each_way_out_of_the_network_is_found(defect: str) -> None:
    """The network as built has none."""
    site, spec = FakeSite(), build_spec()
    built = build_test(site, spec)
    assert list_isolation_defects(site, spec, built) == []
    DEFECTS[defect](site, built)
    assert len(list_isolation_defects(site, spec, built)) == 1
