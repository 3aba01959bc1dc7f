"""Restores etcd after a loss of quorum: forces a single-member cluster, then wipes and re-adds the other members."""

from __future__ import annotations

from typing import Any

from dr_drills.failover.actions.refused import Refused
from dr_drills.failover.actions.tools import CALL_SECONDS, Hosts, Tools
from dr_drills.failover.observe.keys import read_first
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.etcd import call
from health.probes.fleet import Place
from topology.planning.steps import Case, Step
from topology.planning.world import World

PEER_PORT = 2380
FORCE_SECONDS = 25.0
WIPE_SECONDS = 50.0
JOIN_SECONDS = 20.0
PROVE = ("/usr/bin/python3", "/usr/local/lib/govcloud/etcd_member.py", "prove", "--wait=20")
"""Waits until the member serves requests, then deletes its first-start file."""
PROVE_SECONDS = 25.0
HERE = (
    "set -eu; data=$(sed -n 's/^ETCD_DATA_DIR=//p' /etc/default/etcd); token=/var/lib/govcloud/etcd-first-start; "
    'case "$data" in /var/lib/etcd/?*) ;; *) echo "no data directory: $data" >&2; exit 3 ;; esac; '
)
# The unit reads the first-start file at every start. Once it is deleted, the next start is normal without a reload.
FORCE = HERE + (
    "trap 'rm -f \"$token\"; sync \"${token%/*}\"' EXIT; trap 'exit 1' HUP INT TERM; systemctl stop etcd; "
    'cp -a --reflink=auto "$data" "$data.before-force-$(date -u +%Y%m%dT%H%M%SZ)"; '
    'mkdir -p "${token%/*}"; echo ETCD_FORCE_NEW_CLUSTER=true > "$token"; systemctl start etcd'
)
HAS_DATA = HERE + 'ls "$data/member/wal"'
# With neither data nor a first-start file, the unit does not start, even after a reboot.
WIPE = HERE + 'systemctl stop etcd; rm -rf -- "$data"; rm -f "$token"; sync "${data%/*}"'
# Until the member is added, etcd exits and systemd restarts it every second, so it needs no start after being added.
JOIN = HERE + (
    'if [ -e "$data/member/wal" ]; then echo "it has the data of another store" >&2; exit 4; fi; '
    'mkdir -p "${token%/*}"; '
    'printf \'ETCD_INITIAL_CLUSTER_STATE=existing\\nETCD_INITIAL_CLUSTER=%s\\n\' "$1" > "$token.new"; '
    'mv "$token.new" "$token"; systemctl start --no-block etcd'
)
START = ("systemctl", "start", "--no-block", "etcd")


def force_store(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Back up the target site's first etcd member and restart it as a new cluster; wipe the site's other members.

    Raises Refused if a member is at another site that is not declared lost, OutsideFailed if etcd does not start, and
    NoAnswer if the outcome is unknown.
    """
    del world
    members = tools.database.city.members
    mine = [place for place in members if place.site == step.target]
    alive = sorted({place.site for place in members} - {step.target, *case.lost})
    if not mine or alive:
        names = ", ".join(alive) or str(len(mine))
        raise Refused(
            Text(
                f"forcing a new etcd cluster needs a member here and none at other surviving sites; found: {names}",
                f"强制重建 etcd 集群要求本中心有成员，且其他存活中心没有成员；实际为：{names}",
            ),
            code="etcd-force-unsafe",
            where=step.target,
        )
    for other in mine[1:]:
        _hosts(tools).run(mine[0].host, ("sh", "-c", HAS_DATA), FORCE_SECONDS)
        _hosts(tools).run(other.host, ("sh", "-c", WIPE), WIPE_SECONDS)
    tools.note(tools.proven.with_forced(step.target))
    _hosts(tools).run(mine[0].host, ("sh", "-c", FORCE), FORCE_SECONDS)


def wipe_member(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Stop the etcd members at a site and delete their data. Raises OutsideFailed, NoAnswer."""
    del world, case
    for place in _members(tools, step.target):
        _hosts(tools).run(place.host, ("sh", "-c", WIPE), WIPE_SECONDS)
    tools.note(tools.proven.with_wiped(step.target))


def add_member(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Add the wiped etcd members of the surviving site and of the step's site, and wait until they serve requests.

    Raises NoAnswer while etcd rejects new members, which it does for some seconds after each join. Raises OutsideFailed
    for a member that has another cluster's data or does not serve requests.
    """
    del world
    for place in (*_members(tools, case.to)[1:], *_members(tools, step.target)):
        _admit(tools, case, place)
        _hosts(tools).run(place.host, PROVE, PROVE_SECONDS)
    tools.note(tools.proven.with_joined(step.target))


def _admit(tools: Tools, case: Case, place: Place) -> None:
    web, mine = tools.web(CALL_SECONDS), peer(place)
    address, _ = read_first(web, tools.database.city, case.to)
    rows: list[dict[str, Any]] = call(web, address, "cluster/member/list", {}).get("members") or []
    if any(mine in row.get("peerURLs", ()) for row in rows):
        _hosts(tools).run(place.host, START, JOIN_SECONDS)
        return
    if not all(row.get("name") for row in rows):
        raise NoAnswer(
            Text("another etcd member is still joining", "另一个 etcd 成员仍在加入"), code="etcd-member-joining"
        )
    _hosts(tools).run(place.host, ("sh", "-c", JOIN, "join", joining(rows, place)), JOIN_SECONDS)
    call(web, address, "cluster/member/add", {"peerURLs": [mine]})


def joining(rows: list[dict[str, Any]], place: Place) -> str:
    """Return ETCD_INITIAL_CLUSTER for a new member: exactly the current members and itself."""
    known = [f"{row['name']}={url}" for row in rows for url in row.get("peerURLs", ())]
    return ",".join([*known, f"{place.own['etcd_name']}={peer(place)}"])


def peer(place: Place) -> str:
    return f"https://{place.own['etcd_address']}:{PEER_PORT}"


def _members(tools: Tools, site: str) -> list[Place]:
    return [place for place in tools.database.city.members if place.site == site]


def _hosts(tools: Tools) -> Hosts:
    if tools.hosts is None:
        raise OutsideFailed(Text("no SSH access to the hosts", "无法登录主机"), code="ssh-access-missing")
    return tools.hosts
