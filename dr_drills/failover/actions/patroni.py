"""Switches over, promotes and demotes clusters through Patroni's REST API, using a client certificate and password."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Any

from dr_drills.failover.actions.refused import Refused
from dr_drills.failover.actions.tools import CALL_SECONDS, Tools
from dr_drills.failover.observe.keys import StoreKeys, read_first
from dr_drills.failover.observe.services import Cluster
from govcloud.parallel import NoAnswer, ask
from govcloud.text import Text
from health.kinds.postgresql import LEADERS
from health.probes.fleet import Place
from health.probes.patroni import PORT, PatroniReading, read_patroni
from inventories.clusters import sql
from topology.planning.steps import Case, Step
from topology.planning.world import NOBODY, World

ACCOUNT = "patroni"
PASSWORD = "restapi"  # noqa: S105 - the key under which the password is stored, not the password
DONE = frozenset({200, 202})
POSTGRESQL_PORT = 5432


def act(tools: Tools, place: Place, method: str, path: str, document: dict[str, Any], seconds: float) -> None:
    """Send a change request to a server's Patroni. Raises Refused if rejected, NoAnswer if the outcome is unknown."""
    for password in tools.keys.passwords_of(PASSWORD):
        page = tools.web(seconds).send(method, f"https://{place.address}:{PORT}{path}", document, (ACCOUNT, password))
        if page.status != HTTPStatus.UNAUTHORIZED:
            break
    if page.status in DONE:
        return
    said = " ".join(page.body.decode(errors="replace").split())[:200]
    what = Text(
        f"{place.host}: Patroni rejected {path} (HTTP {page.status}): {said}",
        f"{place.host}：Patroni 拒绝了 {path}（HTTP {page.status}）：{said}",
    )
    # After a 5xx response, a busy Patroni may still apply the change.
    raise (
        NoAnswer(what, code="patroni-server-error")
        if page.status >= 500
        else Refused(what, code="patroni-request-rejected")
    )


def switch(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Switch the primary over to a synchronous standby at the target site."""
    del world, step
    _hand_over(tools, tools.database.city, case.to, promised=True)


def _hand_over(tools: Tools, cluster: Cluster, site: str, *, promised: bool) -> None:
    _, keys = read_first(tools.web(CALL_SECONDS), cluster, site)
    leader = next((place for place in cluster.places if place.own["patroni_name"] == keys.leader), None)
    if leader is None:
        raise Refused(
            Text("cannot switch over: no server holds the leader lease", "无法切换：没有服务器持有主库租约"),
            code="primary-missing",
            where=cluster.scope,
        )
    if leader.site == site:
        return
    wanted = candidate(cluster, keys, site, promised=promised)
    body = {"leader": keys.leader, "candidate": wanted.own["patroni_name"]}
    act(tools, leader, "POST", "/switchover", body, 60.0)


def candidate(cluster: Cluster, keys: StoreKeys, site: str, *, promised: bool) -> Place:
    """Return the server to promote at a site; with `synchronous`, only a synchronous standby. Raises Refused."""
    leader, copies = keys.promised
    here = [place for place in cluster.places if place.site == site]
    fit = [p for p in here if not promised or (keys.leader in {leader, NOBODY} and p.own["patroni_name"] in copies)]
    if not fit:
        names = ", ".join(sorted(copies)) or "-"
        raise Refused(
            Text(
                f"this site has no synchronous standby of {keys.leader or leader or '?'} (synchronous: {names})",
                f"该中心没有 {keys.leader or leader or '?'} 的同步备库（同步备库：{names}）",
            ),
            code="sync-standby-missing",
            where=site,
        )
    return fit[0]


def promote_dr(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Promote the DR standby cluster, and discard earlier timeline comparisons because a new timeline begins."""
    del world, case
    tools.note(tools.proven.compared(forked=None).with_saved(None))
    act(
        tools,
        _answering(tools, tools.cluster_at(step.target)),
        "PATCH",
        "/config",
        {"standby_cluster": None, "slots": _city_slots(tools)},
        CALL_SECONDS,
    )


def demote_dr(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Turn the DR cluster back into a standby cluster of the city, as the inventory declares it."""
    del world, case
    cluster = tools.cluster_at(step.target)
    own = cluster.places[0].own
    source = {**source_of(tools.database.city), "primary_slot_name": own["patroni_standby_slot"] or None}
    act(tools, _answering(tools, cluster), "PATCH", "/config", {"standby_cluster": source}, CALL_SECONDS)


def promote_city(tools: Tools, world: World, case: Case, step: Step) -> None:
    """Promote the city's standby cluster, with its primary at the target site."""
    del step
    city = tools.database.city
    if world.holder not in {case.to, NOBODY}:
        _hand_over(tools, city, case.to, promised=False)
    # The city has all WAL now, so its slot would only retain WAL. If this fails, the next deployment removes the slot.
    with suppress(NoAnswer, Refused):
        act(tools, _answering(tools, tools.cluster_at(world.dr)), "PATCH", "/config", {"slots": None}, CALL_SECONDS)
    act(tools, _answering(tools, city), "PATCH", "/config", {"standby_cluster": None}, CALL_SECONDS)


def follow_dr(tools: Tools) -> None:
    """Make the running city cluster a standby of the DR site; its clean shutdown ships all its WAL. Raises Refused."""
    act(
        tools,
        _answering(tools, tools.database.city),
        "PATCH",
        "/config",
        {"standby_cluster": build_dr_source(tools)},
        CALL_SECONDS,
    )


def reserve_city_slot(tools: Tools) -> None:
    """Create a permanent replication slot on the DR cluster to retain WAL for the city. Raises NoAnswer, Refused."""
    assert tools.database.dr is not None
    act(tools, _answering(tools, tools.database.dr), "PATCH", "/config", {"slots": _city_slots(tools)}, CALL_SECONDS)


def build_dr_source(tools: Tools) -> dict[str, Any]:
    """Return the `standby_cluster` settings with which the city streams from its slot at the DR site."""
    assert tools.database.dr is not None
    return {**source_of(tools.database.dr), "primary_slot_name": next(iter(_city_slots(tools)))}


def _city_slots(tools: Tools) -> dict[str, dict[str, str]]:
    return {sql(f"{tools.database.city.scope}-city"): {"type": "physical"}}


def source_of(cluster: Cluster) -> dict[str, Any]:
    """Return the `standby_cluster` settings with which another cluster replicates from this one."""
    addresses = ",".join(place.address for place in cluster.places)
    return {"host": addresses, "port": POSTGRESQL_PORT, "create_replica_methods": ["basebackup"]}


def running(tools: Tools, cluster: Cluster) -> dict[Place, PatroniReading]:
    """Return the Patroni status of each server of a cluster that responds."""
    web = tools.web(CALL_SECONDS)
    told = ask({place: partial(read_patroni, web, place.address) for place in cluster.places}, CALL_SECONDS)
    return {place: said for place, said in told.items() if isinstance(said, PatroniReading)}


def _answering(tools: Tools, cluster: Cluster) -> Place:
    """Return a server of the cluster whose Patroni responds, preferring the leader. Raises NoAnswer."""
    told = running(tools, cluster)
    places = sorted(told, key=lambda place: told[place].role not in LEADERS)
    if not places:
        raise NoAnswer(
            Text(f"no Patroni member of {cluster.scope} responds", f"{cluster.scope} 的 Patroni 均无应答"),
            code="patroni-unreachable",
        )
    return places[0]
