"""Builds or destroys stacks, with the sites in parallel and each site's stacks in dependency order.

A site that is found unreachable is not tried again.
"""

from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from enum import IntEnum, StrEnum
from itertools import groupby
from threading import Event

from govcloud.errors import (
    GovcloudError,
    InputInvalid,
    OutcomeUnknown,
    OutsideFailed,
    SiteUnreachable,
    convert_os_error,
)
from govcloud.text import NOTHING, Text
from stacks.engine.events import Op, RunOutcome
from stacks.rollout.plan import StackPlan, StackStatus


class JobStage(IntEnum):
    """The stages in which the stacks of one site are built or destroyed, in order."""

    REMOVED = 0
    """The stage that deletes the stacks of removed departments. It runs before the site's foundation stack changes."""
    FOUNDATION = 1
    DEPARTMENTS = 2
    DESTROY_FOUNDATION = 3
    """The last stage, which destroys the foundation stack (the site's shared resources)."""


class JobVerdict(StrEnum):
    DONE = "done"
    FAILED = "failed"
    UNKNOWN = "unknown"
    SKIPPED = "skipped"
    """The stack was not run: its site is unreachable, its foundation stack failed, or the run was interrupted."""


@dataclass(frozen=True)
class StackJob:
    plan: StackPlan
    stage: JobStage


@dataclass(frozen=True)
class JobResult:
    """The result of building or destroying one stack. If that did not succeed, `error` says why."""

    plan: StackPlan
    verdict: JobVerdict
    outcome: RunOutcome | None = None
    error: GovcloudError | None = None


StackAction = Callable[[StackPlan, Event], RunOutcome]
SiteCheck = Callable[[str], GovcloudError | None]
"""A function that checks a site after a stack has failed, and returns an error if the site is unusable."""


def _assume_reachable(_: str) -> None:
    return None


def run_jobs(
    jobs: Sequence[StackJob], action: StackAction, workers: int, stop: Event, check_site: SiteCheck = _assume_reachable
) -> list[JobResult]:
    """Build or destroy the stack of each job, and return the results in the order of the jobs.

    Each site has its own workers, so that a slow or unreachable site does not delay the others.
    """
    by_site: dict[str, list[StackJob]] = {}
    for job in jobs:
        by_site.setdefault(job.plan.site, []).append(job)
    if not by_site:
        return []
    with ThreadPoolExecutor(len(by_site), "site") as pool:
        runs = [
            pool.submit(_SiteRun(action, workers, stop, check_site).run, site_jobs) for site_jobs in by_site.values()
        ]
        results = {e.plan.stack: e for run in runs for e in run.result()}
    return [results[job.plan.stack] for job in jobs]


class _SiteRun:
    """Builds or destroys the stacks of one site, one `JobStage` after another."""

    def __init__(self, action: StackAction, workers: int, stop: Event, check_site: SiteCheck) -> None:
        self._act, self._workers, self._stop, self._check_site = action, workers, stop, check_site
        self._blocked: GovcloudError | None = None

    def run(self, jobs: Sequence[StackJob]) -> list[JobResult]:
        results: list[JobResult] = []
        for stage, group in groupby(sorted(jobs, key=lambda j: j.stage), key=lambda j: j.stage):
            if stage is JobStage.DESTROY_FOUNDATION and any(
                result.verdict is not JobVerdict.DONE for result in results
            ):
                self._blocked = self._blocked or _foundation_in_use_error()
            with ThreadPoolExecutor(self._workers, "stack") as pool:
                done = list(pool.map(self._run_job, (job.plan for job in group)))
            results += done
            if stage is JobStage.FOUNDATION:
                self._check_foundation(done)
        return [self._run_job(result.plan) if _only_deletions_failed(result) else result for result in results]

    def _check_foundation(self, done: Iterable[JobResult]) -> None:
        for result in done:
            if result.verdict is not JobVerdict.DONE and self._blocked is None and not _only_deletions_failed(result):
                self._blocked = _foundation_failed_error(result)

    def _run_job(self, plan: StackPlan) -> JobResult:
        if self._stop.is_set() or self._blocked:
            return JobResult(plan, JobVerdict.SKIPPED, error=self._blocked)
        return self._check_site_after_failure(self._attempt(plan))

    def _attempt(self, plan: StackPlan) -> JobResult:
        try:
            return result_from_outcome(plan, self._act(plan, self._stop))
        except GovcloudError as error:
            verdict = JobVerdict.UNKNOWN if isinstance(error, OutcomeUnknown) else JobVerdict.FAILED
            return JobResult(plan, verdict, error=error)
        except OSError as error:
            return JobResult(plan, JobVerdict.FAILED, error=convert_os_error(error))
        except Exception as error:  # noqa: BLE001 - a fault in one stack must not hide what the others did
            return JobResult(plan, JobVerdict.UNKNOWN, error=_internal_error(plan, error))

    def _check_site_after_failure(self, result: JobResult) -> JobResult:
        """After a failure, check that the site is still reachable. If it is not, its remaining stacks are skipped."""
        if result.verdict not in {JobVerdict.FAILED, JobVerdict.UNKNOWN} or self._blocked:
            return result
        site_error = result.error if isinstance(result.error, SiteUnreachable) else self._check_site(result.plan.site)
        if site_error is None:
            return result
        self._blocked = site_error
        return result if result.verdict is JobVerdict.UNKNOWN else replace(result, error=site_error)


