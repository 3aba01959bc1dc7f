"""The interface by which each service kind declares its probes, health rules and smoke tests."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

from govcloud.text import Text
from topology.derived.service_kind import module_of
from topology.kinds import NAMES

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from health.probes.fleet import Fleet
    from health.probes.web import Web
    from health.status.readings import Readings
    from health.status.view import View


class Question(NamedTuple):
    """One call of a probe function: `reader(*args)`. `key` is the host name, or a tuple that starts with it."""

    reader: Callable[..., Any]
    key: Any
    words: tuple[Any, ...]


class Rule(NamedTuple):
    """A health rule or smoke test, with its id and a statement of what it requires.

    For a health rule, `evaluate` takes a status view and yields findings. For a smoke test, it takes a
    SmokeTestContext and yields the tests to run.
    """

    id: str
    reason: Text
    judge: Callable[[Any], Iterator[Any]]


class Subject(NamedTuple):
    """A function that builds status views of one type, and the health rules to evaluate on each view."""

    views: Callable[[Fleet, Readings], Iterator[View]]
    rules: tuple[Rule, ...]


@dataclass(frozen=True)
class Kind:
    """The health rules, smoke tests and probes of one service kind; each `health.kinds` module exports one."""

    subjects: tuple[Subject, ...]
    proofs: tuple[Rule, ...]
    questions: Callable[[Fleet, Web], Iterator[Question]] = lambda _fleet, _web: iter(())


def asked(reader: Callable[[Web, str], Any], part: str) -> Callable[[Fleet, Web], Iterator[Question]]:
    """Return a function that yields a call of `reader(client, address)` for each host that defines `variable`."""
    return lambda fleet, web: (Question(reader, p.host, (web, p.address)) for p in fleet.running(part))


@cache
def kinds() -> tuple[Kind, ...]:
    """Return the health checks of every service kind."""
    return tuple(module_of("health.kinds", name).KIND for name in NAMES)
