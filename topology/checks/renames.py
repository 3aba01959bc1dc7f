"""Checks that each name in `renamed_from` belongs to only one department or application."""

from collections import Counter
from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.model import Application, Cloud, Department


def _find_shared_permanent_names(cloud: Cloud) -> Iterator[Problem]:
    yield from _find_unresolved_renames(cloud.departments, ("departments",))
    for name, department in cloud.departments.items():
        yield from _find_unresolved_renames(department.applications, ("departments", name, "applications"))


def _find_unresolved_renames(entries: Mapping[str, Department | Application], section: Path) -> Iterator[Problem]:
    """Yield a problem for each department or application whose `renamed_from` name is taken by another entry."""
    for name, entry in entries.items():
        old = entry.renamed_from
        if old is None or old == name:
            continue
        is_repeated = any(other.renamed_from == old for key, other in entries.items() if key != name)
        yield _describe_shared_name((*section, name, "renamed_from"), name, old, is_repeated=is_repeated)


def _describe_shared_name(path: Path, name: str, old: str, *, is_repeated: bool) -> Problem:
    if not is_repeated:
        message = Text(
            f"the resources of {name} keep the name {old}, but another entry is called {old}",
            f"{name} 的资源沿用名称 {old}，但另一个条目也叫 {old}",
        )
        fix = Text(
            f"give the entry {old} a name that was never used; names cannot be swapped or passed on",
            f"请为条目 {old} 改用从未使用过的名称；名称不能互换或转给其他条目",
        )
    else:
        message = Text(f"another entry was also renamed from {old}", f"另一个条目的原名也是 {old}")
        fix = Text(
            f"keep `renamed_from` only in the entry that owns the servers and data of {old}",
            f"请只在拥有 {old} 的服务器和数据的条目中保留 `renamed_from`",
        )
    return Problem(path, message, fix)


def _find_ambiguous_current_names(cloud: Cloud) -> Iterator[Problem]:
    applications = list(list_applications(cloud)) if cloud.current_names else []
    uses = Counter([*cloud.declared_services, *(name for one in applications for name in {one.name, one.current_name})])
    for application in applications:
        if (name := application.current_name) != application.name and uses[name] > 1:
            message = Text(
                f"the application's new full name, {name}, is also the name of another application or a service",
                f"该应用的新全名 {name} 同时指另一个应用或服务",
            )
            yield Problem(application.path, message, Text("choose another new name", "请另取一个新名称"))


RENAME_CHECKS = (
    TopologyCheck(
        ValidationRule(
            "T750",
            Text(
                "The name in `renamed_from` stays reserved: no other department, or application of the same "
                "department, has it or was renamed from it.",
                "`renamed_from` 中的名称继续保留：其他部门或同一部门的其他应用不得使用该名称，也不得以其为原名。",
            ),
        ),
        _find_shared_permanent_names,
    ),
    TopologyCheck(
        ValidationRule(
            "T751",
            Text(
                "After a rename, DEPARTMENT-APPLICATION differs from the old and new names of all other applications, "
                "and from those of services.",
                "改名后的 部门-应用 全名不得与其他应用的新旧全名或服务名相同。",
            ),
        ),
        _find_ambiguous_current_names,
    ),
)
