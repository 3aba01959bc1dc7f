"""The stall watch of a database host: hands the lease to the synchronous standby if this primary cannot commit.

Such a primary answers pings, and its Patroni may keep renewing the lease, so nothing else would fail over.
"""

from __future__ import annotations

import argparse
import json
import math
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from playbooks.host.etcd import AgentEtcdClient, Connect, EtcdUnavailable, Transaction, connect_with_host_certificate
from playbooks.host.failover.agent import OutcomeLog, commit_handover
from playbooks.host.failover.policy import Cluster, ClusterState, Refusal, decide_stall_handover
from playbooks.host.failover.probes import LocalPostgresql
from playbooks.host.paths import POSTGRESQL_HOME
from playbooks.host.stall import Probe, Stall, Volume, watch_probes

ETCD_TIMEOUT_SECONDS = 1.0
SUSPECT_SECONDS = 3.0
"""A standby withdraws well before a primary hands over, so a stall on both sides moves nothing."""
RECOVERED_SECONDS = 5.0
"""How long a host must be healthy before it offers to take over, so that the end of such a stall moves nothing."""
READY_LEASE_SECONDS, RENEW_SECONDS = 5, 2.0


class StallResponder:
    """Keeps this host's `ready` key in etcd while it can write, and gives up its leader lease while it cannot."""

    def __init__(self, settings: Mapping[str, Any], probes: Sequence[Probe], connect: Connect) -> None:
        self._name, self._probes, cluster = settings["name"], probes, settings["cluster"]
        self._cluster = Cluster.from_settings(cluster)
        members = [host["address"] for host in sorted(cluster["etcd"], key=lambda m: m["site"] != settings["site"])]
        self.etcd = AgentEtcdClient(lambda: members, connect, ETCD_TIMEOUT_SECONDS)
        self._log = OutcomeLog(self._cluster.scope)
        self._lease, self._renewed_at, self._healthy_since = "", -math.inf, math.inf

    def respond(self, stall: Stall | None, now: float) -> str:
        """Act on one sample of the probes at the monotonic time `now`, and return an outcome code."""
        try:
            self._update_ready_key(now)
            if not stall:
                return self._log("healthy", "this host can write")
            state = ClusterState(self._cluster, self.etcd.read(self._cluster.prefixes))
            decision = decide_stall_handover(state, self._name, stall.cause)
            if isinstance(decision, Refusal):
                return self._log(decision.code, f"this host cannot write ({stall.cause}); {decision.message}")
            return self._log(*commit_handover(self.etcd, state, decision, self._name))
        except EtcdUnavailable as error:
            return self._log("etcd-unavailable", f"etcd does not answer ({error}); retrying")

    def _update_ready_key(self, now: float) -> None:
        key = self._cluster.agent_key(f"ready/{self._name}")
        is_suspect = any(probe.waiting_seconds >= SUSPECT_SECONDS for probe in self._probes)
        self._healthy_since = math.inf if is_suspect else min(self._healthy_since, now)
        if now - self._healthy_since < RECOVERED_SECONDS:
            if self._lease:
                self._lease = ""
                self.etcd.commit(Transaction({}, deletes=(key,)))
        elif now - self._renewed_at >= RENEW_SECONDS:
            if not (self._lease and self.etcd.renew_lease(self._lease)):
                lease = self.etcd.grant_lease(READY_LEASE_SECONDS)
                self.etcd.commit(Transaction({}, puts=((key, self._name, lease),)))
                self._lease = lease
            self._renewed_at = now


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", type=Path)
    settings = json.loads(parser.parse_args().settings.read_text(encoding="utf-8"))
    postgresql = LocalPostgresql(Path("/var/run/postgresql"), 5432)
    probes = [Volume(POSTGRESQL_HOME).create_probe(), *postgresql.create_probes()]
    responder = StallResponder(settings, probes, connect_with_host_certificate) if settings["cluster"] else None

    def react(stall: Stall | None) -> None:
        if responder:
            responder.respond(stall, time.monotonic())

    watch_probes("postgresql", probes, react)
    return 1


if __name__ == "__main__":
    sys.exit(main())
