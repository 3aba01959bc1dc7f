"""The health rule and smoke test for package repositories."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kind import Kind, Rule, Subject, asked
from health.probes.fleet import Fleet, Place
from health.probes.repository import RepositoryReading, read_repository
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools
from health.status.readings import Readings
from health.status.view import Remark, failed, silence


@dataclass(frozen=True)
class RepositoryView:
    """The status of one package repository: the package count of each server, by host name."""

    name: str
    servers: Mapping[str, RepositoryReading | Unknown]
    kind: str = "repository"
    versions: tuple[str, ...] = ()

    @property
    def serving(self) -> dict[str, int]:
        said = {host: told for host, told in self.servers.items() if isinstance(told, RepositoryReading)}
        return {host: told.packages for host, told in said.items() if told.packages}

    @property
    def may_lose(self) -> int | None:
        return len(self.serving) - 1 if self.serving else None

    def summary(self) -> Text:
        count, all_ = len(self.serving), len(self.servers)
        packages = " | ".join(str(n) for n in sorted(set(self.serving.values()))) or "?"
        return Text(f"{count} of {all_} serve {packages} packages", f"{all_} 个中 {count} 个提供 {packages} 个软件包")

    def document(self) -> dict[str, Any]:
        return {
            host: {"packages": None, "unknown": told.reason.en}
            if isinstance(told, Unknown)
            else {"packages": told.packages, "unknown": None}
            for host, told in self.servers.items()
        }


def repository_views(fleet: Fleet, readings: Readings) -> Iterator[RepositoryView]:
    """Yield one view per repository service."""
    places = fleet.running("repository_address")
    for service in dict.fromkeys(place.service for place in places):
        mine = [place.host for place in places if place.service == service]
        yield RepositoryView(service, {host: readings.of(read_repository)[host] for host in mine})


def _serves(view: RepositoryView) -> Iterator[Remark]:
    for host, told in view.servers.items():
        if isinstance(told, Unknown):
            yield silence(host, told)
        elif not told.packages:
            yield failed(host, "the package index is empty", "软件包索引为空")


def _repositories(tools: Tools) -> Iterator[Proof]:
    for place in tools.fleet.running("repository_address"):
        yield Proof("V07", place.service, place.host, partial(_index, tools, place))


def _index(tools: Tools, place: Place) -> Text:
    count = read_repository(tools.web, place.address).packages
    if not count:
        raise Disproved("the package index is empty", "软件包索引为空")
    return Text(f"the index lists {count} packages", f"索引含 {count} 个软件包")


RULES = (Rule("S41", Text("Every repository serves packages.", "每个软件源都提供软件包。"), _serves),)
PROOFS = (Rule("V07", Text("Every repository serves packages.", "每个软件源都可提供软件包。"), _repositories),)
KIND = Kind((Subject(repository_views, RULES),), PROOFS, asked(read_repository, "repository_address"))
