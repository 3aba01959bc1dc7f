"""Tests of building a server from a recovery point."""

from contextlib import suppress
from itertools import count
from pathlib import Path

import pytest

from govcloud.errors import GateRefused, OutsideFailed
from stacks.recovery_points.boot import ServerBuilder, choose_flavor, list_free_pools
from stacks.recovery_points.catalogue import Manifest
from tests.stacks.recovery_points.booting_site import BootingSite, describe_guest

# Its address is the first that Neutron would give to a DHCP port.
GUEST = describe_guest("1" * 36, "192.168.7.2")


def open_site(folder: Path) -> tuple[BootingSite, Manifest]:
    folder.mkdir(exist_ok=True)
    site = BootingSite("west", folder)
    return site, site.add_point("town", GUEST, b"root", b"data")


def build(site: BootingSite, manifest: Manifest) -> dict:
    builder = ServerBuilder(site, "mark", "copy")
    copies = builder.copy_networks([GUEST]) | builder.copy_groups([GUEST])
    builder.route_subnets(builder.ensure("router", "edge")["id"], [copies[subnet] for subnet in GUEST.subnets])
    ports, volumes = builder.copy_ports(GUEST, copies), builder.restore_volumes(manifest)
    return site.rows["servers"][builder.start_server(GUEST, "登记 (1)", volumes, ports)]


def test_server_gets_its_addresses_rules_and_new_disks(tmp_path: Path) -> None:
    site, manifest = open_site(tmp_path)
    warm = set(site.rows["volumes"])
    server = build(site, manifest)
    port = site.rows["ports"][server["networks"][0]["port"]]
    assert (port["mac_address"], port["fixed_ips"][0]["ip_address"]) == (GUEST.ports[0].mac, "192.168.7.2")
    groups = {group["name"]: group for group in site.rows["security_groups"].values()}
    rules = {
        (one["direction"], one["ethertype"], one["remote_group_id"])
        for one in groups["copy-web"]["security_group_rules"]
    }
    assert rules == {("ingress", "IPv4", groups["copy-clients"]["id"]), ("egress", "IPv4", None)}
    assert port["security_groups"] == [groups["copy-web"]["id"]]
    volumes = [disk["uuid"] for disk in server["block_device_mapping_v2"]]
    assert site.read_disks(server) == [b"root", b"data"]
    assert warm.isdisjoint(volumes)
    assert site.rows["volumes"][volumes[0]]["image"] == GUEST.boot_properties


def test_build_that_is_killed_at_any_request_resumes_without_duplicates(tmp_path: Path) -> None:
    def count_resources(site: BootingSite) -> dict[str, int]:
        return {name: len(ids) for name, ids in site.list_ids().items()}

    whole, manifest = open_site(tmp_path)
    build(whole, manifest)
    for limit in count():
        (site, manifest), requests, built = open_site(tmp_path / str(limit)), count(), None

        def kill(_method: str, _path: str, requests=requests, limit=limit) -> None:
            if next(requests) == limit:
                raise KeyboardInterrupt

        site.before = kill
        with suppress(KeyboardInterrupt):
            built = build(site, manifest)
        site.before = lambda *_: None
        assert site.read_disks(build(site, manifest)) == [b"root", b"data"]
        assert count_resources(site) == count_resources(whole), limit
        if built:
            break
    assert limit > 25


def test_server_that_nova_could_not_build_is_replaced(tmp_path: Path) -> None:
    site, manifest = open_site(tmp_path)
    site.server_status = "ERROR"
    with pytest.raises(OutsideFailed):
        build(site, manifest)
    site.server_status = "ACTIVE"
    assert [build(site, manifest)] == list(site.rows["servers"].values())


def test_flavor_is_the_namesake_or_the_smallest_plain_one_that_fits(tmp_path: Path) -> None:
    site = BootingSite("west", tmp_path)
    site.add_flavor("gpu", 4, extra_specs={"resources:VGPU": "1"})
    site.add_flavor("scratch", 4, **{"OS-FLV-EXT-DATA:ephemeral": 10})

    def choose(**fields) -> str:
        return choose_flavor(site, GUEST.model_copy(update=fields))["name"]

    assert [choose(), choose(flavor="large"), choose(flavor="small")] == ["medium", "large", "medium"]
    assert [choose(vcpus=3), choose(vcpus=3, flavor_properties={"resources:VGPU": "1"})] == ["large", "gpu"]
    with pytest.raises(GateRefused):
        choose(ram_mb=1 << 20)


def test_free_pools_leave_out_the_gateway_and_taken_addresses() -> None:
    pools = list_free_pools({"cidr": "10.0.0.0/29", "gateway_ip": "10.0.0.1"}, ["10.0.0.3", "10.9.9.9", "fd00::1"])
    assert pools == [{"start": "10.0.0.2", "end": "10.0.0.2"}, {"start": "10.0.0.4", "end": "10.0.0.6"}]
