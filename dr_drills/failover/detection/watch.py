"""Probes sites continuously from several locations, with one thread per observer."""

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from threading import Event, Thread
from typing import Self

from dr_drills.failover.detection.site_loss import ObserverReport, SiteProbeResult, summarize_probes
from govcloud.errors import GovcloudError

PROBE_INTERVAL_S = 0.1
MAX_KEPT_RESULTS = 50

SiteProbe = Callable[[], Mapping[str, bool | None]]
"""A function that returns whether each site is reachable (None if unknown). It must enforce its own timeout."""


@dataclass(frozen=True)
class SiteObserver:
    """One location that probes sites: its kind, its name, its probe function and its recent results by site."""

    witness: str
    where: str
    probe: SiteProbe
    results: dict[str, list[SiteProbeResult]] = field(default_factory=dict)


class SiteMonitor:
    """A context manager that runs the observers, each in a different location, in background threads."""

    def __init__(self, observers: Sequence[SiteObserver]) -> None:
        self._observers, self._stopped = tuple(observers), Event()

    def __enter__(self) -> Self:
        self._threads = [
            Thread(target=self._probe_repeatedly, args=(observer,), daemon=True) for observer in self._observers
        ]
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopped.set()

    def get_reports(self, site: str) -> tuple[ObserverReport, ...]:
        """Return each observer's current report on a site."""
        now_s = time.monotonic()
        return tuple(
            summarize_probes(observer.witness, observer.where, tuple(observer.results.get(site, ())), now_s)
            for observer in self._observers
        )

    def is_unreachable(self, site: str) -> bool:
        """Return whether every observer found the site unreachable in its latest probe."""
        latest = [results[-1].sees for observer in self._observers if (results := observer.results.get(site))]
        return len(latest) == len(self._observers) > 0 and not any(reachable is not False for reachable in latest)

    def _probe_repeatedly(self, observer: SiteObserver) -> None:
        while not self._stopped.is_set():
            began_s = time.monotonic()
            try:
                reachable = observer.probe()
            except GovcloudError:
                reachable = {}
            ended_s = time.monotonic()
            for site in reachable.keys() | observer.results.keys():
                result = SiteProbeResult(began_s, ended_s, reachable.get(site))
                observer.results[site] = [*observer.results.get(site, ())[-MAX_KEPT_RESULTS:], result]
            self._stopped.wait(PROBE_INTERVAL_S - (ended_s - began_s))  # The probe's duration counts as pause.
