"""Withdraws this server's replica while its volume stalls or fails, provided that the others have a write quorum.

Swift's proxies at all sites wait for a stalled storage server in every write, but skip one that refuses connections.
"""

from __future__ import annotations

import http.client
import json
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path

from playbooks.host.object_store.settings import ALONE, Server, Settings, load_settings
from playbooks.host.stall import STALL_SECONDS, Probe, Stall, Volume, watch_probes

RUNTIME = Path("/run/govcloud-objects-watch")
LAST_WRITE = RUNTIME / "last-write"
"""The file whose modification time says when the volume last completed a test write."""
WRITABLE_SECONDS = STALL_SECONDS / 2
"""Shorter than a stall, so that servers that stall together do not count on each other."""
STATUS_SECONDS = 2.0
RENEWAL_SECONDS = 2.0
STORAGE_SERVERS = ("account", "container", "object", "rsync", "status")
WITHDRAWAL = """
table ip govcloud_objects_withdrawn
delete table ip govcloud_objects_withdrawn
table ip govcloud_objects_withdrawn {{
  set servers {{ type ipv4_addr; timeout 8s; elements = {{ {address} }}; }}
  chain output {{
    type filter hook output priority filter; policy accept;
    ip daddr @servers tcp dport {{ {ports} }} reject with tcp reset
  }}
}}
"""
"""Expires in the kernel unless it is renewed, so the replica returns even if this program has died."""


def is_volume_writable() -> bool:
    """Return whether this server's volume completed a test write just now. The other servers read it in /_status."""
    try:
        return abs(time.time() - LAST_WRITE.stat().st_mtime) < WRITABLE_SECONDS
    except FileNotFoundError:
        return False


def is_peer_writable(port: int, peer: Server) -> bool:
    try:
        with closing(http.client.HTTPConnection(peer.loopback, port, timeout=STATUS_SECONDS)) as connection:
            connection.request("GET", "/_status")
            return json.load(connection.getresponse()).get("writable") is True
    except (OSError, http.client.HTTPException, ValueError):
        return False


def have_others_quorum(settings: Settings) -> bool:
    """Return whether writes can be acknowledged without this replica. If not, it may still be needed for reads."""
    peers = [server for server in settings.servers if server.replica != settings.own.replica]
    with ThreadPoolExecutor(len(settings.servers)) as pool:
        answers = pool.map(partial(is_peer_writable, settings.ports["status"]), peers)
        failing = {peer.replica for peer, is_writable in zip(peers, answers, strict=True) if not is_writable}
    return len({peer.replica for peer in peers} - failing) >= settings.write_quorum


def withdraw_if_dispensable(settings: Settings) -> None:
    # The proxy of a site that an operator has told to write alone uses no other replica.
    if not ALONE.exists() and have_others_quorum(settings):
        ports = ", ".join(str(settings.ports[name]) for name in STORAGE_SERVERS)
        rules = WITHDRAWAL.format(address=settings.own.loopback, ports=ports)
        subprocess.run(["/usr/sbin/nft", "-f", "-"], input=rules, text=True, timeout=60, check=True)


def main() -> int:
    settings, volume, renew_at = load_settings(), Volume(Path(sys.argv[1])), 0.0

    def check_volume() -> None:
        volume.write_block()
        LAST_WRITE.touch()

    def react(stall: Stall | None) -> None:
        nonlocal renew_at
        if stall and time.monotonic() >= renew_at:
            withdraw_if_dispensable(settings)
            renew_at = time.monotonic() + RENEWAL_SECONDS

    watch_probes("object-store", [Probe("volume-stalled", check_volume, volume.count_completed_writes)], react)
    return 1


if __name__ == "__main__":
    sys.exit(main())
