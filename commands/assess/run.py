"""`govcloud validate` and `govcloud assess`: build the result once, then output it in any format."""

import os
from collections.abc import Sequence
from dataclasses import replace
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING

from commands.assess.formats import FORMATS, OutputOptions, emit_result, write_result
from commands.assess.results import build_assessment_result, build_validation_result
from commands.options import Format
from govcloud.console import Console, Table
from govcloud.errors import InputInvalid, TopologyInvalid
from govcloud.text import Text
from topology.formats.repository import repository_relative_path

if TYPE_CHECKING:
    from topology.formats.assessment_report import AssessmentReport
    from topology.language.positions import Places
    from topology.model import Cloud


def validate(console: Console, paths: Sequence[Path], base: str | None, output: OutputOptions, *, strict: bool) -> int:
    """Validate topologies and return the exit code. With `base`, validate only the change since that git revision."""
    from topology.validate import validate as check

    console.as_json |= output.stdout_format is Format.JSON
    if base is None:
        return emit_result(console, build_validation_result("validate", check(paths, strict=strict)), output)

    from commands.assess.change_verdict import validate_changes

    return emit_result(console, validate_changes(paths, base, strict=strict), output)


def assess(console: Console, path: Path, base: str | None, output: OutputOptions) -> int:
    """Report which failures a topology survives, or what changed since revision `base`; return the exit code."""
    from topology.load import cloud_of, read

    console.as_json |= output.stdout_format is Format.JSON
    try:
        reading = read(path)
        cloud = cloud_of(reading)
    except TopologyInvalid as invalid:
        _write_topology_errors(console, path, invalid, output)
        raise
    except InputInvalid:
        from commands.assess.change_verdict import report_deleted_topology

        if base is None or (answer := report_deleted_topology(path, base)) is None:
            raise
        return emit_result(console, answer, output)
    report = _add_estate_findings(build_assessment_report(cloud, reading.digest), path, reading.places)
    changes: Sequence[Text | Table] = ()
    if base is None:
        answer = build_assessment_result(path, report, reading.places)
    else:
        from commands.assess.change_verdict import assess_change

        answer, changes = assess_change(console, path, report, reading.places, base)
    if output.page or output.open_browser:
        from commands.assess.page import write_assessment_page

        write_assessment_page(console, report, changes, output)
    return emit_result(console, answer, output)


def build_assessment_report(cloud: Cloud, digest: str) -> AssessmentReport:
    """Return the assessment report of a cloud, including the drill results stored on this machine."""
    from dr_drills.coverage.primaries import has_forced_failover
    from dr_drills.drills.runs import get_drills_directory, list_runs
    from dr_drills.evidence.report.history import collect_step_durations, read_drill_reports, summarize_finished_drills
    from govcloud.home import get_state_directory
    from topology.assess.assessment import assess_cloud
    from topology.formats.assessment_report import AssessmentReport

    home = get_state_directory(cloud.name, os.environ)
    reports, runs = read_drill_reports(home), list_runs(get_drills_directory(home))
    spared = {run.name for run in runs if run.events and not has_forced_failover(run.events[0].data)}
    return AssessmentReport(
        assess_cloud(cloud, collect_step_durations(reports)), digest, summarize_finished_drills(reports, spared)
    )


def _add_estate_findings(report: AssessmentReport, path: Path, places: Places) -> AssessmentReport:
    """Return the report with the findings about the discovered servers, except those that the topology accepts."""
    from topology.review.acceptance import apply_acceptances
    from topology.review.estate import ESTATE_RULE_IDS, review_estate

    cloud, today = report.assessment.cloud, date.today()  # noqa: DTZ011 - the user's local date is intended
    reviewed = review_estate(cloud, path, places)
    findings, _ = apply_acceptances(
        reviewed.findings, cloud.accepted, places, today, ESTATE_RULE_IDS, lambda one: one.finding in ESTATE_RULE_IDS
    )
    return replace(report, estate_findings=findings, undiscovered=tuple(one.what for one in reviewed.unseen))


def _write_topology_errors(console: Console, path: Path, invalid: TopologyInvalid, output: OutputOptions) -> None:
    """Write a topology's errors in the requested machine-readable formats. The caller prints them on stderr."""
    from topology.language.source import printable_path
    from topology.validate import Checked

    answer = build_validation_result(
        "assess", Checked(((printable_path(path), invalid.findings),)), repository_relative_path(str(path))
    )
    write_result(answer, output.files, console.lang)
    if output.stdout_format in FORMATS and not console.as_json:
        console.print_json_text(FORMATS[output.stdout_format](answer, console.lang))
