"""Reconciles a lab's links, packet filters and routes with its faults and announced prefixes. Idempotent."""

import json
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab.locks import file_lock
from lab.namespaces import namespace_exists, run_in_namespace
from lab.passwords import write_private
from lab.wan import kernel
from lab.wan.control import send_link_command, start_link
from lab.wan.faults import NetworkFault, add_faults, compute_link_state, dump_faults, parse_faults
from lab.wan.kernel import KernelRoute
from lab.wan.routes import ActiveLink, compute_routes
from lab.wan.wiring import WanSite, Wiring, wiring_file

LOCK_TIMEOUT_S = 30.0
MAX_PARALLEL = 4
CUT_TABLE = "govcloud_cut"
# Adding the table first lets the delete succeed whether or not it existed, in one transaction.
CLEAR_TABLE_SCRIPT = "add table {family} {table}\ndelete table {family} {table}\n"


def read_wiring(run: Path) -> Wiring:
    """Return the wiring (the sites and WAN links) of the lab with this runtime directory.

    Raises FileNotFoundError if the lab was never started.
    """
    return Wiring.parse(wiring_file(run).read_text())


def read_faults(run: Path) -> tuple[NetworkFault, ...]:
    """Return the lab's stored network faults: those that were injected and have not been healed."""
    path = run / "faults.json"
    return parse_faults(path.read_text()) if path.exists() else ()


def reconcile_wan(wiring: Wiring, *, start: bool = False, faults: Sequence[NetworkFault] | None = None) -> bool:
    """Make the lab's WAN links, filters and routes match the sites' announced prefixes and the network faults.

    If `faults` is None, the stored faults apply. With `start`, link processes that are down are started. Returns
    whether any link process was started.
    """
    with file_lock(wiring.run / "settle.lock", seconds=LOCK_TIMEOUT_S):
        known = read_faults(wiring.run)
        wanted = known if faults is None else tuple(faults)
        # A crash must not leave an unrecorded fault: record new faults first and remove healed ones last.
        _store_faults(wiring, add_faults(known, wanted))
        with ThreadPoolExecutor(MAX_PARALLEL) as pool:
            started = list(pool.map(lambda name: _reconcile_link(wiring, name, wanted, start=start), wiring.links))
        for node in wiring.nodes.values():
            _apply_cuts(node, wanted)
        _update_routes(wiring, wanted)
        _store_faults(wiring, wanted)
    return any(started)


def _store_faults(wiring: Wiring, faults: Sequence[NetworkFault]) -> None:
    if tuple(faults) != read_faults(wiring.run):
        write_private(wiring.run / "faults.json", dump_faults(faults))


def reroute(wiring: Wiring) -> None:
    """Update the routes after the announced prefixes have changed."""
    with file_lock(wiring.run / "settle.lock", seconds=LOCK_TIMEOUT_S):
        _update_routes(wiring, read_faults(wiring.run))


def _reconcile_link(wiring: Wiring, name: str, faults: Sequence[NetworkFault], *, start: bool) -> bool:
    link = wiring.links[name]
    state = compute_link_state(link, faults)
    if start and start_link(wiring, link, state):
        for end in link.ends:
            _enable_interface(wiring.nodes[end].edge, link.device, name)
        return True
    send_link_command(wiring.socket_path(name), state)
    return False


def _enable_interface(edge: str, device: str, name: str) -> None:
    """Bring up a link's interface and route its incoming packets through the transit table."""
    run_in_namespace(edge, "ip", "link", "set", device, "alias", name, "txqueuelen", "5000", "up")
    # Check first, so that starting an edge twice does not duplicate the rule.
    rules = json.loads(run_in_namespace(edge, "ip", "-j", "rule", "show") or "[]")
    if not any(rule.get("iif") == device for rule in rules):
        run_in_namespace(
            edge,
            "ip",
            "rule",
            "add",
            "iif",
            device,
            "lookup",
            str(kernel.TRANSIT_TABLE),
            "pref",
            str(kernel.TRANSIT_RULE_PRIORITY),
        )


def _apply_cuts(node: WanSite, faults: Sequence[NetworkFault]) -> None:
    """Block operator access to a site that a fault cuts off, and the tap interfaces of hosts that are cut off."""
    site_is_cut = any(fault.act == "cut" and fault.target == ("site", node.name, "") for fault in faults)
    taps = sorted({tap for fault in faults if fault.kind == "host" and fault.site == node.name for tap in fault.taps})
    if namespace_exists(node.control):
        run_in_namespace(
            node.control, "nft", "-f", "-", stdin=render_cut_rules("api0") if site_is_cut else _render_clear("inet")
        )
    if namespace_exists(node.edge):
        rules = (render_cut_rules("op") if site_is_cut else _render_clear("inet")) + render_tap_rules(taps)
        run_in_namespace(node.edge, "nft", "-f", "-", stdin=rules)


