from pathlib import Path

import pytest

from stacks.recovery_points.description import describe_server
from tests.stacks.recovery_points.fake_site import FakeSite


@pytest.fixture
def site(tmp_path: Path) -> FakeSite:
    return FakeSite("east", tmp_path, tmp_path)


@pytest.mark.parametrize("addresses", [[], ["10.1.0.0/24", "fd00::/64", "10.2.0.1/32"]])
def test_rule_for_an_address_group_admits_only_its_addresses(site: FakeSite, addresses: list[str]) -> None:
    server = site.add_server(1)
    (group,) = site.rows["security_groups"].values()
    group["security_group_rules"][0]["remote_address_group_id"] = site.add("address_groups", addresses=addresses)["id"]

    (rules,) = describe_server(site, server).rules.values()

    assert [rule["remote_ip_prefix"] for rule in rules] == [one for one in addresses if ":" not in one]


def test_foreign_port_and_metadata_stay_out_of_the_description(site: FakeSite) -> None:
    server = site.add_server(1, metadata={"admin_pass": "hunter2"})
    (own,) = site.rows["ports"].values()
    site.add("ports", **own | {"id": "forged", "mac_address": "fa:16:3e:66:66:66"})

    described = describe_server(site, server)

    assert [port.id for port in described.ports] == [own["id"]]
    assert "hunter2" not in described.model_dump_json()
