"""Pings hosts to detect failures, and resets the local Patroni's connections to unreachable hosts."""

from __future__ import annotations

import contextlib
import os
import socket
import struct
import subprocess
from collections.abc import Collection, Iterable

ECHO_REQUEST, ECHO_REPLY = 8, 0
ECHO = struct.Struct("!BBH4sQ")
"""The layout of an ICMP echo packet: type, code, checksum, a random token (as id and sequence) and the round number."""
PATRONI_PEER_PORTS = (2379, 8008)
REJECT_SECONDS = 20
"""The lifetime of the nftables rules that reset connections to an unreachable host.

They expire in case the agent dies. They only speed up a failover, and by then Patroni's own requests have timed out.
"""
RULES = """\
table inet govcloud_failover {{
  set unreachable {{ type ipv4_addr; flags timeout; }}
  chain output {{ type filter hook output priority filter; policy accept; }}
}}
flush chain inet govcloud_failover output
flush set inet govcloud_failover unreachable
add rule inet govcloud_failover output ip daddr @unreachable tcp dport {{ {ports} }} reject with tcp reset
"""


class Pinger:
    """Pings addresses in rounds and counts the consecutive rounds that each one has left unanswered.

    The peer's kernel answers, so a host that is merely overloaded stays reachable. Rounds are counted instead of
    seconds, so a pause of this process or a step of its clock makes no host look unreachable.
    """

    def __init__(self, addresses: Iterable[str]) -> None:
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.IPPROTO_ICMP)
        self._token = os.urandom(4)
        self._round = 0
        self._answered = dict.fromkeys(addresses, 0)

    def run_round(self) -> dict[str, int]:
        """Collect the replies so far, send the next pings, and return the number of missed rounds by address."""
        with contextlib.suppress(BlockingIOError):
            while True:
                self._accept_reply(*self._socket.recvfrom(256))
        missed = {address: self._round - answered for address, answered in self._answered.items()}
        self._round += 1
        request = _build_request(self._token, self._round)
        for address in self._answered:
            with contextlib.suppress(OSError):  # No route, or a local fence: the round counts as missed.
                self._socket.sendto(request, (address, 0))
        return missed

    def close(self) -> None:
        self._socket.close()

    def _accept_reply(self, packet: bytes, sender: tuple[str, int]) -> None:
        message = packet[(packet[0] & 0x0F) * 4 :]
        if sender[0] in self._answered and len(message) == ECHO.size:
            kind, _, _, token, answered = ECHO.unpack(message)
            if kind == ECHO_REPLY and token == self._token:
                self._answered[sender[0]] = max(self._answered[sender[0]], answered)


def _build_request(token: bytes, number: int) -> bytes:
    total = sum(struct.unpack("!8H", ECHO.pack(ECHO_REQUEST, 0, 0, token, number)))
    return ECHO.pack(ECHO_REQUEST, 0, 0xFFFF - total % 0xFFFF, token, number)


def reject_connections(addresses: Collection[str]) -> None:
    """Reject and reset this host's etcd and Patroni API connections to `addresses`, replacing any earlier list.

    Patroni watches the lease through one etcd member. If that member is lost with the primary, the standby would not
    notice the handover until its next request timed out. Replication and client connections are not touched.

    Raises OSError or subprocess.SubprocessError.
    """
    rules = RULES.format(ports=", ".join(map(str, PATRONI_PEER_PORTS)))
    for address in addresses:
        rules += f"add element inet govcloud_failover unreachable {{ {address} timeout {REJECT_SECONDS}s }}\n"
    subprocess.run(["nft", "-f", "-"], input=rules, text=True, capture_output=True, timeout=3, check=True)
    if addresses:
        peers = " or ".join(f"dst {address}:{port}" for address in addresses for port in PATRONI_PEER_PORTS)
        subprocess.run(["ss", "-HKtn", f"( {peers} )"], capture_output=True, timeout=3, check=True)
