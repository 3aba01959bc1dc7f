"""The maintenance status of hosts: pending package updates, certificate expiry and time sources."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from govcloud.text import Text
from health.findings import HealthFinding, failed
from health.probes.exporter import HostReading, SystemStatus, read_host
from health.readings import Readings
from health.service_checks import HealthRule
from inventories.components import Component
from inventories.fleet import Fleet
from playbooks.controller.bundle.versions import newest_by_name, outdated_packages, read_bundle_index
from playbooks.controller.host_package import read_host_package_version

MIN_CERTIFICATE_DAYS = 30


@dataclass(frozen=True)
class HostMaintenanceView:
    """The maintenance status of all hosts: pending package updates, certificate expiry and time sources.

    `bundle_versions` has the newest versions in the offline package bundle, by Debian release and package.

    A pending update is not a failure: the cloud still serves users, and drills can run.
    """

    systems: Mapping[str, SystemStatus]
    bundle_versions: Mapping[str, Mapping[str, str]]
    name: str = "upkeep"
    kind: str = "upkeep"
    may_lose: int | None = None

    @property
    def versions(self) -> tuple[str, ...]:
        return tuple(sorted({f"Debian {system.release}" for system in self.systems.values()}))

    def outdated_packages(self, host: str) -> dict[str, tuple[str, str]]:
        return outdated_packages(self.systems[host].packages, self.bundle_versions[self.systems[host].release])

    def not_in_bundle(self, host: str) -> list[str]:
        return sorted(self.systems[host].packages.keys() - self.bundle_versions[self.systems[host].release].keys())

    @property
    def hosts_to_patch(self) -> list[str]:
        return [
            host for host, system in self.systems.items() if system.patch_unfinished or self.outdated_packages(host)
        ]

    def summary(self) -> Text:
        en, zh = zip(*self._summary_parts(), strict=True)
        return Text("; ".join(en), "；".join(zh))

    def _summary_parts(self) -> Iterator[Text]:
        if not all(self.bundle_versions.values()):
            yield Text("no local package bundle to compare package versions with", "本机没有可供比对的软件包目录")
        else:
            hosts, names = (
                len(self.hosts_to_patch),
                sorted({name for host in self.systems for name in self.outdated_packages(host)}),
            )
            some = f" ({', '.join(names[:3])}{f', +{len(names) - 3}' * (len(names) > 3)})" * bool(names)
            yield Text(f"{hosts} hosts to patch{some}", f"{hosts} 台主机待更新{some}")
            if count := len({name for host in self.systems for name in self.not_in_bundle(host)}):
                yield Text(f"{count} packages are not in the bundle", f"{count} 个软件包不在软件包目录中")
        current = read_host_package_version()
        yield Text(f"host package {current}", f"主机程序包 {current}")
        if count := sum(system.host_package != current for system in self.systems.values()):
            yield Text(f"{count} hosts run another version: deploy", f"{count} 台主机运行其他版本：请执行 deploy")
        if days := [left for system in self.systems.values() for left in system.days_left.values()]:
            yield Text(f"next certificate expires in {min(days):.0f} days", f"最早的证书 {min(days):.0f} 天后到期")
        if count := sum(system.time_source is False for system in self.systems.values()):
            yield Text(f"{count} hosts have no external time source", f"{count} 台主机的时钟没有外部时间源")

    def document(self) -> dict[str, Any]:
        return {
            host: {
                "release": system.release,
                "host_package": system.host_package,
                "behind": self.outdated_packages(host) if self.bundle_versions[system.release] else None,
                "not_in_bundle": self.not_in_bundle(host) if self.bundle_versions[system.release] else None,
                "patch_unfinished": system.patch_unfinished,
                "certificate_days": {name: int(left) for name, left in system.days_left.items()},
                "time_source": system.time_source,
            }
            for host, system in self.systems.items()
        }


def build_host_maintenance_view(fleet: Fleet, readings: Readings) -> HostMaintenanceView:
    """Return the maintenance status of the responding hosts.

    Available package versions come from the offline package bundle, if the inventory names one.
    """
    responses = readings.of(read_host).items()
    systems = {
        host: reading.system
        for host, reading in responses
        if isinstance(reading, HostReading) and reading.system.release
    }
    bundles = (server.package_repository.bundle for server in fleet.running(Component.PACKAGE_REPOSITORY))
    bundle = next(filter(None, bundles), None)
    offered = {
        suite: {
            name: stanza.version
            for name, stanza in newest_by_name(read_bundle_index(bundle, suite) if bundle else ()).items()
        }
        for suite in {system.release for system in systems.values()}
    }
    return HostMaintenanceView(systems, offered)


def _check_certificates(view: HostMaintenanceView) -> Iterator[HealthFinding]:
    for host, system in view.systems.items():
        if (left := min(system.days_left.values(), default=MIN_CERTIFICATE_DAYS)) < MIN_CERTIFICATE_DAYS:
            yield failed(
                host,
                f"a certificate expires in {max(left, 0):.0f} days: run govcloud secrets renew",
                f"证书剩余 {max(left, 0):.0f} 天：请执行 govcloud secrets renew",
            )


def _check_time_sources(view: HostMaintenanceView) -> Iterator[HealthFinding]:
    for host, system in view.systems.items():
        if system.time_declared and not system.time_source:
            yield failed(
                host,
                "the clock is not synchronized with a time server: see chronyc sources",
                "时钟未与时间服务器同步：请查看 chronyc sources",
            )


UPKEEP_RULES = (
    HealthRule(
        "S73", Text("Certificates are valid for at least 30 days.", "证书剩余有效期不少于 30 天。"), _check_certificates
    ),
    HealthRule(
        "S74",
        Text("Clocks sync with the declared time servers.", "时钟与所声明的时间服务器同步。"),
        _check_time_sources,
    ),
)
