"""The health rule and `govcloud status` rows for the failover agents and their automatic failovers."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from govcloud.times import format_time
from health.findings import HealthFinding, failed, unknown
from health.probes.exporter import AgentReading, FailoverCount, read_host
from health.readings import Readings
from health.service_checks import HealthRule
from inventories.components import Component
from inventories.fleet import Fleet

MAX_AGENT_SILENCE_SECONDS = 30


@dataclass(frozen=True)
class FailoverView:
    """The failover agents of one database cluster, by host."""

    name: str
    agents: Mapping[str, AgentReading | Unknown]
    kind: str = "failover"
    may_lose: int | None = None
    versions: tuple[str, ...] = ()

    @property
    def running(self) -> dict[str, AgentReading]:
        readings = {host: agent for host, agent in self.agents.items() if isinstance(agent, AgentReading)}
        return {host: agent for host, agent in readings.items() if agent.silent_seconds <= MAX_AGENT_SILENCE_SECONDS}

    @property
    def count(self) -> FailoverCount | None:
        """The cluster's number of automatic failovers: the highest that any running agent reports.

        An agent that is cut off from etcd keeps reporting an outdated number.
        """
        counts = (agent.counts[self.name] for agent in self.running.values() if self.name in agent.counts)
        return max(counts, key=lambda count: (count.total, count.remaining), default=None)

    def summary(self) -> Text:
        running, total, count = len(self.running), len(self.agents), self.count
        en, zh = f"{running} of {total} agents running", f"{total} 个切换代理中有 {running} 个在运行"
        if count and count.last:
            last, at = count.last, format_time(datetime.fromtimestamp(count.last.at, UTC))
            en += f"; automatic failovers: {count.total}, the last from {last.source} to {last.target} at {at}"
            zh += f"；自动切换 {count.total} 次，最近一次于 {at} 由 {last.source} 切至 {last.target}"
        if count and not count.remaining:
            en += "; rate limit reached, the next failover waits for the lease to expire"
            zh += "；已达到频率上限，下一次切换须等待租约到期"
        return Text(en, zh)

    def document(self) -> dict[str, Any]:
        count = self.count
        last = count.last if count else None
        return {
            "running": list(self.running),
            "failovers": count.total if count else None,
            "remaining": count.remaining if count else None,
            "last": {"at": _format_time(last.at), "from": last.source, "to": last.target} if last else None,
        }


def _format_time(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp, UTC).isoformat(timespec="seconds")


def list_failover_views(fleet: Fleet, readings: Readings) -> Iterator[FailoverView]:
    """Yield the status of the failover agents of each database cluster whose tier has `failover: fast`."""
    agents: dict[str, dict[str, AgentReading | Unknown]] = {}
    for server in fleet.running(Component.FAILOVER_AGENT):
        for cluster in server.failover_agent.clusters:
            host = readings.of(read_host)[server.name]
            agents.setdefault(cluster.scope, {})[server.name] = host if isinstance(host, Unknown) else host.failover
    return (FailoverView(scope, by_host) for scope, by_host in agents.items())


def _check_agents_run(view: FailoverView) -> Iterator[HealthFinding]:
    running = view.running
    for host, agent in view.agents.items():
        if isinstance(agent, Unknown):
            yield unknown(host, agent.reason)
        elif host not in running:
            yield failed(
                host,
                "the failover agent is not running: see `systemctl status govcloud-failover`",
                "切换代理未运行：请查看 `systemctl status govcloud-failover`",
            )


FAILOVER_RULES = (
    HealthRule("S91", Text("Every failover agent is running.", "每个切换代理都在运行。"), _check_agents_run),
)
