"""Checks of the dependencies between services."""

from collections.abc import Iterator

from govcloud.text import Text, abbreviate_names
from topology.derived.dependencies import list_dependencies
from topology.derived.service_kind import ServiceDependency, get_kind_spec
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.kind_names import SERVICE_KIND_NAMES
from topology.model import Cloud, Service


def _list_dependencies(cloud: Cloud) -> Iterator[tuple[str, ServiceDependency, tuple[str, ...]]]:
    """Yield (service, dependency, candidate providers), skipping services whose `uses` names an undefined service."""
    for name, need, found in list_dependencies(cloud):
        if all(other in cloud.services for other in cloud.services[name].uses):
            yield name, need, found


def _find_missing_dependencies(cloud: Cloud) -> Iterator[Problem]:
    for name, need, found in _list_dependencies(cloud):
        if not found and not need.optional:
            message = Text(
                f"there is no service of kind {need.kind}: {need.reason.en}",
                f"没有 {need.kind} 类型的服务：{need.reason.zh}",
            )
            fix = Text(f"add a service of kind {need.kind}", f"请添加一个 {need.kind} 类型的服务")
            yield Problem(("services", name), message, fix)


def _find_ambiguous_dependencies(cloud: Cloud) -> Iterator[Problem]:
    for name, need, found in _list_dependencies(cloud):
        if len(found) > 1 and not need.many:
            names, first = abbreviate_names(found), found[0]
            message = Text(
                f"{name} needs exactly one service of kind {need.kind}, but several match: {names.en}",
                f"需要一个 {need.kind} 类型的服务，但可能是 {names.zh}",
            )
            fix = Text(
                f"name exactly one of them under uses, for example uses: [{first}]",
                f"请在 uses 中只写其中一个，例如 uses: [{first}]",
            )
            yield Problem(("services", name, "uses"), message, fix)


def _find_self_dependencies(cloud: Cloud) -> Iterator[Problem]:
    for name, service in cloud.declared_services.items():
        for index, other in enumerate(service.uses):
            if other == name:
                message = Text(f"{name} depends on itself", f"{name} 依赖自身")
                yield Problem(
                    ("services", name, "uses", index),
                    message,
                    Text("remove the service from its own `uses`", "请从 uses 中去掉它"),
                )


def _find_misplaced_keys(cloud: Cloud) -> Iterator[Problem]:
    kinds_by_key: dict[str, list[str]] = {}
    for kind in SERVICE_KIND_NAMES:
        for key in get_kind_spec(kind).keys:
            kinds_by_key.setdefault(key, []).append(kind)
    for name, service in cloud.declared_services.items():
        for key, kinds in kinds_by_key.items():
            if service.kind not in kinds and getattr(service, key) != Service.model_fields[key].default:
                message = Text(
                    f"{key} has no effect on a service of kind {service.kind}",
                    f"{key} 对 {service.kind} 类型的服务无效",
                )
                fix = Text(
                    f"move this key to a service of kind {' or '.join(kinds)}",
                    f"请移到 {' 或 '.join(kinds)} 类型的服务下",
                )
                yield Problem(("services", name, key), message, fix)


_MISPLACED_KEY = Text(
    "A service has only the keys of its kind: a pooler, for example, belongs to postgresql.",
    "服务只能设置其类型的键，例如连接池仅属于 postgresql。",
)
_MISSING_DEPENDENCY = Text(
    "A database needs etcd, and a service of kind app needs a database and a dns service.",
    "数据库需要 etcd；app 类型的服务需要数据库与 dns 服务。",
)
_AMBIGUOUS_DEPENDENCY = Text(
    "If several services could provide a dependency, `uses` names one.", "服务的依赖须唯一，或在 uses 中写明。"
)
_SELF_DEPENDENCY = Text("A service does not depend on itself.", "服务不得依赖自身。")

SERVICE_CHECKS = (
    TopologyCheck(ValidationRule("T341", _MISSING_DEPENDENCY), _find_missing_dependencies, needs_all=True),
    TopologyCheck(ValidationRule("T342", _AMBIGUOUS_DEPENDENCY), _find_ambiguous_dependencies, needs_all=True),
    TopologyCheck(ValidationRule("T343", _SELF_DEPENDENCY), _find_self_dependencies),
    TopologyCheck(ValidationRule("T371", _MISPLACED_KEY), _find_misplaced_keys),
)
