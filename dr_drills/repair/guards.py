"""Decides whether a database or an etcd member can be started without risking split-brain. Has no side effects."""

from enum import Enum

from dr_drills.repair.state import CloudState, HostState
from govcloud.text import Text
from inventories.components import Component
from topology.planning.cluster_state import NO_SITE, ClusterSide, ClusterState, Tristate
from topology.planning.recovery import find_primary_site
from topology.planning.steps import PlanKind

BOOT_GUARD_S = 30.0
"""How long the split-brain check at boot may delay Patroni before `recover` assumes that Patroni will not start."""


class StartBlocker(Enum):
    """The reason why `recover` does not start a server or service."""

    TAKEOVER = Text(
        "the service will not be started, because another site took over and only a recovery plan may rejoin it",
        "另一中心已接管，只能由恢复方案将其重新加入，因此不予启动",
    )
    UNKNOWN = Text(
        "the service will not be started until a takeover by another site can be ruled out",
        "在排除其他中心已接管的可能之前，不予启动",
    )


def check_server_start(state: CloudState, host: HostState) -> StartBlocker | None:
    """Return why a host must not be booted, or None if that is safe."""
    if host.is_database:
        return None if _is_boot_guarded(state, host) else check_database_start(state, host)
    return check_etcd_start(state, host) if host.host.runs(Component.ETCD) else None


def list_unstopped_databases(state: CloudState, host: HostState) -> list[HostState]:
    """Return the hosts of a host's database service that a takeover left behind and that may be running."""
    cluster = state.worlds[host.host.service]
    return [
        other
        for other in state.list_database_hosts(host.host.service)
        if _was_declared_lost(state, cluster, other) and _may_be_running(other)
    ]


def find_rejoin_plan(state: CloudState) -> PlanKind | None:
    """Return the plan that follows once the database servers that are shut off after a takeover have been started."""
    for service, cluster in state.worlds.items():
        silent = [host for host in state.hosts if host.host.service == service and not host.report]
        primary = find_primary_site(cluster)
        if primary == NO_SITE or {host.server for host in silent} != {"SHUTOFF"}:
            continue
        if primary == cluster.dr:
            return PlanKind.FAILBACK
        if cluster.forced != NO_SITE:
            return PlanKind.TAKE_BACK
    return None


def check_database_start(state: CloudState, host: HostState) -> StartBlocker | None:
    """Return why a database host's server or Patroni must not be started, or None if starting is safe."""
    cluster = state.worlds.get(host.host.service)
    if cluster is None:
        return StartBlocker.UNKNOWN
    if host.is_kept_down or _was_declared_lost(state, cluster, host):
        return StartBlocker.TAKEOVER
    if host.host.site == cluster.dr:
        return _check_dr_start(state, cluster, host)
    if find_primary_site(cluster) != NO_SITE or host.host.site == cluster.forced:
        return None
    dr_follows = not cluster.dr or cluster.following(ClusterSide.DR) is Tristate.YES
    is_known = cluster.following(ClusterSide.CITY) is Tristate.YES or (cluster.one_store is Tristate.YES and dr_follows)
    return None if is_known else StartBlocker.UNKNOWN


def check_etcd_start(state: CloudState, host: HostState) -> StartBlocker | None:
    """Return why an etcd member must not be started, or None if starting is safe.

    The risk is that restoring etcd quorum lets an old primary accept writes again after another site took over.
    """
    for service, cluster in state.worlds.items():
        for database in state.list_database_hosts(service):
            members = {member.name for member in database.host.patroni.etcd_members}
            if host.name in members and _was_declared_lost(state, cluster, database) and _may_be_running(database):
                return StartBlocker.TAKEOVER
    return None


def is_takeover_active(state: CloudState, service: str) -> bool:
    """Return whether one active site has taken over by itself and the other sites have not rejoined yet.

    A missing etcd member does not prove a takeover, because a member is also missing while it is being replaced. A
    fenced site or a stopped or unreachable database is therefore required as well.
    """
    if state.worlds[service].forced == NO_SITE:
        return False
    return bool(state.fenced) or any(
        not server.report or server.is_kept_down for server in state.list_database_hosts(service)
    )


