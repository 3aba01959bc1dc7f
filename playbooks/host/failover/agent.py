"""The failover agent: votes in etcd when the primary is unreachable, and moves its leader lease once two sites agree.

Every etcd and database host runs one. The agents are equal and keep no state of their own: any of them may commit the
handover, which is a single etcd transaction. If none does, Patroni fails over when the lease expires.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from playbooks.host.etcd import AgentEtcdClient, Connect, EtcdUnavailable, Transaction, connect_with_host_certificate
from playbooks.host.failover.network import Pinger, reject_connections
from playbooks.host.failover.policy import (
    HANDOVER_WINDOW_SECONDS,
    Cluster,
    ClusterState,
    Handover,
    Refusal,
    Vote,
    build_transaction,
    decide_handover,
)
from playbooks.host.files import replace_text
from playbooks.host.metrics import format_sample
from playbooks.host.systemd import notify_ready, notify_watchdog

METRICS = Path("/run/govcloud-failover/govcloud_failover.prom")
METRICS_SECONDS = 5.0
VOTE_SECONDS = 3
POLL_SECONDS = {"reachable": 0.05, "conflict": 0.05, "etcd-unavailable": 0.1, "not-confirmed": 0.25}
"""Seconds until the next check of the primary, by the outcome of the last check.

Other outcomes wait one second, because a host may stay unreachable for days.
"""


@dataclass
class Reachability:
    """The number of consecutive missed pings per host address.

    A host counts as lost after `lost_after` missed pings, and as suspect after half as many.
    """

    lost_after: int
    missed: Mapping[str, int]
    _has_suspects: threading.Event = field(default_factory=threading.Event)

    def update(self, missed: Mapping[str, int]) -> None:
        self.missed = missed
        if any(map(self.is_suspect, missed)):
            self._has_suspects.set()
        else:
            self._has_suspects.clear()

    def wait_for_suspect(self) -> None:
        """Sleep until a host becomes suspect, but at most for a second."""
        self._has_suspects.wait(1.0)

    def is_lost(self, address: str) -> bool:
        return self.missed.get(address, 0) >= self.lost_after

    def is_suspect(self, address: str) -> bool:
        return 2 * self.missed.get(address, 0) >= self.lost_after


@dataclass
class OutcomeLog:
    scope: str
    last_code: str = ""

    def __call__(self, code: str, message: str) -> str:
        """Log an outcome unless it repeats the previous one, and return its code."""
        if code != self.last_code:
            print(f"{self.scope}: {message}", flush=True)
        self.last_code = code
        return code


def commit_handover(etcd: AgentEtcdClient, state: ClusterState, handover: Handover, by: str) -> tuple[str, str]:
    """Send a handover to etcd, and return an outcome code and its message. Raises EtcdUnavailable."""
    now = datetime.now(UTC).isoformat(timespec="seconds")
    if not etcd.commit(build_transaction(state, handover, etcd.grant_lease(HANDOVER_WINDOW_SECONDS), by, now)):
        return "conflict", "the cluster changed before the handover; this agent changed nothing"
    return "handed-over", f"fenced {handover.primary} ({handover.cause}) and offered its lease to {handover.candidate}"


class Observer:
    """Monitors the primary of one Patroni cluster from this host, and votes for a failover if it is unreachable."""

    def __init__(
        self, settings: Mapping[str, Any], cluster: Mapping[str, Any], network: Reachability, connect: Connect
    ) -> None:
        self.cluster = Cluster.from_settings(cluster)
        self.metrics: list[str] = []
        self._name, self._site, self._network = settings["name"], settings["site"], network
        self._addresses: dict[str, str] = {host["name"]: host["address"] for host in cluster["databases"]}
        self._members = [host["address"] for host in sorted(cluster["etcd"], key=lambda m: m["site"] != self._site)]
        self.etcd = AgentEtcdClient(self._list_members, connect, settings["etcd_timeout_seconds"])
        self._vote_key, self._vote_lease = self.cluster.agent_key(f"votes/{self._name}"), ""
        self._log = OutcomeLog(self.cluster.scope)

    def run(self) -> None:
        """Check the cluster's primary and refresh the failover metrics in an endless loop."""
        refreshed_at = 0.0
        while True:
            try:
                outcome = self.check_primary()
                if time.monotonic() - refreshed_at > METRICS_SECONDS:
                    refreshed_at = time.monotonic()
                    self.refresh_metrics()
            except EtcdUnavailable as error:
                outcome = self._log("etcd-unavailable", f"etcd does not answer ({error}); retrying")
            time.sleep(POLL_SECONDS.get(outcome, 1.0))
            if outcome == "reachable":
                self._network.wait_for_suspect()

    def check_primary(self) -> str:
        """Vote for a failover if the primary is unreachable, move its lease if permitted; return an outcome code.

        Raises EtcdUnavailable.
        """
        if not self._list_lost_hosts():
            self._withdraw_vote()
            return self._log("reachable", "all database hosts are reachable")
        state = self._read_state()
        # The pings are consulted again because the read may have waited for an etcd election.
        if state.leader is None or state.leader.text not in self._list_lost_hosts():
            self._withdraw_vote()
            return self._log("primary-not-lost", "an unreachable database host does not hold the lease")
        if self._cast_vote(state, state.leader.revision):
            state = self._read_state()
        decision = decide_handover(state)
        if isinstance(decision, Refusal):
            return self._log(decision.code, f"the primary is unreachable; {decision.message}")
        return self._log(*commit_handover(self.etcd, state, decision, self._name))

    def refresh_metrics(self) -> None:
        """Update the failover metrics from the lease handovers recorded in etcd. Raises EtcdUnavailable."""
        scope = self.cluster.scope
        count, last = self.etcd.read_last(self.cluster.agent_key("events/"))
        remaining = len(ClusterState(self.cluster, self.etcd.read([self.cluster.agent_key("recent/")])).free_slots)
        lines = [
            format_sample("govcloud_failovers_total", count, scope=scope),
            format_sample("govcloud_failovers_remaining", remaining, scope=scope),
        ]
        with contextlib.suppress(ValueError, KeyError, TypeError):  # A damaged record must not stop the agent.
            event = json.loads(last.text if last else "")
            labels = {"scope": scope, "from": event["from"], "to": event["to"]}
            at = datetime.fromisoformat(event["at"]).timestamp()
            lines.append(format_sample("govcloud_failover_last_timestamp_seconds", round(at), **labels))
        self.metrics = lines

    def _read_state(self) -> ClusterState:
        return ClusterState(self.cluster, self.etcd.read(self.cluster.prefixes))

    def _list_lost_hosts(self) -> list[str]:
        return [name for name, address in self._addresses.items() if self._network.is_lost(address)]

    def _list_members(self) -> list[str]:
        return [address for address in self._members if not self._network.is_suspect(address)] or self._members

    def _cast_vote(self, state: ClusterState, term: int) -> bool:
        """Write or renew this host's failover vote in etcd; return whether a new vote was written."""
        reachable = tuple(name for name, address in self._addresses.items() if not self._network.is_suspect(address))
        vote = Vote(self._name, self._site, term, reachable)
        if self._vote_lease and state.list_votes(term).get(self._vote_key) == vote:
            self.etcd.renew_lease(self._vote_lease)
            return False
        self._vote_lease = self.etcd.grant_lease(VOTE_SECONDS)
        return self.etcd.commit(Transaction({}, puts=((self._vote_key, vote.to_json(), self._vote_lease),)))

    def _withdraw_vote(self) -> None:
        if self._vote_lease:
            self.etcd.commit(Transaction({}, deletes=(self._vote_key,)))
            self._vote_lease = ""


