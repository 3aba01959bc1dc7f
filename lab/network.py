"""Sets up a lab's network: control planes, edge routers, operator workstations, WAN links and their daemons."""

from __future__ import annotations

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
from lab.commands import run
from lab.edge.agent import Spec
from lab.edge.border import raise_border
from lab.namespaces import ensure
from lab.passwords import passwords_file, write_private
from lab.place import Place
from lab.processes import holder, kill
from lab.site import INSIDE, LabSite
from lab.wan.settle import settle
from lab.wan.wiring import Line, Node, Wiring, wiring_file
from topology.derived.links import link_names
from topology.model import Cloud


def machine_routes(mark: str) -> list[MachineRoute]:
    """Return the lab machine's routes, except default and broadcast routes and those of the lab itself."""
    own = set(_links(mark))
    rows: list[dict[str, Any]] = json.loads(run("ip", "-j", "-4", "route", "show", "table", "all") or "[]")
    wide = [r for r in rows if r.get("dev") not in own and r["dst"] != "default" and r.get("type") != "broadcast"]
    return [
        MachineRoute(IPv4Network(row["dst"], strict=False), row.get("dev", ""), near="gateway" not in row)
        for row in wide
    ]


def disconnect(mark: str) -> None:
    """Remove the lab's interfaces, and with them their routes, from the lab machine's own namespace.

    Deleting the lab's namespaces would remove them too, but asynchronously.
    """
    for name in _links(mark):
        with suppress(OutsideFailed):  # already removed since it was listed
            run("ip", "link", "delete", name)


def _links(mark: str) -> list[str]:
    links: list[dict[str, Any]] = json.loads(run("ip", "-j", "link", "show", "type", "veth") or "[]")
    return [link["ifname"] for link in links if link.get("ifalias", "").startswith(mark)]


def connect(site: LabSite) -> None:
    """Create the site's control-plane namespace and its veth link to the lab machine. Idempotent."""
    ensure(site.namespace)
    if not Path("/sys/class/net", site.link).exists():
        run("ip", "link", "add", site.link, "type", "veth", "peer", "name", INSIDE, "netns", site.namespace)
    seat = (
        f"link set {site.link} alias {site.namespace}\n"
        f"address replace {site.outside} dev {site.link}\n"
        f"link set {site.link} up\n"
    )
    run("ip", "-batch", "-", stdin=seat)
    within = f"link set lo up\naddress replace {site.inside} dev {INSIDE}\nlink set {INSIDE} up\n"
    run("ip", "-n", site.namespace, "-batch", "-", stdin=within)


def wire(cloud: Cloud, place: Place, sites: Sequence[LabSite]) -> Wiring:
    """Return the description of the sites and WAN links to set up for the cloud."""
    nodes = {
        site.name: Node(
            name=site.name,
            control=site.namespace,
            edge=site.edge,
            operator_link=site.operator_link,
            gateway=str(site.operator_line.inside.ip),
            source=str(site.operator_line.outside.ip),
            seat=str(site.seat_line.outside.network),
            api=site.address,
        )
        for site in sites
    }
    lines = {
        name: Line(name, link.between, link.latency_ms, link.bandwidth_mbps, link.carrier, link.transit)
        for name, link in link_names(cloud).items()
    }
    return Wiring(place.run, nodes, lines, tuple(str(net) for zone in cloud.zones for net in cloud.ranges_of(zone)))


def raise_network(cloud: Cloud, place: Place, sites: Sequence[LabSite]) -> bool:
    """Start the edge routers, operator workstations, WAN links and agents; return whether a process was started.

    Injected faults stay active. The agents wait for the sites' APIs, so those may start later.
    """
    with ThreadPoolExecutor(len(sites)) as pool:
        list(pool.map(raise_border, sites))
        wiring = wire(cloud, place, sites)
        write_private(wiring_file(place.run), wiring.text())
        _end_strange_lines(wiring)
        started = [settle(wiring, start=True), *pool.map(lambda site: _start_agent(place, site), sites)]
    return any(started)


def _end_strange_lines(wiring: Wiring) -> None:
    """Kill the daemons of links that are no longer in the topology, which removes their interfaces and routes."""
    locks = {lock for lock in (wiring.run / "links").glob("*.lock") if lock.stem not in wiring.lines}
    kill({pid for lock in locks if (pid := holder(lock))})


def _start_agent(place: Place, site: LabSite) -> bool:
    told = Spec(
        site=site.name,
        control=site.namespace,
        edge=site.edge,
        mark=f"{site.namespace}.",
        address=site.address,
        passwords=str(passwords_file(place.root)),
        run=str(place.run),
    )
    path, text, lock = site.run / "net.json", json.dumps(asdict(told)), site.run / "net.lock"
    if path.exists() and path.read_text() != text:
        kill({pid for pid in (holder(lock),) if pid})
    write_private(path, text)
    return daemons.start("lab.edge.agent", path, lock, site.log / "net.log")
