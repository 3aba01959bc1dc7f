"""Computes a drill's measurements from the test clients' attempts: outages, lost rows and split-brain."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from hashlib import sha256
from itertools import pairwise
from typing import Any

from dr_drills.drills.operations import Counted
from dr_drills.workloads.attempts import Attempt, Client, Kind
from dr_drills.workloads.ledger import count
from dr_drills.workloads.outage import Outage, Span, during, merged, outage, whole
from dr_drills.workloads.record import read_record

SAMPLE_MS = 100
AROUND_S = 0.5
"""Two changes of the acknowledging site within this time count as split-brain."""


def measured(clients: Iterable[Client], counted: Counted) -> dict[str, Any]:
    """Compute the data of the journal's `measured` event. Values that cannot be determined are None."""
    attempts = read_record(counted.record)
    who = {client.name: client for client in clients}
    document: dict[str, Any] = {"outages": [], "whole": None, "early": [], "ledger": None, "rejoin_s": counted.rejoin_s}
    if counted.fault_s is not None:
        by_name = {name: [a for a in attempts if a.client == name] for name in who}
        found = {name: outage(tried, counted.fault_s, counted.hold_s) for name, tried in by_name.items()}
        document["early"] = [span._asdict() for span in _early(by_name.values(), counted.begun_s, counted.fault_s)]
        if found:
            everything = whole(list(found.values()))
            document["whole"] = everything.document()
            document["outages"] = [_row(who[name], during(one, everything)) for name, one in found.items()]
    if counted.after is not None:
        before = counted.after if counted.before is None else counted.before
        document["ledger"] = count(attempts, before, counted.after, before_s=counted.before_s).document()
    # Only writers can detect split-brain: an application's response does not say which database served it.
    writers = {name: client.service for name, client in who.items() if client.kind is Kind.WRITER}
    document["attempts_sha256"] = sha256(counted.record.read_bytes()).hexdigest()
    document["watcher"] = dual(
        *([a for a in attempts if writers.get(a.client) == one] for one in set(writers.values()))
    )
    return document


def _early(tried: Iterable[Sequence[Attempt]], begun_s: float | None, fault_s: float) -> tuple[Span, ...]:
    """Return the interruptions that began before the first fault or disruptive step, when none was expected."""
    if begun_s is None or begun_s >= fault_s:
        return ()
    return merged(span for one in tried for span in outage(one, begun_s, 0.0).spans if span.began_s < fault_s)


def _row(client: Client, one: Outage) -> dict[str, Any]:
    return {"client": client.name, "service": client.service, "kind": str(client.kind), **one.document()}


def dual(*services: Iterable[Attempt]) -> Mapping[str, int]:
    """Count the samples of SAMPLE_MS in which two sites were acknowledging writes alternately (split-brain).

    One change of site is a normal failover; a second change within SPLIT_BRAIN_WINDOW_S is split-brain. Each service
    is evaluated separately, because different databases may have their primaries at different sites.
    """
    both, samples = set[int](), set[int]()
    for attempts in services:
        told = sorted((a.ended_s, a.where) for a in attempts if a.acknowledged and a.where)
        changes = [later for (_, one), (later, other) in pairwise(told) if one != other]
        both |= {_sample(later) for earlier, later in pairwise(changes) if later - earlier <= AROUND_S}
        samples |= {_sample(at) for at, _ in told}
    return {"dual_acknowledging": len(both), "samples": len(samples)}


def _sample(at_s: float) -> int:
    return round(at_s * 1000) // SAMPLE_MS
