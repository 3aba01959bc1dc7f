"""Reads a host's node exporter metrics: clock, disks, round-trip times, backup ages, failover agent and watches."""

import math
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from health.probes.data_flows import FlowReading, parse_flow_metrics
from health.probes.http_client import ProbeClient

PORT = 9100
ARCHIVE_QUEUE_METRIC = "govcloud_archive_queue_oldest_timestamp_seconds"
LOST_WAL_METRIC = "govcloud_archive_lost_timestamp_seconds"
ANY_METRIC = r"[a-zA-Z_:][\w:]*"
HOST_METRICS = (
    r"govcloud_(?!package_info)\w+|node_time_seconds|node_exporter_build_info|node_filesystem_avail_bytes"
    "|node_scrape_collector_success|node_systemd_unit_state"
)
"""Unused metrics are skipped, because parsing holds the interpreter's lock and delays the dashboard's other threads.

The hundreds of package samples are parsed separately, so that each search for another metric does not pass over them.
"""
LABEL_PATTERN = re.compile(r'(\w+)="([^"\\]*(?:\\.[^"\\]*)*)"')
Sample = tuple[str, dict[str, str], float]
TENANT_WATCH = "tenants"


@dataclass(frozen=True)
class RoundTrip:
    """One ping to another site: its round-trip time (None if it was lost) and its age, both in seconds."""

    seconds: float | None
    age: float


@dataclass(frozen=True)
class BackupAges:
    """The seconds since the last successful full backup, incremental backup and WAL archiving; None for never."""

    full: float | None = None
    incremental: float | None = None
    archived: float | None = None
    failures: int = 0


@dataclass(frozen=True)
class BackupBudget:
    """A backup repository's usage and size budget in bytes.

    `checked` is the seconds since the budget was last enforced. `expired_early` is the seconds since a full backup
    was last deleted early to stay within the budget.
    """

    used: float
    budget: float
    checked: float
    expired_early: float | None = None


@dataclass(frozen=True)
class DatabaseSize:
    """The size of an application's database, its limit if it has one, and whether the limit is being enforced."""

    used_bytes: float
    limit_bytes: float | None = None
    is_over_limit: bool = False


@dataclass(frozen=True)
class SystemStatus:
    """A host's OS release, package versions, certificate lifetimes and time synchronization.

    `days_left` is keyed by certificate (`host` and `ca`). `time_source` is None if chrony is not running.
    `time_declared` means that the topology names time servers for the host. `host_package` is the version of
    govcloud's programs on the host; None if a release without a host package has configured it.
    """

    release: str = ""
    packages: Mapping[str, str] = field(default_factory=dict)
    patch_unfinished: bool = False
    days_left: Mapping[str, float] = field(default_factory=dict)
    time_source: bool | None = None
    time_declared: bool = False
    host_package: str | None = None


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


class WriteStall(NamedTuple):
    cause: str
    seconds: float


class TenantOveruse(NamedTuple):
    """A role's excessive use of a shared resource `age` seconds ago, and whether sessions were ended for it."""

    role: str
    resource: str
    was_ended: bool
    age: float


class DivergedSpace(NamedTuple):
    """The bytes that a database host would need to save its diverged writes, and those that are free."""

    needed: float
    free: float


@dataclass(frozen=True)
class WatchReading:
    """What the watches of one host last published.

    `silent_seconds` is the time since each watch reported, by component or TENANT_WATCH. `stalls` is by component.
    `diverged` has the number of transactions in each saved copy that nobody has reviewed, by path.
    """

    silent_seconds: Mapping[str, float] = field(default_factory=dict)
    stalls: Mapping[str, WriteStall] = field(default_factory=dict)
    overuses: tuple[TenantOveruse, ...] = ()
    diverged: Mapping[str, float] = field(default_factory=dict)
    rewind_refusal: str | None = None
    diverged_space: DivergedSpace | None = None


def parse_watch_metrics(samples: Sequence[tuple[str, dict[str, str], float]], host_time: float) -> WatchReading:
    """Extract the watches' metrics from a host's Prometheus samples; ages use the host's own clock."""

    def select(metric: str, *keys: str) -> list[tuple[list[str], float]]:
        wanted = f"govcloud_{metric}"
        return [([labels.get(key, "") for key in keys], value) for name, labels, value in samples if name == wanted]

    reported = {component: at for (component,), at in select("stall_watch_timestamp_seconds", "component")}
    reported.update((TENANT_WATCH, at) for _, at in select("tenant_watch_timestamp_seconds"))
    stalls = select("write_stalled_seconds", "component", "cause")
    overuses = select("tenant_overuse_timestamp_seconds", "owner", "resource", "action")
    space = [value for kind in ("needed", "free") for _, value in select(f"diverged_space_{kind}_bytes")[:1]]
    return WatchReading(
        {watch: host_time - at for watch, at in reported.items()},
        {component: WriteStall(cause, seconds) for (component, cause), seconds in stalls},
        tuple(
            TenantOveruse(role, resource, action == "ended", max(0.0, host_time - at))
            for (role, resource, action), at in overuses
        ),
        {path: count for (path,), count in select("diverged_transactions", "path")},
        next((reason for (reason,), value in select("rewind_refused", "reason") if value), None),
        DivergedSpace(*space) if len(space) == 2 else None,
    )


