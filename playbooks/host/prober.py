"""The calls to a prober: a disposable, stock Debian server that checks the guests of a test boot.

Each of its test NICs is in a network namespace of its own. So a guest's subnet may overlap any other, the guests cannot
reach the prober's SSH server, and nothing that is meant for a copy can go to the original, which has the same address.
"""

from __future__ import annotations

import base64
import ctypes
import json
import os
import select
import socket
import ssl
import subprocess
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.calls import Call, Channel, Failed, PausingCall

CLONE_NEWNET, ETH_P_ALL = 0x40000000, 3
NIC_TIMEOUT_S, RETRY_S = 60.0, 1.0
MAX_RESPONSE_BYTES = 16 << 20
ECHO_REQUEST = bytes.fromhex("0800f7ff00000000")
NO_CONNECTION = "no-connection"


@dataclass(frozen=True)
class GuestAddress:
    """A guest's IPv4 and MAC address. `nic` is the MAC address of the prober's NIC in the same subnet."""

    address: str
    mac: str
    nic: str


@dataclass(frozen=True)
class JoinNetwork(Call[None]):
    """Moves a NIC that was just attached into its namespace, and gives it an `address` with a prefix length."""

    nic: str
    address: str
    is_recovery = True

    def run(self, _: Channel) -> None:
        _run_ip("netns", "add", self.nic)
        until = time.monotonic() + NIC_TIMEOUT_S
        while True:
            with suppress(StopIteration, Failed):  # the kernel has not found the NIC yet, or udev is renaming it
                name = next(
                    one["ifname"] for one in json.loads(_run_ip("-j", "link")) if one.get("address") == self.nic
                )
                _run_ip("link", "set", name, "netns", self.nic)
                break
            if time.monotonic() > until:
                raise Failed(f"the NIC {self.nic} has not appeared")
            time.sleep(RETRY_S)
        _enter_namespace(self.nic)
        _run_ip("address", "add", self.address, "dev", name)
        _run_ip("link", "set", name, "up")


@dataclass(frozen=True)
class AwaitGuest(PausingCall[None, str]):
    """Listens, and pauses until the guest is started. Returns how it shows that it is up, or "" after `seconds`."""

    addresses: Sequence[GuestAddress]
    port: int
    seconds: float
    is_recovery = True

    def run(self, channel: Channel) -> str:
        with ExitStack() as stack:
            listeners = {}
            for guest in self.addresses:
                _enter_namespace(guest.nic)
                listener = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ETH_P_ALL))
                listeners[stack.enter_context(listener)] = guest
            self.pause(channel, None)
            until, ask_at = time.monotonic() + self.seconds, 0.0
            while (now := time.monotonic()) < until:
                if now > ask_at:
                    ask_at = now + RETRY_S
                    for guest in self.addresses:
                        self._ask(guest)
                for listener in select.select(list(listeners), (), (), RETRY_S)[0]:
                    if answer := classify_frame(listener.recv(64), listeners[listener]):
                        return answer
        return ""

    def _ask(self, guest: GuestAddress) -> None:
        _enter_namespace(guest.nic)
        with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP) as ping:
            ping.sendto(ECHO_REQUEST, (guest.address, 0))
        with suppress(OSError):
            socket.create_connection((guest.address, self.port), RETRY_S / 2).close()


def classify_frame(frame: bytes, guest: GuestAddress) -> str:
    """Return `arp`, `ping` or `port` if an Ethernet frame shows that a guest has configured its address.

    An ARP reply shows nothing, because OVN and Open vSwitch answer for a port whose guest has never booted.
    """
    kind, address = frame[12:14].hex(), socket.inet_aton(guest.address)
    if frame[6:12].hex(":") != guest.mac.lower():
        return ""
    if kind == "0806" and frame[20:22].hex() == "0001" and frame[28:32] == address:
        return "arp"
    if kind == "0800" and frame[26:30] == address:
        return "ping" if frame[23] == socket.IPPROTO_ICMP else "port"
    return ""


@dataclass(frozen=True)
class Exchange(Call[str]):
    """Sends `request`, and returns in Base64 what the guest answers within `seconds`. Without one it only connects.

    With `tls_name` it uses TLS. No certificate is checked, because only the guest can answer on this network.
    """

    guest: GuestAddress
    port: int
    seconds: float
    request: bytes = b""
    tls_name: str = ""
    is_recovery = True

    def run(self, _: Channel | None = None, /) -> str:
        _enter_namespace(self.guest.nic)
        response, until = bytearray(), time.monotonic() + self.seconds
        try:
            with ExitStack() as stack:
                peer = stack.enter_context(socket.create_connection((self.guest.address, self.port), self.seconds))
                if self.tls_name:
                    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
                    peer = stack.enter_context(context.wrap_socket(peer, server_hostname=self.tls_name))
                peer.sendall(self.request)
                while self.request and len(response) < MAX_RESPONSE_BYTES:
                    peer.settimeout(max(0.001, until - time.monotonic()))
                    if not (part := peer.recv(1 << 16)):
                        break
                    response += part
        except OSError as error:
            if not response:  # otherwise the controller decides whether the response is complete
                raise Failed(error.strerror or "timed out", NO_CONNECTION) from None
        return base64.b64encode(response).decode()


def _run_ip(*words: str) -> str:
    done = subprocess.run(("ip", *words), capture_output=True, text=True, timeout=NIC_TIMEOUT_S, check=False)
    if done.returncode:
        raise Failed(f"ip {' '.join(words)}: {done.stderr}")
    return done.stdout


def _enter_namespace(nic: str) -> None:
    """Move this thread into a NIC's namespace. Sockets that are already open stay where they are."""
    with Path("/run/netns", nic).open("rb") as namespace:
        if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
