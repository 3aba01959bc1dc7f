"""Building a host's spec from what Nova, Neutron and Cinder provide."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from lab.hosts.spec import AttachedVolume, MachineSpec, NicSpec, read_nic, read_spec, read_volumes

SUBNET = {
    "cidr": "10.64.0.64/26",
    "gateway": {"address": "10.64.0.65"},
    "dns": [{"address": "10.64.0.66"}],
    "ips": [{"address": "10.64.0.70", "type": "fixed"}, {"address": "172.20.0.9", "type": "floating"}],
    "routes": [{"cidr": "10.9.0.0/16", "gateway": {"address": "10.64.0.67"}}],
}
VIF: dict[str, Any] = {
    "id": "12345678-90ab-cdef-1234-567890abcdef",
    "address": "fa:16:3e:00:00:01",
    "network": {"id": "abcdefab-cdef-abcd-efab-cdefabcdefab", "subnets": [SUBNET], "meta": {"mtu": 1450}},
}
SPEC = MachineSpec(
    uuid="0a0b0c0d-1111-2222-3333-444444444444",
    name="db-1",
    base="/cache/base-1",
    memory_mb=512,
    key="ssh-ed25519 AAAA me",
    user_data=None,
    metadata={"tier": "high"},
    cards=(read_nic(0, VIF),),
    volumes=(AttachedVolume("7ab9cf2c-f3eb-46fc-b486-7a1c2750db80", "/dev/vdb", "/volumes/7ab9cf2c"),),
)


def test_nic_has_the_ports_addresses_and_routes() -> None:
    """The MAC, address, gateway, routes, nameservers and MTU come from Neutron."""
    assert read_nic(0, VIF) == NicSpec(
        port=VIF["id"],
        network=VIF["network"]["id"],
        device="eth0",
        mac="fa:16:3e:00:00:01",
        mtu=1450,
        addresses=("10.64.0.70/26",),
        routes=("default via 10.64.0.65", "10.9.0.0/16 via 10.64.0.67"),
        nameservers=("10.64.0.66",),
    )


def test_second_nic_has_no_default_route() -> None:
    """Two default routes would conflict, so only the first NIC gets one."""
    assert read_nic(1, VIF).device == "eth1"
    assert not any(route.startswith("default") for route in read_nic(1, VIF).routes)


def test_nic_without_gateway_or_mtu_uses_defaults() -> None:
    """An isolated network has no default route, and the MTU defaults to Ethernet's."""
    lonely = {**SUBNET, "gateway": None, "routes": []}
    card = read_nic(0, {**VIF, "network": {**VIF["network"], "subnets": [lonely], "meta": {}}})

    assert card.routes == ()
    assert card.mtu == 1500


def test_nic_device_names_fit_the_kernel_limit() -> None:
    """Interface names have at most 15 characters and use the usual OpenStack prefixes."""
    card = SPEC.cards[0]

    assert (card.tap, card.bridge) == ("tap12345678-90", "br-abcdefab-cd")
    assert max(len(card.tap), len(card.bridge)) <= 15


def test_read_spec_returns_what_was_dumped(tmp_path: Path) -> None:
    """The spec file is enough to boot a host again."""
    (tmp_path / "spec.json").write_text(SPEC.dump())

    assert read_spec(tmp_path / "spec.json") == SPEC
    assert read_spec(tmp_path / "spec.json") != replace(SPEC, memory_mb=1)


def test_host_address_is_that_of_the_first_nic() -> None:
    """A host without NICs has no address."""
    assert SPEC.address == "10.64.0.70"
    assert replace(SPEC, cards=()).address == ""


def test_read_volumes_skips_what_is_not_connected() -> None:
    """Nova lists devices that Cinder has not connected yet."""
    connected = {"mount_device": "/dev/vdb", "connection_info": {"data": {"device_path": "/volumes/a"}, "serial": "a"}}
    mappings = {"block_device_mapping": [connected, {"mount_device": "/dev/vdc", "connection_info": None}]}

    assert read_volumes(mappings) == (AttachedVolume("a", "/dev/vdb", "/volumes/a"),)
    assert read_volumes(None) == ()


def test_volume_serial_matches_a_real_vm() -> None:
    """As in production, the name is virtio and the first twenty characters of the volume ID."""
    assert SPEC.volumes[0].serial == "virtio-7ab9cf2c-f3eb-46fc-b"


def test_nic_has_dhcp_only_if_its_subnet_does() -> None:
    subnet = {**SUBNET, "gateway": None, "meta": {"enable_dhcp": True}}

    assert read_nic(0, {**VIF, "network": {**VIF["network"], "subnets": [subnet]}}).has_dhcp
    assert not read_nic(0, VIF).has_dhcp
