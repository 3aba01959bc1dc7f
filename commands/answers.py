"""`govcloud validate` and `govcloud assess`: build the result once, then output it in any format."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from commands.assess import assess_tables
from commands.formats import FORMATS, Answer, Wanted, give, write
from commands.options import Format
from commands.since import closing, since_answer, since_tables
from govcloud.console import Table, Voice
from govcloud.errors import TopologyInvalid
from govcloud.text import Text
from topology.diagnostics.findings import Severity
from topology.formats.junit import Case, Suite
from topology.formats.repository import in_repository

if TYPE_CHECKING:
    from topology.assess.findings import Struck
    from topology.assess.report import Report
    from topology.assess.since import Side, Since
    from topology.assess.terms import Learned
    from topology.language.positions import Places
    from topology.model import Cloud
    from topology.review.acceptance import Acceptance
    from topology.validate import Checked

_FINDINGS = (
    Text("severity", "级别"),
    Text("rule", "规则"),
    Text("location", "位置"),
    Text("problem", "问题"),
    Text("fix", "处理建议"),
)
_NO = frozenset({Severity.ERROR, Severity.WARNING})


def validate(voice: Voice, paths: Sequence[Path], base: str | None, wanted: Wanted, *, strict: bool) -> int:
    """Validate topologies and return the exit code. With `base`, report only findings new since that revision."""
    from topology.formats.differences import validate_since
    from topology.validate import validate as check

    voice.as_json |= wanted.shape is Format.JSON
    checked = check(paths, strict=strict) if base is None else validate_since(paths, base, strict=strict)
    return give(voice, checked_answer("validate", checked), wanted)


def checked_answer(command: str, checked: Checked, subject: str = "") -> Answer:
    """Convert validation findings into a command result."""
    from topology.formats.catalogue import RULES
    from topology.formats.render import counted, document, lines, remarks, suites

    rows = ((str(one.severity), one.id, str(one.place), one.message, one.fix) for one in checked.findings)
    return Answer(
        command=command,
        subject=subject,
        exit_code=int(checked.failed),
        document=document(checked),
        suites=suites(checked),
        rules=RULES,
        no=checked.no,
        said=lines(checked),
        short=(counted(checked),),
        changed=(Table(_FINDINGS, tuple(rows)),),
        folded=(*remarks(checked), *(_accepted(one) for one in checked.accepted)),
        accepted=checked.accepted,
    )


def _accepted(one: Acceptance) -> Text:
    what, until = f"{one.finding.id} {one.finding.path}", one.by.until
    return Text(f"accepted until {until}: {what}", f"接受至 {until}：{what}")


def assess(voice: Voice, path: Path, base: str | None, wanted: Wanted) -> int:
    """Report which failures a topology survives, or what changed since revision `base`; return the exit code."""
    from topology.load import cloud_of, read

    voice.as_json |= wanted.shape is Format.JSON
    reading = read(path)
    try:
        cloud = cloud_of(reading)
    except TopologyInvalid as invalid:
        _tell_invalid(voice, path, invalid, wanted)
        raise
    report = assessed(cloud, reading.digest)
    since = None if base is None else _compared(voice, path, report, base)
    if since is None:
        answer = whole_answer(path, report, reading.places)
        if base is not None and not report.unwell:  # without a baseline there can be no regression
            answer = replace(answer, exit_code=0, document=answer.document | {"ok": True, "exit_code": 0}, messages=())
    else:
        answer = changed_answer(path, report, reading.places, since)
    if wanted.page or wanted.opened:
        from commands.assess_page import publish

        publish(voice, report, () if since is None else answer.said, wanted)
    return give(voice, answer, wanted)


def assessed(cloud: Cloud, digest: str) -> Report:
    """Return the assessment report of a cloud, including the drill results stored on this machine."""
    from dr_drills.evidence.report.kept import drilled, kept_reports, measured
    from govcloud.home import home_of
    from topology.assess.assessment import assess as judge
    from topology.assess.report import Report

    reports = kept_reports(home_of(cloud.name, os.environ))
    return Report(judge(cloud, measured(reports)), digest, drilled(reports))


def _tell_invalid(voice: Voice, path: Path, invalid: TopologyInvalid, wanted: Wanted) -> None:
    """Write a topology's errors in the requested machine-readable formats. The caller prints them on stderr."""
    from topology.language.source import printable
    from topology.validate import Checked

    answer = checked_answer("assess", Checked(((printable(path), invalid.findings),)), in_repository(str(path)))
    write(answer, wanted.files, voice.lang)
    if wanted.shape in FORMATS and not voice.as_json:
        voice.raw(FORMATS[wanted.shape](answer, voice.lang))


