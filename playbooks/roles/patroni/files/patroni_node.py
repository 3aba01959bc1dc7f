#!/usr/bin/env python3
"""Looks at the database node of this host, settles it, and turns it to new settings without unsettling the others."""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from patroni_dynamic import patch_of
from patroni_progress import measure_checkpoint, measure_node, measure_others, wait_with_progress
from patroni_rest import DATA, SETTINGS, Node, Refused, ask, in_order, role, systemctl, tls
from patroni_sizing import HostSize, size_parameters

REST_PORT = 8008
VENV = Path("/opt/govcloud/patroni")
YAML = Path("/etc/patroni/patroni.yml")
CERTIFICATE = Path("/etc/govcloud/tls/host.crt")
UNIT = Path("/etc/systemd/system/patroni.service")
# Its queue lies beside the data; a cloud without backups has no such unit.
SENDER = "govcloud-archive"
ARCHIVER = Path("/usr/local/lib/govcloud/pgbackrest-archive")
# Touched when the running Patroni has read its settings anew.
LOADED = Path("/run/govcloud-patroni-loaded")
# How long PostgreSQL may take to start again before another node may take over.
RESTART_SECONDS = 50
LEADERS = ("primary", "standby_leader")
RUNNING = ("running", "streaming")
# A container sees the memory of the whole machine, which it shares with others.
CONTAINER_SHARE = 16


