"""Copies the applications' MySQL databases into the test network, from the DR member or from a restored backup."""

import json
from collections.abc import Iterable, Iterator
from contextlib import ExitStack

from dr_drills.evidence.isolated_failovers import CopiedData
from dr_drills.failover.mysql import COMMAND
from inventories.dependencies import find_dependency
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings import mysql
from operations.isolated_failover.hosts import IsolatedHosts
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedTestServer
from operations.isolated_failover.production import (
    build_no_backup_error,
    build_serving_error,
    build_undeployed_error,
)
from operations.isolated_failover.roles import REPOSITORY, RoleRunner, read_role_packages
from operations.isolated_failover.streams import HostCommand, build_copy_error, pipe_commands
from operations.restore.mysql import perform_call, remove_scratch
from operations.restore.service import RestoreService
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.mysql.restore_calls import DescribeDatabases, ListCopies, RestoreNewest
from topology.derived.applications import ResolvedNeed
from topology.model import Cloud
from topology.model.releases import RELEASES

DATA = mysql.DATA
DRIVER = "python3-pymysql"
TIMEOUT_S = 120.0
# What the role `base` does in production, and the permit with which a member serves without a second one.
PREPARE = """set -e; systemd-sysusers --inline 'g govcloud-tls'
chgrp govcloud-tls /etc/govcloud/tls/host.key; chmod 640 /etc/govcloud/tls/host.key
mkdir -p /var/lib/govcloud/mysql; echo '["alone"]' >/var/lib/govcloud/mysql/permits.json"""


def list_backup_readers(registry: HostRegistry, service: str) -> list[PlannedHost]:
    """Return the members whose site has a server of the object store."""
    store = find_dependency(registry.cloud, service, "object-store")
    return [host for host in registry.of_service(service) if store and registry.of_service(store, host.site)]


def list_packages(cloud: Cloud, service: str, _needs: Iterable[ResolvedNeed]) -> tuple[str, ...]:
    release = RELEASES[cloud.get_platform(service).suite]
    return tuple(name.format_map(release._asdict()) for name in read_role_packages("mysql"))


def measure_databases(deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer) -> int:
    """Return the bytes of the databases to copy. Raises GateRefused if the DR site has no usable replica or backup."""
    service = RestoreService(deployed, copy.service)
    if plan.source == "backup":
        if not (backups := perform_call(service, copy.source_host, ListCopies())):
            raise build_no_backup_error(copy.service, copy.source_host)
        return backups[-1].size
    found = perform_call(service, copy.source_host, DescribeDatabases())
    if found.is_serving:
        raise build_serving_error(copy)
    names = [need.storage_name for need in plan.list_needs(copy.service)]
    if missing := [name for name in names if name not in found.databases]:
        raise build_undeployed_error(copy, missing[0])
    return sum(found.databases[name]["bytes"] for name in names)


def start_server(copy: PlannedTestServer, roles: RoleRunner) -> None:
    """Start a group of one member with the production role, and with only the tested applications' accounts."""
    registry, needs = roles.inventory.registry, roles.plan.list_needs(copy.service)
    passwords = {need.storage_name: roles.credentials.passwords[need.secret_name] for need in needs}
    variables = mysql.variables(registry, registry.by_name[copy.source_host])
    roles.hosts.runner.run(copy.name, ("sh", "-c", PREPARE), TIMEOUT_S)
    own = {
        **{name: variables[name] for name in ("mysql_packages", "mysql_libaio", "mysql_options")},
        "mysql_members": [{"name": copy.name, "address": copy.address}],
        "mysql_databases": [one for one in variables["mysql_databases"] if one["name"] in passwords],
        "mysql_backup": {},
        "mysql_needs_second_site": False,
        "database_passwords": {copy.service: passwords},
        "database_time_zones": roles.credentials.time_zones,
        "govcloud_address": copy.address,
        "govcloud_site_role": "active",
        "base_repositories": [{"url": f"file://{REPOSITORY}"}],
    }
    roles.run_roles(copy, ["mysql"], own)


def copy_databases(
    deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer, hosts: IsolatedHosts
) -> Iterator[CopiedData]:
    """Copy each database of a service into the test network, and yield a summary per database. Raises GovcloudError."""
    service, host, is_backup = RestoreService(deployed, copy.service), copy.source_host, plan.source == "backup"
    with ExitStack() as stack:
        backup_age_s = None
        if is_backup:
            backup_age_s = perform_call(service, host, RestoreNewest())
            stack.callback(remove_scratch, service, host)
        for need in plan.list_needs(copy.service):
            name, source = need.storage_name, perform_call(service, host, DescribeDatabases(is_backup))
            dump = (COMMAND, "dump", json.dumps({"database": name, "restored": is_backup}))
            load = HostCommand(hosts.runner, copy.name, (COMMAND, "load", json.dumps({"database": name})))
            pipe_commands(HostCommand(deployed.hosts, host, dump), load, name, deployed.note)
            copied = hosts.runner.call(copy.name, DescribeDatabases(), TIMEOUT_S)
            before, after = source.databases[name], copied.databases[name]
            if after["tables"] != before["tables"]:
                raise build_copy_error(name, f"the source had {before['tables']} tables, the copy {after['tables']}")
            yield CopiedData(
                application=need.application,
                need=need.key,
                kind="database",
                source_host=host,
                items=after["tables"],
                bytes=after["bytes"],
                age_s=backup_age_s if is_backup else source.lag_s,
            )