def keep_rejecting_suspects(network: Reachability, interval: float) -> None:
    """Keep nftables rules that reset etcd and Patroni API connections to hosts that are missing pings. Runs forever.

    A host becomes suspect before it counts as lost, so the rules are meant to be in place before a handover.
    """
    applied: set[str] | None = None
    while True:
        suspects = {address for address in network.missed if network.is_suspect(address)}
        if suspects != applied:
            applied = suspects
            try:
                reject_connections(suspects)
            except (OSError, subprocess.SubprocessError) as error:
                print(f"cannot reset connections to unreachable hosts; failover may be slower: {error}", flush=True)
        time.sleep(interval / 3)
        if not suspects:
            network.wait_for_suspect()


def format_metrics(observers: Sequence[Observer]) -> Iterator[str]:
    yield format_sample("govcloud_failover_agent_timestamp_seconds", round(time.time()))
    yield from sorted(line for observer in observers for line in observer.metrics)


def keep_writing_metrics(observers: Sequence[Observer]) -> None:
    """Publish the metrics from a thread of its own, so that a stalled disk does not delay the pings."""
    while True:
        with contextlib.suppress(OSError):  # On a full disk the metrics go stale, which `status` reports.
            replace_text(METRICS, "".join(format_metrics(observers)))
        time.sleep(METRICS_SECONDS)


def main() -> int:
    """Run the failover agent: ping the other hosts until a worker thread dies.

    systemd restarts the agent if it exits or hangs.
    """
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", type=Path)
    settings = json.loads(parser.parse_args().settings.read_text(encoding="utf-8"))
    clusters, interval = settings["clusters"], settings["ping_interval_seconds"]
    hosts = (host for cluster in clusters for host in (*cluster["databases"], *cluster["etcd"]))
    # A host that filters pings must not lose itself.
    pinger = Pinger(host["address"] for host in hosts if host["name"] != settings["name"])
    network = Reachability(settings["lost_after_pings"], {})
    observers = [Observer(settings, cluster, network, connect_with_host_certificate) for cluster in clusters]
    threads = [threading.Thread(target=observer.run, daemon=True) for observer in observers]
    threads.append(threading.Thread(target=keep_writing_metrics, args=(observers,), daemon=True))
    if any(settings["name"] in observer.cluster.sites for observer in observers):
        threads.append(threading.Thread(target=keep_rejecting_suspects, args=(network, interval), daemon=True))
    for thread in threads:
        thread.start()
    notify_ready()
    notified_at = 0.0
    while all(thread.is_alive() for thread in threads):
        network.update(pinger.run_round())
        if time.monotonic() - notified_at > METRICS_SECONDS:
            notify_watchdog()
            notified_at = time.monotonic()
        time.sleep(interval)
    return 1


if __name__ == "__main__":
    sys.exit(main())