def look(scope: str, peers: list[str], declared: HostSize, max_connections: int) -> dict[str, Any]:
    """Return the versions that are installed (None: not), parameters that fit the host, and a cluster in our place.

    `leads` tells whether this node leads its cluster now.
    """
    told = _words([str(VENV / "bin" / "patroni"), "--version"])
    debian = _words(["dpkg-query", "-W", "-f", "${Status} ${Version}", "patroni"])
    total = re.search(r"MemTotal:\s+(\d+)", Path("/proc/meminfo").read_text(encoding="ascii"))
    memory = int(total[1]) // 1024 if total else 1024
    share = CONTAINER_SHARE if Path("/run/systemd/container").exists() else 1
    actual = HostSize(memory // share, shutil.disk_usage(DATA.parents[1]).total >> 20, os.cpu_count() or 1)
    return {
        "promoted": None if (DATA / "PG_VERSION").exists() else promoted(scope, peers),
        "patroni": told.split()[-1] if told else "0",
        "debian": debian.split()[-1] if debian.startswith("install ok installed") else None,
        "archiver": ARCHIVER.exists(),
        "leads": SETTINGS.exists() and role(Node.read().status()) in LEADERS,
        "sizing": size_parameters(declared.cap(actual), max_connections),
    }


def promoted(scope: str, peers: list[str]) -> str | None:
    """Return the other cluster that is primary while nobody of `scope` runs; None when a new node does no harm."""
    found = None
    for status in [ask(f"https://{peer}:{REST_PORT}/patroni", tls()) for peer in peers]:
        theirs = status.get("patroni", {}).get("scope")
        if theirs == scope and status.get("state") in {"running", "streaming"}:
            return None
        if theirs and theirs != scope and role(status) == "primary":
            found = str(theirs)
    return found


def settle(node: Node, wanted: dict[str, Any], standbys: int, timeout: float) -> list[str]:
    """Wait until the node is in order; a leader then gives its cluster what is declared. Return what changed.

    Args:
        node: this host's node.
        wanted: {dynamic, standby, databases, passwords} as the play declares them.
        standbys: how many other nodes of the cluster the play reached: one of them must become synchronous.
        timeout: seconds that each wait may last without progress.
    """
    changes: list[str] = []
    if not in_order(node.status()) or lacks_peers():
        # What it or a new replica waits for may be in the settings it has not read yet.
        changes += reload(began())
    seeded = (DATA / "PG_VERSION").exists() or any(m.get("state") in RUNNING for m in node.members())
    lost = "" if seeded else "; if no copy has data any more: govcloud restore --rebuild"
    stuck = f"{node.name} is not in order: see 'journalctl -u patroni'{lost}"
    wait_with_progress(stuck, lambda: in_order(node.status()), timeout, lambda: measure_node(node))
    if role(node.status()) not in LEADERS:
        return changes
    # A leader may run for a moment before its cluster's settings are in the store; Patroni refuses changes until then.
    wait_with_progress(
        f"{node.scope} has no settings in its store: see /config", lambda: bool(node.get("/config")), timeout
    )
    patch = patch_of(node.get("/config"), wanted["dynamic"], wanted["standby"])
    if patch:
        changes += reload(began())  # the REST password may be new
        node.act("PATCH", "/config", patch)
        # Nodes say which settings wait for a restart when they have looked once more.
        time.sleep(wanted["dynamic"]["loop_wait"] + 1)
        changes.append(f"settings {', '.join(sorted(patch))}")
    if standbys:
        stuck = f"{node.name} leads {node.scope} without a synchronous standby: see /cluster, and the other nodes"
        wait_with_progress(stuck, lambda: bool(synchronous(node)), timeout, lambda: measure_others(node))
    if role(node.status()) == "primary":
        changes += provide(wanted)
    return changes


def lacks_peers() -> bool:
    """Tell whether a declared node may not replicate from this one yet."""
    rules = DATA / "pg_hba.conf"
    if not rules.exists() or not YAML.exists():
        return False
    declared = re.findall(r"hostssl replication .*", YAML.read_text(encoding="utf-8"))
    return not set(declared) <= set(rules.read_text(encoding="utf-8").splitlines())


def provide(wanted: dict[str, Any]) -> list[str]:
    """Make the declared databases and owners, as the user postgres."""
    script = Path(__file__).with_name("patroni_databases.py")
    asked = json.dumps({key: wanted[key] for key in ("databases", "passwords", "connections")})
    words = [str(VENV / "bin" / "python"), str(script)]
    done = subprocess.run(
        words, input=asked, capture_output=True, text=True, timeout=90, check=False, user="postgres", cwd="/"
    )
    if done.returncode:
        raise Refused(f"databases could not be made: {done.stderr.strip().splitlines()[-1:]}")
    return list(json.loads(done.stdout))


def turn(node: Node, wanted_role: str, standbys: int, timeout: float) -> list[str]:
    """Let this node run with its present settings, if it has `wanted_role`; a primary hands over before a stop.

    Nothing stops before as many others are in step as the play reached: where one did not come back, the rest stay up.
    """
    if (role(node.status()) in LEADERS) != (wanted_role == "leader"):
        return []
    changes: list[str] = []
    since = began()
    if newest(UNIT, VENV / "requirements.sha256") > since:
        others_in_step(node, standbys, timeout)
        changes += reload(since) + hand_over(node, timeout)
        systemctl("restart", "patroni")
        changes.append("restarted Patroni")
    else:
        changes += reload(since)
    wait_until_back(node, timeout)
    if node.status().get("pending_restart"):
        others_in_step(node, standbys, timeout)
        checkpoint(timeout)
        # In place: a smaller limit reaches the others only through a primary that was started with it.
        node.act("POST", "/restart", {"restart_pending": True, "timeout": RESTART_SECONDS})
        changes.append("restarted PostgreSQL")
        wait_until_back(node, timeout)
    return changes


def stop(node: Node, timeout: float) -> list[str]:
    """Stop this node and its PostgreSQL; a primary hands over first."""
    changes = hand_over(node, timeout)
    systemctl("stop", "patroni")
    _words(["systemctl", "stop", SENDER])
    if (DATA / "postmaster.pid").exists():
        raise Refused(f"{node.name}: PostgreSQL did not stop: see 'journalctl -u patroni'")
    return [*changes, "stopped"]


def start(node: Node, timeout: float) -> list[str]:
    """Start this node and wait until it is in order."""
    systemctl("start", "patroni")
    _words(["systemctl", "start", SENDER])
    wait_until_back(node, timeout)
    return ["started"]


def checkpoint(timeout: float) -> None:
    """Write dirty pages while the server still serves, so that the shutdown which follows is short at any size."""
    argv = ["psql", "-XqAtc", "CHECKPOINT"]
    with subprocess.Popen(argv, user="postgres", cwd="/", stdout=subprocess.DEVNULL) as process:
        try:
            failure = "a checkpoint does not finish: check the data volume"
            wait_with_progress(failure, lambda: process.poll() is not None, timeout, measure_checkpoint)
        finally:
            process.kill()


def wait_until_back(node: Node, timeout: float) -> None:
    failure = f"{node.name} did not come back: see 'journalctl -u patroni'"
    wait_with_progress(failure, lambda: in_order(node.status()), timeout, lambda: measure_node(node))


def others_in_step(node: Node, count: int, timeout: float) -> None:
    """Return when so many other nodes of the cluster run; Refused with who does not, and what waits for it."""

    def running() -> int:
        return sum(m["name"] != node.name and m.get("state") in RUNNING for m in node.members())

    told = ", ".join(f"{m['name']} {m.get('state')}" for m in node.members())
    wait_with_progress(
        f"{node.name} was not restarted: not all others of {node.scope} are in step ({told}). Its new settings wait;"
        " bring the others up ('journalctl -u patroni' there), then deploy again",
        lambda: running() >= count,
        timeout,
        lambda: measure_others(node),
    )


def began() -> int:
    """Return when the running Patroni was started, in seconds since the epoch."""
    return int(systemctl("show", "patroni", "--property=ExecMainStartTimestamp", "--value", "--timestamp=unix")[1:])


def reload(since: int) -> list[str]:
    """Let Patroni read settings and certificates that are newer than what it has, it being up `since`."""
    if newest(YAML, CERTIFICATE) <= max(since, newest(LOADED)):
        return []
    systemctl("reload", "patroni")
    LOADED.touch()
    time.sleep(2.0)
    return ["reloaded"]


def hand_over(node: Node, timeout: float) -> list[str]:
    """Let the synchronous standby lead before this primary restarts; nothing for others, or without one."""
    heirs = synchronous(node) if role(node.status()) == "primary" else []
    if not heirs:
        return []
    checkpoint(timeout)
    node.act("POST", "/switchover", {"leader": node.name, "candidate": heirs[0]})
    stuck = f"{node.name} handed over to {heirs[0]} but does not follow it: see 'journalctl -u patroni'"
    wait_with_progress(
        stuck, lambda: role(node.status()) == "replica" and in_order(node.status()), timeout, lambda: measure_node(node)
    )
    return [f"handed over to {heirs[0]}"]


def synchronous(node: Node) -> list[str]:
    """Return the names of the synchronous standbys as Patroni knows them."""
    return [m["name"] for m in node.members() if m.get("role") in {"sync_standby", "quorum_standby"}]


def newest(*paths: Path) -> int:
    """Return the latest change of files, in whole seconds since the epoch; 0 when none is there."""
    return max((int(p.stat().st_mtime) for p in paths if p.exists()), default=0)


def _words(command: list[str]) -> str:
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout.strip()
    except FileNotFoundError:
        return ""


def main(words: list[str] | None = None) -> int:
    """Do one thing; prints 'changed: ...' when something was; 0 done, 2 refused."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("verb", choices=("look", "settle", "turn", "stop", "start"))
    parser.add_argument("--role", choices=("replica", "leader"), default="replica")
    parser.add_argument("--scope", default="")
    parser.add_argument("--peers", default="", help="addresses of the other nodes, by comma")
    parser.add_argument("--size", default="1024,10240,1", help="declared memory and disk in MiB, and processors")
    parser.add_argument("--connections", type=int, default=200)
    parser.add_argument("--standbys", type=int, default=0)
    parser.add_argument("--wait", type=float, default=120.0, metavar="SECONDS", help="limit without progress")
    told = parser.parse_args(words)
    if told.verb == "look":
        declared = HostSize(*map(int, told.size.split(",")))
        print(json.dumps(look(told.scope, told.peers.split(","), declared, told.connections)))
        return 0
    node, timeout = Node.read(), told.wait
    try:
        if told.verb == "settle":
            changes = settle(node, json.loads(SETTINGS.read_text(encoding="utf-8")), told.standbys, timeout)
        elif told.verb == "turn":
            changes = turn(node, told.role, told.standbys, timeout)
        else:
            changes = {"stop": stop, "start": start}[told.verb](node, timeout)
    except Refused as why:
        print(why, file=sys.stderr)
        return 2
    print(f"changed: {'; '.join(changes)}" if changes else "as declared")
    return 0


if __name__ == "__main__":
    sys.exit(main())
