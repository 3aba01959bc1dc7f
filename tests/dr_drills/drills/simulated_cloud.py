"""A simulated three-site cloud for testing runs. It has its own clock and saves its state to disk."""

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
from dr_drills.drills.run import DrillRun
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.evidence.approvals.approval import Approval, VerifiedApproval
from dr_drills.evidence.approvals.statement import ApprovalStatement
from dr_drills.evidence.journal.clock import JournalClock
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.file import HEAD, Journal, read_events
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.failover.detection.site_loss import ObserverReport
from dr_drills.failover.executor import PlanRequest
from dr_drills.failover.observe.progress import ProgressWatch
from dr_drills.failover.step import StepResult
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.recovery.run import RecoveryRun
from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from dr_drills.workloads.measure import MeasurementInput
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.text import NOTHING, Text
from tests.topology.planning.sites import CITY, DR, SITES
from tests.topology.planning.truth import SimulatedCloud as Truth
from tests.topology.planning.walks import check_invariants, settle
from topology.planning.cluster_state import ClusterState, Tristate
from topology.planning.steps import PlanContext, PlanKind, PlanStep, RequiredApproval

SERVICE = "citizen-db"
RUN = "run-1"
TICK_S = 0.5
STATEMENT = ApprovalStatement("test", "0" * 64, "0" * 64, "second", "2026-11-22T00:00:00+00:00", "0" * 32)
SECOND_APPROVAL = VerifiedApproval(Approval(STATEMENT.text, "signature"), "SHA256:test", ("second",))
FULL_APPROVALS = RunApprovals("operator", SECOND_APPROVAL, allow_data_loss=True)


@dataclass(frozen=True)
class FakeStepResult:
    """The fields of a `StepResult` that the executor reads."""

    answer: Tristate
    seconds: float = 0.1
    detail: Text = NOTHING
    is_final: bool = False
    acted: bool = True
    facts: Mapping[str, Any] = field(default_factory=dict)


