"""Replays a simulated drill through the timeline printer, on a fake clock."""

import io
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from commands.drill.live import POLL_S, DrillProgressPrinter
from dr_drills.evidence.journal.event import Event
from dr_drills.workloads.attempts import Attempt, ClientKind
from govcloud.console import Console
from tests.dr_drills.evidence.report.runs import CLIENTS, CLOCK_S


@dataclass(frozen=True)
class FakeClient:
    """A client that only has a name; its attempts are supplied by the test."""

    name: str
    service: str
    kind: ClientKind

    def attempt(self, marker: str) -> Attempt:
        raise AssertionError(f"unexpected attempt: {marker}")

    def close(self) -> None: ...


@dataclass
class FakeClientMonitor:
    """The attempts that a client monitor would have recorded by the time `now_s`."""

    clients: Sequence[FakeClient]
    recorded: Sequence[Attempt]
    now_s: float = CLOCK_S

    def attempts(self, name: str = "") -> Sequence[Attempt]:
        return [a for a in self.recorded if a.client == name and a.ended_s <= self.now_s]


class Terminal(io.StringIO):
    """A text buffer that claims to be a terminal."""

    def isatty(self) -> bool:
        return True


def fake_clients() -> tuple[FakeClient, ...]:
    return tuple(FakeClient(name, service, ClientKind(kind)) for name, service, kind, _ in CLIENTS)


def play(events: Iterable[Event], seen: FakeClientMonitor, lang: str, until_t: float, err: io.StringIO) -> list[str]:
    """Return the timeline of a run whose clients are monitored for the first `until_t` seconds."""
    pending = list(events)
    timeline = DrillProgressPrinter(
        Console(lang, err=err), lambda: seen if seen.now_s < CLOCK_S + until_t else None, lambda: seen.now_s
    )
    while pending:
        seen.now_s += POLL_S
        while pending and pending[0].clock_s <= seen.now_s:
            timeline.print_event(pending.pop(0))
        timeline.print_client_status()
    return err.getvalue().splitlines()
