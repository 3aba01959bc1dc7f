"""A simulated three-site cloud for testing runs. It has its own clock and saves its state to disk."""

from __future__ import annotations

import pickle
import shutil
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from itertools import count
from pathlib import Path
from typing import Any

from dr_drills.drills.environment import RunEnvironment, RunListener
from dr_drills.drills.resolution import PlannedFault, ResolvedScenario, TargetSelection
from dr_drills.drills.run import RunController
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.drills.scenarios.faults import ActiveFault
from dr_drills.evidence.approvals.approval import Approval, VerifiedApproval
from dr_drills.evidence.approvals.statement import ApprovalStatement
from dr_drills.evidence.journal.clock import JournalClock
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.file import Journal
from dr_drills.failover.detection.site_loss import ObserverReport
from dr_drills.failover.executor import PlanRequest
from dr_drills.failover.observe.progress import ProgressWatch
from dr_drills.failover.step import StepResult
from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from dr_drills.workloads.measure import Counted
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import NOTHING, Text
from tests.topology.planning.sites import CITY, DR, SITES
from tests.topology.planning.truth import Truth
from tests.topology.planning.walks import guard_invariants, settle
from topology.planning.cluster_state import ClusterState, Tristate
from topology.planning.steps import PlanContext, PlanKind, PlanStep, RequiredApproval

SERVICE = "citizen-db"
RUN = "run-1"
TICK_S = 0.5
SAID = ApprovalStatement("test", "0" * 64, "0" * 64, "second", "2026-11-22T00:00:00+00:00", "0" * 32)
SECOND = VerifiedApproval(Approval(SAID.text, "signature"), "SHA256:test", ("second",))
TOGETHER = RunApprovals("operator", SECOND, allow_data_loss=True)


@dataclass(frozen=True)
class Done:
    """The fields of a `StepResult` that the executor reads."""

    answer: Tristate
    seconds: float = 0.1
    detail: Text = NOTHING
    is_final: bool = False
    facts: Mapping[str, Any] = field(default_factory=dict)


