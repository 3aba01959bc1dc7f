"""Checks of the entries under an application's `needs`: their form, service, storage name and connection limit."""

from collections.abc import Iterator
from pathlib import PurePosixPath
from zoneinfo import available_timezones

from govcloud.text import Text
from topology.checks.application_rules import build_application_check, list_described_applications
from topology.derived.applications import (
    NEED_KINDS,
    RESERVED_NAMES,
    SERVICE_KIND_BY_NEED_KEY,
    DeclaredApplication,
    NeedKind,
    count_reserved_connections,
)
from topology.derived.need_values import APPLICATION_VALUE, MARK_VALUE
from topology.derived.program_files import is_reserved_path, is_system_directory
from topology.derived.service_kind import list_databases, matches_kind, select_services, suggest_adding_service
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.language.suggestions import suggest_value
from topology.language.time_zones import find_time_zone
from topology.model import Cloud
from topology.model.applications import Need

RESERVED_NEED_NAMES = frozenset(
    {APPLICATION_VALUE, MARK_VALUE, "true", "false", "none", "self", "loop", "and", "or", "not", "in", "is", "if"}
)
"""The names that a `needs` entry cannot have: govcloud's own template variables, and Jinja keywords."""
RESERVED_STORAGE_NAMES = RESERVED_NAMES | {"govcloud", "operator", "pgbouncer", "samegroup"}
RESERVED_STORAGE_PREFIXES = ("pg_", "govcloud_")
_KINDS_BY_OPTION: dict[str, tuple[NeedKind, ...]] = {
    "store": ("folder",),
    "connections": ("database",),
    "size_gb": ("database", "bucket", "folder"),
    "history_gb": ("bucket", "folder"),
    "extensions": ("database",),
    "collation": ("database",),
    "time_zone": ("database",),
    "memory_mb": ("cache",),
    "keyspace_events": ("cache",),
    "sql_files": ("database",),
    "sql_files_applied": ("database",),
    "generated_keys": ("database",),
    "length": ("secret",),
    "address": ("database", "cache", "bucket"),
    "owner": ("folder",),
    "name": ("database", "bucket", "folder", "cache", "secret"),
}
_DEFAULT_NEED = Need()
_SYSTEM_TREES = ("/bin", "/etc", "/lib", "/lib64", "/root", "/sbin", "/tmp", "/usr/bin", "/usr/lib", "/usr/sbin")  # noqa: S108 - only compared
"""Directories that cannot hold a replicated folder: a host needs them before the mount, or empties them at boot."""