def _render_clear(family: str) -> str:
    return CLEAR_TABLE_SCRIPT.format(family=family, table=CUT_TABLE)


def render_cut_rules(device: str) -> str:
    """Return the nftables rules that drop all traffic through a device."""
    hooks = (("in", "input", "iifname"), ("out", "output", "oifname"), ("away", "forward", "oifname"))
    chains = [
        f'  chain {name} {{ type filter hook {hook} priority -300; policy accept; {word} "{device}" drop; }}'
        for name, hook, word in (*hooks, ("through", "forward", "iifname"))
    ]
    return _render_clear("inet") + "\n".join([f"table inet {CUT_TABLE} {{", *chains, "}\n"])


def render_tap_rules(taps: Sequence[str]) -> str:
    """Return the nftables rules that drop every frame on these interfaces. An empty list clears the rules."""
    if not taps:
        return _render_clear("bridge")
    named = "{ " + ", ".join(f'"{tap}"' for tap in taps) + " }"
    hooks = (("in", "input", "iifname"), ("out", "output", "oifname"), ("away", "forward", "oifname"))
    chains = [
        f"  chain {name} {{ type filter hook {hook} priority -300; policy accept; {word} {named} drop; }}"
        for name, hook, word in (*hooks, ("through", "forward", "iifname"))
    ]
    return _render_clear("bridge") + "\n".join([f"table bridge {CUT_TABLE} {{", *chains, "}\n"])


def read_announced_prefixes(wiring: Wiring, node: str) -> list[str]:
    """Return the prefixes that a site's network agent announces for its hosts."""
    path = wiring.announced_path(node)
    found: list[str] = json.loads(path.read_text()) if path.exists() else []
    return found


def choose_prefix_owners(path: Path, announced: Mapping[str, Sequence[str]]) -> dict[str, str]:
    """Return, for each prefix, the site that was the last to start announcing it. The file `path` keeps that order.

    This stands for the network team, which moves a subnet's route after a failover, and back after a failback.
    """
    current = [(prefix, site) for site, prefixes in announced.items() for prefix in prefixes]
    known = dict.fromkeys((prefix, site) for prefix, site in (json.loads(path.read_text()) if path.exists() else ()))
    present = set(current)
    ordered = [pair for pair in known | dict.fromkeys(current) if pair in present]
    write_private(path, json.dumps(ordered))
    return dict(ordered)


def _update_routes(wiring: Wiring, faults: Sequence[NetworkFault]) -> None:
    hosts = {name: read_announced_prefixes(wiring, name) for name in wiring.nodes}
    active_links = []
    for link in wiring.links.values():
        state = compute_link_state(link, faults)
        if not state.cut:
            active_links.append(ActiveLink(link.name, link.ends, state.latency_ms, link.transit))
    owners = choose_prefix_owners(wiring.run / "announcements.json", hosts)
    routes = compute_routes(
        active_links, {name: (*node.static_prefixes, *hosts[name]) for name, node in wiring.nodes.items()}, owners
    )
    for name, node in wiring.nodes.items():
        if namespace_exists(node.edge):
            tables = {"own": kernel.MAIN_TABLE, "transit": kernel.TRANSIT_TABLE}
            wanted = [
                KernelRoute(tables[r.table], r.prefix, wiring.links[r.link].device if r.link else "")
                for r in routes[name]
            ]
            kernel.sync_routes(node.edge, kernel.WAN_PROTO, wanted, kernel.read_routes(node.edge, kernel.WAN_PROTO))
    _route_operator(wiring, {name: [prefix for prefix in hosts[name] if owners[prefix] == name] for name in hosts})


def _route_operator(wiring: Wiring, hosts: dict[str, list[str]]) -> None:
    """Install the lab machine's routes to each site's hosts and operator workstation, via that site's edge router.

    Unannounced ranges are routed to the first site; otherwise they would leave through this machine's default gateway.
    """
    devices = {node.operator_link for node in wiring.nodes.values()}
    wanted = [
        KernelRoute(kernel.MAIN_TABLE, prefix, node.operator_link, node.gateway, node.source)
        for name, node in wiring.nodes.items()
        for prefix in (node.seat, *hosts[name])
    ]
    rest = next(iter(wiring.nodes.values()), None)
    if rest:
        zones = set(wiring.zones) - {entry.prefix for entry in wanted}
        wanted += [
            KernelRoute(kernel.MAIN_TABLE, zone, rest.operator_link, rest.gateway, rest.source)
            for zone in sorted(zones)
        ]
    present = {entry for entry in kernel.read_routes("", kernel.WAN_PROTO) if entry.device in devices}
    kernel.sync_routes("", kernel.WAN_PROTO, wanted, present)