def _only_deletions_failed(result: JobResult) -> bool:
    """Return whether a site's shared foundation stack failed only because old resources could not be deleted.

    Departments may still use those resources, so the departments are updated first and the foundation is then retried.
    """
    failed = result.outcome.failures if result.outcome else []
    refused = all(f.op is Op.DELETE and not f.unknown for f in failed)
    return (
        bool(failed) and refused and result.plan.kind == "foundation" and result.plan.status is not StackStatus.REMOVED
    )


def result_from_outcome(plan: StackPlan, outcome: RunOutcome) -> JobResult:
    """Return the result of a stack's job from the engine's outcome, with the first failure as its error."""
    if outcome.ok:
        return JobResult(plan, JobVerdict.DONE, outcome)
    unknown = [failed for failed in outcome.failures if failed.unknown]
    if not outcome.failures:
        return JobResult(plan, JobVerdict.SKIPPED, outcome)
    first, more = (unknown or outcome.failures)[0], len(outcome.failures) - 1
    tail = Text(f" (and {more} more)", f"（另有 {more} 项）") if more else Text("", "")
    why, fix = (first.meaning.what, first.meaning.fix) if first.meaning else (Text(first.error, first.error), NOTHING)
    what = Text(
        f"{first.op} {shorten_urn(first.urn)}: {why.en}{tail.en}",
        f"{first.op} {shorten_urn(first.urn)}：{why.zh}{tail.zh}",
    )
    if unknown:
        return JobResult(
            plan,
            JobVerdict.UNKNOWN,
            outcome,
            OutcomeUnknown(what, code="resource-outcome-unknown", where=plan.stack, fix=fix),
        )
    if isinstance(first.meaning, InputInvalid):
        invalid = InputInvalid(what, code=first.meaning.code, where=plan.stack, fix=fix)
        return JobResult(plan, JobVerdict.FAILED, outcome, invalid)
    error = OutsideFailed(what, code="resource-operation-failed", where=plan.stack, fix=fix)
    return JobResult(plan, JobVerdict.FAILED, outcome, error)


def shorten_urn(urn: str) -> str:
    """Shorten a Pulumi URN to the resource's type and name, for use in messages."""
    parts = urn.split("::")
    return f"{parts[-2].rpartition(':')[2]} {parts[-1]}" if len(parts) >= 4 else urn


def _internal_error(plan: StackPlan, error: Exception) -> GovcloudError:
    detail = f"{type(error).__name__}: {error}"
    failure = OutcomeUnknown(
        Text(f"internal error (a bug in govcloud): {detail}", f"内部错误，这是程序缺陷：{detail}"),
        code="stack-internal-error",
        where=plan.stack,
    )
    failure.__cause__ = error
    return failure


def _foundation_failed_error(result: JobResult) -> GovcloudError:
    why = result.error.what if result.error else Text("the stack was not run", "未执行")
    what = Text(
        f"skipped because the site's foundation stack failed: {why.en}", f"已跳过，该数据中心的基础堆栈失败：{why.zh}"
    )
    return OutsideFailed(what, code="foundation-stack-failed", where=result.plan.site)


def _foundation_in_use_error() -> GovcloudError:
    return OutsideFailed(
        Text("skipped because departments still depend on this stack", "已跳过，仍有部门依赖该堆栈"),
        code="foundation-still-used",
    )
