"""SSH access to a database service for restores: its primary, its backup repositories and the tools on them."""

from __future__ import annotations

import json
import os
import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed, WrongUsage
from govcloud.home import StateDirectory, get_state_directory
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import MAX_CHOICES, Text, abbreviate_names
from inventories.access_export import CONFIG as SSH_CONFIG
from inventories.fleet import Fleet
from inventories.hosts import HostRegistry, build_host_registry
from inventories.loading import LoadedInventory, open_inventory_for_hosts, use_inventory_routes
from inventories.settings.backup import list_wal_archives
from operations.restore.plan import BaseBackup
from playbooks.controller.connections import HostConnections, connect_hosts
from playbooks.controller.readiness import ssh_command
from topology.addressing.ledger import load_address_plan
from topology.derived.applications import find_application
from topology.derived.service_kind import get_kind_spec, list_databases
from topology.load import cloud_of, read
from topology.model import Cloud

NoteCallback = Callable[[Text], None]
QUERY_TIMEOUT_S = 20.0
LONG_TASK_TIMEOUT_S = 14 * 86400.0
"""A practically unlimited SSH timeout for long restore tasks. The tools on the hosts exit by themselves on a stall."""
TOOL_MISSING_PATTERN = re.compile(
    r"\.py: No such file|exit code 127: .*No such file"
    r"|KeyError: '(newest|advance|extensions|import_dump|supervise|offer|pull)'"
)


@dataclass(frozen=True)
class RestoreService:
    """A database service and its backup repositories, or an application, with SSH access to the hosts.

    `digest` is the topology's digest. `stanzas` lists the service's pgBackRest stanzas on each repository host, with
    the DR cluster's first; only PostgreSQL has any. `repository` is the host or site that the user chose, if any.
    """

    name: str
    path: Path
    cloud: Cloud
    digest: str
    home: StateDirectory
    inventory: LoadedInventory
    hosts: HostConnections
    stanzas: dict[str, list[str]]
    note: NoteCallback
    repository: str = ""
    is_application: bool = False

    @property
    def kind(self) -> str:
        """The kind of this database service. An application has none."""
        return self.cloud.services[self.name].kind

    def select_database(self, name: str) -> RestoreService:
        """Return the same access for a database service. Raises InputInvalid or WrongUsage without a repository."""
        stanzas = _find_stanzas(self.inventory.registry, name, self.repository)
        return replace(self, name=name, stanzas=stanzas, is_application=False)

    @property
    def fleet(self) -> Fleet:
        """All hosts of the cloud, not only those of this service."""
        return Fleet.from_variables(self.inventory.inventory.variables)

    def run_tool(self, host: str, tool: str, *argv: str, seconds: float = QUERY_TIMEOUT_S) -> Any:
        """Run restore_<tool>.py on a host and return its JSON output. Raises OutsideFailed."""
        return self.run_json_command(host, _build_tool_argv(tool, *argv), seconds)

    def run_json_command(self, host: str, argv: Sequence[str], seconds: float) -> Any:
        """Run a govcloud helper program on a host and return its JSON output. Raises OutsideFailed."""
        try:
            return json.loads(self.hosts.run(host, argv, seconds))
        except OutsideFailed as error:
            if not TOOL_MISSING_PATTERN.search(error.what.en):
                raise
            raise build_tools_missing_error(host) from error

    def build_ssh_command(self, host: str, *argv: str) -> list[str]:
        """Return the ssh command line that runs a program as root over a dedicated connection."""
        target, address = self.inventory.ssh_targets[host], self.fleet.get_host(host).address
        first, *rest = ssh_command(address, target, shlex.join(target.add_sudo(*argv)))
        return [first, "-C", "-o", "ServerAliveInterval=10", "-o", "ServerAliveCountMax=3", *rest]

    def format_login_command(self, host: str, *argv: str) -> str:
        """Return the command with which an operator runs an interactive program as root, in the recovery directory.

        It cannot use this process's keys, because they are removed when the process exits.
        """
        words = self.inventory.ssh_targets[host].add_sudo(*argv)
        # The local shell and the host's shell each remove one level of quotes.
        return shlex.join(["ssh", "-F", str(SSH_CONFIG), "-t", host, *map(shlex.quote, words)])

    def build_tool_command(self, host: str, tool: str, *argv: str) -> list[str]:
        return self.build_ssh_command(host, *_build_tool_argv(tool, *argv))

    def find_primary(self) -> str | None:
        """Return the primary's host name, or None if none is reachable. Raises GateRefused if there are several."""
        hosts = [host.name for host in self.inventory.registry.of_service(self.name)]
        results = call_parallel(
            {host: partial(self.run_tool, host, "tables", "is_primary") for host in hosts}, QUERY_TIMEOUT_S
        )
        primaries = [host for host in hosts if results[host] is True]
        if len(primaries) > 1:
            fix = Text(f"govcloud recover {self.path}", f"govcloud recover {self.path}")
            what = Text("more than one host is primary (split-brain)", "存在多个主库（脑裂）")
            raise GateRefused(what, code="multiple-primaries-found", where=", ".join(primaries), fix=fix)
        return primaries[0] if primaries else None

    def list_backups(self) -> dict[str, list[BaseBackup] | Unknown]:
        """Return the backups at each repository."""

        def listed(host: str) -> list[BaseBackup]:
            return [BaseBackup(**entry) for entry in self.run_tool(host, "scratch", "backups", *self.stanzas[host])]

        return call_parallel({host: partial(listed, host) for host in self.stanzas}, QUERY_TIMEOUT_S)


