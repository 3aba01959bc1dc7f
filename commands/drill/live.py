"""Live output of a running drill: each event as it happens, and the status of the test clients."""

import time
from collections.abc import Callable, Sequence
from threading import Event as Flag
from threading import Thread
from types import TracebackType
from typing import TYPE_CHECKING, Protocol, Self

from commands.drill.applications import ApplicationStatus, format_application_status, summarize_application
from commands.drill.client_status import find_failing_groups, format_status_lines, summarize_clients
from commands.drill.events import format_event, format_incident_event
from govcloud.text import Text
from govcloud.wrapping import MAX_WIDTH

if TYPE_CHECKING:
    from dr_drills.evidence.journal.event import Event
    from dr_drills.workloads.applications import ApplicationWorkload
    from dr_drills.workloads.attempts import Attempt, WorkloadClient
    from govcloud.console import Console

POLL_S = 0.2
PLAIN_INTERVAL_S, LIVE_INTERVAL_S = 10.0, 2.0
"""Interval between client status lines while nothing changes: without a terminal, and on a terminal."""
_TIME = "{:7.1f} s  "
_TEXT_WIDTH = MAX_WIDTH - len(_TIME.format(0.0))


class ClientActivity(Protocol):
    """The running test clients and their request attempts."""

    @property
    def clients(self) -> Sequence[WorkloadClient]: ...
    def attempts(self, name: str = "") -> Sequence[Attempt]: ...


class StatusThrottle:
    """Decides when to print the test clients' status: when some start or stop failing, otherwise periodically."""

    def __init__(self, every_s: float, now_s: float) -> None:
        self._every_s, self._printed_s = every_s, now_s
        self._failing: frozenset[tuple[str, str]] = frozenset()

    def is_due(self, failing_now: frozenset[tuple[str, str]], now_s: float) -> bool:
        if failing_now == self._failing and now_s - self._printed_s < self._every_s:
            return False
        self._failing, self._printed_s = failing_now, now_s
        return True


class DrillProgressPrinter:
    """Prints a drill's progress on stderr. `watch` returns the test clients, or None while none are running."""

    def __init__(
        self,
        console: Console,
        watch: Callable[[], ClientActivity | None],
        seconds: Callable[[], float] = time.monotonic,
        watch_applications: Callable[[], ApplicationWorkload | None] = lambda: None,
        *,
        is_incident: bool = False,
    ) -> None:
        self._console, self._watch, self._seconds = console, watch, seconds
        self._watch_applications, self._is_incident = watch_applications, is_incident
        console.limit_width()
        self._began = seconds()
        self._pace = StatusThrottle(LIVE_INTERVAL_S if console.err.isatty() else PLAIN_INTERVAL_S, self._began)
        self._over = Flag()

    def __enter__(self) -> Self:
        self._ticker = Thread(target=self._tick, daemon=True)
        self._ticker.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._over.set()
        self._ticker.join()

    def print_event(self, event: Event) -> None:
        """Print a journal event as one line, prefixed with the seconds since the drill started."""
        if text := format_incident_event(event) if self._is_incident else format_event(event):
            self._note(text)

    def print_client_status(self) -> None:
        """Print the test clients' status if some have started or stopped failing, or the print interval has passed."""
        watch, now_s = self._watch(), self._seconds()
        if watch is None:
            return
        rows = summarize_clients(watch.clients, watch.attempts, now_s)
        applications = self._summarize_applications(now_s)
        failing = {(name, "application") for name, row in applications.items() if row.failing_s is not None}
        if (rows or applications) and self._pace.is_due(find_failing_groups(rows) | failing, now_s):
            for line in format_status_lines(rows, _TEXT_WIDTH):
                self._note(line)
            if applications:
                self._note(format_application_status(list(applications.values())))

    def _summarize_applications(self, now_s: float) -> dict[str, ApplicationStatus]:
        workload = self._watch_applications()
        runner = workload.runner if workload else None
        if workload is None or runner is None:
            return {}
        return {
            one.name: summarize_application(one.application.title, attempts, now_s, workload.compute_max_pause_s(one))
            for one in workload.clients
            if one in runner.clients and (attempts := runner.attempts(one.name))
        }

    def _tick(self) -> None:
        while not self._over.wait(POLL_S):
            self.print_client_status()

    def _note(self, text: Text) -> None:
        at = _TIME.format(self._seconds() - self._began)
        self._console.note(Text(at + text.en, at + text.zh))
