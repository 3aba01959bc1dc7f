"""Compares the WAL of a PostgreSQL service's standbys, so that a recovery can start from the newest."""

from collections.abc import Mapping

from dr_drills.failover.observe.keys import PatroniKeys
from dr_drills.failover.observe.nodes import PatroniStatuses, derive_role, rank_history
from dr_drills.failover.observe.services import DatabaseTopology
from health.probes.patroni import PatroniReading
from topology.planning.cluster_state import DataCopy, NodeRole


def describe_wal_copies(
    database: DatabaseTopology, statuses: PatroniStatuses, keys: PatroniKeys | None
) -> dict[str, DataCopy]:
    """Return the newest copy at each site where Patroni responds."""
    answers = {host: one for host in database.servers if isinstance(one := statuses.get(host.name), PatroniReading)}
    running = (host for host, one in answers.items() if one.timeline and derive_role(one) is not NodeRole.UNKNOWN)
    newest = {host.site: host for host in sorted(running, key=lambda host: rank_history(answers[host]))}
    readings = {site: answers[host] for site, host in newest.items()}
    forks = {int(entry[0]): int(entry[1]) for entry in (keys and keys.get_json("history")) or ()}
    copies = {host.site: DataCopy(host.name) for host in answers}
    for site, own in readings.items():
        timeline, end = rank_history(own)
        surplus = {name: measure_surplus(own, other, forks) for name, other in readings.items()}
        copies[site] = DataCopy(
            newest[site].name,
            max(rank_history(other) for other in readings.values() if other is own or _has_same_commits(own, other)),
            f"TL {timeline}, {end >> 32:X}/{end & 0xFFFFFFFF:X}",
            own.replayed_at,
            {name: amount for name, amount in surplus.items() if amount is not None},
        )
    return copies


def measure_surplus(own: PatroniReading, other: PatroniReading, forks: Mapping[int, int]) -> int | None:
    """Return how many bytes of WAL a server has that the other lacks. `forks` says where each timeline ended."""
    if _has_same_commits(own, other):
        return 0
    (older, older_end), (newer, newer_end) = sorted(map(rank_history, (own, other)))
    shared = min(older_end, newer_end)
    if older != newer:
        if older not in forks or newer > max(forks) + 1:
            return None
        shared = min(shared, forks[older])
    return rank_history(own)[1] - shared


def _has_same_commits(one: PatroniReading, other: PatroniReading) -> bool:
    """Return whether two standbys differ only by WAL without a commit, which is no reason to prefer the DR site."""
    has_replayed_all = all(rank_history(status)[1] == status.replayed for status in (one, other))
    return has_replayed_all and one.timeline == other.timeline and one.replayed_at == other.replayed_at is not None
