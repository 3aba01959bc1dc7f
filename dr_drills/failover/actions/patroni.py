"""Switches over, promotes and demotes clusters through Patroni's REST API, using a client certificate and password."""

from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Any

from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.tools import API_TIMEOUT_S, ActionTools
from dr_drills.failover.observe.keys import PatroniKeys, read_from_first_member
from dr_drills.failover.observe.services import PatroniCluster
from govcloud.parallel import NoAnswer, call_parallel
from govcloud.text import Text
from health.postgresql.view import LEADER_ROLES
from health.probes.patroni import PORT, PatroniReading, read_patroni
from inventories.clusters import sql_identifier
from inventories.fleet import Host
from playbooks.host.database.patroni_leadership import WAIVER
from topology.planning.cluster_state import NO_SITE, ClusterSide, ClusterState, Tristate
from topology.planning.steps import PlanContext, PlanStep, RequiredApproval

REST_USER = "patroni"
REST_PASSWORD_KEY = "restapi"  # noqa: S105 - the key under which the password is stored, not the password
SUCCESS_STATUSES = frozenset({200, 202})
POSTGRESQL_PORT = 5432
RESERVED_TIMELINES = 10
"""How many timeline IDs the leader guard skips in a forced failback, because the DR site may have used them unseen.

It takes one at its promotion and one at each restart. Equal IDs would be mistaken for equal histories.
"""


def send_patroni_request(
    tools: ActionTools, host: Host, method: str, path: str, document: dict[str, Any], seconds: float
) -> None:
    """Send a change request to a server's Patroni. Raises Refused if rejected, NoAnswer if the outcome is unknown."""
    for password in tools.credentials.passwords_of(REST_PASSWORD_KEY):
        response = tools.create_client(seconds).send_authenticated(
            method, f"https://{host.address}:{PORT}{path}", document, (REST_USER, password)
        )
        if response.status != HTTPStatus.UNAUTHORIZED:
            break
    if response.status in SUCCESS_STATUSES:
        return
    message = " ".join(response.body.decode(errors="replace").split())[:200]
    what = Text(
        f"{host.name}: Patroni rejected {path} (HTTP {response.status}): {message}",
        f"{host.name}：Patroni 拒绝了 {path}（HTTP {response.status}）：{message}",
    )
    # After a 5xx response, a busy Patroni may still apply the change.
    raise (
        NoAnswer(what, code="patroni-server-error")
        if response.status >= 500
        else Refused(what, code="patroni-request-rejected")
    )


