"""Ansible variables for the hosts of a department's managed application: its program, needs and local proxy ports."""

import json
from base64 import b64encode
from typing import Any

from inventories.applications import ProxiedDatabase
from inventories.endpoints import list_database_proxies, list_instances
from inventories.hosts import HostRegistry, PlannedHost, ProgramFolder
from inventories.settings.disk import DataDirectory
from inventories.settings.engines import CACHE_SETTINGS
from inventories.settings.object_store import access_key
from topology.derived.applications import (
    FIRST_LOCAL_PORTS,
    HEALTH_PORT,
    HTTPS_PORT,
    DeclaredApplication,
    ResolvedNeed,
    find_application,
    find_dns_service,
)
from topology.derived.containers import list_runtime_packages
from topology.derived.service_kind import get_kind_spec
from topology.derived.timings import DNS_CHECK_SECONDS
from topology.kinds import object_store
from topology.language.time_zones import add_time_zone, has_time_zone
from topology.model import Cloud, SiteRole
from topology.model.applications import Container, Hook, Probe, Program

ROLES = ("application",)
DATA = DataDirectory("/var/lib/application", ("govcloud-application",))
COMMAND = "/usr/local/sbin/govcloud-application"
NEEDS_TIMEOUT_S = 120
"""How long a deployment waits for a database or an object store that the application needs."""


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    cloud = registry.cloud
    application = _require_application(cloud, host.service)
    program = application.spec.program
    assert program is not None
    upstreams = _list_upstreams(registry, application, host.site)
    databases = application.list_needs("database")
    dr_databases = registry.of_site_role(databases[0].service or "", SiteRole.DR) if databases else ()
    return {
        "application_name": application.name,
        "application_single_instance": application.spec.run == "one",
        "application_instance": _describe_instance(registry, application, host),
        "application_program": _describe_program(cloud, program, registry.programs.get(application.name)),
        "application_needs": [_describe_need(cloud, need, upstreams) for need in application.list_needs()],
        "application_dr_databases": [database.address for database in dr_databases],
        "application_upstreams": upstreams,
        "application_peers": [peer.peer for peer in registry.of_service(host.service) if peer != host],
        "application_drain_seconds": _compute_drain_seconds(cloud, application),
        "application_needs_timeout": NEEDS_TIMEOUT_S + _sum_start_timeouts(cloud, application),
    }


def _require_application(cloud: Cloud, name: str) -> DeclaredApplication:
    application = find_application(cloud, name)
    assert application is not None, name  # validation has checked every reference to an application
    return application


def _describe_instance(registry: HostRegistry, application: DeclaredApplication, host: PlannedHost) -> dict[str, Any]:
    spec, probe = application.spec, application.spec.probe or Probe()
    dns_name = application.build_dns_name(registry.cloud) if application.is_routed else ""
    return {
        "host": host.name,
        "site": host.site,
        "address": host.address,
        "is_dr": registry.role(host) is SiteRole.DR,
        "dns_name": dns_name,
        "domain": spec.domain or dns_name,
        "port": spec.port,
        "tls": spec.tls,
        "https_port": HTTPS_PORT,
        "health_port": HEALTH_PORT,
        "ready_path": probe.ready or "",
        "ready_timeout": probe.timeout,
    }


def _describe_program(cloud: Cloud, program: Program, folder: ProgramFolder | None) -> dict[str, Any]:
    if folder is None:
        folder = ProgramFolder(error=f"{program.files} was not loaded" if program.files else "")
    hooks = {"install": program.hooks.install, "migrate": program.hooks.migrate}
    containers = {name: _describe_container(name, container) for name, container in program.containers.items()}
    return {
        # Any new key would restart the programs that have no containers.
        **({"containers": containers, "runtime_packages": list(list_runtime_packages(program))} if containers else {}),
        "packages": list(program.packages),
        "debconf": list(program.debconf),
        "artifacts": [{"sha256": one.sha256, "to": one.to, "unpack": one.unpack} for one in program.artifacts],
        # Base64 keeps binary files intact, and leaves nothing that Ansible could take for a template.
        "files": [
            {
                "path": file.path,
                "base64": b64encode(file.content).decode(),
                "is_template": file.is_template,
                "is_executable": file.is_executable,
            }
            for file in folder.files
        ],
        "files_error": folder.error,
        "user": program.user,
        "units": [*program.units, *(one["unit"] for one in containers.values() if one["unit"])],
        "start_timeout": program.start_timeout,
        "hooks": {name: _describe_hook(name, hook) for name, hook in hooks.items() if hook},
        "jobs": {
            name: {**_describe_hook(f"job-{name}", job), "schedule": _build_calendar(cloud, job.schedule)}
            for name, job in program.jobs.items()
        },
    }


def _name_container_unit(name: str) -> str:
    return f"govcloud-container-{name}.service"