@dataclass
class Stand:
    """A simulated cloud that plays every part of a `RunEnvironment`. It saves each change to `folder`."""

    folder: Path
    seat: str = "b"
    now: float = 100.0
    truth: Truth = field(default_factory=lambda: settle(Truth(), []))
    applied: frozenset[ActiveFault] = frozenset()
    tried: list[Attempt] = field(default_factory=list)
    unhealthy: tuple[str, ...] = ()
    stubborn: bool = False
    blind: frozenset[str] = frozenset()
    seeing: frozenset[str] = frozenset()
    after_act: Callable[[], None] = lambda: None
    on_sleep: Callable[[], None] = lambda: None
    objects: None = None

    @classmethod
    def again(cls, folder: Path, seat: str = "b") -> Stand:
        """Load the simulated cloud from its last saved state."""
        now, truth, applied = pickle.loads((folder / "world").read_bytes())
        return cls(folder, seat, now + 60.0, truth, applied)

    def save(self, truth: Truth, applied: frozenset[ActiveFault] | None = None) -> None:
        self.truth = truth
        self.applied = self.applied if applied is None else applied
        guard_invariants(truth, [])
        (self.folder / "world").write_bytes(pickle.dumps((self.now, self.truth, self.applied)))

    def inject(self, fault: str, kind: str, name: str) -> None:
        self.save(self._reached(kind, name, there=False), self.applied | {ActiveFault(fault, kind, name)})
        self.after_act()

    def heal(self, fault: str, kind: str, name: str) -> None:
        if self.stubborn:
            raise OutsideFailed(Text("it does not want to", "无法撤除"))
        self.save(self._reached(kind, name, there=True), self.applied - {ActiveFault(fault, kind, name)})
        self.after_act()

    def in_force(self) -> set[ActiveFault]:
        return set(self.applied)

    def _reached(self, kind: str, name: str, *, there: bool) -> Truth:
        assert kind == "site"
        if there:  # A plan may have powered the site off meanwhile.
            return replace(self.truth, cut=self.truth.cut - {name}, up=self.truth.up | {name})
        return replace(self.truth, cut=self.truth.cut | {name})

    def stop_databases(self, site: str) -> None:
        self.save(replace(self.truth, stopped=self.truth.stopped | {site}, minds=self.truth.minds - {site}))

    def is_shut_out(self, site: str) -> bool:
        return any(shut == site for _, shut in self.truth.fences)

    def let_in(self, site: str) -> None:
        self.save(replace(self.truth, fences=frozenset(one for one in self.truth.fences if one[1] != site)))

    def prepare(self) -> None:
        if not (self.truth.primary_of_city() or self.truth.dr_leads):
            raise NoAnswer(Text("no way leads to a primary", "没有通往主库的途径"))

    def observe_services(self) -> Mapping[str, ClusterState]:
        return {SERVICE: self.truth.observe(self.seat)}

    def run_step(self, _service: str, step: PlanStep, case: PlanContext) -> StepResult:
        after = self.truth.act(step, case, self.seat)
        if step.rule.consent is RequiredApproval.SECOND_PERSON and after.acknowledges(case.to):
            after = replace(after, excused=after.excused | (after.acked - set(after.log(case.to))))
        self.save(after)
        self.after_act()
        self.sleep(1.0)
        state = self.truth.observe(self.seat)
        return StepResult(step.rule.done(state, case, step.target), 0.1, NOTHING, state, acted=True)

    def check_requirements(self, _service: str, _steps: Iterable[PlanStep]) -> None:
        """Accept every step."""

    def watch_step(self, _service: str, _step: PlanStep) -> ProgressWatch:
        return ProgressWatch()

    def watch_services(self) -> Sequence[ProgressWatch]:
        return ()

    def read_markers(self) -> frozenset[str]:
        return frozenset()

    def delete_markers(self) -> None:
        """Do nothing: the simulated clients store no markers."""

    def measure(self, inputs: Counted) -> Mapping[str, Any]:
        return {"outages": [], "whole": None, "ledger": None, "rejoin_s": inputs.rejoin_s, "fault_s": inputs.fault_s}

    def compute_verdict(self, _events: Sequence[Event]) -> tuple[str, Sequence[Mapping[str, str]]]:
        return "pass", ()

    def monotonic(self) -> float:
        return self.now

    def list_findings(self) -> Sequence[str]:
        world = self.truth.observe(self.seat)
        dark = [site for site in SITES if world.sites[site].reached is not Tristate.YES or self.truth.cut & {site}]
        return (
            *self.unhealthy,
            *dark,
            *([] if self.truth.primary_of_city() or self.truth.dr_leads else ["no primary"]),
        )

    def sleep(self, seconds: float) -> None:
        """Advance the clock while the cluster reacts and the clients keep making attempts."""
        end, before = self.now + seconds, self.truth.minds
        while self.now < end:
            self.now += min(TICK_S, end - self.now)
            self.truth = settle(self.truth, [])
            served = next((site for site in SITES if site not in self.truth.cut and self.truth.acknowledges(site)), "")
            if served:
                self.truth = self.truth.write(served)
            outcome = AttemptOutcome.ACKNOWLEDGED if served else AttemptOutcome.REFUSED
            self.tried.append(Attempt("writer", f"m{len(self.tried)}", self.now - 0.1, self.now, outcome, served))
        if self.truth.minds != before:
            self.save(self.truth)
        self.on_sleep()

    def rates(self) -> Mapping[str, Any]:
        return {"writer": None}

    def attempts(self, name: str) -> Sequence[Attempt]:
        assert name == "writer"
        return self.tried

    @contextmanager
    def run_clients(self, _record: Path) -> Iterator[Stand]:
        yield self

    @contextmanager
    def observe_sites(self, _sites: Sequence[str]) -> Iterator[Stand]:
        yield self

    def heard(self, site: str) -> Sequence[ObserverReport]:
        """Return the observers' reports. Observers in `blind` never reach the site; those in `seeing` always do."""
        there = ("operator", *(other for other in SITES if other != site and other not in self.truth.cut))
        return [self._word(place, site) for place in there]

    def _word(self, place: str, site: str) -> ObserverReport:
        sees = place in self.seeing or (place not in self.blind and site not in self.truth.cut)
        return ObserverReport(
            "test", place, Tristate.YES if sees else Tristate.NO, 0 if sees else 3, 0.0 if sees else 1.1
        )

    def build_environment(self, listener: RunListener | None = None) -> RunEnvironment:
        """Return an environment in which this object plays every part."""
        return RunEnvironment(self, self, self, self, self, listener or RunListener(), self)

    def clock(self) -> JournalClock:
        return JournalClock(lambda: self.now)

    def begin(self, script: ResolvedScenario) -> Journal:
        self.save(self.truth)
        return Journal.begin(self.folder / RUN, RUN, {"script": script.document()}, self.clock())

    def resume(self) -> Journal:
        return Journal.resume(self.folder / RUN, {}, self.clock())

    def rehearse(
        self,
        script: ResolvedScenario,
        journal: Journal,
        tell: Callable[[Event], None] = lambda _: None,
        consents: RunApprovals = TOGETHER,
    ) -> str:
        return RunController(script, self.build_environment(RunListener(tell)), journal, consents).run()


