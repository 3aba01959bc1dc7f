"""`validate --base`: the findings that a change introduced and those that it fixed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from govcloud.text import Text
from topology.diagnostics.findings import Finding, Severity
from topology.language.revision import NotThere, checkout_revision
from topology.validate import Checked, validate

MAX_LISTED = 5


def validate_since(paths: Sequence[Path], revision: str, *, strict: bool = False) -> Checked:
    """Validate like `validate`, but keep only the findings that did not exist at `revision`.

    Pre-existing and fixed findings are summarised in the remarks. A new topology keeps all its findings.
    """
    checked = validate(paths, strict=strict)
    new, remarks = [], list[Text]()
    for path, (name, findings) in zip(dict.fromkeys(paths), checked.topologies, strict=True):
        before = _findings_at(path, revision)
        fresh = tuple(_find_unmatched(findings, before))
        new.append((name, fresh))
        remarks += _summarize_changes(
            name, revision, len(findings) - len(fresh), tuple(_find_unmatched(before, findings))
        )
    return replace(checked, topologies=tuple(new), remarks=(*checked.remarks, *remarks))


def _findings_at(path: Path, revision: str) -> tuple[Finding, ...]:
    try:
        with checkout_revision(path, revision) as old:
            return validate([old]).topologies[0][1]
    except NotThere:
        return ()


def _find_unmatched(findings: Sequence[Finding], known: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the findings that are not in `known`. Two findings match if they share a rule and a path or message."""
    at_path = Counter((finding.id, finding.path) for finding in findings)
    left = Counter[tuple[str, Text]]()
    for finding in known:
        if at_path[finding.id, finding.path]:
            at_path[finding.id, finding.path] -= 1
        else:
            left[finding.id, finding.message] += 1
    for finding in findings:
        key = finding.id, finding.message
        if at_path[finding.id, finding.path]:
            at_path[finding.id, finding.path] -= 1
            if left[key]:
                left[key] -= 1
            else:
                yield finding


def _summarize_changes(name: str, revision: str, old: int, fixed: Sequence[Finding]) -> Iterator[Text]:
    if old:
        yield Text(f"{name}: {old} finding(s) already existed at {revision}", f"{name}：{old} 条在 {revision} 时已存在")
    if fixed:
        listed = [f"{finding.id} {finding.path}" for finding in fixed[:MAX_LISTED]]
        more = len(fixed) - len(listed)
        tail = (f" and {more} more", f" 等 {len(fixed)} 条") if more else ("", "")
        yield Text(f"{name}: fixed: {', '.join(listed)}{tail[0]}", f"{name}：已解决：{'、'.join(listed)}{tail[1]}")
    broken = any(finding.severity is Severity.ERROR for finding in fixed)
    if broken:
        yield Text(
            f"{name}: errors at {revision} prevented further checks, so some findings may not be new",
            f"{name}：{revision} 时存在错误，其余问题当时未能检查",
        )
