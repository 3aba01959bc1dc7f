"""Reads the failover agents' records from etcd, and lets the agents fail over automatically during a drill."""

import json
from collections.abc import Iterator
from typing import Any

from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.etcd_store import DRILL_LOCK_KEY, DRILLS_PREFIX
from health.probes.credentials import ProbeCredentials
from inventories.components import Component
from inventories.fleet import Fleet
from playbooks.host.etcd_api import build_put_op, compare_create_revision

AGENT_PERMIT_KEY = DRILLS_PREFIX + "unattended"
EVENT_FIELDS = ("at", "from", "to", "by", "observers", "cause")


def allow_automatic_failover(etcd: EtcdClient) -> None:
    """Let the failover agents act although a drill holds the drill lock. Raises NoAnswer.

    The permit is an etcd key that shares the lock's lease, so it ends when the lock does.
    """
    if lock := etcd.get_key(DRILL_LOCK_KEY):
        etcd.transact(
            [compare_create_revision(DRILL_LOCK_KEY, lock.created)],
            [build_put_op(AGENT_PERMIT_KEY, str(lock.created), lock.lease)],
        )


def read_failovers(fleet: Fleet, keys: ProbeCredentials) -> list[dict[str, Any]]:
    """Return the automatic failovers of all synchronous clusters, oldest first. Raises NoAnswer."""
    events = (event for etcd in build_failover_clients(fleet, keys) for event in read_failover_events(etcd))
    return sorted(events, key=lambda event: str(event["at"]))


def build_failover_clients(fleet: Fleet, keys: ProbeCredentials) -> list[EtcdClient]:
    """Return an etcd client for each synchronous cluster, named after that cluster."""
    clusters = {
        host.patroni.scope: tuple(member.address for member in host.patroni.etcd_members)
        for host in fleet.running(Component.PATRONI)
        if host.patroni.is_synchronous and not host.patroni.is_dr_standby
    }
    return [EtcdClient(scope, members, keys) for scope, members in clusters.items()]


def read_failover_events(etcd: EtcdClient) -> Iterator[dict[str, Any]]:
    """Yield the automatic failovers of one cluster. Raises NoAnswer."""
    for entry in etcd.get_prefix(f"/govcloud/failover/{etcd.name}/events/"):
        try:
            event = dict(json.loads(entry.text))
        except ValueError, TypeError:
            event = {}  # A damaged record still shows that a failover happened.
        yield {"service": etcd.name, **{name: event.get(name) for name in EVENT_FIELDS}}
