"""The health rule and smoke test for package repositories."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, probe_failure
from health.probes.repository import RepositoryReading, read_repository
from health.readings import Readings
from health.service_checks import HealthRule, RuleGroup, ServiceChecks, probe_hosts_running
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from inventories.components import Component
from inventories.fleet import Fleet, Host


@dataclass(frozen=True)
class RepositoryView:
    """The status of one package repository: the package count of each server, by host name."""

    name: str
    servers: Mapping[str, RepositoryReading | Unknown]
    kind: str = "repository"
    versions: tuple[str, ...] = ()

    @property
    def package_counts(self) -> dict[str, int]:
        responses = {host: reading for host, reading in self.servers.items() if isinstance(reading, RepositoryReading)}
        return {host: reading.packages for host, reading in responses.items() if reading.packages}

    @property
    def may_lose(self) -> int | None:
        return len(self.package_counts) - 1 if self.package_counts else None

    def summary(self) -> Text:
        count, total = len(self.package_counts), len(self.servers)
        packages = " | ".join(str(n) for n in sorted(set(self.package_counts.values()))) or "?"
        return Text(
            f"{count} of {total} servers offer {packages} packages",
            f"{total} 台服务器中 {count} 台提供 {packages} 个软件包",
        )

    def document(self) -> dict[str, Any]:
        return {
            host: {"packages": None, "unknown": reading.reason.en}
            if isinstance(reading, Unknown)
            else {"packages": reading.packages, "unknown": None}
            for host, reading in self.servers.items()
        }


def list_repository_views(fleet: Fleet, readings: Readings) -> Iterator[RepositoryView]:
    """Yield the status of each package repository service, with the number of packages on each of its servers."""
    servers = fleet.running(Component.PACKAGE_REPOSITORY)
    for service in dict.fromkeys(server.service for server in servers):
        host_names = [server.name for server in servers if server.service == service]
        yield RepositoryView(service, {host: readings.of(read_repository)[host] for host in host_names})


def _check_serves_packages(view: RepositoryView) -> Iterator[HealthFinding]:
    for host, reading in view.servers.items():
        if isinstance(reading, Unknown):
            yield probe_failure(host, reading)
        elif not reading.packages:
            yield failed(host, "the package index is empty", "软件包索引为空")


def _list_index_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for host in tools.fleet.running(Component.PACKAGE_REPOSITORY):
        yield SmokeTest("V07", host.service, host.name, partial(_verify_index, tools, host))


def _verify_index(tools: SmokeTestContext, host: Host) -> Text:
    count = read_repository(tools.web, host.address).packages
    if not count:
        raise SmokeTestFailed("the package index is empty", "软件包索引为空")
    return Text(f"the index lists {count} packages", f"索引含 {count} 个软件包")


RULES = (
    HealthRule("S41", Text("Every repository serves packages.", "每个软件源都提供软件包。"), _check_serves_packages),
)
SMOKE_TESTS = (
    HealthRule("V07", Text("Every repository serves packages.", "每个软件源都可提供软件包。"), _list_index_tests),
)
KIND = ServiceChecks(
    (RuleGroup(list_repository_views, RULES),),
    SMOKE_TESTS,
    probe_hosts_running(read_repository, Component.PACKAGE_REPOSITORY),
)
