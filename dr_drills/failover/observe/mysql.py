"""Builds the ClusterState of a MySQL service from its members' statuses. What cannot be determined is UNKNOWN."""

from collections.abc import Mapping, Sequence
from datetime import UTC, datetime

from dr_drills.failover.observe.cluster_state import PollSnapshot, is_site_fenced, is_site_reachable
from dr_drills.failover.observe.evidence import StepEvidence
from health.probes.mysql import make_test_write, read_member
from inventories.fleet import Fleet, Host
from playbooks.host.mysql.group import ALONE, AT_DR, ONLINE, STOPPED, Action, MemberStatus, decide
from playbooks.host.mysql.gtids import count_gtids, find_epoch, subtract_gtids
from topology.planning.cluster_state import (
    NO_SITE,
    ClusterSide,
    ClusterState,
    DataCopy,
    NodeRole,
    ObservedNode,
    ObservedSite,
    Tristate,
    to_tristate,
)

# The two probes are part of this module's interface, `GroupObserver`.
__all__ = ["build_group_state", "make_test_write", "read_member"]


def build_group_state(fleet: Fleet, hosts: Sequence[Host], snapshot: PollSnapshot) -> ClusterState:
    evidence, readings = snapshot.evidence.get(hosts[0].service, StepEvidence()), snapshot.readings.of(read_member)
    members = {host.site: one for host in hosts if isinstance(one := readings.get(host.name), MemberStatus)}
    city, dr = tuple(host.site for host in hosts if host.active), next(host.site for host in hosts if not host.active)
    serving = next((site for site, one in members.items() if one.is_serving), NO_SITE)
    online = {site for site, one in members.items() if serving and members[serving].members.get(one.name) == ONLINE}
    # A proof from the power state or from a person no longer counts once the member answers.
    off = dict.fromkeys(evidence.off, True) | {
        site: one.is_held and not one.is_in_group for site, one in members.items()
    }
    has_wrote = evidence.wrote and serving == evidence.wrote.site
    return ClusterState(
        sites={
            site: ObservedSite(
                is_site_reachable(fleet, site, snapshot.readings),
                is_site_fenced(site, snapshot.fences),
                to_tristate(off.get(site)),
            )
            for site in fleet.sites
        },
        nodes={
            site: _build_node(members.get(site), is_online=site in online, is_off=off.get(site, False))
            for site in fleet.sites
        },
        city=city,
        dr=dr,
        holder=serving if serving in city else NO_SITE,
        copies=frozenset(online - {serving}) if serving else _list_newest_sites(members, city),
        quorum=to_tristate(any(one.has_majority and len(one.members) > 1 for one in members.values())),
        forced=next((site for site, one in members.items() if site in city and _is_alone(one)), NO_SITE),
        # A member that does not answer may have taken over, unless a group runs without it.
        one_store=to_tristate(True if serving or len(members) == len(hosts) else None),
        follows={
            ClusterSide.CITY: to_tristate(serving == dr and online > {dr}),
            ClusterSide.DR: to_tristate(AT_DR not in members[dr].permits if dr in members else serving in city or None),
        },
        route=ClusterSide.DR if serving == dr else ClusterSide.CITY,
        writes=to_tristate(
            True
            if has_wrote and evidence.wrote and evidence.wrote.timeline == find_epoch(members[serving].group)
            else None
        ),
        holder_host=members[serving].name if serving in city else "",
        outdated=frozenset() if serving or _may_elect_primary(members, hosts) else frozenset((*city, dr)),
        kind=hosts[0].kind,
        data_copies={site: _describe_copy(one, members) for site, one in members.items()},
        needs_partner=any(one.needs_second_site for one in members.values())
        and not any(ALONE in one.permits for one in members.values()),
        has_city_waiver=any(ALONE in one.permits for site, one in members.items() if site in city),
    )


def _is_alone(member: MemberStatus) -> bool:
    """Return whether a member has taken over alone. After a boot, its permit may be that of a snapshot."""
    return ALONE in member.permits and (member.is_unbroken or member.is_in_group)


def _build_node(member: MemberStatus | None, *, is_online: bool, is_off: bool) -> ObservedNode:
    if is_off:
        return ObservedNode(NodeRole.STOPPED, Tristate.NO, Tristate.UNKNOWN)
    if member is None:
        return ObservedNode(NodeRole.UNKNOWN, Tristate.UNKNOWN, Tristate.UNKNOWN)
    replica = NodeRole.STANDBY_LEADER if member.is_dr and is_online else NodeRole.STANDBY
    is_streaming = to_tristate(is_online and member.state == ONLINE)
    return ObservedNode(NodeRole.PRIMARY if member.is_serving else replica, is_streaming, is_streaming)


def _list_newest_sites(members: Mapping[str, MemberStatus], city: Sequence[str]) -> frozenset[str]:
    """Return the active sites that the group can elect or, without a group, those with the newest data."""
    if grouped := {site: one for site, one in members.items() if one.has_majority}:
        return frozenset(site for site in city if site in grouped and grouped[site].state == ONLINE)
    newest = max((one.recency for one in members.values()), default=None)
    return frozenset(site for site in city if site in members and members[site].recency == newest)


def _may_elect_primary(members: Mapping[str, MemberStatus], hosts: Sequence[Host]) -> bool:
    """Return whether a group has a quorum, or an agent is about to start or join one by the hosts' own rules."""
    names = [host.name for host in sorted(hosts, key=lambda host: not host.active)]
    for own in members.values():
        action = decide(own, {one.name: one for one in members.values() if one is not own}, names).action
        if (own.has_majority and len(own.members) > 1) or action not in {Action.WAIT, Action.LEAVE}:
            return True
    return False


def _describe_copy(member: MemberStatus, members: Mapping[str, MemberStatus]) -> DataCopy:
    if member.state == STOPPED:
        return DataCopy(member.name)
    others = {site: one for site, one in members.items() if one.state != STOPPED}
    return DataCopy(
        member.name,
        member.recency,
        f"{count_gtids(member.transactions)} GTIDs",
        datetime.fromtimestamp(member.applied_at, UTC) if member.applied_at else None,
        {site: count_gtids(subtract_gtids(member.transactions, one.transactions)) for site, one in others.items()},
        "transactions",
    )
