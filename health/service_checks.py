"""The interface by which each service kind declares its probes, health rules and smoke tests."""

from dataclasses import dataclass
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple

from govcloud.text import Text
from topology.kind_names import SERVICE_KIND_NAMES

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from health.findings import StatusView
    from health.probes.http_client import ProbeClient
    from health.readings import Readings
    from inventories.components import Component
    from inventories.fleet import Fleet


class ProbeCall(NamedTuple):
    """One planned call of a probe function: `reader(*args)`.

    The result is stored under `key`, which is the host name or a tuple that starts with the host name. A probe that
    compares the hosts of a cluster uses the cluster's name.
    """

    reader: Callable[..., Any]
    key: Any
    args: tuple[Any, ...]


class HealthRule(NamedTuple):
    """A health rule or smoke test, with its id and a statement of what it requires.

    For a health rule, `evaluate` takes a status view and yields findings. For a smoke test, it takes a
    SmokeTestContext and yields the tests to run.
    """

    id: str
    reason: Text
    evaluate: Callable[[Any], Iterator[Any]]


class RuleGroup(NamedTuple):
    """A set of health rules, and the function that builds the status views (one per service or cluster) they check."""

    views: Callable[[Fleet, Readings], Iterator[StatusView]]
    rules: tuple[HealthRule, ...]


@dataclass(frozen=True)
class ServiceChecks:
    """The health rules, smoke tests and probes of one service kind; each `health.kinds` module exports one.

    `find_primaries` returns whether each database service has a primary; None if a server that did not answer may be.
    `role_reader` is the probe that tells which server is primary. It must be cheap enough to run every second.
    """

    rule_groups: tuple[RuleGroup, ...]
    smoke_tests: tuple[HealthRule, ...]
    probes: Callable[[Fleet, ProbeClient], Iterator[ProbeCall]] = lambda _fleet, _web: iter(())
    find_primaries: Callable[[Fleet, Readings], dict[str, bool | None]] = lambda _fleet, _readings: {}
    role_reader: Callable[..., Any] | None = None


def probe_hosts_running(
    reader: Callable[[ProbeClient, str], Any], component: Component
) -> Callable[[Fleet, ProbeClient], Iterator[ProbeCall]]:
    """Return a function that yields a call of `reader(client, address)` for each host that runs `component`."""
    return lambda fleet, web: (ProbeCall(reader, host.name, (web, host.address)) for host in fleet.running(component))


@cache
def load_service_checks() -> tuple[ServiceChecks, ...]:
    """Return the health checks of every service kind."""
    # Imported by name, because the kinds import the packages that call this. mypy checks each KIND where it is built.
    return tuple(import_module(f"health.kinds.{name.replace('-', '_')}").KIND for name in SERVICE_KIND_NAMES)
