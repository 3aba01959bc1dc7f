"""`govcloud preflight`: prints the checks with one column per site, then the details of those that do not pass."""

from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from commands.terminal import create_terminal
from govcloud.console import Cell, Console, Table
from govcloud.text import Text
from topology.language.labels import VERDICTS

if TYPE_CHECKING:
    from health.preflight.check import PreflightResult
    from health.preflight.report import PreflightReport
    from playbooks.controller.deployed_cloud import DeployedCloud

MAX_DETAIL_LENGTH = 24
"""Maximum length of the observed value that is shown next to a passed check."""


def run_preflight(console: Console, path: Path, sites: tuple[str, ...], *, trial: bool) -> int:
    """Run the preflight checks, print the results and return the exit code."""
    from health.preflight.preflight import run_preflight
    from playbooks.controller.deployed_cloud import open_cloud

    cloud = open_cloud(path, console.note)
    report = run_preflight(cloud, sites, create_terminal(console), trial=trial)
    code = console.print_report(report, preflight_tables)
    for detail in report.list_problems():
        console.say(detail.text())
    for text in (*report.list_waivers(), *report.list_notes()):
        console.say(text)
    if trial:
        record_reader_results(cloud, report)
    return code


def record_reader_results(cloud: DeployedCloud, report: PreflightReport) -> None:
    """Save where the supervisors' role is read-only, so that the next deployment grants or revokes it."""
    from stacks.reader_role import READER_CHECK_ID, record_reader_trials
    from stacks.rollout.locking import lock_cloud

    has_passed = {
        site: result.verdict == "pass"
        for site, results in report.sites.items()
        for result in results
        if result.check.id == READER_CHECK_ID and result.verdict in {"pass", "fail"}
    }
    if has_passed and cloud.cloud.duties.supervise:
        with lock_cloud(cloud.home, "govcloud preflight", cloud.note):
            record_reader_trials(cloud.cloud, cloud.home, has_passed)


def preflight_tables(report: PreflightReport) -> Iterator[Table]:
    """Yield a table with one row per check and one column per site."""
    heads = (Text("check", "检查项"), *(Text(site, site) for site in report.sites))
    rows = (
        (check.title, *(_cell(results[number]) for results in report.sites.values()))
        for number, check in enumerate(report.checks)
    )
    yield Table(heads, tuple(rows))


def _cell(result: PreflightResult) -> Cell:
    word = VERDICTS[result.verdict]
    short = [remark.observed for remark in result.findings if len(remark.observed.en) <= MAX_DETAIL_LENGTH]
    if result.verdict != "pass" or not short:
        return word
    return Text(f"{word.en}, {short[0].en}", f"{word.zh}，{short[0].zh}")
