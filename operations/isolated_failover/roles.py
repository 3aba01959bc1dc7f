"""Runs the production Ansible roles on the test servers, with variables that refer only to the test network."""

import json
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from threading import Event
from typing import Any

import yaml

from govcloud.errors import OutsideFailed
from govcloud.text import Text, make_printable
from inventories.ansible import mark_unsafe, ssh_options
from inventories.application_secrets import build_secret_variables, list_secret_forms
from inventories.hosts import HostRegistry, PlannedHost
from inventories.loading import LoadedInventory
from inventories.settings import application, object_store
from inventories.settings.disk import DataDirectory
from operations.isolated_failover.credentials import IsolatedCredentials
from operations.isolated_failover.hosts import IsolatedHosts
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedTestServer
from playbooks.controller.events import AnsibleEvent, TaskOutcome, TaskResult
from playbooks.controller.failure_hints import sanitize_reason, suggest_fix
from playbooks.controller.runner import PLAYBOOKS_DIR, AnsibleRun, run_plays

REPOSITORY = "/var/lib/govcloud-packages"


def read_role_packages(role: str) -> tuple[str, ...]:
    return tuple(yaml.safe_load((PLAYBOOKS_DIR / "roles" / role / "packages.yml").read_bytes())["debian"])


def build_application_variables(
    registry: HostRegistry, plan: IsolatedFailoverPlan, copy: PlannedTestServer, passwords: Mapping[str, str]
) -> dict[str, Any]:
    """Return the Ansible variables of an application's test instance: as in production, but without peers or jobs."""
    department = registry.cloud.services[copy.service].department
    host = PlannedHost(copy.name, plan.site, copy.service, 1, department, "", copy.address)
    variables = application.variables(registry, host)
    upstreams = []
    for upstream in (one for one in variables["application_upstreams"] if one["kind"] != "cache"):
        server = plan.get_copy(upstream["name"])
        entry = {"name": server.name, "site": plan.site, "address": server.address, "port": server.port}
        upstreams.append(upstream | {"servers": [entry]})
    secrets = build_secret_variables(registry.cloud, passwords)["application_secrets"]
    return variables | {
        "application_program": variables["application_program"] | {"jobs": {}},
        "application_upstreams": upstreams,
        "application_dr_databases": [database.address for database in plan.list_copies("database")],
        "application_peers": [],
        "application_drain_seconds": 0,
        "application_secrets": {copy.service: secrets[copy.service]},
        "application_certificates": {},
        "base_repositories": [{"url": f"file://{REPOSITORY}"}],
    }


def build_store_variables(
    registry: HostRegistry, plan: IsolatedFailoverPlan, copy: PlannedTestServer, passwords: Mapping[str, str]
) -> dict[str, Any]:
    """Return the Ansible variables of a single-server test object store with only the tested applications' accounts."""
    production = object_store.variables(registry, registry.by_name[copy.source_host])
    needs = plan.list_needs(copy.service)
    server = {"name": copy.name, "address": copy.address, "site": plan.site, "replica": 0, "loopback": "127.0.0.2"}
    return {
        **{name: production[name] for name in ("object_store_port", "object_store_peer_ports", "object_store_path")},
        "object_store_cluster": f"test/{copy.service}",
        "object_store_quorum": 1,
        "object_store_servers": [server],
        "object_store_buckets": {need.storage_name: object_store.DATA_BUCKET for need in needs},
        "object_store_folder_accounts": [need.storage_name for need in needs if need.kind == "folder"],
        "object_store_keys": {need.storage_name: passwords[need.secret_name] for need in needs},
    }


@dataclass(frozen=True)
class RoleRunner:
    """Runs Ansible roles on test failover servers, with one Ansible run per server. Its methods raise OutsideFailed."""

    inventory: LoadedInventory
    plan: IsolatedFailoverPlan
    hosts: IsolatedHosts
    credentials: IsolatedCredentials
    stop: Event

    def prepare_storage(self, copy: PlannedTestServer, volume: str | None, size_gb: int, data: DataDirectory) -> None:
        """Mount a test server's volume and, if the server is an object store, start it with no data."""
        roles, variables = [], dict[str, Any]()
        if volume:
            roles.append("disk")
            variables |= {
                "disk_volume": volume,
                "disk_gb": size_gb,
                "disk_path": data.path,
                "disk_units": list(data.units),
            }
        if copy.kind == "store":
            roles.append("object_store")
            variables |= build_store_variables(self.inventory.registry, self.plan, copy, self.credentials.passwords)
        if roles:
            self.run_roles(copy, roles, variables)

    def start_application(self, copy: PlannedTestServer) -> None:
        """Install an application, and wait until its agent reports it as ready."""
        variables = build_application_variables(self.inventory.registry, self.plan, copy, self.credentials.passwords)
        self.run_roles(copy, ["application"], variables)

    def run_roles(self, copy: PlannedTestServer, roles: list[str], variables: Mapping[str, Any]) -> None:
        address, target = self.hosts.targets[copy.name]
        connection = {
            "ansible_host": address,
            "ansible_user": target.user,
            "ansible_ssh_private_key_file": str(target.key),
            "ansible_ssh_common_args": shlex.join(ssh_options(target, address)),
            "govcloud_service": copy.service,
        }
        hosts = {"all": {"hosts": {copy.name: mark_unsafe({**connection, **variables})}}}
        play = json.dumps({"name": "Test failover", "hosts": "all", "become": True, "roles": roles})
        events: list[AnsibleEvent] = []
        end = run_plays(AnsibleRun([play], hosts, {}, [copy.name]), self.inventory.folder, events.append, self.stop)
        failed = {TaskOutcome.FAILED, TaskOutcome.UNREACHABLE}
        reasons = [event.reason for event in events if isinstance(event, TaskResult) and event.outcome in failed]
        if not reasons and not end.code:
            return
        passwords = self.credentials.passwords
        forms = [form for name, value in passwords.items() for form in (value, *list_secret_forms(name, value))]
        reason = make_printable(sanitize_reason(reasons[0] if reasons else end.text or end.status, forms), 1000)
        raise OutsideFailed(
            Text(f"Ansible failed on this test server: {reason}", f"Ansible 在该测试服务器上执行失败：{reason}"),
            code="test-failover-install-failed",
            where=copy.name,
            fix=suggest_fix(reason),
        )
