"""`validate --base`: the findings that a change introduced and those that it fixed."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import date
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text, abbreviate_names
from topology.assess.comparison import TopologyComparison
from topology.changes.baseline import checkout_baseline
from topology.changes.judge import StackPlanner
from topology.changes.review import ReviewSettings, follow_renames, review_change
from topology.changes.rules import INVALID_BASE, NO_COMPARISON
from topology.diagnostics.findings import Finding, Place, Severity
from topology.language.revision import BaseUnavailable
from topology.language.source import printable_path, read_sources
from topology.validate import Checked, validate

MAX_LISTED = 5


def validate_since(
    paths: Sequence[Path], revision: str, *, strict: bool = False, plan_stacks: StackPlanner | None = None
) -> Checked:
    """Validate topologies, reporting only harmful changes and new findings since the git revision `revision`.

    Pre-existing and fixed findings are summarised in the remarks. A new topology keeps all its findings.
    """
    settings = ReviewSettings(revision, date.today(), plan_stacks)  # noqa: DTZ011 - the user's local date is intended
    results = [validate_change(path, settings)[0] for path in dict.fromkeys(paths)]
    return Checked(
        topologies=tuple(item for one in results for item in one.topologies),
        accepted=tuple(item for one in results for item in one.accepted),
        unseen=tuple(dict.fromkeys(item for one in results for item in one.unseen)),
        remarks=tuple(item for one in results for item in one.remarks),
        strict=strict,
        protection=tuple(item for one in results for item in one.protection),
        acknowledged=tuple(item for one in results for item in one.acknowledged),
    )


def validate_change(path: Path, settings: ReviewSettings) -> tuple[Checked, TopologyComparison | None]:
    """Validate one topology's changes since the base revision.

    Also return the comparison of the two revisions' failure assessments, or None if they were not compared.
    """
    try:
        with checkout_baseline(path, settings.revision) as baseline:
            if baseline is None:
                return validate([path], today=settings.today), None
            if path.exists() and not _is_empty_folder(path):
                return _compare(path, baseline, settings)
    except BaseUnavailable as error:
        return _report_no_comparison(path, error, settings.today), None
    message = Text(
        f"the topology that existed at {settings.revision} is no longer at this path; if it was deleted, "
        "all its stacks are orphaned",
        f"{settings.revision} 时的拓扑已不在此处；若已删除，其全部堆栈将无人管理",
    )
    fix = Text(
        "pass the topology's new path; to retire the cloud, run `govcloud destroy` and remove its CI job as well",
        "请指定拓扑的新路径；如需停用该云，请先运行 `govcloud destroy` 并同时移除其 CI 任务",
    )
    name = printable_path(path)
    return Checked(((name, (NO_COMPARISON.make_finding(Place(name), (), message, fix),)),)), None


def _is_empty_folder(path: Path) -> bool:
    try:
        read_sources(path)
    except InputInvalid as error:
        return error.code == "topology-folder-empty"
    return False


def _report_no_comparison(path: Path, error: BaseUnavailable, today: date) -> Checked:
    """Return the validation result for a topology without a base revision: the reason, and the topology's errors.

    Warnings are omitted, because they may not be new.
    """
    checked, name = validate([path], today=today), printable_path(path)
    errors = (finding for finding in checked.findings if finding.severity is Severity.ERROR)
    unknown = NO_COMPARISON.make_finding(Place(name), (), error.what, error.fix)
    return replace(checked, topologies=((name, (unknown, *errors)),))


def _compare(path: Path, baseline: Path, settings: ReviewSettings) -> tuple[Checked, TopologyComparison | None]:
    checked, review = validate([path], today=settings.today), review_change(path, baseline, settings)
    ((name, findings),), comparison = checked.topologies, review.comparison
    before = _list_earlier_findings(baseline, settings.today, comparison)
    fresh = tuple(_find_unmatched(findings, before))
    harmful = review.findings
    if comparison is None and any(finding.severity is Severity.ERROR for finding in fresh):
        harmful = tuple(finding for finding in harmful if finding.id != INVALID_BASE.id)
    fixed = tuple(_find_unmatched(before, findings))
    remarks = (*review.remarks, *_summarize_changes(name, settings.revision, len(findings) - len(fresh), fixed))
    newly_accepted = (one for one in checked.accepted if comparison and one.by not in review.known_acceptances)
    return replace(
        checked,
        topologies=((name, (*harmful, *fresh)),),
        accepted=(*review.acknowledged, *checked.accepted),
        acknowledged=(*review.acknowledged, *newly_accepted),
        remarks=(*checked.remarks, *remarks),
    ), comparison


def _list_earlier_findings(baseline: Path, today: date, comparison: TopologyComparison | None) -> list[Finding]:
    """Return the validation findings of the base revision, with their paths updated for declared renames."""
    try:
        findings = validate([baseline], today=today).findings
    except InputInvalid:  # the review reports the unreadable base
        return []
    if comparison is None:
        return findings
    before, after = comparison.before.cloud, comparison.after.cloud
    return [replace(one, path=follow_renames(one.path, before, after)) for one in findings]


def _find_unmatched(findings: Sequence[Finding], known: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the findings that are not in `known`. Two findings match if they share a rule and a path or message."""
    at_path = Counter((finding.id, finding.severity, finding.path) for finding in findings)
    left = Counter[tuple[str, Text]]()
    for finding in known:
        if at_path[finding.id, finding.severity, finding.path]:
            at_path[finding.id, finding.severity, finding.path] -= 1
        else:
            left[finding.id, finding.message] += 1
    for finding in findings:
        key = finding.id, finding.message
        if at_path[finding.id, finding.severity, finding.path]:
            at_path[finding.id, finding.severity, finding.path] -= 1
            if left[key]:
                left[key] -= 1
            else:
                yield finding


def _summarize_changes(name: str, revision: str, old: int, fixed: Sequence[Finding]) -> Iterator[Text]:
    if old:
        yield Text(f"{name}: {old} finding(s) already existed at {revision}", f"{name}：{old} 条在 {revision} 时已存在")
    if fixed:
        listed = abbreviate_names((f"{finding.id} {finding.path}" for finding in fixed), MAX_LISTED)
        yield Text(f"{name}: fixed: {listed.en}", f"{name}：已解决：{listed.zh}")
    broken = any(finding.severity is Severity.ERROR for finding in fixed)
    if broken:
        yield Text(
            f"{name}: errors at {revision} prevented further checks, so some findings may not be new",
            f"{name}：{revision} 时存在错误，其余问题当时未能检查",
        )
