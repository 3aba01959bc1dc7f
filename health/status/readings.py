"""What the hosts of a cloud told within the time: each answer, or why there is none."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any, TypeVar

from govcloud.parallel import Unknown, ask
from health.kind import Question, kinds
from health.probes.exporter import read_host
from health.probes.fleet import Fleet
from health.probes.web import Web
from stacks.budget import SLOW_SECONDS

Told = TypeVar("Told")
Ask = Callable[[Mapping[Any, Callable[[], Any]], float], dict[Any, Any]]
"""Asks questions at once within a limit of time in seconds."""


@dataclass(frozen=True)
class Readings:
    """`told` is by the reader that asked, then by host; `slow` are the seconds of answers that took long."""

    told: Mapping[Callable[..., Any], Mapping[Any, Any]] = field(default_factory=dict)
    slow: Mapping[str, float] = field(default_factory=dict)

    def of(self, reader: Callable[..., Told]) -> Mapping[Any, Told | Unknown]:
        """Return what was told to a reader, by host, or by what else its questions are told apart."""
        return self.told.get(reader, {})


def read_all(
    fleet: Fleet, web: Web, seconds: float, asking: Ask = ask, readers: Collection[Callable[..., Any]] = ()
) -> Readings:
    """Ask every host everything at once, or what some readers ask; over after `seconds`, whoever is dark.

    `web` has the limits of each call.
    """
    questions = [Question(read_host, place.host, (web, place.address)) for place in fleet.places]
    questions += [question for kind in kinds() for question in kind.questions(fleet, web)]
    took: dict[str, float] = {}
    answers = asking(
        {
            (reader, key): partial(_timed, took, reader, key, words)
            for reader, key, words in questions
            if not readers or reader in readers
        },
        seconds,
    )
    told: dict[Callable[..., Any], dict[Any, Any]] = {}
    for (reader, key), answer in answers.items():
        told.setdefault(reader, {})[key] = answer
    return Readings(told, {host: spent for host, spent in took.copy().items() if spent > SLOW_SECONDS})


def _timed(took: dict[str, float], reader: Callable[..., Told], key: Any, words: tuple[Any, ...]) -> Told:
    """Return the answer; note how long the slowest of a host took."""
    began = time.monotonic()
    told = reader(*words)
    host = key if isinstance(key, str) else key[0]
    took[host] = max(took.get(host, 0.0), time.monotonic() - began)
    return told
