"""Decides whether a database or an etcd member can be started without risking split-brain. Has no side effects."""

from __future__ import annotations

from enum import Enum

from dr_drills.failover.repair.state import CloudState, HostState
from govcloud.text import Text
from topology.planning.recovery import leader
from topology.planning.steps import Kind
from topology.planning.world import NOBODY, Seen, Side, World

BOOT_GUARD_S = 30.0
"""If the boot guard has delayed Patroni for this long, it is not expected to start Patroni by itself."""


class Hold(Enum):
    """The reason why `recover` does not start a server or service."""

    TAKEOVER = Text(
        "it will not be started, because another site took over and only a recovery plan may rejoin it",
        "另一中心已接管，只能由恢复方案将其重新加入，因此不予启动",
    )
    UNKNOWN = Text(
        "it will not be started until a takeover by another site can be ruled out",
        "在排除其他中心已接管的可能之前，不予启动",
    )


def check_database_start(state: CloudState, host: HostState) -> Hold | None:
    """Return why the server or the Patroni of a database host must not be started, None if it may."""
    world = state.worlds.get(host.place.service)
    if world is None:
        return Hold.UNKNOWN
    if host.is_kept_down or _was_given_up(state, world, host):
        return Hold.TAKEOVER
    if host.place.site == world.dr:
        return _check_dr_start(state, world, host)
    if leader(world) != NOBODY or host.place.site == world.forced:
        return None
    dr_follows = not world.dr or world.following(Side.DR) is Seen.YES
    is_known = world.following(Side.CITY) is Seen.YES or (world.one_store is Seen.YES and dr_follows)
    return None if is_known else Hold.UNKNOWN


def check_etcd_start(state: CloudState, host: HostState) -> Hold | None:
    """Return why an etcd member must not be started, or None: restoring quorum could let an old primary write again."""
    for service, world in state.worlds.items():
        for database in state.list_database_hosts(service):
            members = {member["name"] for member in database.place.own["patroni_etcd"]}
            if host.name in members and _was_given_up(state, world, database) and _may_be_running(database):
                return Hold.TAKEOVER
    return None


def is_takeover_in_force(state: CloudState, service: str) -> bool:
    """Return whether an active site took over alone and the other sites have not rejoined yet.

    etcd also lacks a member in the middle of a replacement. Only a takeover leaves fences or stopped databases.
    """
    if state.worlds[service].forced == NOBODY:
        return False
    return bool(state.fenced) or any(not one.report or one.is_kept_down for one in state.list_database_hosts(service))


def is_plan_needed(state: CloudState, service: str, kind: Kind) -> bool:
    """Return whether a plan has work to do. A plan that undoes another is not needed once nothing is left to undo."""
    hosts = state.list_database_hosts(service)
    if kind is Kind.TAKE_BACK:
        is_replacing = any(host.report and host.report.etcd_has_data is False for host in state.hosts)
        return is_takeover_in_force(state, service) or not is_replacing
    if kind not in {Kind.RESTART, Kind.REPROTECT} or state.fenced:
        return True
    databases = [host.report.database for host in hosts if host.report and host.report.database]
    return any(one.kept_down or one.boot_wait_s > BOOT_GUARD_S for one in databases)


def _check_dr_start(state: CloudState, world: World, host: HostState) -> Hold | None:
    if world.following(Side.DR) is Seen.NO:  # The DR cluster was promoted, so it would start as a primary.
        return Hold.UNKNOWN if leader(world) in world.city else None
    if host.report and "S13" in state.list_failing_rules(host.name):
        return Hold.UNKNOWN  # Only its etcd knows whether it was promoted, and a unit start skips the boot guard.
    if leader(world) != NOBODY:
        return None
    # An active site that took over alone would have stopped this server first, so each one's state must be known.
    city = [one for one in state.list_database_hosts(host.place.service) if one.place.site in world.city]
    is_known = all(one.report or one.is_off or one.place.site in state.fenced for one in city)
    return None if is_known and world.dr not in state.fenced else Hold.UNKNOWN


def _was_given_up(state: CloudState, world: World, host: HostState) -> bool:
    if is_takeover_in_force(state, host.place.service):
        return host.place.site != world.forced
    dr_took_over = bool(world.dr) and world.following(Side.DR) is Seen.NO
    return dr_took_over and host.place.site in world.city and world.following(Side.CITY) is not Seen.YES


def _may_be_running(host: HostState) -> bool:
    if host.report is None or host.report.database is None:
        return not host.is_off
    return host.report.database.running
