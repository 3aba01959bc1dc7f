"""Resolves service dependencies: which services of the cloud satisfy what a service's kind requires."""

from collections.abc import Iterator
from itertools import islice

from topology.derived.service_kind import ServiceDependency, get_kind_spec, select_services
from topology.model import Cloud

MAX_CANDIDATES = 12


def find_candidates(cloud: Cloud, service: str, kind: str) -> tuple[str, ...]:
    """Return the services of `kind` that `service` may depend on, in file order.

    If `service` lists any of that kind under `uses`, only those are returned; otherwise all of that kind are.
    """
    of_kind = tuple(name for name in select_services(cloud, kind) if name != service)
    listed = tuple(name for name in of_kind if name in cloud.services[service].uses)
    return listed or of_kind


def list_dependencies(cloud: Cloud) -> Iterator[tuple[str, ServiceDependency, tuple[str, ...]]]:
    """Yield (service, dependency, candidates) for each dependency of each service, up to MAX_CANDIDATES candidates."""
    services, of_kind = cloud.services, dict[str, list[str]]()
    for name, service in services.items():
        of_kind.setdefault(service.kind, []).append(name)
    for name, service in services.items():
        for need in get_kind_spec(service.kind).needs:
            named = dict.fromkeys(service.uses)
            listed = [one for one in named if one in services and services[one].kind == need.kind]
            others = (one for one in listed or of_kind.get(need.kind, []) if one != name)
            yield name, need, tuple(islice(others, MAX_CANDIDATES))


def app_account_name(app: str) -> str:
    return f"app-{app}"


def find_app_store(cloud: Cloud, app: str) -> str | None:
    """Return the object store for an app's scanned documents: the first one that it lists in `uses`."""
    stores = cloud.of_kind("object-store")
    return next((name for name in cloud.services[app].uses if name in stores), None)


def list_store_apps(cloud: Cloud, store: str) -> tuple[str, ...]:
    """Return the apps that keep their scanned documents in an object store."""
    return tuple(app for app in cloud.of_kind("app") if find_app_store(cloud, app) == store)
