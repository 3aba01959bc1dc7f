"""Inspects, configures, restarts, stops or starts this host's Patroni node while the cluster stays available."""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from playbooks.host.database.patroni_dynamic import build_config_patch
from playbooks.host.database.patroni_progress import (
    measure_checkpoint,
    measure_node,
    measure_peer_lag,
    wait_with_progress,
)
from playbooks.host.database.patroni_rest import SETTINGS, PatroniNode, Refused, fetch_json, get_role, is_healthy
from playbooks.host.database.patroni_sizing import HostSize, measure_memory_mb, size_parameters
from playbooks.host.packages import read_installed_versions
from playbooks.host.paths import DATA, PATRONI_VENV, TLS, locate_program
from playbooks.host.setup.virtual_environment import find_pending_environment, switch_environment
from playbooks.host.systemd import systemctl
from playbooks.host.tls import create_tls_context

REST_PORT = 8008
YAML = Path("/etc/patroni/patroni.yml")
CERTIFICATE = TLS / "host.crt"
UNIT = Path("/etc/systemd/system/patroni.service")
GUARD = locate_program("patroni_guard.py")
"""Its modification time is when any of its code last changed on this host."""
# The other units that write to the data volume. A cloud without backups has no archive sender.
VOLUME_UNITS = ("govcloud-archive", "govcloud-stall-watch")
# The archive command fails until the role `backup` has written this.
ARCHIVE_TARGETS = Path("/etc/pgbackrest/repositories")
# Touched each time the running Patroni reloads its configuration.
RELOAD_MARKER = Path("/run/govcloud-patroni-loaded")
# How long PostgreSQL may take to start again before another node may take over.
RESTART_SECONDS = 50
LEADER_ROLES = ("primary", "standby_leader")
RUNNING = ("running", "streaming")


def inspect_host(scope: str, peers: list[str], declared: HostSize, max_connections: int) -> dict[str, Any]:
    """Return the installed versions, PostgreSQL parameters sized for this host, and any cluster that took over.

    `leads` says whether this node is the leader of its cluster. `debian` is None if that package is not installed.
    """
    environment = find_pending_environment(PATRONI_VENV) or PATRONI_VENV
    installed = next(environment.glob("lib/python*/site-packages/patroni-*.dist-info"), None)
    actual = HostSize(measure_memory_mb(), shutil.disk_usage(DATA.parents[1]).total >> 20, os.cpu_count() or 1)
    has_data = (DATA / "PG_VERSION").exists()
    statuses = [] if has_data else [fetch_json(f"https://{p}:{REST_PORT}/patroni", create_tls_context()) for p in peers]
    return {
        "empty": not has_data and not is_cluster_running(scope, statuses),
        "promoted": find_promoted_cluster(scope, statuses),
        "patroni": installed.stem.removeprefix("patroni-") if installed else "0",
        "debian": read_installed_versions(["patroni"]).get("patroni"),
        "archiver": ARCHIVE_TARGETS.exists(),
        "flows": Path("/etc/patroni/flows.json").exists(),
        "leads": SETTINGS.exists() and get_role(PatroniNode.read().status()) in LEADER_ROLES,
        "sizing": size_parameters(declared.cap(actual), max_connections),
    }


def is_cluster_running(scope: str, statuses: list[dict[str, Any]]) -> bool:
    return any(one.get("patroni", {}).get("scope") == scope and one.get("state") in RUNNING for one in statuses)


def find_promoted_cluster(scope: str, statuses: list[dict[str, Any]]) -> str | None:
    """Return the name of another Patroni cluster that is primary while no node of the cluster `scope` runs.

    Returns None if there is no such cluster, in which case starting a new node is safe.
    """
    primaries = (one.get("patroni", {}).get("scope") for one in statuses if get_role(one) == "primary")
    return None if is_cluster_running(scope, statuses) else next((one for one in primaries if one != scope), None)


