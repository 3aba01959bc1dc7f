"""Lists and looks up the hosts of a lab from its directories."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from govcloud.errors import WrongUsage
from govcloud.text import MAX_CHOICES, Text, abbreviate_names
from lab.hosts import cgroups
from lab.hosts.machine import LabMachine

HOSTS_DIR = "hosts"
"""The subdirectory of a site that contains one directory per host."""


@dataclass(frozen=True)
class LabHostStatus:
    """The status of one lab host; `memory_mib` is its current memory use, and `address` may be empty."""

    name: str
    uuid: str
    site: str
    running: bool
    memory_mib: float
    address: str


def list_machines(namespace: str, folder: Path) -> Iterator[LabMachine]:
    """Yield the hosts of the site with this namespace and folder."""
    for entry in sorted((folder / HOSTS_DIR).glob("*")):
        machine = LabMachine(namespace, entry)
        if machine.known:
            yield machine


class SiteWithHosts(Protocol):
    """The attributes of a lab site that host lookups need: its name, network namespace and directory."""

    @property
    def name(self) -> str: ...
    @property
    def namespace(self) -> str: ...
    @property
    def folder(self) -> Path: ...


def find_machine(sites: Iterable[SiteWithHosts], name: str) -> LabMachine:
    """Return the host with this name, `site/name` or server UUID; raise WrongUsage if it is unknown or ambiguous."""
    rows = [(site.name, machine) for site in sites for machine in list_machines(site.namespace, site.folder)]
    names = [(f"{site}/{machine.spec.name}", machine) for site, machine in rows]
    found = [m for full, m in names if name in {full, full.partition("/")[2], m.uuid}]
    if len(found) == 1:
        return found[0]
    choices = abbreviate_names([full for full, machine in names if not found or machine in found] or ["-"], MAX_CHOICES)
    if found:
        what = Text(f"several sites have a host named {name}", f"多个站点有名为 {name} 的主机")
        raise WrongUsage(
            what, code="lab-host-ambiguous", fix=Text(f"specify one of: {choices.en}", f"请指明：{choices.zh}")
        )
    what = Text(f"there is no host named {name}", f"没有名为 {name} 的主机")
    raise WrongUsage(what, code="lab-target-unknown", fix=Text(f"choose one of: {choices.en}", f"可选：{choices.zh}"))


def read_host_statuses(site: str, found: Iterable[LabMachine]) -> tuple[LabHostStatus, ...]:
    """Return the status of a site's hosts, sorted by name."""
    rows = (
        LabHostStatus(
            name=machine.spec.name,
            uuid=machine.uuid,
            site=site,
            running=machine.running(),
            memory_mib=cgroups.memory_mib(machine.group),
            address=machine.spec.address,
        )
        for machine in found
    )
    return tuple(sorted(rows, key=lambda row: row.name))
