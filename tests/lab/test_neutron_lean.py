"""The lab's optimized Neutron returns the same data for a change as for a later read."""

from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from tests.lab import census
from tests.lab.conftest import TestCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.lab_internals]
Document = dict[str, Any]


class Site:
    """A site's Neutron as its administrator sees it; what it makes is deleted in the end, the last first."""

    def __init__(self, api: Any, ends: ExitStack) -> None:
        self._api, self._ends = api, ends

    def make(self, kind: str, **wanted: Any) -> Document:
        """Return what is told of a new object."""
        answer = self._api.post(f"/{kind}s", json={kind.replace("-", "_"): wanted})
        assert answer.status_code == 201, answer.text
        made: Document = answer.json()[kind.replace("-", "_")]
        self._ends.callback(self._api.delete, f"/{kind}s/{made['id']}")
        return made

    def refused(self, kind: str, **wanted: Any) -> str:
        """Return the type of the error that Neutron answers with."""
        answer = self._api.post(f"/{kind}s", json={kind: wanted})
        return str(answer.json().get("NeutronError", {}).get("type"))

    def read(self, kind: str, identity: str) -> Document:
        found: Document = self._api.get(f"/{kind}s/{identity}").json()[kind.replace("-", "_")]
        return found

    def attach(self, router: str, subnet: str) -> str:
        """Put a router into a subnet and return its port there."""
        path, where = f"/routers/{router}", {"subnet_id": subnet}
        answer = self._api.put(f"{path}/add_router_interface", json=where)
        assert answer.status_code == 200, answer.text
        self._ends.callback(self._api.put, f"{path}/remove_router_interface", json=where)
        return str(answer.json()["port_id"])

    def change(self, kind: str, identity: str, **wanted: Any) -> Document:
        answer = self._api.put(f"/{kind}s/{identity}", json={kind: wanted})
        assert answer.status_code == 200, answer.text
        changed: Document = answer.json()[kind]
        return changed


@pytest.fixture
def site(testcity: TestCity) -> Iterator[Site]:
    with census.connect(testcity.raised.sites[0].entry, testcity.clouds_yaml) as connection, ExitStack() as ends:
        yield Site(connection.network, ends)


def make_subnet(site: Site, cidr: str, **told: Any) -> tuple[Document, Document]:
    network = site.make("network", name="lean", **told)
    return network, site.make("subnet", network_id=network["id"], cidr=cidr, ip_version=4)


def lasting(document: Document) -> Document:
    """Return what does not change with others, and is told of every object at any time."""
    return {
        name: value for name, value in document.items() if name not in {"revision_number", "updated_at", "is_default"}
    }


def test_create_response_equals_a_later_read(site: Site) -> None:
    """This includes objects that are created with child objects."""
    network, subnet = make_subnet(site, "10.1.0.0/24")
    group = site.make("security-group", name="lean")
    pair = {"ip_address": "10.1.0.99"}
    plain = site.make("port", network_id=network["id"])
    rich = site.make(
        "port", network_id=network["id"], security_groups=[group["id"]], allowed_address_pairs=[pair], name="rich"
    )

    assert lasting(site.read("network", network["id"])) == lasting(network) | {"subnets": [subnet["id"]]}
    for kind, told in (("subnet", subnet), ("security-group", group), ("port", plain), ("port", rich)):
        assert lasting(site.read(kind, told["id"])) == lasting(told)
    assert len(group["security_group_rules"]) == 2
    assert [row["ip_address"] for row in rich["allowed_address_pairs"]] == [pair["ip_address"]]
    assert rich["security_groups"] == [group["id"]]
    assert plain["allowed_address_pairs"] == []


def test_router_response_includes_its_gateway(site: Site) -> None:
    """Each step of a call sees the writes of the previous one, and the gateway port has its owner."""
    edge, outside = make_subnet(site, "198.51.100.0/24", **{"router:external": True})
    _, inside = make_subnet(site, "10.2.0.0/24")
    router = site.make("router", name="lean", external_gateway_info={"network_id": edge["id"]})
    port = site.read("port", site.attach(router["id"], inside["id"]))

    [address] = router["external_gateway_info"]["external_fixed_ips"]
    assert address["subnet_id"] == outside["id"]
    assert site.read("router", router["id"])["external_gateway_info"] == router["external_gateway_info"]
    assert (port["device_id"], port["device_owner"]) == (router["id"], "network:router_interface")
    assert port["fixed_ips"] == [{"subnet_id": inside["id"], "ip_address": "10.2.0.1"}]
    assert site.change("router", router["id"], external_gateway_info={})["external_gateway_info"] is None
    assert site.read("router", router["id"])["external_gateway_info"] is None


def test_each_port_gets_a_unique_address(site: Site) -> None:
    """Every free address is allocated, and then creation fails."""
    network, _ = make_subnet(site, "10.3.0.0/29")
    given = {site.make("port", network_id=network["id"])["fixed_ips"][0]["ip_address"] for _ in range(5)}

    assert given == {f"10.3.0.{last}" for last in range(2, 7)}
    assert site.refused("port", network_id=network["id"]) == "IpAddressGenerationFailure"


def test_port_owner_can_be_changed(site: Site) -> None:
    """The write is skipped only when the owner stays the same."""
    network, _ = make_subnet(site, "10.4.0.0/24")
    port = site.make("port", network_id=network["id"], device_id="one", device_owner="lean:one")

    for owner in ("one", "other"):
        said = {"device_id": owner, "device_owner": f"lean:{owner}"}
        assert said.items() <= site.change("port", port["id"], **said).items()
        assert said.items() <= site.read("port", port["id"]).items()
