"""Parses the metrics that a host's failover agent publishes."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True)
class LastFailover:
    """The latest automatic failover of a cluster: its Unix time, the old primary and the new one."""

    at: float
    source: str
    target: str


@dataclass(frozen=True)
class FailoverCount:
    """The number of automatic failovers of a cluster, and how many more its rate limit permits now."""

    total: int
    remaining: int
    last: LastFailover | None = None


@dataclass(frozen=True)
class AgentReading:
    """The metrics that a failover agent last published.

    `silent_seconds` is the time since the agent last reported, infinite if it never has. `counts` has the number of
    automatic failovers, by database cluster.
    """

    silent_seconds: float = math.inf
    counts: Mapping[str, FailoverCount] = field(default_factory=dict)


def parse_agent_metrics(samples: Sequence[tuple[str, dict[str, str], float]], host_time: float) -> AgentReading:
    """Extract the failover agent's metrics from a host's Prometheus samples; ages use the host's own clock."""

    def select(metric: str) -> dict[str, tuple[dict[str, str], float]]:
        return {labels.get("scope", ""): (labels, value) for name, labels, value in samples if name == metric}

    reported = select("govcloud_failover_agent_timestamp_seconds")
    remaining = {scope: int(value) for scope, (_, value) in select("govcloud_failovers_remaining").items()}
    last = {
        scope: LastFailover(at, labels["from"], labels["to"])
        for scope, (labels, at) in select("govcloud_failover_last_timestamp_seconds").items()
    }
    counts = {
        scope: FailoverCount(int(total), remaining[scope], last.get(scope))
        for scope, (_, total) in select("govcloud_failovers_total").items()
    }
    return AgentReading(host_time - reported[""][1] if reported else math.inf, counts)
