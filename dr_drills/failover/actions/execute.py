"""Runs one plan step: checks its guard, performs its action, and polls until it completes or stops making progress."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from dr_drills.failover.actions.diverged import describe_saved
from dr_drills.failover.actions.refused import NeedsOperator, Refused
from dr_drills.failover.actions.safety import Violation, violations
from dr_drills.failover.actions.table import ROWS, Watched
from dr_drills.failover.actions.tools import Tools
from dr_drills.failover.observe.progress import ProgressWatch, join_texts, watch_servers
from govcloud.errors import GovcloudError, OutcomeUnknown
from govcloud.parallel import BackgroundCalls, describe_unexpected
from govcloud.text import Text
from topology.planning.conditions import unmet
from topology.planning.steps import Action, Case, Step
from topology.planning.world import Seen, World

PAUSE = 0.2
PATIENCE = 15.0
"""How long to wait for a step's guard: an etcd election takes up to 3 s, and demoting a primary takes longer."""
CONCLUSIVE_S = 60.0
"""A step that made no progress for this long is not repeated."""
PAUSED_S = 20.0
"""The longest wait without progress while a watched standby's replay is paused."""
WELL_DONE = Text("done", "已完成")
DONE_BEFORE = Text("already done", "此前已完成")


@dataclass(frozen=True)
class StepResult:
    """The outcome of one plan step.

    `answer` is NO if the step was refused or violated an invariant, and UNKNOWN if it timed out. `world` is the last
    observed cluster state. `acted` says whether the action was attempted. `is_final` means that retrying the failed
    step cannot help. `facts` are recorded in the journal with the outcome.
    """

    answer: Seen
    seconds: float
    detail: Text
    world: World
    acted: bool
    is_final: bool = False
    facts: Mapping[str, Any] = field(default_factory=dict)


Observe = Callable[[], World]


@dataclass
class _Run:
    step: Step
    case: Case
    tools: Tools
    observe: Observe
    began: float
    progress: ProgressWatch
    advanced_s: float = 0.0

    @property
    def idle_s(self) -> float:
        """The seconds since the step began or last made progress."""
        if self.progress.has_advanced():
            self.advanced_s = time.monotonic()
        return time.monotonic() - max(self.began, self.advanced_s)

    @property
    def left(self) -> float:
        limit = self.step.rule.timeout_s
        # Shorten the wait only while clients are served: during an outage, giving up early would not end it sooner.
        is_blocked = self.step.rule.serves and self.progress.is_paused
        return (min(limit, PAUSED_S) if is_blocked else limit) - self.idle_s

    def result(self, answer: Seen, detail: Text, world: World, *, acted: bool) -> StepResult:
        return StepResult(answer, time.monotonic() - self.began, detail, world, acted)

    def done(self, world: World) -> bool:
        return self.step.rule.done(world, self.case, self.step.target) is Seen.YES

    def guard(self, world: World) -> Seen:
        return self.step.rule.guard(world, self.case, self.step.target)


def watch_progress(tools: Tools, step: Step) -> ProgressWatch:
    """Return a progress watch on the servers that a step or its guard waits for."""
    database = tools.database
    watched = {
        Watched.NONE: (),
        Watched.TARGET: database.at(step.target),
        Watched.CITY: database.city.places,
        Watched.ALL: database.places,
    }[ROWS[step.rule.action].watched]
    if not watched:
        return ProgressWatch()
    return watch_servers(tools.keys, tools.hosts, database.places, watched, tools.show)


def run_step(step: Step, case: Case, tools: Tools, observe: Observe, world: World | None = None) -> StepResult:
    """Run a step and wait for as long as it makes progress. `state` is a fresh observation, if the caller has one.

    A completed step is not repeated. Nothing is changed if the guard stays unmet for GUARD_WAIT_S, or if the step would
    violate a safety invariant.
    """
    run = _Run(step, case, tools, observe, time.monotonic(), watch_progress(tools, step))
    world = _admitted(run, world or observe())
    if run.done(world):
        return run.result(Seen.YES, DONE_BEFORE, world, acted=False)
    if run.guard(world) is not Seen.YES:
        why = unmet(step, world, case)
        what = Text(f"precondition not met: {why.en}", f"前提条件不满足：{why.zh}")
        return run.result(Seen.NO, what, world, acted=False)
    if broken := violations(world, case, step, before=True):
        return run.result(Seen.NO, _told(broken), world, acted=False)
    return _act(run, world)


def _admitted(run: _Run, world: World) -> World:
    """Poll until the step is complete, its guard is met, or the wait times out; return the last observed state."""
    patience = min(PATIENCE, run.step.rule.timeout_s / 2)
    while not run.done(world) and run.guard(world) is not Seen.YES:
        if run.idle_s > patience:
            break
        time.sleep(PAUSE)
        world = run.observe()
    return world


def _act(run: _Run, world: World) -> StepResult:
    row = ROWS[run.step.rule.action]
    detail, tried = Text("", ""), False
    while run.left > 0:
        if row.again or not tried:
            tried = True
            told = _once(run, world)
            if isinstance(told, Refused):
                refused = run.result(Seen.NO, told.what, run.observe(), acted=row.again)
                return replace(refused, is_final=isinstance(told, NeedsOperator))
            detail = told.what if told else detail
        world = run.observe()
        if broken := violations(world, run.case, run.step, before=False):
            return run.result(Seen.NO, _told(broken), world, acted=True)
        if run.done(world):
            return _report_done(run, world)
        time.sleep(PAUSE)
    return _report_stall(run, world, detail)


def _report_done(run: _Run, world: World) -> StepResult:
    result = run.result(Seen.YES, WELL_DONE, world, acted=True)
    if run.step.rule.action is not Action.SAVE_DIVERGED:
        return result
    copies = list(run.tools.proven.saved or ())
    return replace(result, detail=describe_saved(copies), facts={"saved": copies})


def _report_stall(run: _Run, world: World, detail: Text) -> StepResult:
    idle_s, is_preparation = run.idle_s, run.step.rule.action is Action.PREPARE_MOVE
    texts = [Text(f"no progress for {idle_s:.0f} s", f"{idle_s:.0f} 秒内没有进展")]
    if is_preparation:  # The action's error already names the standby.
        texts += [detail, Text("the primary was not stopped", "主库未被停止")]
    else:
        texts += [detail, run.progress.describe_stall()]
    result = run.result(Seen.UNKNOWN, join_texts([text for text in texts if text.en]), world, acted=True)
    is_futile = is_preparation or (run.progress.is_paused and run.step.rule.serves)
    return replace(result, is_final=is_futile or idle_s >= CONCLUSIVE_S)


def _once(run: _Run, world: World) -> GovcloudError | None:
    """Perform the action once and wait while the step makes progress; return its error, if any."""
    act = partial(ROWS[run.step.rule.action].act, run.tools, world, run.case, run.step)
    calls = BackgroundCalls({"action": act})
    while (finished := calls.take_next(max(PAUSE, 0.1))) is None:
        if run.left <= 0:
            return None
    _, error = finished
    if error is None or isinstance(error, GovcloudError):
        return error
    return OutcomeUnknown(describe_unexpected(error), code="step-outcome-unknown")


def _told(broken: tuple[Violation, ...]) -> Text:
    rows = [(v.invariant.id, v.invariant.reason, v.answer) for v in broken]
    return Text(
        "; ".join(f"{id_} {reason.en} ({answer})" for id_, reason, answer in rows),
        "；".join(f"{id_} {reason.zh}({answer})" for id_, reason, answer in rows),
    )
