"""Moves the Patroni leader lease from a lost primary to a synchronous standby in one etcd transaction."""

from __future__ import annotations

import json
from typing import Any

from dr_drills.failover.actions.patroni import candidate
from dr_drills.failover.actions.refused import Refused
from dr_drills.failover.actions.tools import CALL_SECONDS, Tools
from dr_drills.failover.observe.keys import StoreKeys, path_of, read_first
from govcloud.text import Text
from health.probes.etcd import call, coded
from health.probes.web import Web
from topology.planning.steps import Case, Step
from topology.planning.world import NOBODY, World


def release(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Delete the leader lease of a lost site and nominate a synchronous standby at the target site.

    Raises Refused, and changes nothing, if the holder is not at a lost site, the target site has no synchronous
    standby, or the keys changed after they were read.
    """
    del world, step
    web, city = tools.web(CALL_SECONDS), tools.database.city
    address, keys = read_first(web, city, case.to)
    if keys.leader == NOBODY:
        _name_successor(tools, case, address, keys)
        return
    holder = tools.database.named(keys.leader)
    if holder is not None and holder.site == case.to:
        return
    if holder is None or holder.site not in case.lost:
        raise Refused(
            Text(
                f"the leader lease is held by {keys.leader}, which is not at a site declared lost",
                f"主库租约由 {keys.leader} 持有，而其所在中心未被判定为失联",
            ),
            code="lease-holder-not-lost",
            where=city.scope,
        )
    chosen = candidate(city, keys, case.to, promised=True)
    if not transact(web, address, transaction(keys, str(chosen.own["patroni_name"]))):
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


def _name_successor(tools: Tools, case: Case, address: str, keys: StoreKeys) -> None:
    """Write the failover key after the lease has expired. Raises Refused when the new site has no synchronous standby.

    Without the key, Patroni does not promote a standby that lags by more than `maximum_lag_on_failover`, even if it
    has every acknowledged write.
    """
    last = tools.database.named(keys.promised[0])
    if last is None or last.site not in case.lost:
        return  # The last primary is not fenced, so the election is left to Patroni.
    member = str(candidate(tools.database.city, keys, case.to, promised=True).own["patroni_name"])
    if keys.text("failover") != _failover_order(keys, member):
        # A failed comparison usually means that the standby has just taken the lease: the step observes again.
        transact(tools.web(CALL_SECONDS), address, transaction(keys, member))


def _failover_order(keys: StoreKeys, member: str) -> str:
    return json.dumps({"leader": keys.leader or keys.promised[0], "member": member})


def transaction(keys: StoreKeys, member: str) -> dict[str, Any]:
    """Return the etcd transaction that deletes the lease and nominates `member`, if lease and sync keys are unchanged.

    The failover key must also name the old leader: otherwise Patroni does not check that the candidate is synchronous.
    """
    leader, copies, failover = (coded(path_of(keys.scope, name)) for name in ("leader", "sync", "failover"))
    lease = [same_revision(leader, 0)]  # revision 0 matches only a key that does not exist
    if keys.leader != NOBODY:
        lease = [
            {"target": "VALUE", "result": "EQUAL", "key": leader, "value": coded(keys.leader)},
            same_revision(leader, keys.held["leader"].revision),
        ]
    return {
        "compare": [same_revision(copies, keys.held["sync"].revision), *lease],
        "success": [
            {"requestDeleteRange": {"key": leader}},
            {"requestPut": {"key": failover, "value": coded(_failover_order(keys, member))}},
        ],
    }


def transact(web: Web, address: str, document: dict[str, Any]) -> bool:
    """Run an etcd transaction and return whether it was applied. Raises NoAnswer if the outcome is unknown."""
    return bool(call(web, address, "kv/txn", document).get("succeeded"))


def same_revision(key: str, revision: int) -> dict[str, Any]:
    """Return an etcd comparison that succeeds only if the key has not been modified since `revision`."""
    return {"target": "MOD", "result": "EQUAL", "key": key, "mod_revision": str(revision)}
