"""SSH access to a database service for restores: its primary, its backup repositories and the tools on them."""

from __future__ import annotations

import json
import os
import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from dr_drills.drills.cloud import hosts_of
from dr_drills.failover.hosts.ssh import SshHosts
from govcloud.errors import GateRefused, InputInvalid, OutsideFailed, WrongUsage
from govcloud.home import Home, home_of
from govcloud.parallel import Unknown, ask
from govcloud.text import Text
from inventories.hosts import register
from inventories.opening import Opened, open_hosts, use_doors
from inventories.settings.backup import archives
from operations.restore.plan import Backup
from playbooks.controller.readiness import command
from topology.addressing.ledger import plan_for
from topology.load import cloud_of, read
from topology.model import Cloud

Note = Callable[[Text], None]
ASK_SECONDS = 20.0
WORK_SECONDS = 14 * 86400.0
"""Effectively no timeout: SSH calls require one, but these programs stop by themselves if they stall."""
NOT_INSTALLED = re.compile(r"\.py: No such file|exit code 127: .*No such file|KeyError: 'newest'")


@dataclass(frozen=True)
class Service:
    """A PostgreSQL service and its backup repositories, reached over SSH.

    `digest` is the topology's digest. `stanzas` lists the service's pgBackRest stanzas on each repository host, with
    the DR cluster's first.
    """

    name: str
    path: Path
    cloud: Cloud
    digest: str
    home: Home
    inventory: Opened
    hosts: SshHosts
    stanzas: dict[str, list[str]]
    note: Note

    def call(self, host: str, tool: str, *words: str, seconds: float = ASK_SECONDS) -> Any:
        """Run restore_<tool>.py on a host and return its JSON output. Raises OutsideFailed."""
        return self.tool(host, _tool(tool, *words), seconds)

    def tool(self, host: str, words: Sequence[str], seconds: float) -> Any:
        """Run a govcloud helper program on a host and return its JSON output. Raises OutsideFailed."""
        try:
            return json.loads(self.hosts.run(host, words, seconds))
        except OutsideFailed as error:
            if not NOT_INSTALLED.search(error.what.en):
                raise
            what = Text(
                "the restore tools are not installed; run `govcloud deploy`",
                "尚未安装恢复工具：请执行 `govcloud deploy`",
            )
            raise OutsideFailed(what, code="restore-tools-missing", where=host) from error

    def ssh(self, host: str, *words: str) -> list[str]:
        """Return the ssh command line that runs a program as root over a dedicated connection."""
        door, address = self.inventory.doors[host], self.inventory.inventory.variables[host]["govcloud_address"]
        first, *rest = command(address, door, shlex.join(words if door.user == "root" else ("sudo", "-n", *words)))
        return [first, "-C", "-o", "ServerAliveInterval=10", "-o", "ServerAliveCountMax=3", *rest]

    def stream(self, host: str, tool: str, *words: str) -> list[str]:
        return self.ssh(host, *_tool(tool, *words))

    def primary(self) -> str | None:
        """Return the primary's host name, or None if none is reachable. Raises GateRefused if there are several."""
        hosts = [host.name for host in self.inventory.register.of(self.name)]
        told = ask({host: partial(self.call, host, "tables", "is_primary") for host in hosts}, ASK_SECONDS)
        found = [host for host in hosts if told[host] is True]
        if len(found) > 1:
            fix = Text(f"govcloud recover {self.path}", f"govcloud recover {self.path}")
            what = Text("more than one host is primary (split-brain)", "存在多个主库（脑裂）")
            raise GateRefused(what, code="multiple-primaries-found", where=", ".join(found), fix=fix)
        return found[0] if found else None

    def backups(self) -> dict[str, list[Backup] | Unknown]:
        """Return the backups at each repository."""

        def listed(host: str) -> list[Backup]:
            return [Backup(**row) for row in self.call(host, "scratch", "backups", *self.stanzas[host])]

        return ask({host: partial(listed, host) for host in self.stanzas}, ASK_SECONDS)


@contextmanager
def open_service(path: Path, name: str, repository: str, note: Note) -> Iterator[Service]:
    """Yield the named database service (default: the only one). `repository` limits backups to one host or site."""
    reading = read(path)
    cloud = cloud_of(reading)
    names, hosts = list(cloud.of_kind("postgresql")), register(cloud, plan_for(cloud, path))
    name = name or (names[0] if len(names) == 1 else "")
    if name not in names:
        raise choose("--service", names)
    stanzas: dict[str, list[str]] = {}
    for host, stanza in sorted(archives(hosts, name), key=lambda pair: pair[1] == name):
        stanzas.setdefault(host, []).append(stanza)
    if not stanzas:
        fix = Text("add a service of kind object-store, then deploy", "请添加 object-store 类型的服务并部署")
        what = Text("this database has no backup repository", "该数据库没有备份库")
        raise InputInvalid(what, code="backup-repository-missing", where=name, fix=fix)
    named = {host.name for host in hosts.hosts if repository in {"", host.name, host.site}}
    if not (chosen := {host: own for host, own in stanzas.items() if host in named}):
        raise choose("--from", list(stanzas))
    inventory = open_hosts(hosts, path, os.environ, note)
    use_doors(inventory)
    with closing(hosts_of(inventory)) as ssh:
        yield Service(name, path, cloud, reading.digest, home_of(cloud.name, os.environ), inventory, ssh, chosen, note)


def choose(option: str, names: list[str]) -> WrongUsage:
    listed = ", ".join(names) or "-"
    return WrongUsage(
        Text(f"specify one of: {listed}", f"请指定其中之一：{listed}"), code="option-choice-required", where=option
    )


def _tool(tool: str, *words: str) -> list[str]:
    return ["runuser", "-u", "postgres", "--", f"/usr/local/lib/govcloud/restore_{tool}.py", *words]