def script(
    name: str, cut: Sequence[str], courses: Sequence[PlanRequest], afterwards: Sequence[PlanRequest] = ()
) -> ResolvedScenario:
    """Return a resolved scenario that cuts off the given simulated sites."""
    faults = tuple(PlannedFault("cut", "site", site, 0.0, None) for site in cut)
    return ResolvedScenario(
        load_named_scenario(name),
        "full",
        TargetSelection(),
        (SERVICE,),
        faults,
        tuple(courses),
        tuple(afterwards),
        60.0,
        0.0,
    )


A_LOST = PlanContext(("a",), "b")
BY_LEASE = script(
    "site-network-loss",
    ("a",),
    [PlanRequest(PlanKind.FAILOVER_BY_LEASE, A_LOST)],
    [PlanRequest(PlanKind.REPROTECT, A_LOST)],
)
FAST = script(
    "site-network-loss-fast",
    ("a",),
    [PlanRequest(PlanKind.FAILOVER, A_LOST)],
    [PlanRequest(PlanKind.REPROTECT, A_LOST)],
)
CITY_LOST = script(
    "both-active-lost",
    CITY,
    [PlanRequest(PlanKind.CITY_FAILOVER, PlanContext(CITY, DR))],
    [PlanRequest(PlanKind.FAILBACK, PlanContext(CITY, "a"))],
)
ALONE = PlanContext(("a", DR), "b")
SURVIVOR = script(
    "survivor-alone", ("a", DR), [PlanRequest(PlanKind.TAKEOVER, ALONE)], [PlanRequest(PlanKind.TAKE_BACK, ALONE)]
)
THERE_AND_BACK = script(
    "switchover-and-back",
    (),
    [PlanRequest(PlanKind.SWITCHOVER, PlanContext((), "b"))],
    [PlanRequest(PlanKind.SWITCHOVER, PlanContext((), "a"))],
)
SEATS = {"both-active-lost": DR, "failback": DR}


def stand(folder: Path, script: ResolvedScenario) -> Stand:
    return Stand(folder, SEATS.get(script.scenario.scenario, "b"))


def copied(folder: Path, script: ResolvedScenario, moment: str, truth: Truth | None = None) -> list[Path]:
    """Run once, and return a copy of the files after each event or action, as a killed run would leave them.

    `truth` is the initial state if it is not the healthy one.
    """
    whole = folder / "whole"
    whole.mkdir()
    left: list[Path] = []

    def copy(number: int) -> None:
        left.append(folder / str(number))
        shutil.copytree(whole, left[-1])

    cloud = stand(whole, script)
    cloud.truth = truth or cloud.truth
    run_with(cloud, script, moment, copy)
    return left


def run_with(cloud: Stand, script: ResolvedScenario, moment: str, act: Callable[[int], None]) -> None:
    number = count(1)

    def happened(*_: object) -> None:
        act(next(number))

    if moment == "act":
        cloud.after_act = happened
    with cloud.begin(script) as journal:
        cloud.rehearse(script, journal, happened if moment == "event" else lambda _: None)
