"""A database's locale reaches every host that may open it, and a MySQL service keeps its first time zone."""

import re
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from inventories.credentials import CloudSecrets, refresh_secrets, secret_variables
from inventories.derive import derive_inventory
from inventories.hosts import HostRegistry
from inventories.renewal import advance_renewal, begin_renewal
from inventories.vault import Vault
from operations.isolated_failover.postgresql import list_packages
from playbooks.controller.bundle.recipe import read_bundle_recipe
from stacks.engine.secrets import SecretsCipher
from tests.inventories import clouds
from tests.playbooks.host import local_hosts
from tests.playbooks.host.database.application_databases import build_topology
from topology.derived.data_flows import list_hosted_databases

NOW, MEMBER = datetime(2026, 1, 1, tzinfo=UTC), "content-east-1"


def plan_mysql(cloud_zone: str | None, **settings: Any) -> HostRegistry:
    service = clouds.service("mysql", tier="critical", flavor={"vcpus": 2, "ram_gb": 2, "disk_gb": 10}, mysql=settings)
    return clouds.hosts(clouds.topology(content=service) | {"time_zone": cloud_zone})


def deploy(registry: HostRegistry, before: CloudSecrets | None) -> tuple[str, CloudSecrets]:
    secrets = refresh_secrets(registry, before, NOW)
    return secret_variables(registry, secrets)["database_time_zones"]["content"]["__ansible_unsafe"], secrets


@pytest.mark.parametrize("collation", ["zh_CN.UTF-8", "icu:zh", "C.UTF-8"])
def test_locale_reaches_replicas_backup_hosts_and_test_servers(collation: str, tmp_path: Path) -> None:
    """A server without the locale refuses connections to the database, also to a restored copy."""
    registry = clouds.hosts(build_topology({"names": {"collation": collation}}))
    hosts, cloud = derive_inventory(registry).variables, registry.cloud
    lists = [hosts[host.name].get("patroni_packages", ()) for host in registry.of_service("citizen-db")]
    lists += [one.get("backup_packages", ()) for one in hosts.values() if one.get("backup_server")]
    lists.append(list_packages(cloud, "citizen-db", list_hosted_databases(cloud, "citizen-db")))
    lists.append([name for names in read_bundle_recipe(cloud, tmp_path).debian.values() for name in names])

    assert len(lists) >= 7
    assert {"locales-all" in packages for packages in lists} == {collation == "zh_CN.UTF-8"}


def test_new_mysql_service_inherits_the_time_zone_and_then_keeps_it(tmp_path: Path) -> None:
    """It survives the secrets file, a rotation and another zone of the cloud. Only the service's own key changes it."""
    registry = plan_mysql("Asia/Shanghai")
    zone, secrets = deploy(registry, None)
    assert zone == "+08:00"

    vault = Vault(tmp_path / "secrets.json", SecretsCipher("passphrase"))
    vault.write(advance_renewal(registry, begin_renewal(registry, secrets, {"passwords"}, NOW), NOW))
    assert deploy(plan_mysql("Asia/Tokyo"), vault.read([]))[0] == "+08:00"
    assert deploy(plan_mysql("Asia/Tokyo", time_zone="+06:00"), vault.read([]))[0] == "+06:00"


def test_mysql_service_of_version_1_stays_in_utc() -> None:
    """Its secrets have no time zones. A service that is added to such a cloud inherits the zone."""
    registry = plan_mysql("Asia/Shanghai")

    assert deploy(registry, replace(refresh_secrets(registry, None, NOW), time_zones={}))[0] == "+00:00"
    assert deploy(registry, refresh_secrets(clouds.hosts(), None, NOW))[0] == "+08:00"


@pytest.mark.slow
def test_mysql_configuration_has_the_deployed_time_zone() -> None:
    """The inventory alone knows only the zone that a new service would get."""
    variables = {**derive_inventory(plan_mysql("Asia/Shanghai")).variables[MEMBER]}
    variables["database_time_zones"] = {"content": "+00:00"}

    rendered = local_hosts.render_role_variables("mysql", {MEMBER: variables}, "mysql_server_files")[MEMBER]

    assert re.findall(r"default_time_zone = (.*)", rendered[0]["content"]) == ['"+00:00"']
