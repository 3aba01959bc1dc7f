"""Runs the prober's calls in private namespaces, in which the prober and its guest have the same address."""

import base64
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from playbooks.controller.calls import CallFailed
from playbooks.host.prober import NO_CONNECTION, AwaitGuest, Exchange, GuestAddress, JoinNetwork
from tests.playbooks.host.local_calls import LocalHosts

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

GUEST = GuestAddress("192.168.7.9", "fa:16:3e:00:00:09", "fa:16:3e:00:00:02")
SET_UP = f"""
mkdir -p /run/netns; mount -t tmpfs none /run/netns
ip link set lo up; ip address add {GUEST.address}/24 dev lo
ip netns add guest
ip link add test address {GUEST.nic} type veth peer name eth0 address {GUEST.mac} netns guest
ip -n guest link set eth0 up; ip -n guest address add {GUEST.address}/24 dev eth0
echo ready; read end
"""
SERVE = """
import socket
with socket.create_server(("", 80)) as server:
    print(flush=True)
    peer = server.accept()[0]
    peer.sendall(peer.recv(99).upper())
"""


class Sandbox:
    def __init__(self, pid: int) -> None:
        self._enter = ["nsenter", f"--target={pid}", "--net", "--mount", "--root", f"--wd={Path.cwd()}"]
        self.in_guest = [*self._enter, "ip", "netns", "exec", "guest"]
        self.hosts = LocalHosts(lambda: [*self._enter, sys.executable])

    def run_in_guest(self, script: str) -> None:
        subprocess.run([*self.in_guest, "sh", "-ec", script], check=True, timeout=30)

    def watch(self, start: str, seconds: float) -> str:
        with self.hosts.start("prober", AwaitGuest([GUEST], 80, seconds)) as watching:
            watching.wait_for_pause()
            self.run_in_guest(start)
            return watching.resume()


@pytest.fixture
def sandbox() -> Iterator[Sandbox]:
    argv = ("unshare", "--net", "--mount", "sh", "-ec", SET_UP)
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline() == b"ready\n"
        made = Sandbox(holder.pid)
        made.hosts.call("prober", JoinNetwork(GUEST.nic, "192.168.7.2/24"))
        yield made


def test_request_reaches_the_guest_and_not_the_original(sandbox: Sandbox) -> None:
    with pytest.raises(CallFailed) as refused:
        sandbox.hosts.call("prober", Exchange(GUEST, 80, 5))
    assert refused.value.cause == NO_CONNECTION
    assert sandbox.watch("true", 20) in {"arp", "ping", "port"}
    with subprocess.Popen(
        [*sandbox.in_guest, "timeout", "30", sys.executable, "-c", SERVE], stdout=subprocess.PIPE
    ) as server:
        server.stdout.readline()
        assert base64.b64decode(sandbox.hosts.call("prober", Exchange(GUEST, 80, 5, b"hello"))) == b"HELLO"


def test_arp_replies_alone_do_not_show_that_a_guest_is_up(sandbox: Sandbox) -> None:
    """A guest that drops all IP packets answers like OVN for a dead one, until it sends an ARP request of its own."""
    firewall = "nft 'add table ip f; add chain ip f i { type filter hook input priority 0; policy drop; }'"
    assert sandbox.watch(firewall, 1.5) == ""
    assert sandbox.watch("bash -c 'echo > /dev/udp/192.168.7.1/9'", 20) == "arp"