def wait_for_patroni(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Do nothing. This is the action of steps that only wait for Patroni to elect a leader or start a standby."""


def switch_over(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Switch the primary over to a synchronous standby at the target site."""
    del state, step
    _move_leader(tools, tools.database.city, context.to, synchronous=True)


def _move_leader(tools: ActionTools, cluster: PatroniCluster, site: str, *, synchronous: bool) -> None:
    _, keys = read_from_first_member(tools.create_client(API_TIMEOUT_S), cluster, site)
    leader = next((host for host in cluster.servers if host.patroni.name == keys.leader), None)
    if leader is None:
        raise Refused(
            Text("cannot switch over: no server holds the leader lease", "无法切换：没有服务器持有主库租约"),
            code="primary-missing",
            where=cluster.scope,
        )
    if leader.site == site:
        return
    wanted = choose_candidate(cluster, keys, site, synchronous=synchronous)
    body = {"leader": keys.leader, "candidate": wanted.patroni.name}
    send_patroni_request(tools, leader, "POST", "/switchover", body, 60.0)


def choose_candidate(cluster: PatroniCluster, keys: PatroniKeys, site: str, *, synchronous: bool) -> Host:
    """Return the server to promote at a site; with `synchronous`, only a synchronous standby. Raises Refused."""
    leader, standbys = keys.sync_state
    site_hosts = [host for host in cluster.servers if host.site == site]
    eligible = [
        host
        for host in site_hosts
        if not synchronous or (keys.leader in {leader, NO_SITE} and host.patroni.name in standbys)
    ]
    if not eligible:
        names = ", ".join(sorted(standbys)) or "-"
        raise Refused(
            Text(
                f"this site has no synchronous standby of {keys.leader or leader or '?'} (synchronous: {names})",
                f"该中心没有 {keys.leader or leader or '?'} 的同步备库（同步备库：{names}）",
            ),
            code="sync-standby-missing",
            where=site,
        )
    return eligible[0]


def promote_dr(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Promote the DR standby cluster, and discard earlier timeline comparisons because a new timeline begins."""
    del state, context
    tools.record_evidence(tools.service_evidence.with_fork_result(forked=None).with_saved(None))
    # After a planned move, commits still wait for a second site, which is then an active one.
    waiver = {WAIVER: True} if step.rule.consent is RequiredApproval.SECOND_PERSON else {}
    send_patroni_request(
        tools,
        _pick_responding_member(tools, tools.get_cluster_at(step.target)),
        "PATCH",
        "/config",
        {"standby_cluster": None, "slots": _build_city_slots(tools), **waiver},
        API_TIMEOUT_S,
    )


def waive_second_site(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Let the primary of a strict database commit alone. Its guard ends that when the other active site is back."""
    del state, context
    member = _pick_responding_member(tools, tools.get_cluster_at(step.target))
    send_patroni_request(tools, member, "PATCH", "/config", {WAIVER: True}, API_TIMEOUT_S)


def demote_dr(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Turn the DR cluster back into a standby cluster that replicates from the active sites."""
    del state, context
    cluster = tools.get_cluster_at(step.target)
    source = build_city_source(tools, cluster)
    send_patroni_request(
        tools, _pick_responding_member(tools, cluster), "PATCH", "/config", {"standby_cluster": source}, API_TIMEOUT_S
    )


def build_city_source(tools: ActionTools, dr: PatroniCluster) -> dict[str, Any]:
    """Return the Patroni `standby_cluster` settings that make the DR site stream WAL from the active sites."""
    slot = dr.servers[0].patroni.standby_slot or None
    return {**build_standby_source(tools.database.city), "primary_slot_name": slot}


def move_standby_leader(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Move the leader of the active sites' standby cluster to the target site, if another site has it."""
    del step
    if state.holder not in {context.to, NO_SITE}:
        _move_leader(tools, tools.database.city, context.to, synchronous=False)


def promote_city(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Promote the active sites' Patroni cluster from standby during a failback, with its primary at the target site."""
    city = tools.database.city
    move_standby_leader(tools, state, context, step)  # it may have changed since its own step
    # The city has all WAL now, so its slot would only retain WAL. If this fails, the next deployment removes the slot.
    with suppress(NoAnswer, Refused):
        send_patroni_request(
            tools,
            _pick_responding_member(tools, tools.get_cluster_at(state.dr)),
            "PATCH",
            "/config",
            {"slots": None},
            API_TIMEOUT_S,
        )
    send_patroni_request(
        tools, _pick_responding_member(tools, city), "PATCH", "/config", {"standby_cluster": None}, API_TIMEOUT_S
    )


def force_city(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Promote the active sites' Patroni cluster from standby without the DR site, which may have been promoted."""
    if state.following(ClusterSide.CITY) is not Tristate.YES:
        return
    city = tools.database.city
    if state.holder not in {context.to, NO_SITE} and state.is_newer(context.to, state.holder) is Tristate.YES:
        move_standby_leader(tools, state, context, step)
    member = _pick_responding_member(tools, city)
    newest = max(state.rank_copy(site)[0] for site in state.city)
    # While the other active site has a standby, commits keep waiting for a second site.
    waiver = {} if sum(map(state.has_promotable_copy, state.city)) > 1 else {WAIVER: True}
    change = {"standby_cluster": None, "reserved_timeline": newest + RESERVED_TIMELINES, **waiver}
    send_patroni_request(tools, member, "PATCH", "/config", change, API_TIMEOUT_S)


def make_city_standby(tools: ActionTools) -> None:
    """Reconfigure the active sites' running Patroni cluster as a standby cluster of the DR site.

    The primary shuts down cleanly, which sends all its WAL to its standbys. Raises Refused.
    """
    send_patroni_request(
        tools,
        _pick_responding_member(tools, tools.database.city),
        "PATCH",
        "/config",
        {"standby_cluster": build_dr_source(tools)},
        API_TIMEOUT_S,
    )


def reserve_city_slot(tools: ActionTools) -> None:
    """Create a permanent replication slot on the DR cluster, to retain WAL for the active sites' cluster.

    Raises NoAnswer, Refused.
    """
    assert tools.database.dr is not None
    send_patroni_request(
        tools,
        _pick_responding_member(tools, tools.database.dr),
        "PATCH",
        "/config",
        {"slots": _build_city_slots(tools)},
        API_TIMEOUT_S,
    )


def build_dr_source(tools: ActionTools) -> dict[str, Any]:
    """Return the Patroni `standby_cluster` settings that make the active sites stream WAL from the DR site."""
    assert tools.database.dr is not None
    return {**build_standby_source(tools.database.dr), "primary_slot_name": next(iter(_build_city_slots(tools)))}


def _build_city_slots(tools: ActionTools) -> dict[str, dict[str, str]]:
    return {sql_identifier(f"{tools.database.city.scope}-city"): {"type": "physical"}}


def build_standby_source(cluster: PatroniCluster) -> dict[str, Any]:
    """Return the Patroni `standby_cluster` settings that make another cluster replicate from `cluster`."""
    addresses = ",".join(host.address for host in cluster.servers)
    return {"host": addresses, "port": POSTGRESQL_PORT, "create_replica_methods": ["basebackup"]}


def query_running_members(tools: ActionTools, cluster: PatroniCluster) -> dict[Host, PatroniReading]:
    """Return the Patroni status of each server of a cluster that responds."""
    client = tools.create_client(API_TIMEOUT_S)
    statuses = call_parallel(
        {host: partial(read_patroni, client, host.address) for host in cluster.servers}, API_TIMEOUT_S
    )
    return {host: status for host, status in statuses.items() if isinstance(status, PatroniReading)}


def _pick_responding_member(tools: ActionTools, cluster: PatroniCluster) -> Host:
    """Return a server of the cluster whose Patroni responds, preferring the leader. Raises NoAnswer."""
    statuses = query_running_members(tools, cluster)
    hosts = sorted(statuses, key=lambda host: statuses[host].role not in LEADER_ROLES)
    if not hosts:
        raise NoAnswer(
            Text(f"no Patroni member of {cluster.scope} responds", f"{cluster.scope} 的 Patroni 均无应答"),
            code="patroni-unreachable",
        )
    return hosts[0]
