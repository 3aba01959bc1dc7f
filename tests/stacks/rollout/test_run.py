"""Tests of running stack jobs per site."""

import threading
import time
from collections.abc import Callable
from threading import Event, Lock

import pytest

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, OutsideFailed, SiteUnreachable
from govcloud.text import Text
from stacks.engine.events import Op, ResourceFailure, RunOutcome
from stacks.rollout.plan import StackPlan, StackStatus
from stacks.rollout.run import JobResult, JobStage, JobVerdict, StackJob, result_from_outcome, run_jobs

Behave = Callable[[StackPlan], RunOutcome]


def job(site: str, name: str, stage: JobStage = JobStage.DEPARTMENTS) -> StackJob:
    return StackJob(StackPlan(f"c.{site}.{name}", site, "department", StackStatus.NEW), stage)


def verdicts(ended: list[JobResult]) -> dict[str, JobVerdict]:
    return {end.plan.stack: end.verdict for end in ended}


def run(jobs: list[StackJob], behave: Behave, workers: int = 2, dead: tuple[str, ...] = ()) -> list[JobResult]:
    def check_site(site: str) -> GovcloudError | None:
        return SiteUnreachable(Text("dark", "暗"), where=site) if site in dead else None

    return run_jobs(jobs, lambda plan, _: behave(plan), workers, Event(), check_site)


def failing(plan: StackPlan, *, unknown: bool = False) -> RunOutcome:
    return RunOutcome(failures=[ResourceFailure("a::b::x:y:Type::name", Op.CREATE, "no", unknown)])


def test_stages_run_in_order() -> None:
    """Removed stacks run first, then the foundation, then departments."""
    order: list[str] = []

    def apply(plan: StackPlan) -> RunOutcome:
        order.append(plan.stack)
        return RunOutcome()

    run([job("e", "dept"), job("e", "base", JobStage.FOUNDATION), job("e", "old", JobStage.REMOVED)], apply)
    assert order == ["c.e.old", "c.e.base", "c.e.dept"]


def test_worker_limit_applies_per_site() -> None:
    """Each site runs as many stacks at once as there are workers."""
    lock, now, most = Lock(), {"e": 0, "w": 0}, {"e": 0, "w": 0}

    def apply(plan: StackPlan) -> RunOutcome:
        with lock:
            now[plan.site] += 1
            most[plan.site] = max(most[plan.site], now[plan.site])
        time.sleep(0.02)
        with lock:
            now[plan.site] -= 1
        return RunOutcome()

    run([job(site, str(number)) for site in ("e", "w") for number in range(6)], apply)
    assert most == {"e": 2, "w": 2}


def test_slow_site_does_not_block_the_other() -> None:
    """One site finishes while the other is still waiting."""
    done = threading.Event()

    def apply(plan: StackPlan) -> RunOutcome:
        if plan.site == "e":
            assert done.wait(10)
        else:
            done.set()
        return RunOutcome()

    assert set(verdicts(run([job("e", "a"), job("w", "b")], apply)).values()) == {JobVerdict.DONE}


def test_remaining_stacks_of_an_unreachable_site_are_skipped() -> None:
    """After one failure and one check, the rest get the same error."""
    tried: list[str] = []

    def apply(plan: StackPlan) -> RunOutcome:
        tried.append(plan.stack)
        return failing(plan)

    ended = run([job("e", str(number)) for number in range(5)], apply, workers=1, dead=("e",))
    assert tried == ["c.e.0"]
    assert {type(end.error) for end in ended} == {SiteUnreachable}


def test_failure_at_a_reachable_site_does_not_stop_the_run() -> None:
    """The other departments are still built."""

    def apply(plan: StackPlan) -> RunOutcome:
        return failing(plan) if plan.stack == "c.e.0" else RunOutcome()

    ended = run([job("e", str(number)) for number in range(3)], apply, workers=1)
    assert list(verdicts(ended).values()) == [JobVerdict.FAILED, JobVerdict.DONE, JobVerdict.DONE]
    assert ended[0].error
    assert ended[0].error.what.en == "create Type name: no"