@dataclass(frozen=True)
class HostReading:
    """The parsed metrics of one host.

    `skew` is how many seconds its clock is ahead of this machine's. `round_trips` is by site, `backups` by stanza.
    `free` is the free bytes by mount point.
    `on_root` means its data is on the root disk although it has a data volume.
    `queued` is how many seconds its WAL has waited for archiving, by backup repository.
    `lost_wal` is how many seconds ago it last lost a WAL file, by repository and reason.
    `database_sizes` is by database, and is empty unless the host is a primary with applications' databases.
    `etcd_filter_up` is whether the etcd access filter is running; None if the host has never run one.
    `running_units` are the running systemd units of govcloud.
    """

    skew: float
    version: str
    round_trips: Mapping[str, RoundTrip] = field(default_factory=dict)
    backups: Mapping[str, BackupAges] = field(default_factory=dict)
    free: Mapping[str, float] = field(default_factory=dict)
    on_root: bool = False
    queued: Mapping[str, float] = field(default_factory=dict)
    system: SystemStatus = field(default_factory=SystemStatus)
    backup_budget: BackupBudget | None = None
    lost_wal: Mapping[tuple[str, str], float] = field(default_factory=dict)
    failover: AgentReading = field(default_factory=AgentReading)
    database_sizes: Mapping[str, DatabaseSize] = field(default_factory=dict)
    etcd_filter_up: bool | None = None
    flows: Mapping[str, FlowReading] = field(default_factory=dict)
    running_units: frozenset[str] | Unknown = frozenset()
    watches: WatchReading = field(default_factory=WatchReading)

    def free_bytes_at(self, path: str) -> float | None:
        """Return the free bytes of the file system that contains `path`, or None if the host does not report it."""
        above = [folder for folder in self.free if f"{path}/".startswith(f"{folder.rstrip('/')}/")]
        return self.free[max(above, key=len)] if above else None


def read_host(web: ProbeClient, address: str) -> HostReading:
    """Fetch and parse the node exporter metrics at an address. Raises NoAnswer."""
    started = time.time()
    response = web.get(f"http://{address}:{PORT}/metrics").require_ok()
    return parse_host_metrics(response.body.decode(errors="replace"), time.time(), started)


def parse_host_metrics(text: str, now: float, started: float | None = None) -> HostReading:
    """Parse a metrics page that was requested at `started` and received at `now` (Unix times).

    Clock skew is how far the host's time lies outside that interval. Raises NoAnswer if the page has no host time.
    """
    samples = list(parse_samples(text, HOST_METRICS))
    clock = next((value for name, _, value in samples if name == "node_time_seconds"), math.nan)
    if math.isnan(clock):
        raise NoAnswer(
            Text("the metrics do not include the host's time", "指标中没有主机时间"), code="metrics-time-missing"
        )
    version = next((labels.get("version", "") for name, labels, _ in samples if name == "node_exporter_build_info"), "")
    skew = max(clock - now, 0.0) + min(clock - (now if started is None else started), 0.0)
    free = {labels["mountpoint"]: value for name, labels, value in samples if name == "node_filesystem_avail_bytes"}
    on_root = any(name == "govcloud_data_on_root_disk" and value for name, _, value in samples)
    queued = {labels["repository"]: clock - value for name, labels, value in samples if name == ARCHIVE_QUEUE_METRIC}
    lost = {
        (labels["repository"], labels["reason"]): clock - value
        for name, labels, value in samples
        if name == LOST_WAL_METRIC and value
    }
    return HostReading(
        skew,
        version,
        _parse_round_trips(samples, clock),
        _parse_backups(samples, clock),
        free,
        on_root,
        queued,
        _parse_system_status([*samples, *parse_samples(text, "govcloud_package_info")], clock),
        backup_budget=_parse_backup_budget(samples, clock),
        lost_wal=lost,
        failover=parse_agent_metrics(samples, clock),
        database_sizes=_parse_database_sizes(samples),
        flows=parse_flow_metrics(samples, clock),
        etcd_filter_up=next((bool(value) for name, _, value in samples if name == "govcloud_etcd_filter_up"), None),
        running_units=_parse_running_units(samples),
        watches=parse_watch_metrics(samples, clock),
    )


