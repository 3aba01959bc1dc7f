"""Reviews a topology's changes since a git revision, and applies the acknowledgements under `accepted`."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from datetime import date
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.addressing.ledger import ledger_path, load_address_plan, read_ledger
from topology.assess.assessment import Assessment, assess_cloud
from topology.assess.comparison import TopologyComparison, TopologyRevision
from topology.assess.grading import Grade
from topology.assess.labels import abbreviate_titles, label_component
from topology.changes.change import CloudRevision, Harm, TopologyChange
from topology.changes.judge import StackPlanner, build_findings, find_harm
from topology.changes.rules import CHANGE_RULE_IDS, INVALID_BASE, UNKNOWN_OUTCOME, WORSE_FAILURE
from topology.derived.renames import list_renames
from topology.diagnostics.findings import Finding, Severity
from topology.diagnostics.secrets import hide_secrets
from topology.language.positions import Places
from topology.load import Reading, cloud_of, read
from topology.model import Accepted, Cloud
from topology.review.acceptance import Acceptance, apply_acceptances

_SEE_ASSESS = Text("`govcloud assess --base` gives the details", "详情见 `govcloud assess --base`")


@dataclass(frozen=True)
class ReviewSettings:
    """The settings for reviewing a topology change: the base git revision, the date, and functions to call.

    `assess` may reuse an assessment or add the durations that drills measured.
    """

    revision: str
    today: date
    plan_stacks: StackPlanner | None = None
    assess: Callable[[Cloud], Assessment] = assess_cloud


@dataclass(frozen=True)
class ChangeReview:
    """The result of reviewing a topology change. `comparison` is None if the revisions cannot be compared.

    `known_acceptances` are the entries under `accepted` that the base revision already had.
    """

    findings: tuple[Finding, ...] = ()
    acknowledged: tuple[Acceptance, ...] = ()
    remarks: tuple[Text, ...] = ()
    comparison: TopologyComparison | None = None
    known_acceptances: tuple[Accepted, ...] = ()


def review_change(path: Path, baseline: Path, settings: ReviewSettings) -> ChangeReview:
    """Review the topology at `path` for harmful changes since `baseline`, its copy from the base git revision."""
    reading = read(path)
    try:
        head = _load_revision(path, reading)
    except InputInvalid:
        message = Text(
            f"the topology has errors, so it cannot be compared with {settings.revision}",
            f"拓扑存在错误，无法与 {settings.revision} 比较",
        )
        fix = Text("fix the errors that `govcloud validate` reports", "请更正 `govcloud validate` 报告的错误")
        return ChangeReview((reading.places.make_key_finding(INVALID_BASE, ("cloud",), message, fix),))
    earlier: Reading | None = None
    try:
        earlier = read(baseline)
        base = _load_revision(baseline, earlier)
    except InputInvalid:
        return _review_without_base(head.cloud, reading.places, earlier, baseline, settings)
    change = TopologyChange(base, head, settings.today)
    before, after = (TopologyRevision(settings.assess(one.cloud), one.addresses) for one in (base, head))
    comparison = TopologyComparison(settings.revision, before, after)
    harms = (
        *find_harm(change, settings.plan_stacks),
        *_find_deleted_ledger(path, baseline),
        *find_worse_failures(comparison),
    )
    known = tuple(
        one.model_copy(update={"at": follow_renames(one.at, base.cloud, head.cloud)}) for one in base.cloud.accepted
    )
    review = _acknowledge(
        build_findings(harms, reading.places), head.cloud, reading.places, lambda one: _is_known(one, known), settings
    )
    remarks = (*_describe_declared_changes(change), *review.remarks)
    return replace(review, remarks=remarks, comparison=comparison, known_acceptances=known)


def follow_renames(path: str, before: Cloud, after: Cloud) -> str:
    """Translate a dotted topology path from the earlier revision to the later one, applying declared renames."""
    permanent = before.current_names.reverse.translate_path(tuple(path.split(".")))
    return ".".join(map(str, after.current_names.translate_path(permanent)))


def _load_revision(path: Path, reading: Reading) -> CloudRevision:
    cloud, folder = cloud_of(reading), path if path.is_dir() else path.parent
    return CloudRevision(cloud, load_address_plan(cloud, path), read_ledger(ledger_path(path)), folder)


def _review_without_base(
    cloud: Cloud, places: Places, earlier: Reading | None, baseline: Path, settings: ReviewSettings
) -> ChangeReview:
    """Return the review result for a base revision that does not load: a single finding.

    The finding can be acknowledged; otherwise no change could ever repair an invalid topology.
    """
    message = Text(
        f"the topology was invalid at {settings.revision}, so it is unknown what this change deletes or weakens",
        f"拓扑在 {settings.revision} 时存在错误，无法确定此变更删除或削弱了什么",
    )
    advice = Text(
        "compare with the last valid revision by passing it to --base", "请用 --base 指定最后一个有效版本进行比较"
    )
    findings = build_findings([Harm(INVALID_BASE, ("cloud",), message, advice)], places)
    # The base's `accepted` cannot be parsed, so an entry counts as old if the base's text has its rule and its reason.
    files = earlier.files if earlier else [file for file in (baseline, *baseline.rglob("*")) if file.is_file()]
    text = " ".join(word for file in files for word in file.read_text(encoding="utf-8", errors="replace").split())

    def is_known(one: Accepted) -> bool:
        return one.finding in text and any(reason in text for reason in _list_reasons(one))

    return _acknowledge(findings, cloud, places, is_known, settings)


def _find_deleted_ledger(path: Path, baseline: Path) -> Iterator[Harm]:
    if ledger_path(baseline).exists() and not ledger_path(path).exists():
        name = ledger_path(path).name
        message = Text(
            f"the address ledger {name} is missing, so it is unknown whether the deployed addresses are kept",
            f"地址台账 {name} 缺失，无法确定已部署的地址能否保留",
        )
        advice = Text("restore the ledger, and move it along with the topology", "请恢复地址台账，并随拓扑一同移动")
        yield Harm(INVALID_BASE, ("zones",), message, advice)


def _list_reasons(one: Accepted) -> set[str]:
    return {" ".join(reason.split()) for reason in (one.reason.en, one.reason.zh) if reason}


def _is_known(one: Accepted, known: tuple[Accepted, ...]) -> bool:
    """Return whether the base revision already has this `accepted` entry, ignoring a new date or translation."""
    same_place = (other for other in known if (other.finding, other.at) == (one.finding, one.at))
    return any(other == one or _list_reasons(other) & _list_reasons(one) for other in same_place)


def _acknowledge(
    findings: list[Finding],
    cloud: Cloud,
    places: Places,
    is_known: Callable[[Accepted], bool],
    settings: ReviewSettings,
) -> ChangeReview:
    """Apply the `accepted` entries that this change adds to its findings.

    An older entry applied only to the change that added it.
    """
    entries = [one for one in cloud.accepted if one.finding in CHANGE_RULE_IDS]
    used_up = [one for one in entries if is_known(one)]
    kept, acknowledged = apply_acceptances(
        findings, cloud.accepted, places, settings.today, frozenset(), lambda one: one in entries and one not in used_up
    )
    spent = {(one.finding, one.at) for one in used_up}
    kept = tuple(_explain_used_up(one) if (one.id, one.path) in spent else one for one in kept)
    count = len(used_up)
    remark = Text(
        f"{count} acknowledgement(s) of earlier changes no longer apply, and can be removed from `accepted`",
        f"{count} 条针对以往变更的确认已不再生效，可从 `accepted` 中删除",
    )
    return ChangeReview(kept, acknowledged, (remark,) if count else ())


def _explain_used_up(finding: Finding) -> Finding:
    if finding.severity is Severity.NOTE:
        return finding
    en, zh = finding.fix
    fix = Text(
        f"{en}; the existing entry acknowledged an earlier change, so write a new reason",
        f"{zh}；现有条目确认的是以往的变更，请写明新的理由",
    )
    return replace(finding, fix=fix)


def _describe_declared_changes(change: TopologyChange) -> Iterator[Text]:
    """Yield an informational note for each rename and each new `accepted_drift` entry in a topology change."""
    for one in list_renames(change.before, change.after):
        yield Text(
            f"{one.old_name} is renamed to {one.new_name}, and keeps its servers and data",
            f"{one.old_name} 改名为 {one.new_name}，其服务器和数据保持不变",
        )
    for drift in (one for one in change.after.accepted_drift if one not in change.before.accepted_drift):
        en, zh = (hide_secrets(drift.reason.say(lang), is_prose=True) for lang in ("en", "zh"))
        yield Text(
            f"the undeclared resource {drift.id} is tolerated until {drift.until}: {en}",
            f"未声明的资源 {drift.id} 允许保留至 {drift.until}：{zh}",
        )


def find_worse_failures(comparison: TopologyComparison) -> Iterator[Harm]:
    """Yield a warning for each failure whose outcome a topology change makes worse.

    The warning is attached to the tier, because one failure can affect many services and applications.
    """
    titles = comparison.after.assessment.titles
    if comparison.newly_inoperable:
        names = abbreviate_titles(comparison.newly_inoperable, titles)
        message = Text(f"{names.en} would not work even without a failure", f"{names.zh} 在没有故障时也将无法工作")
        yield Harm(WORSE_FAILURE, ("services",), message, _SEE_ASSESS)
    for one in sorted(comparison.worse, key=lambda one: -(one.regression or 0)):
        names, part, path = abbreviate_titles(one.names, titles), label_component(one.part), ("tiers", one.tier)
        if one.regression in {Grade.BROKEN, Grade.DOWN}:
            message = Text(
                f"the loss of {part.en} would violate the objectives of {names.en}",
                f"{part.zh} 失效时，{names.zh} 将无法达到目标",
            )
            yield Harm(WORSE_FAILURE, path, message, _SEE_ASSESS)
        elif one.regression is Grade.UNKNOWN:
            message = Text(
                f"it is unknown whether the loss of {part.en} would violate the objectives of {names.en}",
                f"无法确定 {part.zh} 失效时 {names.zh} 能否达到目标",
            )
            yield Harm(UNKNOWN_OUTCOME, path, message, _SEE_ASSESS)
    for _, after, grade in comparison.protection_changes:
        if grade is not Grade.KEPT:
            title = after.application.title
            message = Text(f"{title.en}: {after.reason.en}", f"{title.zh}：{after.reason.zh}")
            rule = UNKNOWN_OUTCOME if grade is Grade.UNKNOWN else WORSE_FAILURE
            yield Harm(rule, after.application.path, message, after.fix)
