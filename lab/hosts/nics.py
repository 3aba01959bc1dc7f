"""Manages a lab host's NICs: veth pairs with one end in the host and the other on a bridge of the edge router."""

from __future__ import annotations

import json
from collections.abc import Iterable

from govcloud.errors import OutsideFailed
from lab.commands import run_command
from lab.hosts.spec import NicSpec
from lab.namespaces import NETNS

DHCP_SERVER, UNUSED_MAC = "192.0.2.1/32", "fe:00:00:00:00:01"


def run_ip_batch(namespace: str, lines: Iterable[str]) -> None:
    """Run several `ip` commands in a namespace with a single `ip -batch` process."""
    text = "\n".join(lines)
    if text:
        run_command("ip", "-n", namespace, "-batch", "-", stdin=f"{text}\n")


def delete_namespace(name: str) -> None:
    """Delete the namespace and its NICs, if it exists."""
    if (NETNS / name).exists():
        # Unclosed connections keep a deleted namespace alive, and a new server on the same port needs the veth's name.
        run_ip_batch(name, [f"link delete {device}" for device in list_devices(name, "type", "veth")])
        run_command("ip", "netns", "delete", name)


def list_devices(namespace: str, *selector: str) -> set[str]:
    """Return the names of the network devices in the namespace, or of those that an `ip link` selector matches."""
    links = json.loads(run_command("ip", "-n", namespace, "-j", "link", "show", *selector) or "[]")
    return {link["ifname"] for link in links}


def plug_nics(host: str, edge: str, nics: Iterable[NicSpec], *, is_virtual: bool = False) -> None:
    """Create the NICs that the host lacks, and bring all of them up. A virtual machine sets its own addresses."""
    have, bridges = list_devices(host), list_devices(edge)
    for nic in nics:
        if nic.bridge not in bridges:
            _create_bridge(edge, nic.bridge)
            bridges.add(nic.bridge)
        if nic.device not in have:
            _create_veth_pair(host, edge, nic)
        if is_virtual:
            _connect_tap(host, nic.device, have)
            continue
        addresses = [f"address replace {address} dev {nic.device}" for address in nic.addresses]
        routes = [f"route replace {route} dev {nic.device}" for route in nic.routes]
        run_ip_batch(host, [*addresses, f"link set {nic.device} up", *routes])


def _connect_tap(host: str, device: str, have: set[str]) -> None:
    """Bridge a veth to the tap device of a virtual machine, which takes over the port's MAC address."""
    bridge, tap = f"br-{device}", f"tap-{device}"
    missing = [
        f"link add {bridge} type bridge forward_delay 0",
        f"address add {DHCP_SERVER} dev {bridge}",
        f"tuntap add {tap} mode tap",
        f"link set {tap} master {bridge}",
    ]
    lines = [] if tap in have else missing  # the bridge and the tap outlive a detached port, but the veth does not
    lines.append(f"link set {device} address {UNUSED_MAC} master {bridge}")
    run_ip_batch(host, [*lines, *(f"link set {one} up" for one in (bridge, device, tap))])


def set_nics_down(host: str) -> None:
    """Set the host's NICs down. Its namespace outlives its processes and would otherwise keep answering pings."""
    if (NETNS / host).exists():
        run_ip_batch(host, [f"link set {device} down" for device in list_devices(host) - {"lo"}])


def _create_bridge(edge: str, name: str) -> None:
    try:
        run_ip_batch(edge, [f"link add {name} type bridge forward_delay 0"])
    except OutsideFailed:
        if name not in list_devices(edge):  # otherwise another host on this network created it concurrently
            raise
    run_ip_batch(edge, [f"link set {name} up"])


def _create_veth_pair(host: str, edge: str, nic: NicSpec) -> None:
    run_command(
        *("ip", "link", "add", nic.device, "address", nic.mac, "mtu", str(nic.mtu), "netns", host),
        *("type", "veth", "peer", "name", nic.tap, "mtu", str(nic.mtu), "netns", edge),
    )
    run_ip_batch(edge, [f"link set {nic.tap} master {nic.bridge} up"])


def unplug_nic(host: str, nic: NicSpec) -> None:
    """Delete the NIC from the host, which also deletes its veth peer."""
    if nic.device in list_devices(host):
        run_ip_batch(host, [f"link delete {nic.device}"])
