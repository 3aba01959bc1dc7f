"""Lease, election and health check timings, shared by host configuration and the failure assessment."""

from math import ceil

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.model import Cloud, Tier

MIN_TTL = 20
"""The lowest ttl that Patroni 4 accepts."""
DEFAULT_TTL = 30
MIN_RTO = 25
"""The lowest allowed RTO in seconds: even a normal failover with the shortest lease takes about this long."""
SAFE_RTO = 35
"""The lowest RTO in seconds that causes no warning.

A failover takes longer if etcd's leader is lost too, because its successor renews every lease.
"""
REQUIRED_OBSERVERS = 2
"""A site counts as lost only if observers at this many locations cannot reach it."""
MIN_HEARTBEAT_MS = 100
MIN_ELECTION_MS = 1000
MAX_ELECTION_MS = 50_000
"""The highest election timeout that etcd accepts."""
DNS_CHECK_SECONDS = 1
"""Interval at which the DNS service health-checks each instance of an application."""
MAX_LAG_SECONDS = 30
"""A replica is unhealthy if its newest transaction is older than this while other members have newer ones."""
PING_INTERVAL_SECONDS = 0.15
"""How often the failover agent pings each database host and etcd member."""
AGENT_TIMEOUT_SHARE = 0.4
"""The failover agent's timeout for one etcd request, as a share of the election timeout."""


def has_fast_failover(cloud: Cloud, database: str) -> bool:
    """Return whether a database fails over without waiting for its lease to expire.

    That needs synchronous commits, so that no writes are lost. Only `failover: lease` in its tier turns it off.
    """
    service = cloud.services[database]
    return service.sync == "city" and (service.tier is None or cloud.tiers[service.tier].failover == "fast")


def compute_agent_timings(round_trip_ms: float) -> tuple[int, float]:
    """Return the failover agent's missed-ping threshold for a lost host, and its etcd timeout in seconds.

    A host is lost after etcd's election timeout: no failover could be committed sooner if etcd's leader is lost too.
    """
    election_seconds = compute_etcd_timings(round_trip_ms)[1] / 1000
    return ceil(election_seconds / PING_INTERVAL_SECONDS), round(AGENT_TIMEOUT_SHARE * election_seconds, 2)


def compute_etcd_timings(round_trip_ms: float) -> tuple[int, int]:
    """Return etcd's heartbeat and election timeout for the longest round trip between members, all in milliseconds.

    The heartbeat is one round trip and the election timeout ten. etcd does not start above MAX_ELECTION_MS.
    """
    heartbeat = max(MIN_HEARTBEAT_MS, ceil(round_trip_ms))
    return heartbeat, max(MIN_ELECTION_MS, 10 * heartbeat)


def compute_patroni_timings(tier: Tier | None, where: str) -> tuple[int, int, int]:
    """Return Patroni's ttl, loop_wait and retry_timeout in seconds. The ttl is a third of the tier's RTO.

    Always 20 <= ttl <= 30 and loop_wait + 2 * retry_timeout <= ttl. Raises InputInvalid for an RTO that a lease-based
    failover cannot meet.
    """
    rto = DEFAULT_TTL * 3 if tier is None else tier.rto
    if rto < MIN_RTO:
        raise InputInvalid(
            Text(
                f"an RTO of {rto:g} s would need a Patroni ttl below {MIN_TTL} s: "
                f"a lease-based failover takes about {MIN_RTO} s",
                f"RTO {rto:g} 秒要求 ttl 低于 {MIN_TTL} 秒：租约到期后的切换约需 {MIN_RTO} 秒",
            ),
            code="rto-too-low",
            where=where,
            fix=Text(f"set an RTO of at least {SAFE_RTO}s", f"请设置不低于 {SAFE_RTO}s 的 RTO"),
        )
    ttl = min(DEFAULT_TTL, max(MIN_TTL, int(rto) // 3))
    return ttl, ttl * 3 // 20, ttl // 4
