"""The site's API and provider network links. Both end in the operator's namespace, never in the host's."""

from __future__ import annotations

from ipaddress import ip_network

from lab.commands import run
from lab.namespaces import ensure, exists
from lab.stock.place import API, EXTERNAL, GATEWAY, OPERATOR, OPERATOR_NETNS, SITE_NETNS


def lay() -> None:
    """Create both namespaces and their links, where missing."""
    ensure(SITE_NETNS)
    ensure(OPERATOR_NETNS)
    _link("api", "api0", f"{OPERATOR}/30")
    _link("ext", "ext0", f"{GATEWAY}/{ip_network(EXTERNAL).prefixlen}")
    run("ip", "-n", SITE_NETNS, "address", "replace", f"{API}/30", "dev", "api0")


def _link(operators: str, sites: str, address: str) -> None:
    """Connect the namespaces with a veth pair. The site's end of the provider network has no address."""
    if operators not in run("ip", "-n", OPERATOR_NETNS, "-brief", "link"):
        peer = ("peer", "name", sites, "netns", SITE_NETNS)
        run("ip", "-n", OPERATOR_NETNS, "link", "add", operators, "type", "veth", *peer)
    run("ip", "-n", OPERATOR_NETNS, "address", "replace", address, "dev", operators)
    run("ip", "-n", OPERATOR_NETNS, "link", "set", operators, "up")
    run("ip", "-n", SITE_NETNS, "link", "set", sites, "up")


def drop() -> None:
    """Remove the namespaces, and the links with them."""
    for name in (SITE_NETNS, OPERATOR_NETNS):
        if exists(name):
            run("ip", "netns", "delete", name)
