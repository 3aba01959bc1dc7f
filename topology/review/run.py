"""Runs all review rules on a valid topology."""

import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from govcloud.errors import WrongUsage
from govcloud.text import Text, abbreviate_names
from topology.addressing.addresses import AddressPlan
from topology.derived.calendars import MAX_EXPRESSIONS, evaluate_schedules
from topology.derived.protection import Protection
from topology.derived.service_kind import get_kind_spec
from topology.diagnostics.findings import Finding
from topology.diagnostics.review_rule import FileProblem, ReviewRule
from topology.diagnostics.rules import MAX_FINDINGS, Problem
from topology.kind_names import SERVICE_KIND_NAMES
from topology.language.positions import Places
from topology.model import Cloud
from topology.review.access import ACCESS_REVIEWS
from topology.review.applications import APPLICATION_REVIEWS
from topology.review.artifacts import ARTIFACT_REVIEWS, read_artifact_checksums
from topology.review.budgets import BUDGET_REVIEWS
from topology.review.capacity import CAPACITY_REVIEWS
from topology.review.commands import COMMAND_REVIEWS
from topology.review.context import ReviewContext
from topology.review.data_deletion import DATA_DELETION_REVIEWS
from topology.review.demand import DEMAND_REVIEWS
from topology.review.dr_dependencies import DR_DEPENDENCY_REVIEWS
from topology.review.drill_coverage import DRILL_COVERAGE_REVIEWS
from topology.review.drills import DRILL_REVIEWS, format_local_time
from topology.review.end_of_life import END_OF_LIFE_REVIEWS
from topology.review.exposure import EXPOSURE_REVIEWS
from topology.review.failover import FAILOVER_REVIEWS
from topology.review.feasibility import FEASIBILITY_REVIEWS
from topology.review.image_files import inspect_image_files
from topology.review.independence import INDEPENDENCE_REVIEWS
from topology.review.ingress import INGRESS_REVIEWS
from topology.review.limits import LIMIT_REVIEWS
from topology.review.links import LINK_REVIEWS
from topology.review.objectives import OBJECTIVE_REVIEWS
from topology.review.parties import PARTY_REVIEWS
from topology.review.program_lines import read_program_texts
from topology.review.program_units import PROGRAM_UNIT_REVIEWS
from topology.review.reachability import REACHABILITY_REVIEWS
from topology.review.redundancy import REDUNDANCY_REVIEWS
from topology.review.rehearsals import REHEARSAL_REVIEWS, describe_lab_only_schedules, list_allowed_runs, list_windows
from topology.review.secrets import SECRET_REVIEWS
from topology.review.whole_servers import WHOLE_SERVER_REVIEWS

SUPPORT_DATE_VARIABLE = "GOVCLOUD_SUPPORT_DATE"
REVIEW_RULES = (
    *LINK_REVIEWS,
    *OBJECTIVE_REVIEWS,
    *FAILOVER_REVIEWS,
    *REDUNDANCY_REVIEWS,
    *APPLICATION_REVIEWS,
    *WHOLE_SERVER_REVIEWS,
    *CAPACITY_REVIEWS,
    *BUDGET_REVIEWS,
    *DEMAND_REVIEWS,
    *INGRESS_REVIEWS,
    *PARTY_REVIEWS,
    *LIMIT_REVIEWS,
    *END_OF_LIFE_REVIEWS,
    *DRILL_REVIEWS,
    *EXPOSURE_REVIEWS,
    *ACCESS_REVIEWS,
    *SECRET_REVIEWS,
    *COMMAND_REVIEWS,
    *PROGRAM_UNIT_REVIEWS,
    *DATA_DELETION_REVIEWS,
    *ARTIFACT_REVIEWS,
    *DR_DEPENDENCY_REVIEWS,
    *INDEPENDENCE_REVIEWS,
    *REACHABILITY_REVIEWS,
    *FEASIBILITY_REVIEWS,
    *DRILL_COVERAGE_REVIEWS,
    *REHEARSAL_REVIEWS,
    *(review for name in SERVICE_KIND_NAMES for review in get_kind_spec(name).reviews),
)
_SCHEDULE_RULE_IDS = frozenset(
    review.rule.id for review in (*DRILL_REVIEWS, *DRILL_COVERAGE_REVIEWS, *REHEARSAL_REVIEWS)
)


