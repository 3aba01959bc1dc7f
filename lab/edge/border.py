"""Creates the network namespaces of a site's edge router and operator workstation, and the edge router's links."""

import json
from ipaddress import IPv4Interface

from lab.addresses import LinkAddresses
from lab.commands import run_command
from lab.namespaces import ensure_namespace, run_in_namespace
from lab.site import LabSite

OPERATOR, SEAT, CONTROL = "op", "seat", "api"
"""Names of the edge router's interfaces to the lab machine, the operator workstation and the control plane.

Its WAN links are named w-* and its bridges br-*.
"""
UPLINK = "edge0"
"""The name that the control plane and the operator workstation each give their interface to the edge router."""
EDGE_SYSCTLS = (
    "net.ipv4.ip_forward=1",
    "net.ipv4.conf.all.rp_filter=0",
    "net.ipv4.conf.default.rp_filter=0",
    "net.ipv4.conf.all.send_redirects=0",
    "net.ipv4.conf.default.send_redirects=0",
    "net.ipv6.conf.all.disable_ipv6=1",
    "net.ipv6.conf.default.disable_ipv6=1",
    "net.bridge.bridge-nf-call-iptables=1",
    "net.bridge.bridge-nf-call-arptables=0",
    # Routing may be asymmetric, and a connection may move to this edge after another link is cut.
    "net.netfilter.nf_conntrack_tcp_be_liberal=1",
)


def ensure_site_edge(site: LabSite) -> None:
    """Create the namespaces and links of the site's edge router and operator workstation, where missing. Idempotent."""
    ensure_namespace(site.edge)
    ensure_namespace(site.seat)
    run_in_namespace(site.edge, "sysctl", "-qw", *EDGE_SYSCTLS)
    present = {row["ifname"] for row in json.loads(run_command("ip", "-n", site.edge, "-j", "link") or "[]")}
    control = LinkAddresses(site.edge_addresses.inside, site.edge_addresses.outside)
    ends = (
        (OPERATOR, site.operator_interface, "", site.operator_addresses),
        (SEAT, UPLINK, site.seat, site.seat_addresses),
        (CONTROL, UPLINK, site.namespace, control),
    )
    near_lines = []
    for near, far, namespace, line in ends:
        at = ("-n", namespace) if namespace else ()
        if near not in present:
            run_command("ip", *at, "link", "add", far, "type", "veth", "peer", "name", near, "netns", site.edge)
        default = f"route replace default via {line.inside.ip}\n" if namespace else ""
        run_command("ip", *at, "-batch", "-", stdin=_render_link_up(site, far, line.outside) + default)
        near_lines.append(_render_link_up(site, near, line.inside))
    to_api = f"route replace {site.address} via {control.outside.ip}\n"
    run_command("ip", "-n", site.edge, "-batch", "-", stdin="".join(near_lines) + to_api)


def _render_link_up(site: LabSite, device: str, address: IPv4Interface) -> str:
    return f"address replace {address} dev {device}\nlink set {device} alias {site.edge} up\n"
