"""What looks after a kind of service: what its hosts are asked, what is shown and judged, what it proves by use."""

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
    """`reader(*words)` is what is asked; `key` is the host, or a tuple that begins with it."""

    reader: Callable[..., Any]
    key: Any
    words: tuple[Any, ...]


class Rule(NamedTuple):
    """`judge` yields what does not pass of a view; where services prove themselves, the proofs that are wanted."""

    id: str
    reason: Text
    judge: Callable[[Any], Iterator[Any]]


class Subject(NamedTuple):
    """`views` yields the things of one sort that a cloud has, `rules` judge each."""

    views: Callable[[Fleet, Readings], Iterator[View]]
    rules: tuple[Rule, ...]


@dataclass(frozen=True)
class Kind:
    """What the module of a kind says of it."""

    subjects: tuple[Subject, ...]
    proofs: tuple[Rule, ...]
    questions: Callable[[Fleet, Web], Iterator[Question]] = lambda _fleet, _web: iter(())


def asked(reader: Callable[[Web, str], Any], part: str) -> Callable[[Fleet, Web], Iterator[Question]]:
    """Return the questions to all hosts that have a variable of this name; `reader` takes a client and an address."""
    return lambda fleet, web: (Question(reader, p.host, (web, p.address)) for p in fleet.running(part))


@cache
def kinds() -> tuple[Kind, ...]:
    """Return what looks after each kind of service."""
    return tuple(module_of("health.kinds", name).KIND for name in NAMES)
