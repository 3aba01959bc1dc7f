"""The status of a Patroni cluster and its members, as the health rules and reports see it."""

from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import Replica, describe_unprobed_replica
from health.probes.postgresql import PostgresReading
from health.stalls import HostReadings, list_stalls

LEADER_ROLES = frozenset({"primary", "standby_leader"})
RUNNING_STATES = frozenset({"running", "streaming"})
ASYNC_COMMIT_VALUES = frozenset({"local", "off", "false", "no", "0"})
"""Values of synchronous_commit with which a commit is acknowledged before any standby has it."""


@dataclass(frozen=True)
class MemberStatus:
    """The status of one server of a Patroni cluster. Lag is relative to the primary; None if unknown or inapplicable.

    `foreign` means its system identifier differs from the primary's, even if it looks healthy. `streams` means it is
    receiving WAL by streaming replication.
    """

    host: str
    site: str
    role: str
    state: str
    timeline: int | None
    synchronous: bool
    paused: bool
    lag_bytes: int | None
    lag_seconds: float | None
    versions: tuple[str, ...]
    unknown: Unknown | None = None
    foreign: bool = False
    streams: bool = True

    @property
    def is_running(self) -> bool:
        return self.state in RUNNING_STATES


@dataclass(frozen=True)
class DatabaseView:
    """The status of one Patroni cluster.

    `standby` marks a standby cluster; `requires_sync` means the topology requires synchronous replication.
    `servers` has each PostgreSQL server's own report, and `free` the free bytes on its data disk, by host.
    `queued` is how many seconds WAL has waited for archiving, by host and repository.
    `archive_command` is the declared one, empty without backups.
    `poolers` has the result of a query through each host's connection pooler.
    `partners` are the standbys in the service's other cluster that the primary's commits wait for.
    """

    name: str
    members: tuple[MemberStatus, ...]
    standby: bool
    requires_sync: bool
    servers: Mapping[str, PostgresReading | Unknown] = field(default_factory=dict)
    free: Mapping[str, float | None] = field(default_factory=dict)
    kind: str = "postgresql"
    queued: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    archive_command: str = ""
    poolers: Mapping[str, bool | Unknown] = field(default_factory=dict)
    hosts: HostReadings = field(default_factory=dict)
    partners: tuple[str, ...] = ()

    @property
    def leaders(self) -> tuple[MemberStatus, ...]:
        return tuple(member for member in self.members if member.role in LEADER_ROLES and member.is_running)

    @property
    def synchronous(self) -> tuple[str, ...]:
        return tuple(member.host for member in self.members if member.synchronous)

    @property
    def unreachable(self) -> tuple[MemberStatus, ...]:
        """Return the database servers that did not respond and may still be running.

        A server that refused the connection is known to be down, so it is not included.
        """
        return tuple(member for member in self.members if member.unknown and not member.unknown.is_refused)

    @property
    def may_lose(self) -> int | None:
        """Return how many servers can fail without losing an acknowledged write: the number of synchronous standbys."""
        if self.requires_sync and any(find_async_commit_settings(self)):
            return 0
        if list_stalls(self.hosts, self.kind).keys() & {*self.synchronous, *(leader.host for leader in self.leaders)}:
            return 0
        return len(self.synchronous) if self.leaders else None

    @property
    def primaries(self) -> dict[str, PostgresReading]:
        """Return the durability settings and WAL status of each primary, by host name."""
        hosts = (member.host for member in self.leaders if member.role == "primary")
        return {host: reading for host in hosts if isinstance(reading := self.servers.get(host), PostgresReading)}

    @property
    def blocked_primary(self) -> str:
        waiting = (host for host, reading in self.primaries.items() if reading.standbys)
        return "" if self.synchronous or self.partners else next(waiting, "")

    @property
    def versions(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(version for member in self.members for version in member.versions))

    def list_replicas(self) -> Iterator[Replica]:
        for one in self.members:
            if one.unknown:
                yield describe_unprobed_replica(one.host, one.unknown)
            elif not one.is_running or one.role == "primary":
                yield Replica(one.host, "primary" if one.is_running else "down")
            else:
                yield Replica(one.host, "synchronous" if one.synchronous else "standby", one.lag_seconds)

    def summary(self) -> Text:
        leaders = ", ".join(member.host for member in self.leaders)
        role = Text("standby leader", "备用集群领导者") if self.standby else Text("primary", "主库")
        parts = [Text(f"{role.en} {leaders or '?'}", f"{role.zh} {leaders or '?'}")]
        if self.requires_sync:
            copies = ", ".join(self.synchronous)
            parts.append(Text(f"synchronous {copies or '-'}", f"同步 {copies or '-'}"))
        behind = [member for member in self.members if member.lag_bytes is not None]
        parts += [describe_lag(member) for member in behind]
        return Text("; ".join(part.en for part in parts), "；".join(part.zh for part in parts))

    def document(self) -> dict[str, Any]:
        members = [
            {
                **asdict(member),
                "versions": list(member.versions),
                "unknown": member.unknown.reason.en if member.unknown else None,
            }
            for member in self.members
        ]
        return {
            "primary": [member.host for member in self.leaders],
            "synchronous": list(self.synchronous),
            "standby": self.standby,
            "xid_age": next((reading.xid_age for reading in self.primaries.values()), None),
            "servers": members,
        }


def find_async_commit_settings(view: DatabaseView) -> Iterator[tuple[str, str, str]]:
    """Yield (host, scope, value) for each synchronous_commit setting that skips waiting for a standby."""
    for host, reading in view.servers.items():
        if isinstance(reading, PostgresReading):
            # Role and database settings are replicated, so report them for the primary only.
            settings = (setting for setting in reading.commits if setting.owner == "SYSTEM" or host in view.primaries)
            yield from (
                (host, setting.owner, setting.value)
                for setting in settings
                if setting.value.lower() in ASYNC_COMMIT_VALUES
            )


def describe_lag(member: MemberStatus) -> Text:
    seconds = "?" if member.lag_seconds is None else f"{member.lag_seconds:.1f}"
    return Text(
        f"{member.host} {member.lag_bytes} B / {seconds} s behind",
        f"{member.host} 落后 {member.lag_bytes} 字节 / {seconds} 秒",
    )