@dataclass
class SimulatedCloud:
    """A simulated cloud that plays every part of a `RunEnvironment`. It saves each change to `folder`."""

    folder: Path
    controller_site: str = "b"
    now: float = 100.0
    truth: Truth = field(default_factory=lambda: settle(Truth(), []))
    applied: frozenset[ActiveFault] = frozenset()
    client_attempts: list[Attempt] = field(default_factory=list)
    unhealthy: tuple[str, ...] = ()
    refuses_healing: bool = False
    blind: frozenset[str] = frozenset()
    seeing: frozenset[str] = frozenset()
    after_act: Callable[[], None] = lambda: None
    on_sleep: Callable[[], None] = lambda: None
    objects: None = None

    @classmethod
    def load(cls, folder: Path, seat: str = "b") -> SimulatedCloud:
        """Load the simulated cloud from its last saved state."""
        now, truth, applied = pickle.loads((folder / "world").read_bytes())
        return cls(folder, seat, now + 60.0, truth, applied)

    def save(self, truth: Truth, applied: frozenset[ActiveFault] | None = None) -> None:
        self.truth = truth
        self.applied = self.applied if applied is None else applied
        check_invariants(truth, [])
        (self.folder / "world").write_bytes(pickle.dumps((self.now, self.truth, self.applied)))

    def inject(self, fault: str, kind: str, name: str) -> None:
        self.save(self._reached(kind, name, there=False), self.applied | {ActiveFault(fault, kind, name)})
        self.after_act()

    def heal(self, fault: str, kind: str, name: str) -> None:
        if self.refuses_healing:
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

    def is_fenced(self, site: str) -> bool:
        return any(shut == site for _, shut in self.truth.fences)

    def unfence(self, site: str) -> None:
        self.save(replace(self.truth, fences=frozenset(one for one in self.truth.fences if one[1] != site)))

    def prepare(self) -> None:
        if not (self.truth.primary_of_city() or self.truth.dr_leads):
            raise NoAnswer(Text("no proxy routes to a primary", "没有代理可访问主库"))

    def observe_services(self) -> Mapping[str, ClusterState]:
        return {SERVICE: self.truth.observe(self.controller_site)}

    def run_step(self, _service: str, step: PlanStep, context: PlanContext) -> StepResult:
        after = self.truth.act(step, context, self.controller_site)
        if step.rule.consent is RequiredApproval.SECOND_PERSON and after.acknowledges(context.to):
            after = replace(after, excused=after.excused | (after.acked - set(after.log(context.to))))
        self.save(after)
        self.after_act()
        self.sleep(1.0)
        state = self.truth.observe(self.controller_site)
        return StepResult(step.rule.done(state, context, step.target), 0.1, NOTHING, state, acted=True)

    def check_requirements(self, _service: str, _steps: Iterable[PlanStep]) -> None:
        """Accept every step."""

    def watch_step(self, _service: str, _step: PlanStep) -> ProgressWatch:
        return ProgressWatch()

    def watch_services(self) -> Sequence[ProgressWatch]:
        return ()

    def estimate_data_loss(self, _services: Sequence[str], _site: str) -> None:
        """Give no estimate."""

    def read_markers(self) -> frozenset[str]:
        return frozenset()

    def delete_markers(self) -> None:
        """Do nothing: the simulated clients store no markers."""

    def measure(self, inputs: MeasurementInput) -> Mapping[str, Any]:
        return {"outages": [], "whole": None, "ledger": None, "rejoin_s": inputs.rejoin_s, "fault_s": inputs.fault_s}

    def compute_verdict(self, _events: Sequence[Event]) -> tuple[str, Sequence[Mapping[str, str]]]:
        return "pass", ()

    def monotonic(self) -> float:
        return self.now

    def list_findings(self) -> Sequence[str]:
        state = self.truth.observe(self.controller_site)
        dark = [site for site in SITES if state.sites[site].reached is not Tristate.YES or self.truth.cut & {site}]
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
            self.client_attempts.append(
                Attempt("writer", f"m{len(self.client_attempts)}", self.now - 0.1, self.now, outcome, served)
            )
        if self.truth.minds != before:
            self.save(self.truth)
        self.on_sleep()

    def rates(self) -> Mapping[str, Any]:
        return {"writer": None}

    def attempts(self, name: str) -> Sequence[Attempt]:
        assert name == "writer"
        return self.client_attempts

    @contextmanager
    def run_clients(self, _record: Path) -> Iterator[SimulatedCloud]:
        yield self

    @contextmanager
    def observe_sites(self, _sites: Sequence[str]) -> Iterator[SimulatedCloud]:
        yield self

    def get_reports(self, site: str) -> Sequence[ObserverReport]:
        """Return the observers' reports. Observers in `blind` never reach the site; those in `seeing` always do."""
        there = ("operator", *(other for other in SITES if other != site and other not in self.truth.cut))
        return [self._word(host, site) for host in there]

    def _word(self, host: str, site: str) -> ObserverReport:
        sees = host in self.seeing or (host not in self.blind and site not in self.truth.cut)
        return ObserverReport(
            "test", host, Tristate.YES if sees else Tristate.NO, 0 if sees else 3, 0.0 if sees else 1.1
        )

    def build_environment(self, listener: RunListener | None = None) -> RunEnvironment:
        """Return an environment in which this object plays every part."""
        return RunEnvironment(self, self, self, self, self, listener or RunListener(), self)

    def clock(self) -> JournalClock:
        return JournalClock(lambda: self.now)

    def begin(self, resolved: ResolvedScenario) -> Journal:
        self.save(self.truth)
        return Journal.begin(self.folder / RUN, RUN, {"script": resolved.document()}, self.clock())

    def resume(self) -> Journal:
        return Journal.resume(self.folder / RUN, {}, self.clock())

    def run_drill(
        self,
        resolved: ResolvedScenario,
        journal: Journal,
        on_event: Callable[[Event], None] = lambda _: None,
        approvals: RunApprovals = FULL_APPROVALS,
    ) -> str:
        return execute(resolved, self.build_environment(RunListener(on_event)), journal, approvals)


