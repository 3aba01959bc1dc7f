"""Applies a network plan to a site's edge and router namespaces, changing only what differs."""

import json
import time
from collections.abc import Collection, Iterable, Mapping
from typing import Any

from govcloud.errors import OutsideFailed
from lab.commands import run_command
from lab.edge.plan import RouterInterfacePlan, RouterPlan, SiteNetworkPlan
from lab.edge.snapshot import TAP_PREFIX
from lab.namespaces import ensure_namespace, list_namespaces, run_in_namespace
from lab.wan import kernel
from lab.wan.kernel import KernelRoute

ROUTER_SYSCTLS = (
    "net.ipv4.ip_forward=1",
    "net.ipv4.conf.all.rp_filter=0",
    "net.ipv4.conf.default.rp_filter=0",
    "net.ipv4.conf.all.send_redirects=0",
    "net.ipv4.conf.default.send_redirects=0",
    "net.ipv6.conf.all.disable_ipv6=1",
    "net.netfilter.nf_conntrack_tcp_be_liberal=1",
)
IDLE_BRIDGE_GRACE_S = 30.0
Devices = Mapping[str, Mapping[str, Any]]


class NetworkConfigurator:
    """Configures one site's network. It caches the applied nftables scripts and skips unchanged ones."""

    def __init__(self, edge: str, mark: str) -> None:
        self._edge = edge
        self._mark = mark
        self._applied: dict[tuple[str, str], str] = {}
        self._idle_since: dict[str, float] = {}

    def list_taps(self) -> set[str]:
        """Return the names of the tap interfaces that connect booted servers to the site's edge router."""
        return {name for name in self._devices(self._edge) if name.startswith(TAP_PREFIX)}

    def apply(self, plan: SiteNetworkPlan, rules: str) -> None:
        """Apply the security group `rules` and then the network plan, so that no port is ever unfiltered."""
        self._apply_nft(self._edge, "groups", rules)
        self._sync_bridges(plan)
        for router in plan.routers:
            self._sync_router(router)
        for namespace in set(list_namespaces(f"{self._mark}r-")) - {router.namespace for router in plan.routers}:
            run_command("ip", "netns", "delete", namespace)
            self._applied.pop((namespace, "nat"), None)
        self._drop_bridges(plan)
        kernel.sync_routes(
            self._edge,
            kernel.SITE_PROTO,
            [KernelRoute(kernel.MAIN_TABLE, prefix, gateway=gateway) for prefix, gateway in plan.routes.items()],
            {entry._replace(device="") for entry in kernel.read_routes(self._edge, kernel.SITE_PROTO)},
        )

    def _devices(self, namespace: str) -> dict[str, dict[str, Any]]:
        rows = json.loads(run_command("ip", "-n", namespace, "-j", "-4", "address") or "[]")
        rows += json.loads(run_command("ip", "-n", namespace, "-j", "link") or "[]")
        found: dict[str, dict[str, Any]] = {}
        for row in rows:
            if row:
                found.setdefault(row["ifname"], {}).update(row)
        return found

    def _apply_nft(self, namespace: str, what: str, script: str) -> None:
        if self._applied.get((namespace, what)) != script:
            run_in_namespace(namespace, "nft", "-f", "-", stdin=script)
            self._applied[namespace, what] = script

    def _sync_bridges(self, plan: SiteNetworkPlan) -> None:
        devices = self._devices(self._edge)
        lines = []
        for bridge, addresses in plan.bridges.items():
            if bridge not in devices:
                self._add_bridge(bridge)
            if not _is_up(devices.get(bridge)):
                lines.append(f"link set {bridge} up")
            lines += _address_commands(bridge, addresses, devices)
        for tap, bridge in plan.taps.items():
            if tap in devices and (devices[tap].get("master") != bridge or not _is_up(devices[tap])):
                lines.append(f"link set {tap} master {bridge} up")
        _run_ip_batch(self._edge, lines)

    def _add_bridge(self, bridge: str) -> None:
        try:
            _run_ip_batch(self._edge, [f"link add {bridge} type bridge forward_delay 0"])
        except OutsideFailed:
            if bridge not in self._devices(self._edge):  # a booting host may have created it first
                raise

    def _drop_bridges(self, plan: SiteNetworkPlan) -> None:
        """Delete the bridges of Neutron networks that are no longer in the plan.

        A bridge without an address may have just been created, so it gets a grace period. A bridge with an address is
        deleted at once: if a new network reuses the address, traffic could be routed to the old bridge, which has no
        hosts.
        """
        devices, now = self._devices(self._edge), time.monotonic()
        held = {row.get("master") for row in devices.values()}
        idle = {name for name in devices if name.startswith("br-") and name not in plan.bridges and name not in held}
        self._idle_since = {name: self._idle_since.get(name, now) for name in idle}
        old = [
            name
            for name, since in self._idle_since.items()
            if devices[name].get("addr_info") or now - since > IDLE_BRIDGE_GRACE_S
        ]
        _run_ip_batch(self._edge, [f"link delete {name}" for name in old])

    def _sync_router(self, router: RouterPlan) -> None:
        if ensure_namespace(router.namespace):
            self._applied.pop((router.namespace, "nat"), None)
        if (router.namespace, "nat") not in self._applied:
            run_in_namespace(router.namespace, "sysctl", "-qw", *ROUTER_SYSCTLS)
        self._apply_nft(router.namespace, "nat", router.nat)
        self._attach_interfaces(router)
        devices = self._devices(router.namespace)
        lines = [line for interface in router.interfaces for line in _interface_commands(interface, devices)]
        wanted = {interface.device for interface in router.interfaces}
        lines += [f"link delete {name}" for name in devices if name[:3] in {"qg-", "qr-"} and name not in wanted]
        _run_ip_batch(router.namespace, lines)
        kernel.sync_routes(
            router.namespace,
            kernel.SITE_PROTO,
            [KernelRoute(kernel.MAIN_TABLE, prefix, gateway=hop) for prefix, hop in router.routes],
            {entry._replace(device="") for entry in kernel.read_routes(router.namespace, kernel.SITE_PROTO)},
        )

    def _attach_interfaces(self, router: RouterPlan) -> None:
        """Create the router's missing veth pairs and attach them to their bridges."""
        edge, devices = self._devices(self._edge), self._devices(router.namespace)
        for interface in router.interfaces:
            if interface.device not in devices:
                pair = (
                    f"{interface.peer} mtu {interface.mtu} type veth "
                    f"peer name {interface.device} mtu {interface.mtu} address {interface.mac}"
                )
                _run_ip_batch(self._edge, [f"link add {pair} netns {router.namespace}"])
            if edge.get(interface.peer, {}).get("master") != interface.bridge or interface.device not in devices:
                _run_ip_batch(self._edge, [f"link set {interface.peer} master {interface.bridge} up"])


def _is_up(row: Mapping[str, Any] | None) -> bool:
    return row is not None and "UP" in row.get("flags", ())


def _interface_commands(interface: RouterInterfacePlan, devices: Devices) -> list[str]:
    up = [] if _is_up(devices.get(interface.device)) else [f"link set {interface.device} up"]
    return [*up, *_address_commands(interface.device, interface.addresses, devices)]


def _address_commands(device: str, wanted: Collection[str], devices: Devices) -> list[str]:
    """Return the `ip` commands that give a device the `wanted` addresses.

    New addresses are added before old ones are removed, so that the device always has an address.
    """
    rows: Iterable[Mapping[str, Any]] = devices.get(device, {}).get("addr_info", ())
    have = {f"{row['local']}/{row['prefixlen']}" for row in rows if row["family"] == "inet"}
    added = [f"address add {address} dev {device}" for address in wanted if address not in have]
    return added + [f"address delete {address} dev {device}" for address in sorted(have - set(wanted))]


def _run_ip_batch(namespace: str, lines: Iterable[str]) -> None:
    text = "\n".join(lines)
    if text:
        run_command("ip", "-n", namespace, "-batch", "-", stdin=f"{text}\n")