def converge_node(node: PatroniNode, wanted: dict[str, Any], standbys: int, timeout: float) -> list[str]:
    """Wait until the node is healthy; on the leader, then apply the declared configuration. Return the changes.

    Args:
        node: this host's node.
        wanted: {dynamic, standby, databases, passwords} as the play declares them.
        standbys: how many other nodes of the cluster the play reached; one of them must become synchronous.
        timeout: seconds that each wait may last without progress.
    """
    changes: list[str] = []
    if not is_healthy(node.status()) or lacks_replication_rules():
        # This node or a new replica may be waiting for settings that Patroni has not loaded yet.
        changes += reload_if_changed(read_start_time())
    seeded = (DATA / "PG_VERSION").exists() or any(m.get("state") in RUNNING for m in node.members())
    hint = "" if seeded else "; if no node has data any more, run: govcloud restore --rebuild"
    failure = f"{node.name} is not healthy: see 'journalctl -u patroni'{hint}"
    try:
        wait_with_progress(failure, lambda: is_healthy(node.status()), timeout, lambda: measure_node(node))
    except Refused:
        if not find_pending_environment(PATRONI_VENV):
            raise
        # The installed version may be the fault, and an unhealthy node never gets its turn to restart.
        changes += restart_patroni()
        wait_until_healthy(node, timeout)
    if get_role(node.status()) not in LEADER_ROLES:
        return changes
    # A leader may run briefly before the dynamic configuration is in etcd; Patroni refuses changes until then.
    wait_with_progress(
        f"{node.scope} has no configuration in etcd: see /config", lambda: bool(node.get("/config")), timeout
    )
    patch = build_config_patch(node.get("/config"), wanted["dynamic"], wanted["standby"])
    if patch:
        changes += reload_if_changed(read_start_time())  # the REST password may be new
        node.act("PATCH", "/config", patch)
        # Nodes report pending restarts only after their next Patroni loop.
        time.sleep(wanted["dynamic"]["loop_wait"] + 1)
        changes.append(f"settings {', '.join(sorted(patch))}")
    if standbys:
        wait_for_sync_standby(node, timeout)
    if get_role(node.status()) == "primary":
        changes += create_databases(wanted, timeout)
    return changes


def lacks_replication_rules() -> bool:
    """Return whether pg_hba.conf still lacks the replication rule of a declared node."""
    rules = DATA / "pg_hba.conf"
    if not rules.exists() or not YAML.exists():
        return False
    declared = re.findall(r"hostssl replication .*", YAML.read_text(encoding="utf-8"))
    return not set(declared) <= set(rules.read_text(encoding="utf-8").splitlines())


def create_databases(wanted: dict[str, Any], timeout: float) -> list[str]:
    """Create the declared databases and owner roles as the user postgres, for as long as that makes progress."""
    argv = [locate_program("patroni_databases.py")]
    request = json.dumps({key: wanted.get(key, []) for key in ("databases", "passwords", "connections", "parameters")})
    with tempfile.NamedTemporaryFile("w") as output, tempfile.TemporaryFile("w+") as declaration:
        print(request, file=declaration)
        declaration.seek(0)
        process = subprocess.Popen(
            argv, stdin=declaration, stdout=output, stderr=subprocess.STDOUT, user="postgres", cwd="/"
        )

        def read_lines() -> list[str]:
            return Path(output.name).read_text(encoding="utf-8").splitlines()

        def has_ended() -> bool:
            with suppress(subprocess.TimeoutExpired):
                process.wait(min(2.0, timeout))
            return process.returncode is not None

        try:
            wait_with_progress(
                "cannot create the databases: check the data volume, and that commits find a synchronous standby",
                has_ended,
                timeout,
                lambda: {**measure_checkpoint(), "{:,} changes to databases and roles": len(read_lines())},
            )
        finally:
            process.kill()
            process.wait()
        if process.returncode:
            raise Refused(f"cannot create the databases: {''.join(read_lines()[-1:])}")
        return read_lines()