class SkippedCheck(NamedTuple):
    """A review check that could not run on this machine, with the IDs of the affected rules."""

    what: Text
    rules: frozenset[str]


@dataclass(frozen=True)
class ReviewResult:
    """The result of a review: findings, skipped checks, and informational `remarks` such as the next drill."""

    findings: tuple[Finding, ...]
    unseen: tuple[SkippedCheck, ...] = ()
    remarks: tuple[Text, ...] = ()
    protection: tuple[Protection, ...] = ()


def review_topology(cloud: Cloud, folder: Path, places: Places, addresses: AddressPlan | None = None) -> ReviewResult:
    """Run all review rules on a validated cloud. Image and program paths are relative to `folder`."""
    expressions = [drill.schedule for drill in cloud.drills.values() if drill.schedule]
    expressions += (window.schedule for window in list_windows(cloud))
    now = datetime.now(UTC)
    times = evaluate_schedules(expressions, now, cloud.time_zone)
    texts, checksums = read_program_texts(cloud, folder), read_artifact_checksums(cloud, folder)
    images, support_date = inspect_image_files(cloud, folder), _read_support_date(now)
    context = ReviewContext(cloud, times, images, places, texts, now, checksums, addresses, support_date)
    problems = [(review.rule, one) for review in REVIEW_RULES for one in islice(review.run(context), MAX_FINDINGS)]
    findings = places.make_findings((rule, one) for rule, one in problems if isinstance(one, Problem))
    findings += (
        rule.make_finding(one.place, places.resolve_path(one.path), one.message, one.fix)
        for rule, one in problems
        if isinstance(one, FileProblem)
    )
    skipped = tuple(_list_skipped_checks(context))
    remarks = (*_describe_next_drill(context), *describe_lab_only_schedules(cloud))
    return ReviewResult(tuple(findings), skipped, remarks, context.protection)


def _read_support_date(now: datetime) -> date:
    text = os.environ.get(SUPPORT_DATE_VARIABLE)
    try:
        return date.fromisoformat(text) if text else now.date()
    except ValueError:
        what = Text(f"{text!r} is not a date", f"{text!r} 不是日期")
        fix = Text("write a date such as 2028-01-31, or unset the variable", "请写形如 2028-01-31 的日期，或取消该变量")
        raise WrongUsage(what, code="support-date-invalid", where=SUPPORT_DATE_VARIABLE, fix=fix) from None


def _list_skipped_checks(context: ReviewContext) -> Iterator[SkippedCheck]:
    if context.schedules is None:
        what = Text("drill schedules (systemd-analyze is not available)", "演练时间（本机没有 systemd-analyze）")
        yield SkippedCheck(what, _SCHEDULE_RULE_IDS)
    elif sum(drill.schedule is not None for drill in context.cloud.drills.values()) > MAX_EXPRESSIONS:
        yield SkippedCheck(
            Text(f"schedules after the first {MAX_EXPRESSIONS}", f"前 {MAX_EXPRESSIONS} 个之后的演练时间"),
            _SCHEDULE_RULE_IDS,
        )
    absent = [name for name, image in context.cloud.images.items() if image.file and name not in context.images]
    if absent:
        names = abbreviate_names(absent)
        what = Text(
            f"image files ({names.en}: their directory is not on this machine)",
            f"镜像文件（{names.zh}：所在目录不在本机）",
        )
        yield SkippedCheck(what, _collect_rule_ids(LIMIT_REVIEWS))


def _collect_rule_ids(reviews: Iterable[ReviewRule]) -> frozenset[str]:
    return frozenset(review.rule.id for review in reviews)


def _describe_next_drill(context: ReviewContext) -> Iterator[Text]:
    """Yield the time of the next allowed drill with its time zone, which may differ from the reader's."""
    coming = [(times[0], name) for name, times in list_allowed_runs(context).items() if times]
    if coming:
        time, name = min(coming)
        when = format_local_time(context.cloud, time)
        yield Text(f"next drill: {name}, {when}", f"下次演练：{name}，{when}")