def _find_malformed_needs(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    for key, need in application.spec.needs.items():
        if key in RESERVED_NEED_NAMES:
            message = Text(
                f"the name {key} is reserved in templates and probes", f"名称 {key} 在模板和探针中为保留名称"
            )
            yield Problem(("needs", key), message, Text("rename this `needs` entry", "请为该需求另取名称"))
        kinds = _list_kinds(need)
        if not kinds:
            message = Text("this `needs` entry has no resource kind", "该需求未说明所需资源的类型")
            listed = ", ".join(NEED_KINDS)
            yield Problem(("needs", key), message, Text(f"add one of: {listed}", f"请添加以下之一：{listed}"))
        elif len(kinds) > 1:
            message = Text(
                f"this `needs` entry has several kinds: {', '.join(kinds)}", f"该需求有多种类型：{'、'.join(kinds)}"
            )
            yield Problem(
                ("needs", key),
                message,
                Text("write a separate `needs` entry for each kind", "请为每种类型单独写一项需求"),
            )


def _list_kinds(need: Need) -> list[NeedKind]:
    return [kind for kind in NEED_KINDS if getattr(need, kind)]


def _find_misplaced_options(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    for key, need in application.spec.needs.items():
        kinds = _list_kinds(need)
        if len(kinds) != 1:
            continue
        for option, allowed in _KINDS_BY_OPTION.items():
            if kinds[0] not in allowed and getattr(need, option) != getattr(_DEFAULT_NEED, option):
                message = Text(
                    f"{option} has no effect on a `needs` entry of kind {kinds[0]}",
                    f"{option} 对 {kinds[0]} 类型的需求无效",
                )
                yield Problem(("needs", key, option), message, Text(f"remove {option}", f"请删除 {option}"))
        for option, message, fix in _list_unusable_options(application, need):
            yield Problem(("needs", key, option), message, fix)
        if need.folder and not need.store:
            message = Text(
                "the folder does not name the object store that holds its files", "该文件夹未指定保存其文件的对象存储"
            )
            fix = Text(
                "add store: SERVICE, a service of kind object-store", "请添加 store: 服务名（object-store 类型）"
            )
            yield Problem(("needs", key), message, fix)


def _list_unusable_options(application: DeclaredApplication, need: Need) -> Iterator[tuple[str, Text, Text]]:
    """Yield the options that suit the kind of a need but not this one, each with its problem and remedy."""
    if need.length and need.secret == "given":  # noqa: S105 - the kind of the secret, not its value
        message = Text("length applies only to a generated secret", "length 仅适用于生成的密钥")
        yield "length", message, Text("remove length", "请删除 length")
    if need.database and need.time_zone and not find_time_zone(need.time_zone):
        message = Text(f"there is no time zone {need.time_zone}", f"没有时区 {need.time_zone}")
        yield "time_zone", message, suggest_value(need.time_zone, sorted(available_timezones()))
    if need.database and (unlisted := ", ".join(sorted(need.sql_files_applied.keys() - need.sql_files))):
        message = Text(f"{unlisted} is not in sql_files", f"{unlisted} 不在 sql_files 中")
        yield "sql_files_applied", message, Text("use the paths of sql_files", "请使用 sql_files 中的路径")
    if need.database and need.sql_files and not application.is_managed:
        message = Text("sql_files are read on the hosts of a managed application", "sql_files 须从托管应用的主机读取")
        fix = Text("add a `program`, or use `govcloud app load`", "请添加 `program`，或使用 `govcloud app load`")
        yield "sql_files", message, fix
    elif len({PurePosixPath(path).name for path in need.sql_files}) < len(need.sql_files):
        message = Text("two files have the same name, so only one would run", "两个文件同名，只有一个会被执行")
        yield "sql_files", message, Text("give each file its own name", "请为每个文件另取名称")


def _find_wrong_service_kinds(cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    references: list[tuple[Path, str | None, str]] = [(("dns",), application.spec.dns, "dns")]
    references += [
        (("needs", key, field), getattr(need, field), kind)
        for key, need in application.spec.needs.items()
        for field, kind in SERVICE_KIND_BY_NEED_KEY.items()
    ]
    for path, name, kind in references:
        service = cloud.services.get(name or "")
        if service and not matches_kind(service, kind):
            message = Text(
                f"{name} is a service of kind {service.kind}, not {kind}",
                f"{name} 是 {service.kind} 类型的服务，而非 {kind}",
            )
            choices = ", ".join(list(select_services(cloud, kind))[:12])
            add = suggest_adding_service(kind)
            yield Problem(path, message, Text(f"use one of: {choices}", f"此处可用：{choices}") if choices else add)


def _find_invalid_folders(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    earlier: dict[str, PurePosixPath] = {}
    for key, need in application.spec.needs.items():
        if not need.folder:
            continue
        path, folder = ("needs", key, "folder"), PurePosixPath(need.folder)
        nested = [name for name, other in earlier.items() if folder.is_relative_to(other) or folder in other.parents]
        earlier[key] = folder
        if not application.is_managed:
            message = Text(
                "govcloud cannot mount a folder on the servers of a self-managed application",
                "govcloud 无法在自管应用的服务器上挂载文件夹",
            )
            yield Problem(
                path,
                message,
                Text(
                    "use `bucket` instead of `folder`, or add a `program` to the application",
                    "请改用 bucket，或添加 program",
                ),
            )
        elif (
            is_reserved_path(need.folder)
            or is_system_directory(need.folder)
            or any(folder.is_relative_to(tree) for tree in _SYSTEM_TREES)
        ):
            message = Text(f"a mount at {folder} would hide system files", f"挂载到 {folder} 会遮盖系统文件")
            own = f"/srv/{application.key}/{key}"
            yield Problem(path, message, Text(f"use a dedicated path, such as {own}", f"请使用专用路径，如 {own}"))
        elif nested:
            message = Text(f"{folder} overlaps the folder of {nested[0]}", f"{folder} 与 {nested[0]} 的文件夹重叠")
            fix = Text("keep only the outer folder, or use separate paths", "请只保留外层文件夹，或使用互不包含的路径")
            yield Problem(path, message, fix)


def _find_storage_name_conflicts(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each database, bucket, folder or secret whose storage name is reserved or already used.

    Storage names must be unique in the cloud, because passwords are stored under them.
    """
    owners = {name.replace("-", "_"): f"services.{name}" for name in cloud.of_kind("app")}
    fix = Text("set another `name` in this `needs` entry", "请为该需求另设 `name`")
    for application in list_described_applications(cloud):
        for need in application.list_needs("database", "bucket", "folder", "cache", "secret"):
            name, own = need.storage_name, (*application.path, "needs", need.key)
            path = (*own, "name") if need.spec.name else own
            if name in RESERVED_STORAGE_NAMES or name.startswith(RESERVED_STORAGE_PREFIXES):
                message = Text(
                    f"the name {name} is reserved by PostgreSQL or govcloud",
                    f"名称 {name} 为 PostgreSQL 或 govcloud 所保留",
                )
                yield Problem(path, message, fix)
            elif name in owners:
                message = Text(
                    f"the name {name} is already used by {owners[name]}", f"名称 {name} 已被 {owners[name]} 使用"
                )
                yield Problem(path, message, fix)
            else:
                owners[name] = ".".join(own)


def _find_data_contradictions(_cloud: Cloud, application: DeclaredApplication) -> Iterator[Problem]:
    held = [need.key for need in application.list_needs("database", "bucket", "folder")]
    if application.spec.data == "none" and held:
        message = Text(
            f"the application declares `data: none`, but needs.{held[0]} holds data",
            f"应用声明不保存数据，但其需求 {held[0]} 保存数据",
        )
        yield Problem(
            ("data",),
            message,
            Text("write data: needs, or remove that `needs` entry", "请写 data: needs，或删除该需求"),
        )
    elif application.spec.data == "needs" and not held:
        message = Text(
            "the application declares `data: needs`, but has no database, bucket or folder",
            "应用声明数据保存在 needs 中，但没有数据库、存储桶或文件夹",
        )
        fix = Text(
            "add one under `needs`, or write data: none if the application keeps no data",
            "请添加此类需求；若不保存数据，请写 data: none",
        )
        yield Problem(("data",), message, fix)


def _find_overcommitted_connections(cloud: Cloud) -> Iterator[Problem]:
    reserved = count_reserved_connections(cloud)
    for name, service in list_databases(cloud).items():
        if (total := reserved[name]) > service.connections:
            message = Text(
                f"the applications' databases may open {total} connections, but {name} accepts {service.connections}",
                f"各应用的数据库合计可建立 {total} 个连接，而 {name} 只接受 {service.connections} 个",
            )
            fix = Text(
                f"raise connections to at least {total}, or lower `connections` in the applications' needs",
                f"请将 connections 提高到 {total} 或以上，或降低各应用需求中的 `connections`",
            )
            yield Problem(("services", name, "connections"), message, fix)


CONNECTIONS_EXCEEDED = ValidationRule(
    "T389",
    Text(
        "A database service accepts the connections of all its applications at once, so that none is starved.",
        "数据库服务须能同时接受其所有应用的连接，以免一个应用挤占其他应用。",
    ),
)
NEED_CHECKS = (
    build_application_check(
        "T224",
        Text(
            "`database` names a database service, `bucket` and `store` an object store, and `dns` a dns service.",
            "`database` 引用数据库服务，`bucket` 与 `store` 引用对象存储，`dns` 引用 dns 服务。",
        ),
        _find_wrong_service_kinds,
    ),
    build_application_check(
        "T381",
        Text(
            "An entry under `needs` has exactly one kind, and a name that is not reserved.",
            "需求有且只有一种类型，且不使用保留名称。",
        ),
        _find_malformed_needs,
    ),
    build_application_check(
        "T382",
        Text("An entry under `needs` has only the keys that apply to its kind.", "需求只能使用其类型对应的键。"),
        _find_misplaced_options,
    ),
    build_application_check(
        "T383",
        Text(
            "A replicated folder belongs to a managed application, and covers no system path and no other folder.",
            "共享文件夹仅限托管应用，且不得覆盖系统路径或其他共享文件夹。",
        ),
        _find_invalid_folders,
    ),
    TopologyCheck(
        ValidationRule(
            "T384",
            Text(
                "Each database, S3 account and secret has its own name, so that no application gets another's data.",
                "每个数据库、S3 账户与密钥各有其名称，以免应用取得其他应用的数据。",
            ),
        ),
        _find_storage_name_conflicts,
    ),
    build_application_check(
        "T388",
        Text("An application's `data` key agrees with its entries under `needs`.", "`data` 须与应用的需求一致。"),
        _find_data_contradictions,
    ),
    TopologyCheck(CONNECTIONS_EXCEEDED, _find_overcommitted_connections),
)