def execute(resolved: ResolvedScenario, environment: RunEnvironment, journal: Journal, approvals: RunApprovals) -> str:
    return (RecoveryRun if resolved.scenario.is_recovery else DrillRun)(resolved, environment, journal, approvals).run()


def build_scenario(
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
BY_LEASE = build_scenario(
    "site-network-loss-lease",
    ("a",),
    [PlanRequest(PlanKind.FAILOVER_BY_LEASE, A_LOST)],
    [PlanRequest(PlanKind.REPROTECT, A_LOST)],
)
FAST = build_scenario(
    "site-network-loss-fast",
    ("a",),
    [PlanRequest(PlanKind.FAILOVER, A_LOST)],
    [PlanRequest(PlanKind.REPROTECT, A_LOST)],
)
CITY_LOST = build_scenario(
    "both-active-lost",
    CITY,
    [PlanRequest(PlanKind.CITY_FAILOVER, PlanContext(CITY, DR))],
    [PlanRequest(PlanKind.FAILBACK, PlanContext(CITY, "a"))],
)
ALONE = PlanContext(("a", DR), "b")
SURVIVOR = build_scenario(
    "survivor-alone", ("a", DR), [PlanRequest(PlanKind.TAKEOVER, ALONE)], [PlanRequest(PlanKind.TAKE_BACK, ALONE)]
)
THERE_AND_BACK = build_scenario(
    "switchover-and-back",
    (),
    [PlanRequest(PlanKind.SWITCHOVER, PlanContext((), "b"))],
    [PlanRequest(PlanKind.SWITCHOVER, PlanContext((), "a"))],
)


def get_controller_site(resolved: ResolvedScenario) -> str:
    return DR if resolved.scenario.scenario in {"both-active-lost", "failback"} else "b"


def build_cloud(folder: Path, resolved: ResolvedScenario) -> SimulatedCloud:
    return SimulatedCloud(folder, get_controller_site(resolved))


def load_cloud(folder: Path, resolved: ResolvedScenario) -> SimulatedCloud:
    return SimulatedCloud.load(folder, get_controller_site(resolved))


def snapshot_run(folder: Path, resolved: ResolvedScenario, moment: str, truth: Truth | None = None) -> list[Path]:
    """Run once, and return a copy of the files after each event or action, as a killed run would leave them.

    `truth` is the initial state if it is not the healthy one.
    """
    whole = folder / "whole"
    whole.mkdir()
    left: list[Path] = []

    def copy(number: int) -> None:
        left.append(folder / str(number))
        shutil.copytree(whole, left[-1])

    cloud = build_cloud(whole, resolved)
    cloud.truth = truth or cloud.truth
    run_with_hook(cloud, resolved, moment, copy)
    return left


def run_with_hook(cloud: SimulatedCloud, resolved: ResolvedScenario, moment: str, act: Callable[[int], None]) -> None:
    number = count(1)

    def happened(*_: object) -> None:
        act(next(number))

    if moment == "act":
        cloud.after_act = happened
    with cloud.begin(resolved) as journal:
        cloud.run_drill(resolved, journal, happened if moment == "event" else lambda _: None)


def kinds(folder: Path) -> list[str]:
    return [f"{event.kind} {event.data.get('phase', '')}".strip() for event in read_events(folder / RUN)]


def truncate_journal(run: Path, faults: int) -> None:
    """Truncate a run's journal after its first faults and remove its head, like a replica that fell behind."""
    lines = (run / JOURNAL).read_bytes().splitlines(keepends=True)
    meant = [at for at, line in enumerate(lines) if b'"fault-intent"' in line]
    (run / JOURNAL).write_bytes(b"".join(lines[: meant[faults] if faults < len(meant) else meant[-1] + 1]))
    (run / HEAD).unlink()