def _compared(voice: Voice, path: Path, report: Report, revision: str) -> Since | None:
    """Return the changes since a revision. If it has no valid topology, print a note and return None."""
    from topology.addressing.ledger import plan_for
    from topology.assess.since import Side, Since
    from topology.language.revision import NotThere, at_revision

    try:
        with at_revision(path, revision) as old:
            before = _side(old, report.assessment.learned)
    except NotThere as new:
        lacks = new.what
    except TopologyInvalid:
        lacks = Text(f"it was invalid at {revision}", f"在 {revision} 时存在错误")
    else:
        after = Side(report.assessment, plan_for(report.assessment.cloud, path))
        return Since(revision, before, after, report.drills)
    en, zh = f"{path}: {lacks.en}; assessing the whole topology", f"{path}：{lacks.zh}；评估整个拓扑"
    voice.note(Text(f"{en}, with no baseline for regressions", f"{zh}，没有可供比较的基线"))
    return None


def _side(old: Path, learned: Learned) -> Side:
    from topology.addressing.ledger import plan_for
    from topology.assess.assessment import assess as judge
    from topology.assess.since import Side
    from topology.load import load_cloud

    cloud = load_cloud(old)
    return Side(judge(cloud, learned), plan_for(cloud, old))


def whole_answer(path: Path, report: Report, places: Places) -> Answer:
    """Return the full assessment: which failures the topology survives, with the supporting details."""
    from topology.assess.findings import ASSESS_RULES, struck
    from topology.assess.summary import summary

    short, more = tuple(summary(report.assessment)), _details(report)
    return Answer(
        command="assess",
        subject=in_repository(str(path)),
        exit_code=report.exit_code,
        document=report.document(),
        suites=(_suite(path, struck(report.assessment, places)),),
        rules=ASSESS_RULES,
        no=_NO,
        said=(*short, *more),
        short=short,
        folded=more,
        messages=report.messages,
    )


def changed_answer(path: Path, report: Report, places: Places, since: Since) -> Answer:
    """Return the assessment of a change. In a pull request comment, the full assessment is collapsed."""
    from topology.assess.findings import ASSESS_RULES, struck

    document = since.document()
    first, tables, last = since_answer(document), tuple(since_tables(since)), tuple(closing(document))
    return Answer(
        command="assess",
        subject=in_repository(str(path)),
        exit_code=since.exit_code,
        document=document,
        suites=(_suite(path, struck(report.assessment, places, since)),),
        rules=ASSESS_RULES,
        no=_NO,
        said=(first, *tables, *last),
        short=(first, *last),
        changed=tables,
        folded=_details(report),
        messages=since.messages,
    )


def _details(report: Report) -> tuple[Text | Table, ...]:
    unseen = (Text(f"not assessed: {text.en}", f"未评估：{text.zh}") for text in report.not_assessed)
    return (*assess_tables(report), *unseen)


def _suite(path: Path, failures: Iterable[Struck]) -> Suite:
    """Return a test suite with one case per failure; a case passes if all objectives are met."""
    from topology.language.source import printable

    return Suite(printable(path), tuple(Case(name, one.findings) for one in failures for name in one.failures))
