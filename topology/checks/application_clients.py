"""Checks that an application either has servers, or runs elsewhere and says where it connects from."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import DeclaredApplication, list_applications
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.language.suggestions import suggest_value
from topology.model import Cloud


def _find_invalid_clients(cloud: Cloud) -> Iterator[Problem]:
    for application in list_applications(cloud):
        if bool(application.spec.template) == bool(application.spec.clients or application.spec.servers):
            message = Text(
                "an application needs either a `template`, or else `servers` or `clients`",
                "应用须有 `template`，或者改用 `servers` 或 `clients`，两类不能并用",
            )
            fix = Text(
                "write `template: NAME` for servers that govcloud builds, `servers: [ID]` for existing ones, "
                "or `clients: [ZONE_OR_EXTERNAL_SYSTEM]` if it runs elsewhere",
                "由 govcloud 创建服务器则写 `template: 名称`，服务器已存在则写 `servers: [ID]`，"
                "在别处运行则写 `clients: [网络区或外部系统]`",
            )
            yield Problem(application.path, message, fix)
        elif application.spec.clients:
            yield from _find_unknown_clients(cloud, application)
            yield from _find_unusable_keys(application)


def _find_unknown_clients(cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    known = [*(name for name, zone in cloud.zones.items() if zone.kind == "tenant"), *cloud.external_systems]
    for index, name in enumerate(application.spec.clients):
        path: Path = (*application.path, "clients", index)
        if name not in known:
            message = Text(
                f"there is no tenant zone or external system {name}", f"没有名为 {name} 的租户网络区或外部系统"
            )
            yield Problem(path, message, suggest_value(name, known))
        elif name in cloud.zones and name in cloud.external_systems:
            message = Text(f"{name} is both a zone and an external system", f"{name} 既是网络区又是外部系统")
            yield Problem(path, message, Text("rename the external system", "请为该外部系统另取名称"))


def _find_unusable_keys(application: DeclaredApplication) -> Iterator[Problem]:
    paths: list[Path] = [(key,) for key in ("count", "dr_count", "port", "program") if getattr(application.spec, key)]
    paths += (("needs", need.key) for need in application.list_needs("folder", "cache", "application"))
    for path in () if application.spec.servers else paths:  # T450 checks the keys of existing servers
        message = Text("an application that runs elsewhere cannot have this", "在别处运行的应用不能设置此项")
        fix = Text("remove it, or replace `clients` with `template`", "请删除此项，或将 `clients` 改为 `template`")
        yield Problem((*application.path, *path), message, fix)
    if not application.list_needs("database", "bucket"):
        message = Text(
            "the application has no database or bucket for its clients", "该应用没有供客户端使用的数据库或存储桶"
        )
        fix = Text("add needs: {db: {database: SERVICE}}", "请添加 needs: {db: {database: 服务名}}")
        yield Problem((*application.path, "clients"), message, fix)


CLIENTS_CHECK = TopologyCheck(
    ValidationRule(
        "T230",
        Text(
            "An application has a `template`, or else existing `servers` or `clients`: the tenant zones and external "
            "systems that use its databases and buckets.",
            "应用须有 `template`，否则须有 `servers` 或 `clients`（使用其数据库和存储桶的租户网络区与外部系统）。",
        ),
    ),
    _find_invalid_clients,
    needs_all=True,
)