def test_lost_response_is_unknown_even_at_an_unreachable_site() -> None:
    """A request in flight when the site failed has an unknown outcome."""
    ended = run([job("e", "a")], lambda plan: failing(plan, unknown=True), dead=("e",))
    assert ended[0].verdict is JobVerdict.UNKNOWN
    assert ended[0].error
    assert ended[0].error.exit_code == 6


@pytest.mark.parametrize(
    ("error", "verdict", "code"),
    [
        (GateRefused(Text("no", "否")), JobVerdict.FAILED, 4),
        (OSError(28, "No space left", "/x"), JobVerdict.FAILED, 5),
        (ZeroDivisionError("odd"), JobVerdict.UNKNOWN, 6),
    ],
)
def test_exception_in_one_stack_does_not_affect_the_others(error: Exception, verdict: JobVerdict, code: int) -> None:
    """The exception becomes that stack's result."""

    def apply(plan: StackPlan) -> RunOutcome:
        if plan.stack == "c.e.0":
            raise error
        return RunOutcome()

    ended = run([job("e", "0"), job("e", "1")], apply, workers=1)
    assert [end.verdict for end in ended] == [verdict, JobVerdict.DONE]
    assert ended[0].error
    assert ended[0].error.exit_code == code


def test_foundation_is_kept_if_a_department_was_not_destroyed() -> None:
    """The foundation is skipped while a department depends on it."""
    jobs = [job("e", "dept", JobStage.REMOVED), job("e", "base", JobStage.DESTROY_FOUNDATION)]

    def apply(plan: StackPlan) -> RunOutcome:
        return failing(plan) if plan.stack == "c.e.dept" else RunOutcome()

    ended = run(jobs, apply)
    assert verdicts(ended) == {"c.e.dept": JobVerdict.FAILED, "c.e.base": JobVerdict.SKIPPED}
    assert isinstance(ended[1].error, OutsideFailed)


def test_foundation_retries_failed_deletes_after_departments() -> None:
    """An old network can be deleted only after the departments have left it."""
    order: list[str] = []
    base = StackJob(StackPlan("c.e.foundation", "e", "foundation", StackStatus.CHANGED), JobStage.FOUNDATION)

    def apply(plan: StackPlan) -> RunOutcome:
        order.append(plan.stack)
        if plan.kind == "foundation" and len(order) == 1:
            return RunOutcome(failures=[ResourceFailure("a::b::x:y:Network::old", Op.DELETE, "HTTP 409: in use")])
        return RunOutcome()

    ended = run([base, job("e", "dept")], apply)
    assert order == ["c.e.foundation", "c.e.dept", "c.e.foundation"]
    assert set(verdicts(ended).values()) == {JobVerdict.DONE}


@pytest.mark.parametrize(
    ("meaning", "unknown", "code"), [(OutsideFailed, False, 5), (InputInvalid, False, 3), (OutsideFailed, True, 6)]
)
def test_explained_failure_is_reported_in_both_languages_with_its_fix(
    meaning: type[GovcloudError], code: int, *, unknown: bool
) -> None:
    """The explanation replaces the API's text and sets the exit code."""
    why = meaning(Text("the quota is used up", "配额已用尽"), where="e", fix=Text("raise it", "请提高"))
    failed = ResourceFailure("a::b::x:y:Network::n", Op.CREATE, "HTTP 409", unknown, why)
    error = result_from_outcome(job("e", "dept").plan, RunOutcome(failures=[failed])).error
    assert error is not None
    assert error.exit_code == code
    assert error.say("en") == "c.e.dept: create Network n: the quota is used up\n  -> raise it"
    assert error.say("zh") == "c.e.dept: create Network n：配额已用尽\n  -> 请提高"
