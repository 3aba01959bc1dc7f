"""Lists and looks up the hosts of a lab from its directories."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from govcloud.errors import WrongUsage
from govcloud.text import Text
from lab.hosts import groups
from lab.hosts.machine import Machine

HOSTS = "hosts"
"""The subdirectory of a site that contains one directory per host."""


@dataclass(frozen=True)
class HostStatus:
    """The status of one lab host; `memory_mib` is its current memory use, and `address` may be empty."""

    name: str
    uuid: str
    site: str
    running: bool
    memory_mib: float
    address: str


def machines(namespace: str, folder: Path) -> Iterator[Machine]:
    """Yield the hosts of the site with this namespace and folder."""
    for entry in sorted((folder / HOSTS).glob("*")):
        machine = Machine(namespace, entry)
        if machine.known:
            yield machine


class Placed(Protocol):
    """The attributes of a site that are needed to find its hosts."""

    @property
    def name(self) -> str: ...
    @property
    def namespace(self) -> str: ...
    @property
    def folder(self) -> Path: ...


def find(sites: Iterable[Placed], name: str) -> Machine:
    """Return the host with this name, `site/name` or server UUID; raise WrongUsage if it is unknown or ambiguous."""
    rows = [(site.name, machine) for site in sites for machine in machines(site.namespace, site.folder)]
    names = [(f"{site}/{machine.spec.name}", machine) for site, machine in rows]
    found = [m for full, m in names if name in {full, full.partition("/")[2], m.uuid}]
    if len(found) == 1:
        return found[0]
    there = ", ".join(full for full, machine in names if not found or machine in found) or "-"
    if found:
        what = Text(f"several sites have a host named {name}", f"多个站点有名为 {name} 的主机")
        raise WrongUsage(what, code="lab-host-ambiguous", fix=Text(f"specify one of: {there}", f"请指明：{there}"))
    what = Text(f"there is no host named {name}", f"没有名为 {name} 的主机")
    raise WrongUsage(what, code="lab-target-unknown", fix=Text(f"choose one of: {there}", f"可选：{there}"))


def look(site: str, found: Iterable[Machine]) -> tuple[HostStatus, ...]:
    """Return the status of a site's hosts, sorted by name."""
    rows = (
        HostStatus(
            name=machine.spec.name,
            uuid=machine.uuid,
            site=site,
            running=machine.running(),
            memory_mib=groups.memory_mib(machine.group),
            address=machine.spec.address,
        )
        for machine in found
    )
    return tuple(sorted(rows, key=lambda row: row.name))
