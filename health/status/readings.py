"""Runs the probes of all hosts in parallel and collects each response, or the reason why there is none."""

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
"""A function that runs calls in parallel with an overall timeout in seconds, like `call_parallel`."""


@dataclass(frozen=True)
class Readings:
    """The results of one round of probes.

    `responses` is keyed by probe function, then by host. `slow` has the response times of slow hosts in seconds.
    """

    told: Mapping[Callable[..., Any], Mapping[Any, Any]] = field(default_factory=dict)
    slow: Mapping[str, float] = field(default_factory=dict)

    def of(self, reader: Callable[..., Told]) -> Mapping[Any, Told | Unknown]:
        """Return the results of one probe function, by the key of each call (usually the host name)."""
        return self.told.get(reader, {})


def read_all(
    fleet: Fleet, web: Web, seconds: float, asking: Ask = ask, readers: Collection[Callable[..., Any]] = ()
) -> Readings:
    """Run all probes, or only those in `readers`, in parallel; return within `seconds` even if hosts are unreachable.

    The timeouts of the individual calls are set in `web`.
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
    """Run one probe and record the longest response time of its host in `durations`."""
    began = time.monotonic()
    told = reader(*words)
    host = key if isinstance(key, str) else key[0]
    took[host] = max(took.get(host, 0.0), time.monotonic() - began)
    return told
