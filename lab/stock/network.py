"""The site's API and provider network links. Both end in the operator's namespace, never in the host's."""

from ipaddress import ip_network

from lab.commands import run_command
from lab.namespaces import ensure_namespace, namespace_exists
from lab.stock.layout import (
    API_ADDRESS,
    EXTERNAL_CIDR,
    GATEWAY,
    OPERATOR_ADDRESS,
    OPERATOR_NETNS,
    SECOND_API_ADDRESS,
    SITE_NETNS,
)


def create_network() -> None:
    """Create the network namespaces of the stock site and its operator, and the links between them, where missing."""
    ensure_namespace(SITE_NETNS)
    ensure_namespace(OPERATOR_NETNS)
    _create_veth("api", "api0", f"{OPERATOR_ADDRESS}/29")
    _create_veth("ext", "ext0", f"{GATEWAY}/{ip_network(EXTERNAL_CIDR).prefixlen}")
    for address in (API_ADDRESS, SECOND_API_ADDRESS):
        run_command("ip", "-n", SITE_NETNS, "address", "replace", f"{address}/29", "dev", "api0")


def _create_veth(operator_device: str, site_device: str, address: str) -> None:
    """Connect the namespaces with a veth pair. The site's end of the provider network has no address."""
    if operator_device not in run_command("ip", "-n", OPERATOR_NETNS, "-brief", "link"):
        peer = ("peer", "name", site_device, "netns", SITE_NETNS)
        run_command("ip", "-n", OPERATOR_NETNS, "link", "add", operator_device, "type", "veth", *peer)
    run_command("ip", "-n", OPERATOR_NETNS, "address", "replace", address, "dev", operator_device)
    run_command("ip", "-n", OPERATOR_NETNS, "link", "set", operator_device, "up")
    run_command("ip", "-n", SITE_NETNS, "link", "set", site_device, "up")


def remove_network() -> None:
    """Remove the network namespaces of the stock site and its operator, which also removes their links."""
    for name in (SITE_NETNS, OPERATOR_NETNS):
        if namespace_exists(name):
            run_command("ip", "netns", "delete", name)
