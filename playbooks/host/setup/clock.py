"""Sets the clock of a new host from a time server, with its own SNTP client because chrony is not installed yet."""

from __future__ import annotations

import os
import socket
import struct
import time
from pathlib import Path

NTP_PORT = 123
NTP_EPOCH_OFFSET_S = 2_208_988_800
NTP_ERA_S = 1 << 32
PACKET = struct.Struct("!BB22x8sQQ")
"""The flags, the stratum, and the originate, receive and transmit timestamps of an NTP packet (RFC 4330)."""
VERSION_4_CLIENT, MODE_SERVER, LEAP_UNSYNCHRONISED = 0x23, 4, 3
ATTEMPTS, REPLY_TIMEOUT_S = 3, 2.0
CHRONY_SETTINGS = Path("/etc/chrony/conf.d/govcloud.conf")
CONTAINER_MARKER = Path("/run/systemd/container")
PROCESSES = Path("/proc")
STATEFUL_PROGRAMS = frozenset({"postgres", "etcd", "patroni"})


def find_obstacle() -> str:
    """Return why this host's clock must not be stepped; empty if it may be."""
    if CONTAINER_MARKER.exists():
        return "the host is a container, which shares the clock of its machine"
    if running := sorted(STATEFUL_PROGRAMS & list_program_names()):
        return f"the host runs {' and '.join(running)}"
    if CHRONY_SETTINGS.exists():
        return "the host is already configured, so services may depend on its clock"
    return ""


def list_program_names() -> set[str]:
    """Return the names of the running programs."""
    names = set()
    for file in PROCESSES.glob("[0-9]*/comm"):
        try:
            names.add(file.read_text(errors="replace").strip())
        except (FileNotFoundError, ProcessLookupError):
            continue  # the process has ended
    return names


def query_offset(server: str) -> float | None:
    """Return the seconds by which a time server is ahead of this host; None without a usable reply."""
    nonce = os.urandom(8)
    try:
        family, kind, _, _, address = socket.getaddrinfo(server, NTP_PORT, socket.AF_INET, socket.SOCK_DGRAM)[0]
        with socket.socket(family, kind) as connection:
            connection.settimeout(REPLY_TIMEOUT_S)
            connection.connect(address)
            sent_at = time.time()
            connection.send(bytes([VERSION_4_CLIENT]).ljust(PACKET.size - len(nonce), b"\0") + nonce)
            reply = connection.recv(512)
            received_at = time.time()
        flags, stratum, echoed, arrived, left = PACKET.unpack_from(reply)
    except (OSError, struct.error):
        return None
    if echoed != nonce or flags & 7 != MODE_SERVER or flags >> 6 == LEAP_UNSYNCHRONISED or not 1 <= stratum <= 15:
        return None
    return (_subtract(arrived, sent_at) + _subtract(left, received_at)) / 2


def _subtract(timestamp: int, unix_time: float) -> float:
    """Return an NTP timestamp minus a Unix time, in seconds. NTP's seconds start again from zero in 2036."""
    difference = timestamp / NTP_ERA_S - NTP_EPOCH_OFFSET_S - unix_time
    return (difference + NTP_ERA_S / 2) % NTP_ERA_S - NTP_ERA_S / 2


def synchronise_clock(servers: list[str]) -> dict[str, str]:
    """Step the clock to the first time server that answers. Return {server}, or {obstacle} if nothing was changed."""
    if obstacle := find_obstacle():
        return {"obstacle": obstacle}
    for server in servers * ATTEMPTS:
        if (offset := query_offset(server)) is not None:
            try:
                time.clock_settime(time.CLOCK_REALTIME, time.time() + offset)
            except PermissionError:
                return {"obstacle": "the host is not permitted to set its clock"}
            return {"server": server}
    silent = f"no time server answered ({', '.join(servers)})"
    return {"obstacle": f"{silent if servers else 'the host has no time server'}; see sites.*.time_servers"}
