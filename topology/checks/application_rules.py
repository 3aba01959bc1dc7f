"""Helpers that build validation checks which run once for each department's application."""

from collections.abc import Callable, Iterator

from govcloud.text import Text
from topology.derived.applications import DeclaredApplication
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.model import Cloud


def list_described_applications(cloud: Cloud) -> Iterator[DeclaredApplication]:
    """Yield the applications that declare more than servers, such as a program, port, probe or `needs`.

    No other application can violate the application rules.
    """
    for department, owner in cloud.departments.items():
        for key, spec in owner.applications.items():
            has_parts = spec.needs or spec.program or spec.probe or spec.port
            if has_parts or spec.data or spec.tls or spec.domain or spec.dns or spec.run != "everywhere":
                yield DeclaredApplication(department, key, spec)


def build_application_check(
    number: str,
    reason: Text,
    find: Callable[[Cloud, DeclaredApplication], Iterator[Problem]],
) -> TopologyCheck:
    """Return a validation check that calls `find` for each application.

    The problems that `find` yields have topology paths relative to the application.
    """

    def run(cloud: Cloud) -> Iterator[Problem]:
        for application in list_described_applications(cloud):
            for path, message, fix in find(cloud, application):
                yield Problem((*application.path, *path), message, fix)

    return TopologyCheck(ValidationRule(number, reason), run)
