"""Resolves `renamed_from`, so that a renamed department or application keeps its resources.

The name that it was first deployed with is its *permanent name*. Its key in the topology today is its *current name*.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property

from topology.model.applications import Application
from topology.model.oversight import Accepted
from topology.model.workloads import Department, Service

_Path = tuple[str | int, ...]


@dataclass(frozen=True)
class CurrentNames:
    """A table from the permanent (first deployed) names of renamed departments and applications to their new names.

    `applications` is keyed by (department, application). It also holds all applications of a renamed department.
    The `translate_*` methods return a name unchanged if it was not renamed.
    """

    departments: Mapping[str, str] = field(default_factory=dict)
    applications: Mapping[tuple[str, str], tuple[str, str]] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.departments or self.applications)

    def translate_department(self, name: str) -> str:
        """Return a department's current name for its original name (the opposite on `reverse`)."""
        return self.departments.get(name, name)

    def translate_key(self, department: str, key: str) -> str:
        """Return an application's current key in its department for its original key (the opposite on `reverse`)."""
        return self.applications.get((department, key), (department, key))[1]

    def translate_application(self, name: str) -> str:
        """Return an application's current full name for its original full name (the opposite on `reverse`)."""
        return self._cloud_wide_names.get(name, name)

    def translate_path(self, path: _Path) -> _Path:
        """Apply department and application renames to a topology path, which may already use some new names."""
        if len(path) < 2 or path[0] != "departments":
            return path
        department = self.reverse.translate_department(str(path[1]))
        head = ("departments", self.translate_department(department))
        if len(path) < 4 or path[2] != "applications":
            return (*head, *path[2:])
        return (*head, "applications", self.translate_key(department, str(path[3])), *path[4:])

    @cached_property
    def reverse(self) -> CurrentNames:
        """The inverse rename table, which maps current names to the permanent (first deployed) names."""
        return CurrentNames(
            {new: old for old, new in self.departments.items()}, {new: old for old, new in self.applications.items()}
        )

    @cached_property
    def _cloud_wide_names(self) -> dict[str, str]:
        return {"-".join(old): "-".join(new) for old, new in self.applications.items()}


def collect_current_names(
    departments: Mapping[str, str | None], applications: Mapping[str, Mapping[str, str | None]]
) -> CurrentNames:
    """Build the rename table from the `renamed_from` values of all departments and their applications."""
    renamed = _select_renames(departments)
    pairs = {}
    for department, declared in applications.items():
        keys = _select_renames(declared)
        for key in declared if keys or department in renamed else ():
            permanent = renamed.get(department, department), keys.get(key, key)
            if permanent != (department, key):
                pairs[permanent] = department, key
    return CurrentNames({old: new for new, old in renamed.items()}, pairs)


def _select_renames(declared: Mapping[str, str | None]) -> dict[str, str]:
    """Return the `renamed_from` name of each renamed department or application, keyed by its current name.

    A name that another entry also uses is omitted, so that no entry replaces another. Validation reports it.
    """
    claims = Counter(filter(None, declared.values()))
    return {new: old for new, old in declared.items() if old and old not in declared and claims[old] == 1}


def translate_departments(departments: Mapping[str, Department], names: CurrentNames) -> dict[str, Department]:
    """Return the departments with the rename table applied to them, their applications and their dependencies."""
    translated = {}
    for name, department in departments.items():
        applications = {
            names.translate_key(name, key): _translate_needs(application, names)
            for key, application in department.applications.items()
        }
        is_same = applications == department.applications
        translated[names.translate_department(name)] = (
            department if is_same else department.model_copy(update={"applications": applications})
        )
    return translated


def _translate_needs(application: Application, names: CurrentNames) -> Application:
    changed = {
        key: need.model_copy(update={"application": other})
        for key, need in application.needs.items()
        if need.application and (other := names.translate_application(need.application)) != need.application
    }
    return application.model_copy(update={"needs": {**application.needs, **changed}}) if changed else application


def translate_services(services: Mapping[str, Service], names: CurrentNames) -> dict[str, Service]:
    """Return the services with the rename table applied to each service's `department` and those of its receivers."""
    translated = {}
    for name, service in services.items():
        changes: dict[str, object] = {"department": names.translate_department(service.department)}
        if service.receivers:
            changes["receivers"] = {
                key: one.model_copy(update={"departments": tuple(map(names.translate_department, one.departments))})
                for key, one in service.receivers.items()
            }
        translated[name] = service.model_copy(update=changes)
    return translated


def translate_acceptances(accepted: tuple[Accepted, ...], names: CurrentNames) -> tuple[Accepted, ...]:
    """Return the `accepted` entries with renames applied to their paths, so that they still match their findings."""
    return tuple(
        one.model_copy(update={"at": ".".join(map(str, names.translate_path(tuple(one.at.split(".")))))})
        for one in accepted
    )
