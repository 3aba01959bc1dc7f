"""Moves the Patroni leader lease from a lost or stalled primary to a standby in one etcd transaction."""

import json
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.patroni import choose_candidate, promote_dr, query_running_members
from dr_drills.failover.actions.tools import API_TIMEOUT_S, ActionTools
from dr_drills.failover.observe.keys import PatroniKeys, build_key_path, read_from_first_member
from dr_drills.failover.observe.nodes import rank_history
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.etcd import call_etcd
from health.probes.http_client import ProbeClient
from inventories.fleet import Host
from playbooks.host.etcd_api import build_delete_op, build_put_op, build_range, compare_revision, encode_base64
from topology.planning.cluster_state import NO_SITE, ClusterState
from topology.planning.steps import PlanContext, PlanStep

FORCED_FAILOVER_TTL_S = 30
"""A request that was not taken up expires, so that it cannot win against the newer server when that returns."""


def release_lease(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Delete the leader lease of a lost site and nominate a synchronous standby at the target site.

    Raises Refused, and changes nothing, if the holder is not at a lost site, the target site has no synchronous
    standby, or the keys changed after they were read.
    """
    del state, step
    client, city = tools.create_client(API_TIMEOUT_S), tools.database.city
    address, keys = read_from_first_member(client, city, context.to)
    if keys.leader == NO_SITE:
        _nominate_successor(tools, context, address, keys)
        return
    holder = tools.database.find_member(keys.leader)
    if holder is not None and holder.site == context.to:
        return
    if holder is None or holder.site not in context.lost:
        raise Refused(
            Text(
                f"the leader lease is held by {keys.leader}, which is not at a site declared lost",
                f"主库租约由 {keys.leader} 持有，而其所在中心未被判定为失联",
            ),
            code="lease-holder-not-lost",
            where=city.scope,
        )
    chosen = choose_candidate(city, keys, context.to, synchronous=True)
    if not run_transaction(client, address, build_release_transaction(keys, chosen.patroni.name)):
        raise Refused(
            Text(
                "the leader lease or the synchronous standbys changed concurrently; nothing was changed",
                "主库租约或同步备库已被并发修改，未作任何更改",
            ),
            code="etcd-concurrent-change",
            where=city.scope,
            fix=Text(
                "check `govcloud status`, then run the command again", "请查看 `govcloud status`，然后重新执行该命令"
            ),
        )


def _nominate_successor(tools: ActionTools, context: PlanContext, address: str, keys: PatroniKeys) -> None:
    """Nominate a synchronous standby as the next primary, through Patroni's `failover` key, after the lease expired.

    Without the key, Patroni does not promote a standby that lags by more than `maximum_lag_on_failover`, even if it has
    every acknowledged write. Raises Refused if the target site has no synchronous standby.
    """
    last = tools.database.find_member(keys.sync_state[0])
    if last is None or last.site not in context.lost:
        return  # The last primary is not fenced, so the election is left to Patroni.
    member = choose_candidate(tools.database.city, keys, context.to, synchronous=True).patroni.name
    if keys.get_text("failover") != _build_failover_value(keys, member):
        # A failed comparison usually means that the standby has just taken the lease: the step observes again.
        run_transaction(tools.create_client(API_TIMEOUT_S), address, build_release_transaction(keys, member))


def force_promotion(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Ask Patroni to promote the target site's most advanced standby, although it may lack acknowledged writes.

    Does nothing while any server holds the lease. Raises NoAnswer.
    """
    client, city = tools.create_client(API_TIMEOUT_S), tools.database.city
    address, keys = read_from_first_member(client, city, context.to)
    if keys.leader != NO_SITE:
        return
    if context.to == state.dr:
        promote_dr(tools, state, context, step)
        return
    standbys = query_running_members(tools, replace(city, servers=tools.database.list_hosts_at(context.to)))
    if not standbys:
        what = Text(f"no Patroni member at {context.to} responds", f"{context.to} 的 Patroni 均无应答")
        raise NoAnswer(what, code="patroni-unreachable")
    # Only a request that names no old leader overrides the `sync` key.
    request = json.dumps({"member": max(standbys, key=lambda host: rank_history(standbys[host])).patroni.name})
    if keys.get_text("failover") != request:
        leader, failover = (build_key_path(keys.scope, name) for name in ("leader", "failover"))
        expiry = call_etcd(client, address, "lease/grant", {"TTL": FORCED_FAILOVER_TTL_S})["ID"]
        put = build_put_op(failover, request, expiry)
        run_transaction(client, address, {"compare": [compare_revision(leader, 0)], "success": [put]})


def replace_stalled_primary(tools: ActionTools, primary: Host, site: str, kill_primary: Callable[[], object]) -> None:
    """Kill a primary that cannot commit, and give its lease to a synchronous standby at `site`.

    Does nothing if the lease has moved. Raises Refused, before the kill, if the site has no synchronous standby.
    """
    client, city = tools.create_client(API_TIMEOUT_S), tools.database.city
    address, keys = read_from_first_member(client, city, site)
    if keys.leader != primary.patroni.name:
        return
    successor = choose_candidate(city, keys, site, synchronous=True)
    # A live Patroni would take the vacant lease back. A killed process acknowledges nothing, even if it cannot exit.
    kill_primary()
    # If the keys have changed meanwhile, Patroni's own election decides.
    run_transaction(client, address, build_release_transaction(keys, successor.patroni.name))


def _build_failover_value(keys: PatroniKeys, member: str) -> str:
    return json.dumps({"leader": keys.leader or keys.sync_state[0], "member": member})


def build_release_transaction(keys: PatroniKeys, member: str) -> dict[str, Any]:
    """Return the etcd transaction that deletes Patroni's leader key and nominates `member` as the next primary.

    The transaction applies only if the `leader` and `sync` keys are unchanged. The `failover` key must also name the
    old leader: otherwise Patroni does not check that the candidate is synchronous.
    """
    leader, sync_key, failover = (build_key_path(keys.scope, name) for name in ("leader", "sync", "failover"))
    lease = [compare_revision(leader, 0)]  # revision 0 matches only a key that does not exist
    if keys.leader != NO_SITE:
        lease = [
            {"target": "VALUE", "result": "EQUAL", "key": encode_base64(leader), "value": encode_base64(keys.leader)},
            compare_revision(leader, keys.entries["leader"].revision),
        ]
    return {
        "compare": [compare_revision(sync_key, keys.entries["sync"].revision), *lease],
        "success": [build_delete_op(build_range(leader)), build_put_op(failover, _build_failover_value(keys, member))],
    }


def run_transaction(client: ProbeClient, address: str, document: dict[str, Any]) -> bool:
    """Run an etcd transaction and return whether it was applied. Raises NoAnswer if the outcome is unknown."""
    return bool(call_etcd(client, address, "kv/txn", document).get("succeeded"))
