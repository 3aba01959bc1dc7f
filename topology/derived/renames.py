"""Compares the names of departments and applications in two versions of a cloud.

A Cloud is keyed by permanent names. A declared rename therefore changes no key, and a missing key is a deletion.
"""

from dataclasses import dataclass
from typing import Literal

from govcloud.text import Text
from topology.model import Cloud


@dataclass(frozen=True)
class DeclaredRename:
    """A department or application that keeps its resources under a new name.

    `path` is its topology path in the later cloud, as written there. An application's names have no department part.
    """

    kind: Literal["department", "application"]
    path: tuple[str, ...]
    old_name: str
    new_name: str


def list_renames(before: Cloud, after: Cloud) -> list[DeclaredRename]:
    """Return the departments and applications that were renamed between two revisions of a cloud."""
    renames = []
    for name, department in after.departments.items():
        if name not in before.departments:
            continue
        old, new = (cloud.current_names.translate_department(name) for cloud in (before, after))
        path = ("departments", new)
        if old != new:
            renames.append(DeclaredRename("department", path, old, new))
        for key in department.applications:
            old, new = (cloud.current_names.translate_key(name, key) for cloud in (before, after))
            if old != new and key in before.departments[name].applications:
                renames.append(DeclaredRename("application", (*path, "applications", new), old, new))
    return renames


def advise_renamed_from(permanent_name: str) -> Text:
    """Return the advice to declare `renamed_from` for a department or application that has left the topology.

    For an application, `permanent_name` is its name without the department.
    """
    return Text(
        f"if {permanent_name} was renamed, write `renamed_from: {permanent_name}` under its new name and keep it there",
        f"如果 {permanent_name} 已改名，请在新名称下写入 `renamed_from: {permanent_name}` 并一直保留",
    )