def _describe_container(name: str, container: Container) -> dict[str, Any]:
    return container.model_dump(mode="json", exclude={"image", "start"}) | {
        "sha256": container.image.sha256,
        "image_name": container.image.name or "",
        "unit": _name_container_unit(name) if container.start else "",
        "after": list(map(_name_container_unit, container.after)),
        "stop_timeout": container.stop_timeout,
    }


def _describe_hook(name: str, hook: Hook) -> dict[str, Any]:
    if hook.container:
        command = [COMMAND, "container", hook.container, f"--task={name}", f"--argv={json.dumps(hook.command)}"]
        return {"command": command, "timeout": hook.timeout, "user": "root"}
    return {"command": list(hook.command), "timeout": hook.timeout}


def _build_calendar(cloud: Cloud, schedule: str) -> str:
    """Return a job's systemd calendar expression with a time zone, so that it means the same times on every host."""
    calendar = add_time_zone(cloud, schedule)
    return calendar if has_time_zone(calendar) else f"{calendar.rstrip()} UTC"


def _identify_upstream(need: ResolvedNeed) -> tuple[str, str] | None:
    """Return the kind and name of the HAProxy upstream for an entry under `needs`, or None if it has no upstream."""
    if need.spec.application:
        return "application", need.spec.application
    if need.spec.cache:
        return "cache", need.storage_name
    return ("database" if need.spec.database else "store", need.service) if need.service else None


def _list_upstreams(registry: HostRegistry, application: DeclaredApplication, site: str) -> list[dict[str, Any]]:
    """Return the upstreams of an application host's local HAProxy, each with its port and backend servers.

    The servers at this site come first, then those at other active sites, then those at DR sites.
    """
    upstreams: list[dict[str, Any]] = []
    sites = registry.cloud.sites
    for kind, name in dict.fromkeys(filter(None, map(_identify_upstream, application.list_needs()))):
        servers = sorted(
            _list_servers(registry, application, kind, name),
            key=lambda server: (server["site"] != site, sites[server["site"]].role is SiteRole.DR),
        )
        upstreams.append(
            {
                "kind": kind,
                "name": name,
                "port": FIRST_LOCAL_PORTS[kind] + sum(other["kind"] == kind for other in upstreams),
                "servers": [{key: server[key] for key in ("name", "site", "address", "port")} for server in servers],
            }
        )
    return upstreams


def _list_servers(
    registry: HostRegistry, application: DeclaredApplication, kind: str, name: str
) -> list[dict[str, Any]]:
    if kind == "database":
        return list_database_proxies(registry, find_dns_service(registry.cloud, application), name)
    if kind == "cache":
        need = next(one for one in application.list_needs("cache") if one.storage_name == name)
        settings = CACHE_SETTINGS[registry.cloud.services[str(need.spec.cache)].kind]
        return settings.list_cache_servers(registry, need)
    if kind == "store":
        return [{**host.peer, "site": host.site, "port": object_store.PORT} for host in registry.of_service(name)]
    needed = _require_application(registry.cloud, name)
    own_port = HTTPS_PORT if needed.is_managed else needed.spec.port
    return [{**instance, "port": own_port} for instance in list_instances(registry, needed)]


def _describe_need(cloud: Cloud, need: ResolvedNeed, upstreams: list[dict[str, Any]]) -> dict[str, Any]:
    described: dict[str, Any] = {"key": need.key, "kind": need.kind}
    options = {"sql_files", "sql_files_applied", "length", "address", "owner"}
    described |= need.spec.model_dump(mode="json", include=options, exclude_defaults=True)
    for upstream in upstreams:
        if (upstream["kind"], upstream["name"]) == _identify_upstream(need):
            described["port"] = upstream["port"]
    if need.spec.database:
        described["name"], kind = need.storage_name, cloud.services[need.spec.database].kind
        if kind != ProxiedDatabase.kind:
            described |= {"engine": kind, "user": get_kind_spec(kind).name_account(need.storage_name)}
    elif need.service:
        described |= {"name": access_key(need.storage_name), "path": need.spec.folder or ""}
    elif need.spec.application:
        needed = _require_application(cloud, need.spec.application)
        described |= {"name": needed.name, "tls": needed.is_managed or needed.spec.tls}
    return described


def _compute_drain_seconds(cloud: Cloud, application: DeclaredApplication) -> int:
    """Return for how many seconds DNS may still send clients to an instance after its health check starts failing."""
    dns_service = find_dns_service(cloud, application)
    if dns_service is None or not application.is_routed:
        return 0
    return 2 * DNS_CHECK_SECONDS + int(cloud.services[dns_service].ttl)


def _sum_start_timeouts(cloud: Cloud, application: DeclaredApplication) -> int:
    """Return the sum of the start timeouts of all applications that this one depends on, directly or indirectly."""
    needed: dict[str, DeclaredApplication] = {}
    waiting = [application]
    while waiting:
        for need in waiting.pop().list_needs("application"):
            name = need.spec.application or ""
            if name not in needed:
                needed[name] = _require_application(cloud, name)
                waiting.append(needed[name])
    return sum(one.spec.program.start_timeout for one in needed.values() if one.spec.program)
