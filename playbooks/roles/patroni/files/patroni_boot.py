#!/usr/bin/env python3
"""Starts Patroni; after a boot only once it is known that nobody took over while this host was off.

A database that leads beside the one that took over acknowledges writes that are lost later.
"""

from __future__ import annotations

import argparse
import base64
import json
import math
import os
import signal
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from patroni_rest import ASK_SECONDS, DATA, ask, tls

REST_PORT, STORE_PORT = 8008, 2379
STARTED = Path("/run/patroni/started")
"""Gone after a boot. Who knows that nobody took over touches it: this host starts then."""
UNHEARD = f"not all who may have taken over answer. Nobody did? Let this one start: touch {STARTED}"
PAUSE_SECONDS = 2.0
RUNNING = ("running", "streaming")


@dataclass(frozen=True)
class Cluster:
    """Addresses: of its other nodes, of its consensus store, and of nodes of other clusters, which may take over."""

    scope: str
    peers: list[str]
    store: list[str]
    others: list[str]


def waits_for(cluster: Cluster) -> str:
    """Return why this node must not start yet; empty when it may."""
    if any(rest(peer, "patroni").get("state") in RUNNING for peer in cluster.peers):
        return ""
    member = next((member for member in cluster.store if store(member, "cluster/member/list", {}).get("members")), None)
    if member is None:
        return "its consensus store does not answer"
    if follows(cluster, member) or is_forced(cluster, member):
        return ""
    told = {other: said for other in cluster.others if (said := rest(other, "config"))}
    if any(not said.get("standby_cluster") for said in told.values()):
        return f"another cluster took over from {cluster.scope}: `govcloud recover` leads home"
    return "" if told and (all(map(is_there, cluster.peers)) or any(map(ran_on, told))) else UNHEARD


def follows(cluster: Cluster, member: str) -> bool:
    """Tell whether the settings of this cluster say that it follows another one."""
    key = base64.b64encode(f"/service/{cluster.scope}/config".encode()).decode()
    said, saved = store(member, "kv/range", {"key": key}), DATA / "patroni.dynamic.json"
    if held := said.get("kvs"):
        return "standby_cluster" in json.loads(base64.b64decode(held[0]["value"]))
    # A store that was lost with the root disk is empty; Patroni fills it from its copy beside the data.
    return "header" in said and saved.exists() and "standby_cluster" in json.loads(saved.read_bytes())


def is_forced(cluster: Cluster, member: str) -> bool:
    """Tell whether the store lacks members: this is the one that was restarted alone, by who took over."""
    return len(store(member, "cluster/member/list", {}).get("members", cluster.store)) < len(cluster.store)


def is_there(peer: str) -> bool:
    """Tell whether a host answers, if only that no Patroni runs; one that took over alone shuts this one out."""
    try:
        socket.create_connection((peer, REST_PORT), ASK_SECONDS).close()
    except ConnectionRefusedError:
        return True
    except OSError:
        return False
    return True


def ran_on(other: str) -> bool:
    """Tell whether a database of another cluster ran all the while: nobody takes over alone before it is proven off."""
    began = rest(other, "patroni").get("postmaster_start_time")
    written = max(path.stat().st_mtime for path in (DATA / "pg_wal").iterdir())
    return bool(began and datetime.fromisoformat(began).timestamp() < written)


def rest(node: str, path: str) -> dict[str, Any]:
    return ask(f"https://{node}:{REST_PORT}/{path}", tls())


def store(member: str, path: str, question: dict[str, Any]) -> dict[str, Any]:
    return ask(f"https://{member}:{STORE_PORT}/v3/{path}", tls(), question)


def wait(why: Callable[[], str], unheard: float) -> None:
    """Return when this node may start; where not all answer, after `unheard` seconds."""
    began, told = time.monotonic(), ""
    while not STARTED.exists() and (reason := why()):
        if reason == UNHEARD and time.monotonic() - began > unheard:
            return
        if reason != told:
            print(f"waiting: {reason}", flush=True)
            told = reason
        time.sleep(PAUSE_SECONDS)


def main(words: list[str] | None = None) -> None:
    """Wait, then become the command."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--scope", required=True)
    for name in ("peers", "store", "others"):
        parser.add_argument(f"--{name}", default=[], type=lambda text: text.split(","), help="addresses, by comma")
    parser.add_argument(
        "--unheard", type=float, default=math.inf, metavar="SECONDS", help="how long to wait for answers"
    )
    parser.add_argument("command", nargs="+")
    told = parser.parse_args(words)
    # A reload reaches this process while it waits: there is nothing to read anew yet.
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    if told.others and (DATA / "PG_VERSION").exists():
        cluster = Cluster(told.scope, told.peers, told.store, told.others)
        wait(lambda: waits_for(cluster), told.unheard)
    if not STARTED.exists():  # one that root made cannot be touched by this user
        STARTED.touch()
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    os.execv(told.command[0], told.command)  # noqa: S606 - the unit's own words


if __name__ == "__main__":
    main()
