"""Finds the Keystone project of each department at a site, also if the list is truncated or a project was edited."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from stacks.names import parse_department
from stacks.rollout.claims import find_domain_id
from stacks.rollout.owners import parse_owner, read_mark
from stacks.sites import Connection, list_objects
from topology.model import Cloud


def map_projects(connection: Connection, cloud: Cloud, site: str) -> tuple[dict[str, str], list[str]]:
    """Return the department of each project ID, and the declared departments for which no project was found."""
    tagged = list_objects(connection, "identity", "projects", {"tags": f"govcloud,{cloud.name}"})
    departments = {project["id"]: _read_marked_department(project, cloud) or project["name"] for project in tagged}
    declared = {name for name in cloud.departments if site in cloud.sites_of(name)}
    if missing := declared - set(departments.values()):
        # Keystone truncates long lists and has no pagination, and someone may have removed a project's tags.
        domain = find_domain_id(connection, cloud.sites[site].domain)
        for name in sorted(missing):
            for project in list_objects(connection, "identity", "projects", {"domain_id": domain, "name": name}):
                if _read_marked_department(project, cloud) or {"govcloud", cloud.name} <= set(project["tags"]):
                    departments[project["id"]] = name
    return departments, sorted(declared - set(departments.values()))


def _read_marked_department(project: Mapping[str, Any], cloud: Cloud) -> str | None:
    """Return the department that a project's ownership mark names. Renaming the project does not change the mark."""
    stack = parse_owner(read_mark(project))
    return parse_department(stack) if stack.startswith(f"{cloud.name}.") else None
