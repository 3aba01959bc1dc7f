"""Sets up a lab's network: control planes, edge routers, operator workstations, WAN links and their daemons."""

import json
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import asdict
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from govcloud.errors import OutsideFailed
from lab import daemons
from lab.addresses import MachineRoute
from lab.commands import run_command
from lab.edge.agent import NetworkAgentSpec
from lab.edge.border import ensure_site_edge
from lab.layout import LabLayout
from lab.namespaces import ensure_namespace
from lab.passwords import passwords_file, write_private
from lab.processes import kill_processes, lock_holder
from lab.site import API_INTERFACE, LabSite
from lab.wan.reconcile import reconcile_wan
from lab.wan.wiring import WanLink, WanSite, Wiring, wiring_file
from topology.derived.links import link_names
from topology.model import Cloud


def read_machine_routes(name_prefix: str) -> list[MachineRoute]:
    """Return the lab machine's routes, except default and broadcast routes and those of the lab itself."""
    own = set(_lab_interfaces(name_prefix))
    rows: list[dict[str, Any]] = json.loads(run_command("ip", "-j", "-4", "route", "show", "table", "all") or "[]")
    wide = [r for r in rows if r.get("dev") not in own and r["dst"] != "default" and r.get("type") != "broadcast"]
    return [
        MachineRoute(IPv4Network(row["dst"], strict=False), row.get("dev", ""), is_direct="gateway" not in row)
        for row in wide
    ]


def remove_lab_interfaces(name_prefix: str) -> None:
    """Remove the lab's interfaces, and with them their routes, from the lab machine's own namespace.

    Deleting the lab's namespaces would remove them too, but asynchronously.
    """
    for name in _lab_interfaces(name_prefix):
        with suppress(OutsideFailed):  # already removed since it was listed
            run_command("ip", "link", "delete", name)


def _lab_interfaces(name_prefix: str) -> list[str]:
    links: list[dict[str, Any]] = json.loads(run_command("ip", "-j", "link", "show", "type", "veth") or "[]")
    return [link["ifname"] for link in links if link.get("ifalias", "").startswith(name_prefix)]


def connect_control_plane(site: LabSite) -> None:
    """Create the site's control-plane namespace and its veth link to the lab machine. Idempotent."""
    ensure_namespace(site.namespace)
    if not Path("/sys/class/net", site.api_interface).exists():
        run_command(
            "ip",
            "link",
            "add",
            site.api_interface,
            "type",
            "veth",
            "peer",
            "name",
            API_INTERFACE,
            "netns",
            site.namespace,
        )
    seat = (
        f"link set {site.api_interface} alias {site.namespace}\n"
        f"address replace {site.outside} dev {site.api_interface}\n"
        f"link set {site.api_interface} up\n"
    )
    run_command("ip", "-batch", "-", stdin=seat)
    within = f"link set lo up\naddress replace {site.inside} dev {API_INTERFACE}\nlink set {API_INTERFACE} up\n"
    run_command("ip", "-n", site.namespace, "-batch", "-", stdin=within)


def build_wiring(cloud: Cloud, layout: LabLayout, sites: Sequence[LabSite]) -> Wiring:
    """Return the description of the sites and WAN links to set up for the cloud."""
    nodes = {
        site.name: WanSite(
            name=site.name,
            control=site.namespace,
            edge=site.edge,
            operator_link=site.operator_interface,
            gateway=str(site.operator_addresses.inside.ip),
            source=str(site.operator_addresses.outside.ip),
            seat=str(site.seat_addresses.outside.network),
            api=site.address,
        )
        for site in sites
    }
    lines = {
        name: WanLink(name, link.between, link.latency_ms, link.bandwidth_mbps, link.carrier, link.transit)
        for name, link in link_names(cloud).items()
    }
    return Wiring(layout.run, nodes, lines, tuple(str(net) for zone in cloud.zones for net in cloud.ranges_of(zone)))


def start_network(cloud: Cloud, layout: LabLayout, sites: Sequence[LabSite]) -> bool:
    """Start the edge routers, operator workstations, WAN links and network agents; return whether any was started.

    Injected faults stay active. The agents wait for the sites' APIs, so those may start later.
    """
    with ThreadPoolExecutor(len(sites)) as pool:
        list(pool.map(ensure_site_edge, sites))
        wiring = build_wiring(cloud, layout, sites)
        write_private(wiring_file(layout.run), wiring.to_json())
        _stop_obsolete_links(wiring)
        started = [reconcile_wan(wiring, start=True), *pool.map(lambda site: _start_agent(layout, site), sites)]
    return any(started)


def _stop_obsolete_links(wiring: Wiring) -> None:
    """Kill the daemons of links that are no longer in the topology, which removes their interfaces and routes."""
    locks = {lock for lock in (wiring.run / "links").glob("*.lock") if lock.stem not in wiring.links}
    kill_processes({pid for lock in locks if (pid := lock_holder(lock))})


def _start_agent(layout: LabLayout, site: LabSite) -> bool:
    spec = NetworkAgentSpec(
        site=site.name,
        control=site.namespace,
        edge=site.edge,
        mark=f"{site.namespace}.",
        address=site.address,
        passwords=str(passwords_file(layout.root)),
        run=str(layout.run),
    )
    path, text, lock = site.run / "net.json", json.dumps(asdict(spec)), site.run / "net.lock"
    if path.exists() and path.read_text() != text:
        kill_processes({pid for pid in (lock_holder(lock),) if pid})
    write_private(path, text)
    return daemons.start_daemon("lab.edge.agent", path, lock, site.log / "net.log")
