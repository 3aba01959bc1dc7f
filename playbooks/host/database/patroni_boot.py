"""Starts Patroni. After a boot, it first makes sure that no other cluster took over while this host was off.

A former primary that started beside the new one would acknowledge writes that are lost later (split-brain).
A site that took over is no exception: while it was off, the others may have returned and taken over from it.

A site that took over alone fences the others. If the DR site was off too, this host therefore waits until its peers
answer pings. A cluster without a DR standby that shares its etcd waits until its peers or all etcd members answer.
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from playbooks.host.database.patroni_rest import READ_TIMEOUT_S, fetch_json
from playbooks.host.etcd import query_member
from playbooks.host.etcd_api import build_range, parse_range
from playbooks.host.paths import DATA
from playbooks.host.tls import create_tls_context

REST_PORT = 8008
STARTED_MARKER = Path("/run/patroni/started")
"""If this file exists, Patroni starts without checking whether another cluster took over.

A reboot removes the file. An operator who knows that there was no takeover may create it.
"""
TAKEOVER_UNKNOWN = (
    f"cannot rule out a takeover, because some hosts do not answer. If there was none, run: touch {STARTED_MARKER}"
)
PAUSE_SECONDS = 2.0
RUNNING = ("running", "streaming")


@dataclass(frozen=True)
class ClusterAddresses:
    """A Patroni cluster: the addresses of its other nodes, its etcd members, and the nodes of its standby clusters."""

    scope: str
    peers: list[str]
    store: list[str]
    others: list[str]


def find_start_blocker(cluster: ClusterAddresses) -> str:
    """Return why starting Patroni on this host could cause a split-brain, or "" if starting is safe."""
    if any(query_patroni(peer, "patroni").get("state") in RUNNING for peer in cluster.peers):
        return ""
    member = next(
        (member for member in cluster.store if query_member(member, "cluster/member/list", {}).get("members")), None
    )
    if member is None:
        return "etcd does not answer"
    if is_standby_cluster(cluster, member) or is_etcd_rejoining(cluster, member):
        return ""
    if not cluster.others:
        return "" if is_etcd_whole(cluster) or all(map(is_reachable, cluster.peers)) else TAKEOVER_UNKNOWN
    configs = {other: config for other in cluster.others if (config := query_patroni(other, "config"))}
    if any(not config.get("standby_cluster") for config in configs.values()):
        return f"another cluster took over from {cluster.scope}: run `govcloud recover` to fail back"
    return (
        ""
        if configs and (all(map(is_reachable, cluster.peers)) or any(map(has_run_since_last_write, configs)))
        else TAKEOVER_UNKNOWN
    )


def is_standby_cluster(cluster: ClusterAddresses, member: str) -> bool:
    """Return whether this cluster is configured as a standby cluster."""
    key = build_range(f"/service/{cluster.scope}/config")
    response, saved = query_member(member, "kv/range", key), DATA / "patroni.dynamic.json"
    if entries := parse_range(response):
        return "standby_cluster" in json.loads(entries[0].text)
    # etcd is empty if it was lost with the root disk; Patroni then refills it from its copy in the data directory.
    return "header" in response and saved.exists() and "standby_cluster" in json.loads(saved.read_bytes())


def is_etcd_rejoining(cluster: ClusterAddresses, member: str) -> bool:
    """Return whether the lost sites are rejoining this one's etcd. Their databases are kept stopped until they have."""
    return 1 < len(query_member(member, "cluster/member/list", {}).get("members", ())) < len(cluster.store)


def is_etcd_whole(cluster: ClusterAddresses) -> bool:
    """Return whether every etcd member answers and knows all others, so that none was forced into a new cluster."""
    lists = (query_member(member, "cluster/member/list", {}).get("members", ()) for member in cluster.store)
    return all(len(members) >= len(cluster.store) for members in lists)


def is_reachable(peer: str) -> bool:
    """Return whether a peer database host answers a ping. A peer that has taken over alone blocks this host's traffic.

    A refused TCP connection would prove nothing: the failover agent and the fences on this host refuse connections to
    unreachable peers themselves, and so can a firewall on the way.
    """
    command = ["ping", "-n", "-c1", f"-W{READ_TIMEOUT_S:.0f}", peer]
    return subprocess.run(command, stdout=subprocess.DEVNULL, check=False, timeout=60).returncode == 0


def has_run_since_last_write(other: str) -> bool:
    """Return whether a node of another cluster has been running since before this host's last WAL write.

    If so, no site has taken over alone, because that requires proof that this node is powered off.
    """
    began = query_patroni(other, "patroni").get("postmaster_start_time")
    written = max(path.stat().st_mtime for path in (DATA / "pg_wal").iterdir())
    return bool(began and datetime.fromisoformat(began).timestamp() < written)


def query_patroni(node: str, path: str) -> dict[str, Any]:
    return fetch_json(f"https://{node}:{REST_PORT}/{path}", create_tls_context())


def wait_until_safe(find_blocker: Callable[[], str]) -> None:
    """Wait until this node may start. No timeout ends the wait, because silence does not rule out a takeover."""
    last_reason = ""
    while not STARTED_MARKER.exists() and (reason := find_blocker()):
        if reason != last_reason:
            print(f"waiting: {reason}", flush=True)
            last_reason = reason
        time.sleep(PAUSE_SECONDS)


def main(argv: list[str] | None = None) -> None:
    """Wait until it is safe to start, then replace this process with the given command."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scope", required=True)
    for name in ("peers", "store", "others"):
        parser.add_argument(
            f"--{name}", default=[], type=lambda text: text.split(","), help="comma-separated addresses"
        )
    parser.add_argument("--shared-etcd", action="store_true", help="another database's takeover can force its etcd")
    parser.add_argument("command", nargs="+")
    args = parser.parse_args(argv)
    # `systemctl reload` may signal this process while it waits, when there is nothing to reload yet.
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    if (args.others or args.shared_etcd) and (DATA / "PG_VERSION").exists():
        cluster = ClusterAddresses(args.scope, args.peers, args.store, args.others)
        wait_until_safe(lambda: find_start_blocker(cluster))
    if not STARTED_MARKER.exists():  # this user cannot touch a marker that root created
        STARTED_MARKER.touch()
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    os.execv(args.command[0], args.command)  # noqa: S606 - the command line comes from the systemd unit


if __name__ == "__main__":
    main()
