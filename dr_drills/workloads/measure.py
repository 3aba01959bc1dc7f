"""Computes a drill's measurements from the test clients' attempts: outages, lost rows and split-brain."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from hashlib import sha256
from itertools import pairwise
from pathlib import Path
from typing import Any

from dr_drills.workloads.attempt_log import read_attempt_log
from dr_drills.workloads.attempts import Attempt, ClientKind, WorkloadClient
from dr_drills.workloads.ledger import build_write_ledger
from dr_drills.workloads.outage import (
    Outage,
    OutageSpan,
    combine_outages,
    compute_client_outage,
    merge_spans,
    restrict_to_overall_outage,
)

SAMPLE_MS = 100
SPLIT_BRAIN_WINDOW_S = 0.5
"""If the site that acknowledges writes changes twice within this many seconds, that counts as split-brain."""


@dataclass(frozen=True)
class MeasurementInput:
    """The data from which a drill's outages and data loss are computed. Times are on the monotonic clock.

    `begun_s` is the drill's first action, and `fault_s` the first action that may interrupt service. `markers_before`
    holds the IDs of the test writes in the databases at `before_s`, before the lost site returned, and `markers_after`
    those at the end; each is None if it could not be read. `rejoin_s` is the duration of the rejoin phase.
    """

    attempt_log: Path
    begun_s: float | None
    fault_s: float | None
    hold_s: float
    markers_before: frozenset[str] | None
    before_s: float
    markers_after: frozenset[str] | None
    rejoin_s: float | None


def compute_measurements(clients: Iterable[WorkloadClient], inputs: MeasurementInput) -> dict[str, Any]:
    """Compute a drill's outages, lost rows and split-brain samples for the journal. Unknown values are None."""
    attempts = read_attempt_log(inputs.attempt_log)
    client_by_name = {client.name: client for client in clients}
    document: dict[str, Any] = {"outages": [], "whole": None, "early": [], "ledger": None, "rejoin_s": inputs.rejoin_s}
    if inputs.fault_s is not None:
        by_name = {name: [a for a in attempts if a.client == name] for name in client_by_name}
        outages = {
            name: compute_client_outage(client_attempts, inputs.fault_s, inputs.hold_s)
            for name, client_attempts in by_name.items()
        }
        document["early"] = [
            span._asdict() for span in _find_early_interruptions(by_name.values(), inputs.begun_s, inputs.fault_s)
        ]
        if outages:
            overall = combine_outages(list(outages.values()))
            document["whole"] = overall.document()
            document["outages"] = [
                _build_outage_entry(client_by_name[name], restrict_to_overall_outage(one, overall))
                for name, one in outages.items()
            ]
    if inputs.markers_after is not None:
        before = inputs.markers_after if inputs.markers_before is None else inputs.markers_before
        document["ledger"] = build_write_ledger(
            attempts, before, inputs.markers_after, before_s=inputs.before_s
        ).document()
    # Only writers can detect split-brain: an application's response does not say which database served it.
    writers = {name: client.service for name, client in client_by_name.items() if client.kind is ClientKind.WRITER}
    document["attempts_sha256"] = sha256(inputs.attempt_log.read_bytes()).hexdigest()
    document["watcher"] = count_split_brain_samples(
        *([a for a in attempts if writers.get(a.client) == one] for one in set(writers.values()))
    )
    return document


def _find_early_interruptions(
    client_attempts: Iterable[Sequence[Attempt]], begun_s: float | None, fault_s: float
) -> tuple[OutageSpan, ...]:
    """Return the interruptions that began before the first fault or disruptive step, when none was expected."""
    if begun_s is None or begun_s >= fault_s:
        return ()
    return merge_spans(
        span
        for one in client_attempts
        for span in compute_client_outage(one, begun_s, 0.0).spans
        if span.began_s < fault_s
    )


def _build_outage_entry(client: WorkloadClient, outage: Outage) -> dict[str, Any]:
    return {"client": client.name, "service": client.service, "kind": str(client.kind), **outage.document()}


def count_split_brain_samples(*services: Iterable[Attempt]) -> Mapping[str, int]:
    """Count the samples of SAMPLE_MS in which two sites were acknowledging writes alternately (split-brain).

    One change of site is a normal failover; a second change within SPLIT_BRAIN_WINDOW_S is split-brain. Each service
    is evaluated separately, because different databases may have their primaries at different sites.
    """
    both, samples = set[int](), set[int]()
    for attempts in services:
        acknowledgements = sorted((a.ended_s, a.where) for a in attempts if a.acknowledged and a.where)
        changes = [later for (_, one), (later, other) in pairwise(acknowledgements) if one != other]
        both |= {
            _get_sample_index(later) for earlier, later in pairwise(changes) if later - earlier <= SPLIT_BRAIN_WINDOW_S
        }
        samples |= {_get_sample_index(at) for at, _ in acknowledgements}
    return {"dual_acknowledging": len(both), "samples": len(samples)}


def _get_sample_index(at_s: float) -> int:
    return round(at_s * 1000) // SAMPLE_MS