def apply_settings(node: PatroniNode, wanted_role: str, standbys: int, timeout: float) -> list[str]:
    """Reload or restart this node for new settings, if it has `wanted_role`. Return the changes.

    A primary switches over before Patroni restarts. No node stops until `standbys` other nodes are running, so if one
    fails to come back, the rest stay up.
    """
    if (get_role(node.status()) in LEADER_ROLES) != (wanted_role == "leader"):
        return []
    changes: list[str] = []
    since, had_sync_standby = read_start_time(), bool(list_sync_standbys(node))
    if find_pending_environment(PATRONI_VENV) or read_newest_mtime(*list_restart_inputs()) > since:
        wait_for_other_nodes(node, standbys, timeout)
        changes += reload_if_changed(since) + switch_over(node, timeout)
        changes += restart_patroni()
    else:
        changes += reload_if_changed(since)
    wait_until_healthy(node, timeout)
    if node.status().get("pending_restart"):
        wait_for_other_nodes(node, standbys, timeout)
        checkpoint(timeout)
        # No switchover here: replicas accept a lower limit only after the primary has started with it.
        node.act("POST", "/restart", {"restart_pending": True, "timeout": RESTART_SECONDS})
        changes.append("restarted PostgreSQL")
        wait_until_healthy(node, timeout)
    if had_sync_standby:  # Until then commits may wait for the DR standby, whose turn can be next.
        wait_for_sync_standby(node, timeout)
    return changes


def restart_patroni() -> list[str]:
    """Restart Patroni, with its new Python packages if a build is pending."""
    try:
        switch_environment(PATRONI_VENV)
    except OSError as error:
        raise Refused(f"Patroni was not restarted, because {PATRONI_VENV} cannot be updated: {error}") from error
    systemctl("restart", "patroni")
    return ["restarted Patroni"]


def stop_node(node: PatroniNode, timeout: float) -> list[str]:
    """Stop Patroni and PostgreSQL on this host; a primary switches over first."""
    changes = switch_over(node, timeout)
    systemctl("stop", "patroni")
    with suppress(subprocess.CalledProcessError):
        systemctl("stop", *VOLUME_UNITS)
    if (DATA / "postmaster.pid").exists():
        raise Refused(f"{node.name}: PostgreSQL did not stop: see 'journalctl -u patroni'")
    return [*changes, "stopped"]


def start_node(node: PatroniNode, timeout: float) -> list[str]:
    """Start this node and wait until it is healthy."""
    systemctl("start", "patroni")
    with suppress(subprocess.CalledProcessError):
        systemctl("start", *VOLUME_UNITS)
    wait_until_healthy(node, timeout)
    return ["started"]


def checkpoint(timeout: float) -> None:
    """Run a PostgreSQL checkpoint before a shutdown, so that the shutdown is short even for a large database."""
    argv = ["psql", "-XqAtc", "CHECKPOINT"]
    with subprocess.Popen(argv, user="postgres", cwd="/", stdout=subprocess.DEVNULL) as process:
        try:
            failure = "a checkpoint does not finish: check the data volume"
            wait_with_progress(failure, lambda: process.poll() is not None, timeout, measure_checkpoint)
        finally:
            process.kill()


def wait_until_healthy(node: PatroniNode, timeout: float) -> None:
    failure = f"{node.name} did not come back: see 'journalctl -u patroni'"
    wait_with_progress(failure, lambda: is_healthy(node.status()), timeout, lambda: measure_node(node))


def wait_for_sync_standby(node: PatroniNode, timeout: float) -> None:
    failure = f"{node.scope} has no synchronous standby: check /cluster on {node.name}, and the replicas"
    wait_with_progress(failure, lambda: bool(list_sync_standbys(node)), timeout, lambda: measure_peer_lag(node))


def wait_for_other_nodes(node: PatroniNode, count: int, timeout: float) -> None:
    """Wait until `count` other nodes of the cluster are running. Raises Refused with the state of each member."""

    def running() -> int:
        return sum(m["name"] != node.name and m.get("state") in RUNNING for m in node.members())

    states = ", ".join(f"{m['name']} {m.get('state')}" for m in node.members())
    wait_with_progress(
        f"{node.name} was not restarted, because other nodes of {node.scope} are not running ({states}). Its new"
        " settings are pending: start those nodes (see 'journalctl -u patroni' there), then deploy again",
        lambda: running() >= count,
        timeout,
        lambda: measure_peer_lag(node),
    )


