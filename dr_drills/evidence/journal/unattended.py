"""The failover agents' keys in etcd: reads their failover records, and permits them to act during a drill."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from dr_drills.evidence.journal.quorum import Quorum, created_at, putting
from dr_drills.evidence.journal.shared import LOCK, PREFIX
from health.probes.fleet import Fleet
from health.probes.trust import Keys

PERMIT = PREFIX + "unattended"


def permit_agents(quorum: Quorum) -> None:
    """Let the agents act although this controller holds the lock; the permit ends with the lock. Raises NoAnswer."""
    if lock := quorum.row(LOCK):
        quorum.transact([created_at(LOCK, lock.created)], [putting(PERMIT, str(lock.created), lock.lease)])


def read_failovers(fleet: Fleet, keys: Keys) -> list[dict[str, Any]]:
    """Return the automatic failovers of all clusters with `failover: fast`, oldest first. Raises NoAnswer."""
    clusters = {
        cluster["scope"]: tuple(member["address"] for member in cluster["etcd"])
        for place in fleet.running("failover_clusters")
        for cluster in place.own["failover_clusters"]
    }
    events = (event for scope, members in clusters.items() for event in _read_events(Quorum(scope, members, keys)))
    return sorted(events, key=lambda event: str(event["at"]))


def _read_events(quorum: Quorum) -> Iterator[dict[str, Any]]:
    for row in quorum.below(f"/govcloud/failover/{quorum.name}/events/"):
        try:
            event = dict(json.loads(row.text))
        except (ValueError, TypeError):
            event = {}  # A damaged record still shows that a failover happened.
        yield {"service": quorum.name, **{name: event.get(name) for name in ("at", "from", "to", "by", "observers")}}