def parse_samples(text: str, name_pattern: str = ANY_METRIC) -> Iterator[Sample]:
    """Yield (name, labels, value) for each sample in a Prometheus text page whose whole name matches the pattern."""
    # A literal line break is found several times faster than `^`.
    for name, labels, value in re.findall(rf"\n({name_pattern})(?:\{{(.*)\}})? (\S+)$", "\n" + text, re.MULTILINE):
        try:
            yield name, dict(LABEL_PATTERN.findall(labels)), float(value)
        except ValueError:
            continue


def _parse_running_units(samples: list[Sample]) -> frozenset[str] | Unknown:
    collectors = {
        labels.get("collector"): ok for name, labels, ok in samples if name == "node_scrape_collector_success"
    }
    if not collectors.get("systemd"):
        return Unknown(
            Text(
                "systemd does not answer the exporter: see systemctl status dbus",
                "systemd 未应答指标采集程序：请查看 systemctl status dbus",
            )
        )
    states = [(labels, value) for name, labels, value in samples if name == "node_systemd_unit_state"]
    # A unit that is reloading has none of the exported states, and counts as running.
    stopped = {labels.get("name", "") for labels, value in states if value and labels.get("state") != "active"}
    return frozenset(labels.get("name", "") for labels, _ in states) - stopped


def _parse_system_status(samples: list[Sample], clock: float) -> SystemStatus:
    def select(metric: str) -> list[tuple[dict[str, str], float]]:
        wanted = f"govcloud_{metric}"
        return [(labels, value) for name, labels, value in samples if name == wanted]

    return SystemStatus(
        next((labels["release"] for labels, _ in select("release_info")), ""),
        {labels["package"]: labels["version"] for labels, _ in select("package_info")},
        bool(select("patch_unfinished")),
        {
            labels["certificate"]: (end - clock) / 86400
            for labels, end in select("certificate_expiry_timestamp_seconds")
        },
        next((bool(value) for _, value in select("time_source")), None),
        any(labels["declared"] == "1" for labels, _ in select("time_source")),
        next((labels.get("version") for labels, _ in select("host_package_info")), None),
    )


def _parse_database_sizes(samples: list[Sample]) -> dict[str, DatabaseSize]:
    used, limits, over = (
        {labels["database"]: value for name, labels, value in samples if name == f"govcloud_database_{metric}"}
        for metric in ("size_bytes", "limit_bytes", "over_limit")
    )
    return {name: DatabaseSize(size, limits.get(name), over.get(name, 0) > 0) for name, size in used.items()}


def _parse_round_trips(samples: list[Sample], clock: float) -> dict[str, RoundTrip]:
    attempted_at = {
        labels["site"]: value for name, labels, value in samples if name == "govcloud_round_trip_timestamp_seconds"
    }
    measured = {labels["site"]: value for name, labels, value in samples if name == "govcloud_round_trip_seconds"}
    return {
        site: RoundTrip(None if math.isnan(measured.get(site, math.nan)) else measured[site], clock - at)
        for site, at in attempted_at.items()
    }


def _parse_backup_budget(samples: list[Sample], clock: float) -> BackupBudget | None:
    values = {name.removeprefix("govcloud_backup_"): value for name, _, value in samples}
    if not {"used_bytes", "budget_bytes", "budget_timestamp_seconds"} <= values.keys():
        return None
    checked, expired = values["budget_timestamp_seconds"], values.get("expired_early_timestamp_seconds")
    return BackupBudget(values["used_bytes"], values["budget_bytes"], clock - checked, expired and clock - expired)


def _parse_backups(samples: list[Sample], clock: float) -> dict[str, BackupAges]:
    ages: dict[str, dict[str, float]] = {}
    for name, labels, value in samples:
        stanza = labels.get("stanza", "")
        if name == "govcloud_backup_timestamp_seconds":
            ages.setdefault(stanza, {})[labels.get("kind", "")] = clock - value
        if name == "govcloud_archive_timestamp_seconds":
            ages.setdefault(stanza, {})["archived"] = clock - value
    failures = {labels["stanza"]: int(value) for name, labels, value in samples if name == "govcloud_backup_failures"}
    return {
        stanza: BackupAges(age.get("full"), age.get("incremental"), age.get("archived"), failures.get(stanza, 0))
        for stanza, age in ages.items()
    }
