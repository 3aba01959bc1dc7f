"""The report of a deploy or destroy: results per stack, totals per site, and the exit code."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from govcloud.errors import GovcloudError, Interrupted
from govcloud.text import Text
from stacks.engine.events import Op
from stacks.messages import deduplicate_errors
from stacks.rollout.plan import change_document, is_cloud_resource
from stacks.rollout.run import JobResult, JobVerdict


@dataclass(frozen=True)
class SiteTotals:
    """The numbers of stacks, resource operations and API requests of a deploy or destroy at one site.

    `unchanged` counts the stacks that did not need to run. `requests` includes those made while planning.
    """

    site: str
    done: int
    unchanged: int
    failed: int
    skipped: int
    ops: Counter[Op]
    requests: int


@dataclass(frozen=True)
class RunReport:
    """The result of a deploy or destroy.

    `ended` holds the results of the scheduled stacks, and `unchanged` the other stacks as (site, stack). `waiting`
    names the servers that the rolling restart did not reach; they are unchanged.
    """

    cloud: str
    command: str
    sites: tuple[str, ...]
    ended: tuple[JobResult, ...]
    unchanged: tuple[tuple[str, str], ...]
    seconds: float
    interrupted: bool = False
    requests: Mapping[str, int] = field(default_factory=dict)
    waiting: frozenset[str] = frozenset()
    departments: tuple[str, ...] = ()
    """The departments that the run was limited to. Empty means all departments."""

    @property
    def exit_code(self) -> int:
        """The exit code: 130 if interrupted, otherwise the highest exit code of any failure, otherwise 0."""
        if self.interrupted:
            return Interrupted.exit_code
        return max(
            (e.error.exit_code if e.error else 5 for e in self.ended if e.verdict is not JobVerdict.DONE), default=0
        )

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        """The errors to show: one per unreachable site, one per other distinct failure, and one for an interruption."""
        errors = list(deduplicate_errors((result.plan.site, result.error) for result in self.ended if result.error))
        if self.interrupted:
            what = Text(
                "interrupted; the state is consistent, run the command again to continue",
                "已中断；状态完好，重新执行即可继续",
            )
            errors.append(Interrupted(what, code="interrupted", where=self.cloud))
        return tuple(errors)

    def site(self, name: str) -> SiteTotals:
        site_results = [result for result in self.ended if result.plan.site == name]
        verdicts = Counter(result.verdict for result in site_results)
        outcomes = [result.outcome for result in site_results if result.outcome]
        return SiteTotals(
            site=name,
            done=verdicts[JobVerdict.DONE],
            unchanged=sum(1 for site, _ in self.unchanged if site == name),
            failed=verdicts[JobVerdict.FAILED] + verdicts[JobVerdict.UNKNOWN],
            skipped=verdicts[JobVerdict.SKIPPED],
            ops=Counter(
                change.op for outcome in outcomes for change in outcome.changes if is_cloud_resource(change.type)
            ),
            requests=self.requests.get(name, 0),
        )

    @property
    def all_sites(self) -> tuple[str, ...]:
        """The selected sites, followed by sites that only have stacks to remove."""
        return tuple(dict.fromkeys([*self.sites, *(result.plan.site for result in self.ended)]))

    def document(self) -> dict[str, Any]:
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "command": self.command,
            "cloud": self.cloud,
            **({"departments": list(self.departments)} if self.departments else {}),
            "seconds": round(self.seconds, 2),
            "interrupted": self.interrupted,
            "sites": {site: _site_document(self.site(site)) for site in self.all_sites},
            "stacks": [_job_result_document(result) for result in self.ended],
            "errors": [error_document(error) for error in self.messages],
            "waiting": sorted(self.waiting),
        }


def error_document(error: GovcloudError) -> dict[str, Any]:
    return {"code": error.code, "where": error.where, "what": error.what.en, "exit_code": error.exit_code}


def _site_document(totals: SiteTotals) -> dict[str, Any]:
    return {
        "stacks": {
            "done": totals.done,
            "unchanged": totals.unchanged,
            "failed": totals.failed,
            "skipped": totals.skipped,
        },
        "operations": {str(op): count for op, count in totals.ops.items()},
        "api_calls": totals.requests,
    }


def _job_result_document(result: JobResult) -> dict[str, Any]:
    outcome = result.outcome
    return {
        "stack": result.plan.stack,
        "site": result.plan.site,
        "standing": str(result.plan.status),
        "verdict": str(result.verdict),
        "changes": [change_document(c) for c in outcome.changes if c.op is not Op.SAME] if outcome else [],
        "failures": [{"urn": f.urn, "op": str(f.op), "error": f.error, "unknown": f.unknown} for f in outcome.failures]
        if outcome
        else [],
        "api_calls": outcome.api_calls if outcome else 0,
        "error": result.error.what.en if result.error else None,
    }
