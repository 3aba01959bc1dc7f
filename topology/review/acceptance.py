"""Accepted findings: warnings that the topology waives, each with a reason and an expiry date."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import date
from typing import NamedTuple

from govcloud.text import Text
from topology.diagnostics.findings import Finding, Severity
from topology.diagnostics.rules import Path, ValidationRule
from topology.diagnostics.secrets import hide_secrets
from topology.language.positions import Places
from topology.model import Accepted

MAX_ACCEPTANCE_YEARS = 5
ACCEPTANCE_EXPIRY = ValidationRule(
    "T621",
    Text(
        f"An entry under `accepted` expires on its `until` date, which is at most {MAX_ACCEPTANCE_YEARS} years away.",
        f"接受的期限截止到所写日期，且至多 {MAX_ACCEPTANCE_YEARS} 年须重新评估一次。",
    ),
    Severity.WARNING,
)
ACCEPTANCE_UNUSED = ValidationRule(
    "T622",
    Text(
        "An entry under `accepted` needs a reason, and cannot waive an error. An unused entry is a note.",
        "接受项须有理由，且不能用于错误。未用到的接受项只给出提示。",
    ),
    Severity.WARNING,
)
ACCEPTANCE_RULES = (ACCEPTANCE_EXPIRY, ACCEPTANCE_UNUSED)


class Acceptance(NamedTuple):
    """An accepted warning and the topology entry that accepts it."""

    finding: Finding
    by: Accepted

    @property
    def reason(self) -> Text:
        """The reason to show in reports, without any secret that was written into it."""
        return Text(*(hide_secrets(self.by.reason.say(lang), is_prose=True) for lang in ("en", "zh")))


def apply_acceptances(
    findings: Sequence[Finding],
    accepted: Sequence[Accepted],
    places: Places,
    today: date,
    unseen: frozenset[str],
    applies: Callable[[Accepted], bool] = lambda _: True,
) -> tuple[tuple[Finding, ...], tuple[Acceptance, ...]]:
    """Split findings into those still reported and the warnings waived under `accepted` in the topology.

    An expired entry becomes a warning itself. An unused one is only a note, so that neither a fix nor a release
    that retires a rule fails the gate.

    `unseen` holds the IDs of rules skipped in this run; their acceptances are not reported as unused.
    Entries for which `applies` is false are ignored.
    """
    entries = {index: one for index, one in enumerate(accepted) if applies(one)}
    valid = {(one.finding, one.at): one for one in entries.values() if one.until >= today and _get_reason(one)}
    matched = {
        (finding.id, finding.path): Acceptance(finding, valid[finding.id, finding.path])
        for finding in findings
        if finding.severity is not Severity.ERROR and (finding.id, finding.path) in valid
    }
    kept = [finding for finding in findings if (finding.id, finding.path) not in matched]
    kept += _find_invalid_acceptances(
        entries, {(finding.id, finding.path): finding for finding in findings}, places, today, unseen
    )
    return tuple(kept), tuple(matched.values())


def _get_reason(one: Accepted) -> str:
    return one.reason.say("en")


def _find_invalid_acceptances(
    accepted: Mapping[int, Accepted],
    found: Mapping[tuple[str, str], Finding],
    places: Places,
    today: date,
    unseen: frozenset[str],
) -> Iterator[Finding]:
    for index, one in accepted.items():
        path: Path = ("accepted", index)
        finding = found.get((one.finding, one.at))
        if finding is None and one.finding not in unseen:
            message = Text(f"there is no {one.finding} finding at {one.at}", f"{one.finding} 在 {one.at} 没有发现问题")
            yield ACCEPTANCE_UNUSED.as_note().make_finding(
                places.value(path), path, message, Text("remove this entry", "请删除此项")
            )
        elif finding and finding.severity is Severity.NOTE:
            continue
        elif finding and finding.severity is Severity.ERROR:
            message = Text(
                f"{one.finding} is an error; only warnings can be accepted", f"{one.finding} 是错误，只有警告可以接受"
            )
            yield ACCEPTANCE_UNUSED.make_finding(places.value(path), path, message, Text("fix the error", "请更正错误"))
        elif finding and not _get_reason(one):
            message = Text(f"{one.finding} is accepted without a reason", f"接受 {one.finding} 但未说明理由")
            fix = Text("write reason: {en: ...}", "请写 reason: {zh: ...}")
            yield ACCEPTANCE_UNUSED.make_finding(places.value((*path, "reason")), (*path, "reason"), message, fix)
        elif finding and one.until.year > today.year + MAX_ACCEPTANCE_YEARS:
            message = Text(
                f"this warning is accepted until {one.until}, which is too far in the future",
                f"接受期限 {one.until} 过于遥远",
            )
            fix = Text(f"set a date within {MAX_ACCEPTANCE_YEARS} years", f"请填写 {MAX_ACCEPTANCE_YEARS} 年之内的日期")
            yield ACCEPTANCE_EXPIRY.make_finding(places.value((*path, "until")), (*path, "until"), message, fix)
        elif finding and one.until < today:
            message = Text(f"this warning's acceptance expired on {one.until}", f"接受期限 {one.until} 已过")
            fix = Text(
                "fix the finding, or review it again and set a new date", "请解决该问题，或重新评估后填写新的日期"
            )
            yield ACCEPTANCE_EXPIRY.make_finding(places.value((*path, "until")), (*path, "until"), message, fix)