def is_plan_needed(state: CloudState, service: str, kind: PlanKind) -> bool:
    """Return whether a recovery plan has work to do for a service, and can begin.

    For example, a plan that restarts databases is not needed if no database is being kept stopped.
    """
    hosts = state.list_database_hosts(service)
    if kind is PlanKind.FAILBACK and state.fenced:  # A server that is shut off cannot confirm that a fence is lifted.
        return not any(host.is_database and host.is_off for host in state.hosts)
    if kind in {PlanKind.FINISH_FAILBACK, PlanKind.CITY_FAILOVER}:
        return (_is_failback_unfinished if kind is PlanKind.FINISH_FAILBACK else _is_dr_failover_needed)(state, service)
    if kind is PlanKind.TAKE_BACK:
        is_replacing = any(host.report and host.report.etcd_has_data is False for host in state.hosts)
        return is_takeover_active(state, service) or not is_replacing
    if kind is not PlanKind.RESTART or state.fenced:
        # With no fence to lift, `reprotect` would only wait for a database that it does not start.
        return kind is not PlanKind.REPROTECT or bool(state.fenced)
    if not hosts:  # the members of a group report themselves whether a plan holds them
        return any(site.off is Tristate.YES for site in state.worlds[service].sites.values())
    databases = [host.report.database for host in hosts if host.report and host.report.database]
    return any(server.kept_down or server.boot_wait_s > BOOT_GUARD_S for server in databases)


def _is_failback_unfinished(state: CloudState, service: str) -> bool:
    """Look at the route files, because a proxy without a backend may also just be cut off from the primary."""
    proxies = (host for host in state.hosts if host.host.runs(Component.PROXY) and service in host.host.proxy.services)
    routes = (host.report.routes for host in proxies if host.report)
    is_misrouted = any(one.get(f"route-{service}", one.get("route")) == ClusterSide.DR for one in routes)
    return is_misrouted or state.worlds[service].following(ClusterSide.DR) is Tristate.NO


def _is_dr_failover_needed(state: CloudState, service: str) -> bool:
    """With every site reachable, a DR site that is promoted already needs the plan only if its boot guard waits."""
    cluster, hosts = state.worlds[service], state.list_database_hosts(service)
    if any(site.reached is not Tristate.YES for site in cluster.sites.values()):
        return True
    at_dr = (host.report.database for host in hosts if host.report and host.host.site == cluster.dr)
    is_promoted = bool(hosts) and cluster.following(ClusterSide.DR) is Tristate.NO
    return not is_promoted or any(server and server.boot_wait_s > BOOT_GUARD_S for server in at_dr)


def _is_boot_guarded(state: CloudState, host: HostState) -> bool:
    """Return whether a server that a takeover left behind can boot without its database accepting writes.

    Its boot guard starts Patroni only beside a running peer, or if it can rule out a takeover. A promoted DR site never
    lets it do so. An active site that took over alone is a running peer, so a fence must hide it.
    """
    cluster = state.worlds.get(host.host.service)
    if cluster is None or host.server != "SHUTOFF" or not _was_declared_lost(state, cluster, host):
        return False
    primary = find_primary_site(cluster)
    is_replaced = primary != NO_SITE and (primary == cluster.dr or host.host.site in state.fenced)
    return is_replaced and not list_unstopped_databases(state, host)


def _check_dr_start(state: CloudState, cluster: ClusterState, host: HostState) -> StartBlocker | None:
    if cluster.following(ClusterSide.DR) is Tristate.NO:  # The DR cluster was promoted, so it would start as a primary.
        return StartBlocker.UNKNOWN if find_primary_site(cluster) in cluster.city else None
    if host.report and "S13" in state.list_failing_rules(host.name):
        return (
            StartBlocker.UNKNOWN
        )  # Only its etcd knows whether it was promoted, and a unit start skips the boot guard.
    if find_primary_site(cluster) != NO_SITE:
        return None
    # An active site that took over alone would have stopped this server first, so each one's state must be known.
    city = [server for server in state.list_database_hosts(host.host.service) if server.host.site in cluster.city]
    is_known = all(server.report or server.is_off or server.host.site in state.fenced for server in city)
    return None if is_known and cluster.dr not in state.fenced else StartBlocker.UNKNOWN


def _was_declared_lost(state: CloudState, cluster: ClusterState, host: HostState) -> bool:
    if is_takeover_active(state, host.host.service):
        return host.host.site != cluster.forced
    dr_took_over = bool(cluster.dr) and cluster.following(ClusterSide.DR) is Tristate.NO
    return dr_took_over and host.host.site in cluster.city and cluster.following(ClusterSide.CITY) is not Tristate.YES


def _may_be_running(host: HostState) -> bool:
    if host.report is None or host.report.database is None:
        return not host.is_off
    return host.report.database.running
