"""The network namespace that an application's containers share.

Its loopback has their own ports and the local proxies, but none of the host's listeners or abstract sockets. The host
reaches only the application's port in it, and other machines reach nothing. Outgoing connections are masqueraded.
"""

from __future__ import annotations

from ipaddress import ip_address
from pathlib import Path

from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.settings import CONTAINER_ADDRESS, LOOPBACK, Need, Settings

NAMESPACE, LINK, TABLE = "govcloud-containers", "govcloud0", "inet govcloud_containers"
NAMESPACE_FILE = Path("/run/netns") / NAMESPACE
GATEWAY = str(ip_address(CONTAINER_ADDRESS) - 1)
FORWARDING = Path("/proc/sys/net/ipv4/ip_forward")
HOST_RULES = f"""\
table {TABLE}
delete table {TABLE}
table {TABLE} {{{{
  chain input {{{{ type filter hook input priority filter; policy accept;
    iifname != {LINK} accept
    ct state established,related accept
    tcp dport {{https_port}} accept
    reject with tcp reset
    reject
  }}}}
  chain forward {{{{ type filter hook forward priority filter; policy drop;
    tcp flags syn tcp option maxseg size set rt mtu
    ct state established,related accept
    # The metadata service has the server's user data.
    iifname {LINK} ip daddr != 169.254.0.0/16 accept
    iifname {LINK} reject
  }}}}
  chain outgoing {{{{ type nat hook postrouting priority srcnat; policy accept;
    ip saddr {CONTAINER_ADDRESS} masquerade
  }}}}
}}}}
"""
# As for any other program, requests come from 127.0.0.1, whose forwarding headers most frameworks trust.
INNER_RULES = f"""\
flush ruleset
table inet govcloud {{{{
  chain to_loopback {{{{ type nat hook prerouting priority dstnat; policy accept;
    iifname eth0 tcp dport {{port}} dnat ip to {LOOPBACK}
  }}}}
  chain from_loopback {{{{ type nat hook input priority 100; policy accept;
    iifname eth0 tcp dport {{port}} snat ip to {LOOPBACK}
  }}}}
  chain input {{{{ type filter hook input priority filter; policy accept;
    iifname eth0 ct state new ct status ! dnat reject
  }}}}
}}}}
"""
INNER_SETTINGS = ("net.ipv4.ip_unprivileged_port_start=0", "net.ipv4.conf.eth0.route_localnet=1")


def list_need_addresses(settings: Settings) -> list[tuple[Need, str]]:
    """Return each need that has an `address` with its IP address. Needs with the same host name share one."""
    needs = [need for need in settings.needs if need.address]
    hosts = [need.address.partition(":")[0].lower() for need in needs]
    return [(need, f"127.0.2.{hosts.index(host) + 1}") for need, host in zip(needs, hosts, strict=True)]


def create_network(settings: Settings) -> None:
    """Create the namespace, or update its rules. It is never replaced, because HAProxy listens in it."""
    run_tool("nft", "-f", "-", stdin=HOST_RULES.format(https_port=settings.instance.https_port))
    if not NAMESPACE_FILE.exists():
        run_tool("ip", "netns", "add", NAMESPACE)
    if not Path("/sys/class/net", LINK).exists():
        run_tool("ip", "link", "add", LINK, "type", "veth", "peer", "name", "eth0", "netns", NAMESPACE)
    inside = ("nsenter", f"--net={NAMESPACE_FILE}")
    run_tool(*inside, "nft", "-f", "-", stdin=INNER_RULES.format(port=settings.instance.port or 0))
    run_tool("ip", "-batch", "-", stdin=f"address replace {GATEWAY}/30 dev {LINK}\nlink set {LINK} up\n")
    commands = ("link set lo up", f"address replace {CONTAINER_ADDRESS}/30 dev eth0", "link set eth0 up")
    run_tool(*inside, "ip", "-batch", "-", stdin="\n".join((*commands, f"route replace default via {GATEWAY}\n")))
    for name, _, value in (setting.partition("=") for setting in INNER_SETTINGS):
        run_tool(*inside, "tee", f"/proc/sys/{name.replace('.', '/')}", stdin=value)
    FORWARDING.write_text("1")


def remove_network() -> None:
    if NAMESPACE_FILE.exists():
        FORWARDING.write_text("0")
        run_tool("ip", "link", "delete", LINK, check=False)
        run_tool("nft", f"delete table {TABLE}", check=False)
        run_tool("ip", "netns", "delete", NAMESPACE)


def list_name_servers() -> list[str]:
    """Return the host's name servers that containers can reach. Without any, Podman would use public ones."""
    for path in map(Path, ("/etc/resolv.conf", "/run/systemd/resolve/resolv.conf")):
        lines = (line.split() for line in path.read_text(errors="replace").splitlines()) if path.exists() else ()
        servers = [words[1] for words in lines if words[:1] == ["nameserver"] and len(words) > 1]
        if reachable := [one for one in servers if ":" not in one and not one.startswith(("127.", "169.254."))]:
            return reachable
    return [LOOPBACK]
