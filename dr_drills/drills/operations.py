"""What a rehearsal works with; each part is given to it, so that tests can give others."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from dr_drills.drills.scenarios.faults import FaultInjector
from dr_drills.evidence.journal.event import Event
from dr_drills.failover.detection.site_loss import ObserverReport
from dr_drills.failover.observe.progress import ProgressWatch
from dr_drills.workloads.objects import ObjectWorkload
from govcloud.text import Text
from topology.planning.cluster_state import ClusterState, Tristate
from topology.planning.steps import PlanContext, PlanStep


class Tried(Protocol):
    """One attempt of an outside client; times are seconds of the controller's monotonic clock."""

    @property
    def began_s(self) -> float: ...
    @property
    def ended_s(self) -> float: ...
    @property
    def outcome(self) -> str: ...


class Watching(Protocol):
    """The outside clients at work; each has a name."""

    def rates(self) -> Mapping[str, Any]:
        """Return how each client does now, by its name."""

    def attempts(self, name: str) -> Sequence[Tried]:
        """Return the attempts of one client so far, in the order in which they ended."""


class Result(Protocol):
    """How a step ended; `answer` is yes only when the world shows it."""

    @property
    def answer(self) -> Tristate: ...
    @property
    def seconds(self) -> float: ...
    @property
    def detail(self) -> Text: ...
    @property
    def is_final(self) -> bool: ...
    @property
    def facts(self) -> Mapping[str, Any]: ...


class Sighting(Protocol):
    """Observers at several places who look at sites all the time."""

    def heard(self, site: str) -> Sequence[ObserverReport]:
        """Return what each of them says of a site now."""


class OutOfBand(Protocol):
    """A way to a site's databases and its fence that does not need its lines; idempotent, raises when it cannot."""

    def stop_databases(self, site: str) -> None:
        """Stop the databases of the site for good: they do not start by themselves when it comes back."""

    def is_shut_out(self, site: str) -> bool:
        """Tell whether any border that is there refuses the site."""

    def let_in(self, site: str) -> None:
        """Take down the fence around a site at every border that is there."""


@dataclass(frozen=True)
class Counted:
    """`before` are the markers in the database before the lost site came back, None when they could not be read.

    `begun_s` is when the drill began to act, `fault_s` when it did what may interrupt.
    """

    record: Path
    begun_s: float | None
    fault_s: float | None
    hold_s: float
    before: frozenset[str] | None
    before_s: float
    after: frozenset[str] | None
    rejoin_s: float | None


@dataclass(frozen=True)
class Operations:
    """`unwell` says what is not known to be well, `act` carries one step out for a service and proves it.

    `prepare` makes room for the clients' markers and `forget` takes all of them away.
    `sight` lets observers look at sites for the length of the block.
    `objects` writes and counts objects; None for a cloud without an object store.
    `watch_step` watches the progress that a step of a service waits for, `watch_rejoin` that of all databases.
    `judge` returns the verdict and its reasons from the events; `tell` hears every event as it is written.
    """

    injector: FaultInjector
    out_of_band: OutOfBand
    observe: Callable[[], Mapping[str, ClusterState]]
    act: Callable[[str, PlanStep, PlanContext], Result]
    unwell: Callable[[], Sequence[str]]
    watch: Callable[[Path], AbstractContextManager[Watching]]
    sight: Callable[[Sequence[str]], AbstractContextManager[Sighting]]
    prepare: Callable[[], None]
    present: Callable[[], frozenset[str]]
    forget: Callable[[], None]
    measure: Callable[[Counted], Mapping[str, Any]]
    judge: Callable[[Sequence[Event]], tuple[str, Sequence[Mapping[str, str]]]]
    tell: Callable[[Event], None] = lambda _: None
    note: Callable[[Text], None] = lambda _: None
    seconds: Callable[[], float] = time.monotonic
    sleep: Callable[[float], None] = time.sleep
    objects: ObjectWorkload | None = None
    watch_step: Callable[[str, PlanStep], ProgressWatch] = lambda _service, _step: ProgressWatch()
    watch_rejoin: Callable[[], Sequence[ProgressWatch]] = tuple
