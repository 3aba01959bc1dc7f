"""Probes sites continuously from several locations, with one thread per observer."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from threading import Event, Thread
from typing import Self

from dr_drills.failover.detection.witnesses import Heard, Look, heard
from govcloud.errors import GovcloudError

PAUSE_S = 0.1
LEAVE_S = 1.0
KEPT = 50

SeeSites = Callable[[], Mapping[str, bool | None]]
"""Returns whether each site is reachable, or None if unknown. It must enforce its own timeout."""


@dataclass(frozen=True)
class Observer:
    """One location that probes sites: its kind, its name, its probe function and its recent results by site."""

    witness: str
    where: str
    look: SeeSites
    looks: dict[str, list[Look]] = field(default_factory=dict)


class Sighting:
    """A context manager that runs the observers, each in a different location, in background threads."""

    def __init__(self, observers: Sequence[Observer]) -> None:
        self._observers, self._over = tuple(observers), Event()

    def __enter__(self) -> Self:
        self._threads = [Thread(target=self._watch, args=(one,), daemon=True) for one in self._observers]
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()

    def heard(self, site: str) -> tuple[Heard, ...]:
        """Return each observer's current report on a site."""
        now_s = time.monotonic()
        return tuple(heard(o.witness, o.where, tuple(o.looks.get(site, ())), now_s) for o in self._observers)

    def misses(self, site: str) -> bool:
        """Return whether every observer found the site unreachable in its latest probe."""
        lately = [looks[-1].sees for o in self._observers if (looks := o.looks.get(site))]
        return len(lately) == len(self._observers) > 0 and not any(told is not False for told in lately)

    def _watch(self, observer: Observer) -> None:
        while not self._over.is_set():
            began_s = time.monotonic()
            try:
                told = observer.look()
            except GovcloudError:
                told = {}
            ended_s = time.monotonic()
            for site in told.keys() | observer.looks.keys():
                look = Look(began_s, ended_s, told.get(site))
                observer.looks[site] = [*observer.looks.get(site, ())[-KEPT:], look]
            self._over.wait(PAUSE_S - (ended_s - began_s))  # Time spent waiting for the probe counts as pause.
