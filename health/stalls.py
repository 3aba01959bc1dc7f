"""Findings on stalled writes and silent watches, shared by the rules of databases, etcd and object stores."""

from collections.abc import Iterator, Mapping

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, warning
from health.probes.exporter import TENANT_WATCH, HostReading, WatchReading, WriteStall

HostReadings = Mapping[str, HostReading | Unknown]
MAX_WATCH_SILENCE_SECONDS = 30
WATCH_UNITS = {
    "postgresql": "govcloud-stall-watch",
    "etcd": "govcloud-etcd-watch",
    "object-store": "govcloud-objects-watch",
    TENANT_WATCH: "govcloud-tenant-watch",
}
STALL_CAUSES = {
    "volume-stalled": Text("the volume completes no writes; check the storage", "数据卷写入停滞，请检查存储"),
    "volume-failing": Text(
        "the volume fails or is read-only; repair the storage", "数据卷出错或已变为只读，请修复存储"
    ),
    "postgresql-hung": Text("PostgreSQL hangs", "PostgreSQL 已挂起"),
    "replication-hung": Text("replication hangs", "复制已挂起"),
}


def select_watches(hosts: HostReadings) -> dict[str, WatchReading]:
    return {host: reading.watches for host, reading in hosts.items() if isinstance(reading, HostReading)}


def list_stalls(hosts: HostReadings, component: str) -> dict[str, WriteStall]:
    """Return the current stalls by host. What a silent watch last reported may be long over."""
    return {
        host: watches.stalls[component]
        for host, watches in select_watches(hosts).items()
        if component in watches.stalls and watches.silent_seconds.get(component, 0) <= MAX_WATCH_SILENCE_SECONDS
    }


def report_stalls(hosts: HostReadings, component: str) -> Iterator[HealthFinding]:
    for host, (cause, seconds) in list_stalls(hosts, component).items():
        why = STALL_CAUSES.get(cause, Text(cause, cause))
        yield failed(
            host,
            f"no write has completed for {seconds:.0f} s: {why.en}. Run govcloud recover",
            f"已有 {seconds:.0f} 秒无法完成写入：{why.zh}。请执行 govcloud recover",
        )


def report_silent_watches(hosts: HostReadings, watch: str) -> Iterator[HealthFinding]:
    """A watch that has not reported yet is only a warning, because S75 fails if its unit does not run."""
    unit = WATCH_UNITS[watch]
    for host, watches in select_watches(hosts).items():
        if watch not in watches.silent_seconds:
            yield warning(
                host, f"{unit} has not reported yet: run govcloud deploy", f"{unit} 尚未上报：请执行 govcloud deploy"
            )
        elif watches.silent_seconds[watch] > MAX_WATCH_SILENCE_SECONDS:
            yield failed(
                host,
                f"{unit} has stopped or cannot finish its checks: see `systemctl status {unit}`",
                f"{unit} 已停止或无法完成检查：请查看 `systemctl status {unit}`",
            )


def check_volume_watch(hosts: HostReadings, component: str) -> Iterator[HealthFinding]:
    yield from report_stalls(hosts, component)
    yield from report_silent_watches(hosts, component)
