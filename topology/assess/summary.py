"""The text summary of an assessment: how many failures are survived, which are not, and why."""

from collections import Counter
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from govcloud.text import Text
from topology.assess import labels
from topology.assess.assessment import Assessment, SubjectOutcome
from topology.assess.counts import GradeCounts
from topology.assess.grading import Grade, GradedOutcome
from topology.assess.protection_summary import summarize_protection
from topology.assess.reasons import explain_outcome
from topology.assess.stalls import explain_stall
from topology.derived.whole_servers import find_existing_site

MAX_EXPLAINED = 5
"""How many failures the summary explains. The JSON document lists all of them."""


class UnsurvivedFailure(NamedTuple):
    """A single failure that violates or may violate an RTO or RPO, with the affected services and applications."""

    failure: Text
    outcomes: tuple[SubjectOutcome, ...]


def summarize_assessment(assessment: Assessment) -> Iterator[Text]:
    """Yield the lines of an assessment's text summary: how many failures are survived, which are not, and why."""
    yield _summarize_singles(assessment)
    if idle := tuple(one for one in assessment.inoperable if one[0].is_graded):
        yield Text("not working even without a failure:", "没有任何故障时也无法工作：")
        yield from _explain_outcomes(assessment, idle)
    yield from summarize_protection(assessment.protection, assessment.titles)
    yield from _summarize_existing_servers(assessment)
    ended = tuple(_list_unsurvived(assessment))
    for one in islice(ended, MAX_EXPLAINED):
        known = any(graded.grade is not Grade.UNKNOWN for _, graded in one.outcomes)
        heading = Text("not survived", "不能承受") if known else Text("outcome unknown", "能否承受未知")
        yield Text(f"{heading.en}: {one.failure.en}", f"{heading.zh}：{one.failure.zh}")
        yield from _explain_outcomes(assessment, one.outcomes)
    if len(ended) > MAX_EXPLAINED:
        yield Text(
            f"... and {len(ended) - MAX_EXPLAINED} more such failures",
            f"……另有 {len(ended) - MAX_EXPLAINED} 类此种故障",
        )
    yield from _summarize_stalls(assessment)
    yield _summarize_doubles(assessment.doubles)


def _summarize_existing_servers(assessment: Assessment) -> Iterator[Text]:
    """Yield a line for each site with existing servers, saying what the loss of that site does to them."""
    total, copied = Counter[str](), Counter[str]()
    for application in (one.application for one in assessment.protection):
        if site := find_existing_site(assessment.cloud, application.department, application.spec):
            total[site] += len(application.spec.servers)
            copied[site] += len(application.spec.servers) if application.spec.protect else 0
    for site, count in total.items():
        lost = count - copied[site]
        yield Text(
            f"the loss of {site} takes down {count:,} existing server(s): {copied[site]:,} can fail over after "
            f"an approval, and {lost:,} have no copy",
            f"{site} 失效将使 {count:,} 台已有服务器停止：{copied[site]:,} 台可经批准后切换，{lost:,} 台没有副本",
        )


def _summarize_stalls(assessment: Assessment) -> Iterator[Text]:
    alike: dict[Text, list[str]] = {}
    for subject, graded in assessment.stalled_primaries:
        alike.setdefault(explain_stall(assessment.cloud, subject, graded), []).extend(subject.members)
    for reason, names in alike.items():
        who = labels.abbreviate_titles(names, assessment.titles)
        yield Text(f"stalled volume on the primary of {who.en}: {reason.en}", f"{who.zh} 的主库数据卷停滞：{reason.zh}")


def _summarize_singles(assessment: Assessment) -> Text:
    counts, name = assessment.singles, assessment.cloud.name
    kept, person, total = counts[Grade.KEPT], counts[Grade.PERSON], counts.total()
    en, zh = f"{name} survives {kept} of {total} single failures automatically", f"{name} 可自行承受"
    zh = f"{zh} {total} 种单一故障中的 {kept} 种"
    if person:
        en, zh = f"{en}, {person} more if an operator decides in time", f"{zh}，另有 {person} 种须由人及时决定"
    if unverified := counts[Grade.UNKNOWN] - assessment.singles_if_verified[Grade.UNKNOWN]:
        en = f"{en}; the outcome of {unverified} more is unknown until the applications that they affect are protected"
        zh = f"{zh}；另有 {unverified} 种在所涉应用得到保护之前结果未知"
    return Text(en, zh)


def _summarize_doubles(counts: GradeCounts) -> Text:
    kept, person, total = counts[Grade.KEPT], counts[Grade.PERSON], counts.total()
    return Text(
        f"double failures (simultaneous or successive): survives {kept:,} of {total:,} automatically, "
        f"{person:,} more if an operator decides",
        f"两处同时或先后故障：{total:,} 种组合中可自行承受 {kept:,} 种，另有 {person:,} 种须由人决定",
    )


def _needs_explanation(graded: GradedOutcome) -> bool:
    """Return whether a failure's outcome is unknown or bad for a reason other than missing DR protection."""
    return graded.grade_if_verified >= Grade.UNKNOWN


def _list_unsurvived(assessment: Assessment) -> Iterator[UnsurvivedFailure]:
    for key in assessment.shared_failures:
        outcomes = tuple(one for one in assessment.outcomes(key) if one[0].is_graded and _needs_explanation(one[1]))
        if outcomes:
            if isinstance(key, int):
                yield UnsurvivedFailure(labels.label_effect(assessment.effects[key]), outcomes)
            else:
                yield UnsurvivedFailure(labels.label_hosts(key, outcomes[0][0], assessment.titles), outcomes)
    for found in assessment.findings:
        for key, graded in found.singles.items():
            if not isinstance(key, int) and not key.service and _needs_explanation(graded):
                yield UnsurvivedFailure(
                    labels.label_hosts(key, found.subject, assessment.titles), ((found.subject, graded),)
                )


def _explain_outcomes(assessment: Assessment, outcomes: tuple[SubjectOutcome, ...]) -> Iterator[Text]:
    """Yield one line per distinct explanation of an outcome, naming the services and applications it applies to."""
    alike: dict[Text, list[str]] = {}
    for subject, graded in outcomes:
        tier = assessment.cloud.tiers[subject.tier] if subject.tier else None
        alike.setdefault(explain_outcome(subject, graded, tier), []).extend(subject.members)
    for reason, names in alike.items():
        who = labels.abbreviate_titles(names, assessment.titles)
        yield Text(f"  {who.en}: {reason.en}", f"  {who.zh}：{reason.zh}")
