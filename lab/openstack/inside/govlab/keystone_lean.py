"""Patches Keystone to cache roles per project and to release its database connections."""

# The role cache saves 9 s in `make demo`.

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import local
from typing import Any

from keystone.assignment import core as assignments
from keystone.common import sql
from keystone.federation.backends.sql import Federation
from keystone.resource.core import Manager as Projects


class RoleCache:
    """A cache of users' Keystone roles per project. Roles that were read while they were changing are not cached."""

    def __init__(self, read: Callable[[Any, str, str], list[str]]) -> None:
        self._read = read
        self._known: dict[tuple[str, str], list[str]] = {}
        self._changes = 0

    def of(self, manager: Any, user: str, project: str) -> list[str]:
        changes, found = self._changes, self._known.get((user, project))
        if found is None:
            found = self._read(manager, user, project)
            if changes == self._changes:
                self._known[user, project] = found
        return list(found)

    def forget(self, project: str | None = None) -> None:
        """Invalidate the cached roles for `project`, or for all projects."""
        self._changes += 1
        for key in list(self._known):
            if project in {None, key[1]}:
                self._known.pop(key, None)


def cache_roles() -> None:
    """Patch Keystone to cache the user's roles, which every authenticated call looks up.

    A new role grant or project invalidates the cached roles of that project only.
    """
    manager, region = assignments.Manager, assignments.COMPUTED_ASSIGNMENTS_REGION
    roles, here = RoleCache(manager.get_roles_for_user_and_project.original), local()
    forget, grant, create = region.invalidate, manager.create_grant, Projects.create_project

    def invalidate(*how: Any) -> None:
        forget(*how)
        if not getattr(here, "limited", False):
            roles.forget()

    @contextmanager
    def limited_to(project: str) -> Iterator[None]:
        here.limited = True
        try:
            yield
        finally:
            here.limited = False
            roles.forget(project)

    def create_grant(self: Any, *args: Any, **kwargs: Any) -> Any:
        if kwargs.get("inherited_to_projects") or not kwargs.get("project_id"):
            return grant(self, *args, **kwargs)
        with limited_to(kwargs["project_id"]):
            return grant(self, *args, **kwargs)

    def create_project(self: Any, project_id: str, *args: Any, **kwargs: Any) -> Any:
        with limited_to(project_id):
            return create(self, project_id, *args, **kwargs)

    def get_roles_for_user_and_project(self: Any, user_id: str, project_id: str) -> list[str]:
        return roles.of(self, user_id, project_id)

    manager.get_roles_for_user_and_project = get_roles_for_user_and_project
    region.invalidate, manager.create_grant, Projects.create_project = invalidate, create_grant, create_project


def release_provider_connections() -> None:
    """Patch Keystone to read the service providers of a token before it closes the database session.

    Keystone 29.1 runs that query afterwards, so each cache miss holds a connection until the next garbage collection.
    The lab collects rarely (see `web.tune_interpreter`), and the connection pool would run out first.
    """
    build_query = Federation.get_enabled_service_providers

    def get_enabled_service_providers(self: Any) -> list[Any]:
        with sql.session_for_read():
            return list(build_query(self))

    Federation.get_enabled_service_providers = get_enabled_service_providers