@contextmanager
def open_service(path: Path, name: str, repository: str, note: NoteCallback) -> Iterator[RestoreService]:
    """Yield the named database service (default: the only one). `repository` limits backups to one host or site."""
    reading = read(path)
    cloud = cloud_of(reading)
    names, hosts = list(list_databases(cloud)), build_host_registry(cloud, load_address_plan(cloud, path))
    name = name or (names[0] if len(names) == 1 else "")
    if name not in names:
        raise build_choice_error("--service", names)
    stanzas = _find_stanzas(hosts, name, repository)
    with _connect(path, reading.digest, hosts, note) as service:
        yield replace(service, name=name, stanzas=stanzas, repository=repository)


@contextmanager
def open_application(path: Path, name: str, repository: str, note: NoteCallback) -> Iterator[RestoreService]:
    """Yield the access to an application's data, under the application's current name."""
    reading = read(path)
    cloud = cloud_of(reading)
    hosts, application = build_host_registry(cloud, load_address_plan(cloud, path)), find_application(cloud, name)
    with _connect(path, reading.digest, hosts, note) as service:
        yield replace(
            service, name=application.current_name if application else name, repository=repository, is_application=True
        )


@contextmanager
def _connect(path: Path, digest: str, hosts: HostRegistry, note: NoteCallback) -> Iterator[RestoreService]:
    inventory, home = (
        open_inventory_for_hosts(hosts, path, os.environ, note),
        get_state_directory(hosts.cloud.name, os.environ),
    )
    use_inventory_routes(inventory)
    with closing(connect_hosts(inventory)) as ssh:
        yield RestoreService("", path, hosts.cloud, digest, home, inventory, ssh, {}, note)


def _find_stanzas(hosts: HostRegistry, name: str, repository: str) -> dict[str, list[str]]:
    stanzas: dict[str, list[str]] = {}
    if get_kind_spec(hosts.cloud.services[name].kind).backs_up_over_s3:
        return stanzas
    for host, stanza in sorted(list_wal_archives(hosts, name), key=lambda pair: pair[1] == name):
        stanzas.setdefault(host, []).append(stanza)
    if not stanzas:
        fix = Text("add a service of kind object-store, then deploy", "请添加 object-store 类型的服务并部署")
        what = Text("this database has no backup repository", "该数据库没有备份库")
        raise InputInvalid(what, code="backup-repository-missing", where=name, fix=fix)
    named = {host.name for host in hosts.hosts if repository in {"", host.name, host.site}}
    if not (chosen := {host: own for host, own in stanzas.items() if host in named}):
        raise build_choice_error("--from", list(stanzas))
    return chosen


def build_tools_missing_error(where: str) -> OutsideFailed:
    what = Text(
        "the restore tools are not installed; run `govcloud deploy`", "尚未安装恢复工具：请执行 `govcloud deploy`"
    )
    return OutsideFailed(what, code="restore-tools-missing", where=where)


def build_choice_error(option: str, names: list[str]) -> WrongUsage:
    listed = abbreviate_names(names or ["-"], MAX_CHOICES)
    return WrongUsage(
        Text(f"specify one of: {listed.en}", f"请指定其中之一：{listed.zh}"),
        code="option-choice-required",
        where=option,
    )


def _build_tool_argv(tool: str, *argv: str) -> list[str]:
    return ["runuser", "-u", "postgres", "--", f"/usr/local/lib/govcloud/restore_{tool}.py", *argv]
