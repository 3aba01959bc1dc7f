"""Tests of external networks, which are either created or already provided by the site."""

from typing import Any

import pytest

from stacks.inputs import DepartmentInputs, FoundationInputs
from stacks.shards import Shard, count_resources
from tests.stacks import small
from tests.stacks.recorder import Recording, record

ID = "6a0c4a1e-0f9b-4f43-9a55-0f3d6c1f7a11"


def shards(**external: Any) -> dict[str, Shard]:
    """Return the small cloud's shards, with these external network settings at site east."""
    data = small.topology()
    if external:
        data["sites"]["east"]["external"] = {"edge": external}
    return {shard.stack: shard for shard in small.shards(data)}


def recorded(found: dict[str, Shard], name: str) -> Recording:
    return record(found[f"smallcity.east.{name}"].typed, found["smallcity.east.foundation"].typed)


def external_net(found: dict[str, Shard]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the inputs of the external network and its subnet."""
    recording = recorded(found, "foundation")
    inputs = [recording.of(f"networking/{kind}") for kind in ("network:Network", "subnet:Subnet")]
    network, subnet = (next(e.inputs for e in entries if e.name == "smallcity-edge") for entries in inputs)
    return network, subnet


@pytest.mark.parametrize(
    ("external", "segment"),
    [
        ({}, {"networkType": "vlan", "physicalNetwork": "public", "segmentationId": 1324}),
        ({"segment": 7}, {"networkType": "vlan", "physicalNetwork": "public", "segmentationId": 7}),
        ({"physical_network": "physnet1", "type": "flat"}, {"networkType": "flat", "physicalNetwork": "physnet1"}),
    ],
)
def test_edge_network_uses_the_segment_of_the_site(external: dict[str, Any], segment: dict[str, Any]) -> None:
    """The site sets the physical network, the type and the segment id."""
    network, subnet = external_net(shards(**external))

    assert network["segments"] == [segment]
    assert subnet["cidr"] == "172.20.224.0/19"


@pytest.mark.parametrize(
    ("external", "gateway", "pool"),
    [
        ({}, "198.51.100.1", ("198.51.100.10", "198.51.100.126")),
        ({"gateway": "198.51.100.126"}, "198.51.100.126", ("198.51.100.10", "198.51.100.125")),
        ({"gateway": "198.51.100.40"}, "198.51.100.40", ("198.51.100.41", "198.51.100.126")),
        ({"pool": ["198.51.100.60", "198.51.100.70"]}, "198.51.100.1", ("198.51.100.60", "198.51.100.70")),
    ],
)
def test_edge_subnet_uses_the_range_of_the_provider(
    external: dict[str, Any], gateway: str, pool: tuple[str, str]
) -> None:
    """A small range is accepted, and the pool excludes the gateway."""
    _, subnet = external_net(shards(cidr="198.51.100.0/25", **external))

    assert (subnet["cidr"], subnet["gatewayIp"]) == ("198.51.100.0/25", gateway)
    assert subnet["allocationPools"] == [{"start": pool[0], "end": pool[1]}]


@pytest.mark.parametrize(
    ("network", "asked", "pool"),
    [("provider net", {"name": "provider net"}, "provider net"), (ID, {"networkId": ID}, "the provider's")],
)
def test_provided_edge_is_looked_up_and_not_created(network: str, asked: dict[str, str], pool: str) -> None:
    """Routers and floating IPs use the provider's network, which no stack manages."""
    found = shards(network=network)
    foundation, data = recorded(found, "foundation"), recorded(found, "data")

    assert [args for token, args in foundation.looked_up if token == "getNetwork"] == [{**asked, "external": True}]
    assert [e.name for e in foundation.openstack() if "edge" in e.name] == []
    assert {r.inputs["externalNetworkId"] for r in data.of("networking/router:Router")} == {f"net {network}"}
    assert {a.inputs["pool"] for a in data.of("networking/floatingIp:FloatingIp")} == {pool}
    assert len(foundation.openstack()) == count_resources(found["smallcity.east.foundation"].typed)


def test_edge_setting_of_one_site_does_not_affect_others() -> None:
    """Only the inputs of east change."""
    before, after = shards(), shards(network="provider net")
    changed = {stack for stack, shard in after.items() if shard.digest != before[stack].digest}

    assert {stack.split(".")[1] for stack in changed} == {"east"}


def test_provided_edge_network_is_in_the_inputs() -> None:
    """Preflight checks read the required network from the inputs."""
    found = shards(network="provider net")
    foundation, roads = (found[f"smallcity.east.{name}"].typed for name in ("foundation", "roads"))

    assert isinstance(foundation, FoundationInputs)
    assert isinstance(roads, DepartmentInputs)
    assert (foundation.edges, [e.network for e in foundation.provided_edges]) == ((), ["provider net"])
    assert (roads.edge_zone, roads.edge_network) == ("edge", "provider net")
