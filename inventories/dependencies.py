"""Finds the service that another service depends on, such as an application's database.

The dependency is the service named under `uses` or, if none is named, the only service of the required kind.
"""

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.derived.dependencies import find_candidates
from topology.derived.service_kind import get_kind_spec
from topology.model import Cloud


def require_dependency(cloud: Cloud, service: str, kind: str) -> str:
    """Return the service of `kind` that `service` depends on. Raises InputInvalid if there is none or several."""
    dependency = find_dependency(cloud, service, kind)
    if dependency is None:
        raise InputInvalid(
            Text(
                f"the service needs a service of kind {kind}, but the topology has none",
                f"该服务依赖 {kind} 类服务，但拓扑中没有",
            ),
            code="service-dependency-missing",
            where=f"services.{service}",
            fix=Text(f"add a service with kind: {kind}", f"请添加 kind: {kind} 的服务"),
        )
    return dependency


def find_dependency(cloud: Cloud, service: str, kind: str) -> str | None:
    """Return the service of `kind` that `service` depends on, or None. Raises InputInvalid if there are several."""
    candidates = find_candidates(cloud, service, kind)
    if len(candidates) > 1:
        listed = ", ".join(candidates)
        raise InputInvalid(
            Text(
                f"the dependency is ambiguous: several services have kind {kind}: {listed}",
                f"可用的 {kind} 类服务不止一个：{listed}",
            ),
            code="service-dependency-ambiguous",
            where=f"services.{service}.uses",
            fix=Text("name one of these services under `uses`", "请在 uses 中指明一个"),
        )
    return candidates[0] if candidates else None


def list_dependents(cloud: Cloud, service: str, kind: str) -> tuple[str, ...]:
    """Return the services of `kind` that depend on `service`, in topology order."""
    service_kind = cloud.services[service].kind
    if all(need.kind != service_kind for need in get_kind_spec(kind).needs):
        return ()
    return tuple(name for name in cloud.of_kind(kind) if require_dependency(cloud, name, service_kind) == service)
