"""Health rules that apply to every host: its metrics, its clock, its systemd units and its free space."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, probe_failure, unknown, warning
from health.probes.exporter import DivergedSpace, HostReading, read_host
from health.readings import Readings
from health.service_checks import HealthRule
from health.stalls import select_watches
from inventories.fleet import Fleet, Host
from inventories.units import CHRONY_UNIT, list_units

MAX_CLOCK_SKEW_S = 5.0


@dataclass(frozen=True)
class HostsView:
    """The status of all hosts: each host's clock skew in seconds, or Unknown if its exporter did not respond.

    `slow` has the response times of slow hosts in seconds. `on_root` lists the hosts whose data is still on the root
    disk instead of their volume. `stopped_units` has the required units that do not run, by host.
    `diverged_space` has the database hosts that report it.
    """

    clocks: Mapping[str, float | Unknown]
    slow: Mapping[str, float] = field(default_factory=dict)
    on_root: tuple[str, ...] = ()
    stopped_units: Mapping[str, tuple[str, ...] | Unknown] = field(default_factory=dict)
    diverged_space: Mapping[str, DivergedSpace] = field(default_factory=dict)
    name: str = "hosts"
    kind: str = "hosts"
    may_lose: int | None = None
    versions: tuple[str, ...] = ()

    def summary(self) -> Text:
        known = [skew for skew in self.clocks.values() if not isinstance(skew, Unknown)]
        worst = max((abs(skew) for skew in known), default=0.0)
        text = Text(
            f"{len(known)} of {len(self.clocks)} respond, clocks within {worst:.1f} s",
            f"{len(self.clocks)} 台中 {len(known)} 台应答，时钟偏差不超过 {worst:.1f} 秒",
        )
        if self.slow:
            slowest = max(self.slow, key=self.slow.__getitem__)
            count, spent = len(self.slow), self.slow[slowest]
            text = Text(
                f"{text.en}; {count} slow, {slowest} took {spent:.1f} s",
                f"{text.zh}；{count} 台缓慢，{slowest} 用时 {spent:.1f} 秒",
            )
        if self.on_root:
            count = len(self.on_root)
            text = Text(
                f"{text.en}; {count} with data on the root disk: run deploy --move-data",
                f"{text.zh}；{count} 台的数据仍在系统盘：deploy --move-data",
            )
        return text

    def document(self) -> dict[str, Any]:
        return {
            host: {
                "clock_seconds": None if isinstance(skew, Unknown) else round(skew, 1),
                "unknown": skew.reason.en if isinstance(skew, Unknown) else None,
                "slow_seconds": round(self.slow[host], 1) if host in self.slow else None,
                "data_on_root_disk": host in self.on_root,
            }
            for host, skew in self.clocks.items()
        }


def list_hosts_views(fleet: Fleet, readings: Readings) -> Iterator[HostsView]:
    """Yield one status view for all hosts together."""
    hosts = readings.of(read_host)
    clocks = {host: reading if isinstance(reading, Unknown) else reading.skew for host, reading in hosts.items()}
    on_root = tuple(host for host, reading in hosts.items() if isinstance(reading, HostReading) and reading.on_root)
    stopped = {host.name: _list_stopped_units(host, hosts[host.name]) for host in fleet.hosts}
    space = {host: one.diverged_space for host, one in select_watches(hosts).items() if one.diverged_space}
    yield HostsView(clocks, readings.slow, on_root, stopped, space)


def _list_stopped_units(host: Host, reading: HostReading | Unknown) -> tuple[str, ...] | Unknown:
    """Return the required units that do not run. S71 reports a host without metrics, and S74 covers chrony."""
    if isinstance(reading, Unknown):
        return ()
    if isinstance(running := reading.running_units, Unknown):
        return running
    return tuple(unit for unit in list_units(host) if unit not in running and unit != CHRONY_UNIT)


def _check_exporters(view: HostsView) -> Iterator[HealthFinding]:
    for host, skew in view.clocks.items():
        if isinstance(skew, Unknown):
            yield probe_failure(host, skew)


def _check_clocks(view: HostsView) -> Iterator[HealthFinding]:
    for host, skew in view.clocks.items():
        if not isinstance(skew, Unknown) and abs(skew) > MAX_CLOCK_SKEW_S:
            yield failed(host, f"the clock is off by {skew:+.0f} s", f"时钟偏差 {skew:+.0f} 秒")


def _check_units(view: HostsView) -> Iterator[HealthFinding]:
    for host, stopped in view.stopped_units.items():
        if isinstance(stopped, Unknown):
            yield unknown(host, stopped.reason)
        elif names := ", ".join(stopped):
            yield failed(
                host, f"not running: {names}; run govcloud recover", f"以下单元未运行：{names}；请执行 govcloud recover"
            )


def describe_lack_of_space(space: DivergedSpace) -> Text:
    needed, free = (f"{size / 2**30:,.2f}" for size in space)
    return Text(
        f"saving diverged writes would need {needed} GiB, but {free} GiB are free, so the host could not rejoin",
        f"保存分叉的写入需要 {needed} GiB，但仅剩 {free} GiB，届时该主机将无法重新加入",
    )


def _check_diverged_space(view: HostsView) -> Iterator[HealthFinding]:
    for host, space in view.diverged_space.items():
        if space.free < space.needed:
            what = describe_lack_of_space(space)
            yield warning(host, f"{what.en}: raise volume_gb and deploy", f"{what.zh}：请调大 volume_gb 后重新部署")


HOSTS_RULES = (
    HealthRule("S71", Text("Every host reports its metrics.", "每台主机都报告指标。"), _check_exporters),
    HealthRule("S72", Text("Host clocks are in sync.", "时钟一致。"), _check_clocks),
    HealthRule(
        "S75",
        Text("Every host runs the systemd units that it needs.", "每台主机所需的 systemd 单元均在运行。"),
        _check_units,
    ),
    HealthRule(
        "S76",
        Text("Every database host has room to save diverged writes.", "每台数据库主机都有空间保存分叉的写入。"),
        _check_diverged_space,
    ),
)
