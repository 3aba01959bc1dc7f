"""Finds the primary of a PostgreSQL service, and its backups on the repository hosts."""

from functools import partial

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from inventories.settings.backup import list_wal_archives
from operations.restore.service import RestoreService, build_choice_error
from playbooks.controller.connections import CALL_TIMEOUT_S
from playbooks.host.backup.restore_scratch import ListBackups
from playbooks.host.backup.restore_tables import IsPrimary
from playbooks.host.backup.restore_types import BaseBackup


def find_primary(service: RestoreService) -> str | None:
    """Return the primary's host name, or None if none is reachable. Raises GateRefused if there are several."""
    hosts = [host.name for host in service.deployed.registry.of_service(service.name)]
    results = call_parallel({host: partial(service.hosts.call, host, IsPrimary()) for host in hosts}, CALL_TIMEOUT_S)
    primaries = [host for host in hosts if results[host] is True]
    if len(primaries) > 1:
        command = f"govcloud recover {service.deployed.path}"
        what = Text("more than one host is primary (split-brain)", "存在多个主库（脑裂）")
        raise GateRefused(what, code="multiple-primaries-found", where=", ".join(primaries), fix=Text(command, command))
    return primaries[0] if primaries else None


def require_primary(service: RestoreService) -> str:
    if (primary := find_primary(service)) is None:
        raise build_no_primary_error(service)
    return primary


def build_no_primary_error(service: RestoreService) -> OutsideFailed:
    path = service.deployed.path
    fix = Text(
        f"run `govcloud recover {path}`; if all members are lost: govcloud restore {path} --rebuild",
        f"govcloud recover {path}；若所有节点均已丢失：govcloud restore {path} --rebuild",
    )
    return OutsideFailed(
        Text("no primary is reachable", "没有可达的主库"), code="primary-unreachable", where=service.name, fix=fix
    )


def list_stanzas(service: RestoreService) -> dict[str, list[str]]:
    """Return the service's pgBackRest stanzas on each chosen repository host, with the DR cluster's first.

    Raises InputInvalid if it has no repository, and WrongUsage if the chosen one is not among them.
    """
    registry, stanzas = service.deployed.registry, dict[str, list[str]]()
    for host, stanza in sorted(list_wal_archives(registry, service.name), key=lambda pair: pair[1] == service.name):
        stanzas.setdefault(host, []).append(stanza)
    if not stanzas:
        fix = Text("add a service of kind object-store, then deploy", "请添加 object-store 类型的服务并部署")
        what = Text("this database has no backup repository", "该数据库没有备份库")
        raise InputInvalid(what, code="backup-repository-missing", where=service.name, fix=fix)
    named = {host.name for host in registry.hosts if service.repository in {"", host.name, host.site}}
    if not (chosen := {host: own for host, own in stanzas.items() if host in named}):
        raise build_choice_error("--from", list(stanzas))
    return chosen


def list_backups(service: RestoreService) -> dict[str, list[BaseBackup] | Unknown]:
    """Return the backups at each repository."""
    calls = {host: partial(service.hosts.call, host, ListBackups(own)) for host, own in list_stanzas(service).items()}
    return call_parallel(calls, CALL_TIMEOUT_S)
