"""Loads cuts into real nftables and prints which connections still work, as JSON.

It runs as root of new user and network namespaces. Its first namespace is the host, and a second one is everyone else.
"""

import ctypes
import json
import os
import select
import socket
import subprocess
import sys
import time
from ipaddress import IPv4Network

from dr_drills.faults.rules import SessionAddresses, TrafficCut, render_cut, render_renewal

CLONE_NEWNET = 0x40000000
HOST, HOST6 = "10.1.0.5", "fd00::5"
PEERS = {"controller": "10.1.0.8", "same-site": "10.1.0.9", "other-site": "10.2.0.9", "dr-site": "10.3.0.9"}
PEERS6 = {"ipv6": "fd00::9"}
CUTS = {
    "all": TrafficCut("all"),
    "outside": TrafficCut("outside", (IPv4Network("10.1.0.0/16"),)),
    "networks": TrafficCut("networks", (IPv4Network("10.2.0.0/16"),)),
    "ssh": TrafficCut("ssh"),
}
LIBC = ctypes.CDLL(None, use_errno=True)
WAIT_S, SHORT_LEASE_S = 0.1, 0.6


def run(*argv: str, stdin: str) -> None:
    subprocess.run(argv, input=stdin, text=True, check=True, timeout=30)


class TwoNamespaces:
    def __init__(self) -> None:
        assert [name for _, name in socket.if_nameindex() if name.startswith(("e", "w"))] == []
        self.host = os.open("/proc/self/ns/net", os.O_RDONLY)
        assert LIBC.unshare(CLONE_NEWNET) == 0
        self.world = os.open("/proc/self/ns/net", os.O_RDONLY)
        addresses = "".join(f"address add {address}/8 dev world\n" for address in PEERS.values())
        link = f"link add world type veth peer name host netns /proc/{os.getpid()}/fd/{self.host}\n"
        ipv6 = f"address add {PEERS6['ipv6']}/64 dev world nodad\n"
        run("ip", "-batch", "-", stdin=f"{link}{addresses}{ipv6}link set world up\n")
        assert LIBC.setns(self.host, CLONE_NEWNET) == 0
        own = f"address add {HOST}/8 dev host\naddress add {HOST6}/64 dev host nodad\n"
        run("ip", "-batch", "-", stdin=f"{own}link set host up\nlink set lo up\n")
        self.servers = {
            port: socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True) for port in (22, 5432)
        }

    def connect(self, source: str, port: int) -> tuple[socket.socket, socket.socket]:
        """Return the peer's and the host's end of a new connection."""
        assert LIBC.setns(self.world, CLONE_NEWNET) == 0
        peer = socket.create_connection((HOST6 if ":" in source else HOST, port), 10.0, (source, 0))
        assert LIBC.setns(self.host, CLONE_NEWNET) == 0
        return peer, self.servers[port].accept()[0]

    def connect_all(self) -> dict[str, tuple[socket.socket, socket.socket]]:
        pairs = {name: self.connect(address, 5432) for name, address in (PEERS | PEERS6).items()}
        return pairs | {"other-ssh": self.connect(PEERS["controller"], 22)}


def list_working(pairs: dict[str, tuple[socket.socket, socket.socket]]) -> dict[str, list[str]]:
    """Return the connections that deliver a byte to the host, and those that deliver one from it."""
    for pair in pairs.values():
        for end in pair:
            end.send(b"x")
    time.sleep(WAIT_S)
    ready = select.select([end for pair in pairs.values() for end in pair], [], [], 0)[0]
    for end in ready:
        end.recv(100)
    return {
        way: sorted(name for name, pair in pairs.items() if pair[index] in ready)
        for index, way in enumerate(("out", "in"))
    }


def main() -> None:
    network, results = TwoNamespaces(), {}
    session = network.connect(PEERS["controller"], 22)
    addresses = SessionAddresses.parse(f"{PEERS['controller']} {session[0].getsockname()[1]} {HOST} 22")
    for name, cut in CUTS.items():
        run("nft", "flush", "ruleset", stdin="")
        pairs = network.connect_all() | {"session": session}
        run("nft", "-f", "-", stdin=render_cut("a", cut, addresses, 60.0))
        results[name] = list_working(pairs)
    run("nft", "flush", "ruleset", stdin="")
    renewed, expired = network.connect_all(), network.connect_all()
    run("nft", "-f", "-", stdin=render_cut("a", CUTS["all"], addresses, SHORT_LEASE_S))
    run("nft", "-f", "-", stdin=render_renewal("a", 60.0))
    time.sleep(SHORT_LEASE_S)
    results["renewed"] = list_working(renewed)
    run("nft", "-f", "-", stdin=render_renewal("a", WAIT_S))
    time.sleep(2 * WAIT_S)
    results["expired"] = list_working(expired)
    json.dump(results, sys.stdout)


if __name__ == "__main__":
    main()
