"""`govcloud preflight`: prints the checks with one column per site, then the details of those that do not pass."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from commands.terminal import terminal
from govcloud.console import Cell, Table, Voice
from govcloud.text import Text
from topology.language.labels import VERDICTS

if TYPE_CHECKING:
    from health.preflight.check import Result
    from health.preflight.report import PreflightReport

LONGEST = 24
"""Maximum length of the observed value that is shown next to a passed check."""


def look(voice: Voice, path: Path, sites: tuple[str, ...], *, trial: bool) -> int:
    """Run the preflight checks, print the results and return the exit code."""
    from health.preflight.preflight import preflight

    report = preflight(path, sites, terminal(voice), trial=trial)
    code = voice.report(report, preflight_tables)
    for detail in report.details():
        voice.say(detail.text())
    return code


def preflight_tables(report: PreflightReport) -> Iterator[Table]:
    """Yield a table with one row per check and one column per site."""
    heads = (Text("check", "检查项"), *(Text(site, site) for site in report.sites))
    rows = (
        (check.title, *(_cell(results[number]) for results in report.sites.values()))
        for number, check in enumerate(report.checks)
    )
    yield Table(heads, tuple(rows))


def _cell(result: Result) -> Cell:
    word = VERDICTS[result.verdict]
    short = [remark.there for remark in result.remarks if len(remark.there.en) <= LONGEST]
    if result.verdict != "pass" or not short:
        return word
    return Text(f"{word.en}, {short[0].en}", f"{word.zh}，{short[0].zh}")
