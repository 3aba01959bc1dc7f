"""Reads the database hosts' own records for an incident report: their last commits, clocks and saved transactions."""

import math
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.report.incident import ServiceEvidence
from dr_drills.evidence.report.incident_runs import AFTER, BEFORE, ReturnedData, list_incident_runs, parse_time
from dr_drills.evidence.report.record import RunRecord
from dr_drills.evidence.run_log import RunLog
from dr_drills.incidents.database_hosts import OUTAGE_TIMEOUT_S, TIMEOUT_S, DatabaseHosts
from dr_drills.incidents.engines import RECORD_ENGINES
from govcloud.parallel import Unknown, call_parallel
from inventories.fleet import Host

HostReading = dict[str, Any]


class HostRecordReader(DatabaseHosts):
    """Writes what the database `servers` of a recovery have recorded to its journal. A silent host stops nothing."""

    def record_commits(self, log: RunLog) -> None:
        """Record when the hosts last committed, before a promotion or a rewind changes that."""
        runs = list_incident_runs(RunRecord(log.events))
        run, is_down = runs[-1], bool(runs[-1]["seen_down"])
        servers = [one for one in self.servers if not is_down or one.site == run["to"] or one.site not in run["lost"]]

        def read(server: Host) -> HostReading:
            kept_at = ServiceEvidence(server.service, runs).kept_at
            commits = RECORD_ENGINES[server.kind].read_commits(self, server, kept_at)
            return {"commits": commits, "skew_s": self._measure_clock(server)[1]}

        def prove(server: Host) -> HostReading:
            return {"has_every_write": RECORD_ENGINES[server.kind].has_every_write(self, server)}

        candidates = [one for one in servers if run["may_lose_data"] and one.service in run.get("at_two_sites", ())]
        with ThreadPoolExecutor(1) as pool:  # Side by side, because both add to the outage.
            proving = pool.submit(_read_each, candidates, prove, OUTAGE_TIMEOUT_S)
            readings = _read_each(servers, read, OUTAGE_TIMEOUT_S if is_down else TIMEOUT_S)
        proofs = {one: proof for one, proof in proving.result().items() if proof.get("has_every_write")}
        rows = [
            {"host": one.name, "site": one.site, "service": one.service, **readings[one], **proofs.get(one, {})}
            for one in servers
        ]
        log.write(EventKind.HOSTS_READ, BEFORE, hosts=rows)

    def record_saved_copies(self, log: RunLog) -> None:
        """Record the copies that were saved since the incident's first known run, by a step or by a host itself."""
        log.write(EventKind.HOSTS_READ, AFTER, services=self.read_saved_copies(RunRecord(log.events)))

    def read_saved_copies(self, record: RunRecord, until: float = math.inf) -> dict[str, HostReading]:
        """Return each service's copies of an incident, and their total. Those saved after `until` are another's."""
        began = parse_time(list_incident_runs(record)[0]["began"])
        by_steps = {(copy["host"], copy["path"]) for entry in record.saved for copy in entry["copies"]}

        def read(server: Host) -> HostReading:
            engine = RECORD_ENGINES[server.kind]
            copies, ahead_s = engine.list_saved_copies(self, server), self._measure_clock(server)[0]
            since = began + ahead_s
            own = [one for one in copies if one["saved_at"] >= since or (server.name, one["path"]) in by_steps]
            return {
                "copies": [{"host": server.name, **one} for one in own if one["saved_at"] < until + ahead_s],
                "data": {
                    "site": server.site,
                    "state": ReturnedData.CHANGED if own else engine.inspect_data(self, server, since),
                },
            }

        readings, services = _read_each(self.servers, read, TIMEOUT_S), {}
        for name, server in {one.service: one for one in self.servers}.items():
            own = {one.name: reading for one, reading in readings.items() if one.service == name}
            copies = [copy for reading in own.values() for copy in reading.get("copies", ())]
            errors = {host: reading["error"] for host, reading in own.items() if "error" in reading}
            count, is_exact = RECORD_ENGINES[server.kind].count_transactions(copies)
            total = {"transactions": None if errors and not copies else count, "exact": is_exact and not errors}
            data = {host: reading["data"] for host, reading in own.items() if "data" in reading}
            services[name] = {"copies": copies, "errors": errors, "data": data, **total}
        return services

    def _measure_clock(self, server: Host) -> tuple[float, float]:
        """Return how far the host's clock is ahead of this machine's at least, and how far they may be apart."""
        asked = time.time()
        shown = float(self.hosts.run(server.name, ("date", "+%s.%N"), OUTAGE_TIMEOUT_S))
        answered = time.time()
        return shown - answered, round(max(abs(shown - asked), abs(shown - answered)), 3)


def _read_each(
    servers: Sequence[Host], read: Callable[[Host], HostReading], timeout_s: float
) -> Mapping[Host, HostReading]:
    results = call_parallel({one: partial(read, one) for one in servers}, timeout_s)
    return {host: {"error": one.reason.en} if isinstance(one, Unknown) else one for host, one in results.items()}