def read_start_time() -> int:
    """Return when the running Patroni was started, in seconds since the epoch."""
    return int(systemctl("show", "patroni", "--property=ExecMainStartTimestamp", "--value", "--timestamp=unix")[1:])


def list_restart_inputs() -> list[Path]:
    return [UNIT, GUARD, PATRONI_VENV / "requirements.sha256"]


def needs_reload(since: int) -> bool:
    """Return whether Patroni's configuration or certificate changed after its start (`since`) and its last reload."""
    return read_newest_mtime(YAML, CERTIFICATE) > max(since, read_newest_mtime(RELOAD_MARKER))


def reload_if_changed(since: int) -> list[str]:
    if not needs_reload(since):
        return []
    systemctl("reload", "patroni")
    RELOAD_MARKER.touch()
    time.sleep(2.0)
    return ["reloaded"]


def switch_over(node: PatroniNode, timeout: float) -> list[str]:
    """Switch over to the synchronous standby. Do nothing unless this node is the primary and has one."""
    candidates = list_sync_standbys(node) if get_role(node.status()) == "primary" else []
    if not candidates:
        return []
    checkpoint(timeout)
    node.act("POST", "/switchover", {"leader": node.name, "candidate": candidates[0]})
    failure = (
        f"{node.name} switched over to {candidates[0]} but does not replicate from it: see 'journalctl -u patroni'"
    )
    wait_with_progress(
        failure,
        lambda: get_role(node.status()) == "replica" and is_healthy(node.status()),
        timeout,
        lambda: measure_node(node),
    )
    return [f"handed over to {candidates[0]}"]


def list_sync_standbys(node: PatroniNode) -> list[str]:
    """Return the names of the synchronous standbys as Patroni knows them."""
    return [m["name"] for m in node.members() if m.get("role") in {"sync_standby", "quorum_standby"}]


def read_newest_mtime(*paths: Path) -> int:
    """Return the latest modification time of the files in whole seconds since the epoch, or 0 if none exists."""
    return max((int(p.stat().st_mtime) for p in paths if p.exists()), default=0)


def main(argv: list[str] | None = None) -> int:
    """Run the subcommand on the command line and print 'changed: ...' if it changed anything.

    Returns the exit code: 0, or 2 if the operation was refused.
    """
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("verb", choices=("look", "settle", "turn", "stop", "start"))
    parser.add_argument("--role", choices=("replica", "leader"), default="replica")
    parser.add_argument("--scope", default="")
    parser.add_argument("--peers", default="", help="comma-separated addresses of the other nodes")
    parser.add_argument("--size", default="1024,10240,1", help="declared memory and disk in MiB, and processors")
    parser.add_argument("--connections", type=int, default=200)
    parser.add_argument("--standbys", type=int, default=0)
    parser.add_argument("--wait", type=float, default=120.0, metavar="SECONDS", help="timeout without progress")
    args = parser.parse_args(argv)
    if args.verb == "look":
        declared = HostSize(*map(int, args.size.split(",")))
        print(json.dumps(inspect_host(args.scope, args.peers.split(","), declared, args.connections)))
        return 0
    node, timeout = PatroniNode.read(), args.wait
    try:
        if args.verb == "settle":
            changes = converge_node(node, json.loads(SETTINGS.read_text(encoding="utf-8")), args.standbys, timeout)
        elif args.verb == "turn":
            changes = apply_settings(node, args.role, args.standbys, timeout)
        else:
            changes = {"stop": stop_node, "start": start_node}[args.verb](node, timeout)
    except Refused as why:
        print(why, file=sys.stderr)
        return 2
    print(f"changed: {'; '.join(changes)}" if changes else "as declared")
    return 0


if __name__ == "__main__":
    sys.exit(main())
