"""Restores etcd after a loss of quorum: forces a single-member cluster, then wipes and re-adds the other members."""

from typing import Any

from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.tools import API_TIMEOUT_S, ActionTools
from dr_drills.failover.hosts.interfaces import NO_SSH_TEXT, CommandRunner
from dr_drills.failover.observe.keys import read_from_first_member
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.etcd import call_etcd
from inventories.fleet import Host
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep

PEER_PORT = 2380
FORCE_SECONDS = 25.0
WIPE_SECONDS = 50.0
JOIN_SECONDS = 20.0
VERIFY_COMMAND = ("/usr/bin/python3", "/usr/local/lib/govcloud/etcd_member.py", "prove", "--wait=20")
"""The command that waits until a new etcd member serves requests, then deletes its one-time bootstrap settings."""
VERIFY_SECONDS = 25.0
SCRIPT_PREFIX = (
    "set -eu; data=$(sed -n 's/^ETCD_DATA_DIR=//p' /etc/default/etcd); token=/var/lib/govcloud/etcd-first-start; "
    'case "$data" in /var/lib/etcd/?*) ;; *) echo "no data directory: $data" >&2; exit 3 ;; esac; '
)
# A forced start drops the log entries whose commit a killed etcd had not flushed, but keeps their effect on the data.
# Members that replayed this log would hold different data. So the forced start takes a snapshot, and a second start
# forgets the log before it, which makes new members copy the data. Only that start listens where clients can find it.
FORCE_SETTINGS = "ETCD_FORCE_NEW_CLUSTER=true ETCD_SNAPSHOT_COUNT=1 ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:0"
# The unit reads the first-start file at every start. Once it is deleted, the next start is normal without a reload.
FORCE_SCRIPT = SCRIPT_PREFIX + (
    "trap 'rm -f \"$token\"; sync \"${token%/*}\"' EXIT; trap 'exit 1' HUP INT TERM; systemctl stop etcd; "
    'cp -a --reflink=auto "$data" "$data.before-force-$(date -u +%Y%m%dT%H%M%SZ)"; '
    'mkdir -p "${token%/*}"; '
    f'printf "%s\\n" {FORCE_SETTINGS} > "$token"; systemctl start etcd; rm "$token"; systemctl restart etcd'
)
HAS_DATA_SCRIPT = SCRIPT_PREFIX + 'ls "$data/member/wal"'
# With neither data nor a first-start file, the unit does not start, even after a reboot.
WIPE_SCRIPT = SCRIPT_PREFIX + 'systemctl stop etcd; rm -rf -- "$data"; rm -f "$token"; sync "${data%/*}"'
# Until the member is added, etcd exits and systemd restarts it every second, so it needs no start after being added.
JOIN_SCRIPT = SCRIPT_PREFIX + (
    'if [ -e "$data/member/wal" ]; then echo "it has the data of another store" >&2; exit 4; fi; '
    'mkdir -p "${token%/*}"; '
    'printf \'ETCD_INITIAL_CLUSTER_STATE=existing\\nETCD_INITIAL_CLUSTER=%s\\n\' "$1" > "$token.new"; '
    'mv "$token.new" "$token"; systemctl start --no-block etcd'
)
START_COMMAND = ("systemctl", "start", "--no-block", "etcd")


def force_new_etcd_cluster(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Back up the target site's first etcd member and restart it as a new cluster; wipe the site's other members.

    Raises Refused if the site has no member or another site that is not declared lost has one, OutsideFailed if etcd
    does not start, and NoAnswer if the outcome is unknown.
    """
    del state
    members = tools.database.city.etcd_hosts
    site_members = [host for host in members if host.site == step.target]
    alive = sorted({host.site for host in members} - {step.target, *context.lost})
    if not site_members:
        raise Refused(
            Text(
                "cannot force a new etcd cluster: this site has no etcd member",
                "无法强制重建 etcd 集群：本中心没有 etcd 成员",
            ),
            code="etcd-member-absent",
            where=step.target,
        )
    if alive:
        names = ", ".join(alive)
        raise Refused(
            Text(
                f"cannot force a new etcd cluster: these sites have etcd members and are not declared lost: {names}",
                f"无法强制重建 etcd 集群：以下中心未被判定失联，且仍有 etcd 成员：{names}",
            ),
            code="etcd-force-unsafe",
            where=step.target,
        )
    for other in site_members[1:]:
        _require_ssh(tools).run(site_members[0].name, ("sh", "-c", HAS_DATA_SCRIPT), FORCE_SECONDS)
        _require_ssh(tools).run(other.name, ("sh", "-c", WIPE_SCRIPT), WIPE_SECONDS)
    tools.record_evidence(tools.service_evidence.with_forced(step.target))
    _require_ssh(tools).run(site_members[0].name, ("sh", "-c", FORCE_SCRIPT), FORCE_SECONDS)


def wipe_etcd_members(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Stop the etcd members at a site and delete their data. Raises OutsideFailed, NoAnswer."""
    del state, context
    for host in _list_site_members(tools, step.target):
        _require_ssh(tools).run(host.name, ("sh", "-c", WIPE_SCRIPT), WIPE_SECONDS)
    tools.record_evidence(tools.service_evidence.with_wiped(step.target))


def add_etcd_members(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Add the wiped etcd members of the surviving site and of the step's site, and wait until they serve requests.

    Raises NoAnswer while etcd rejects new members, which it does for some seconds after each join. Raises OutsideFailed
    for a member that has another cluster's data or does not serve requests.
    """
    del state
    for host in (*_list_site_members(tools, context.to)[1:], *_list_site_members(tools, step.target)):
        _add_member(tools, context, host)
        _require_ssh(tools).run(host.name, VERIFY_COMMAND, VERIFY_SECONDS)
    tools.record_evidence(tools.service_evidence.with_joined(step.target))


def _add_member(tools: ActionTools, context: PlanContext, host: Host) -> None:
    client, peer_url = tools.create_client(API_TIMEOUT_S), build_peer_url(host)
    address, _ = read_from_first_member(client, tools.database.city, context.to)
    members: list[dict[str, Any]] = call_etcd(client, address, "cluster/member/list", {}).get("members") or []
    if any(peer_url in member.get("peerURLs", ()) for member in members):
        _require_ssh(tools).run(host.name, START_COMMAND, JOIN_SECONDS)
        return
    if not all(member.get("name") for member in members):
        raise NoAnswer(
            Text("another etcd member is still joining", "另一个 etcd 成员仍在加入"), code="etcd-member-joining"
        )
    _require_ssh(tools).run(
        host.name, ("sh", "-c", JOIN_SCRIPT, "join", build_initial_cluster(members, host)), JOIN_SECONDS
    )
    call_etcd(client, address, "cluster/member/add", {"peerURLs": [peer_url]})


def build_initial_cluster(members: list[dict[str, Any]], host: Host) -> str:
    """Return ETCD_INITIAL_CLUSTER for a new member: exactly the current members and itself."""
    known = [f"{member['name']}={url}" for member in members for url in member.get("peerURLs", ())]
    return ",".join([*known, f"{host.etcd.name}={build_peer_url(host)}"])


def build_peer_url(host: Host) -> str:
    return f"https://{host.etcd.address}:{PEER_PORT}"


def _list_site_members(tools: ActionTools, site: str) -> list[Host]:
    return [host for host in tools.database.city.etcd_hosts if host.site == site]


def _require_ssh(tools: ActionTools) -> CommandRunner:
    if tools.hosts is None:
        raise OutsideFailed(NO_SSH_TEXT, code="ssh-access-missing")
    return tools.hosts
