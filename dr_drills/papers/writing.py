"""Writes the requested printable drill documents (yearly plan, records and summaries) in English and Chinese."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from pathlib import Path
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined

from dr_drills.drills.remote_journals import load_journal_replicas
from dr_drills.drills.scheduled_runs import read_scheduled_runs
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.report.page import compute_style_hash
from dr_drills.papers.paper import Paper
from dr_drills.papers.plan_paper import build_plan_paper
from dr_drills.papers.run_papers import build_run_papers
from dr_drills.papers.runs import StoredRun, list_stored_runs, select_runs
from dr_drills.papers.verification import OffSiteHeads
from dr_drills.papers.year_plan import YearPlan, build_year_plan
from govcloud.console import strip_control_characters
from govcloud.files import write_atomically
from govcloud.text import Text
from govcloud.times import localize_times
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.store.sharing import try_pull_state
from topology.language.time_zones import get_cloud_zone, to_local_time

PAPER_MODE = 0o644
LANGUAGES = ("zh", "en")
CHINESE_NUMERALS = "一二三四五六七八九十"
TEMPLATES = Environment(
    loader=PackageLoader("dr_drills.papers"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
)


@dataclass(frozen=True)
class PaperRequest:
    """Which drill documents to write: those of the named `runs`, or else the plan and all runs of `year`.

    `year` defaults to the current year. With `is_offline`, the off-site copies of the journals' hashes are not fetched.
    """

    folder: Path
    year: int | None = None
    runs: Sequence[str] = ()
    is_plan_only: bool = False
    is_offline: bool = False


@dataclass(frozen=True)
class WrittenPapers:
    """The paths of the written drill documents, by document and language, and the runs they list, oldest first."""

    plan: YearPlan | None
    plan_files: Mapping[str, str]
    runs: Sequence[StoredRun]
    run_files: Mapping[str, Mapping[str, Mapping[str, str]]]

    def document(self) -> dict[str, Any]:
        return {
            "plan": {**self.plan.document(), "files": self.plan_files} if self.plan else None,
            "runs": [
                {
                    "run": run.name,
                    "kind": str(run.account.kind) if run.account else None,
                    "began": run.began.isoformat(),
                    "environment": run.account.environment if run.account else None,
                    "result": run.result,
                    "evidence": str(run.verification.state),
                    "evidence_problems": [one._asdict() for one in run.verification.problems],
                    "confirmed_by": list(run.verification.confirmed_by),
                    "files": self.run_files.get(run.name, {}),
                }
                for run in self.runs
            ],
        }


def write_papers(deployed: DeployedCloud, request: PaperRequest, now: datetime) -> WrittenPapers:
    """Write the requested drill documents. Raises WrongUsage for an unknown run."""
    cloud, home = deployed.cloud, deployed.home
    stored = load_stored_runs(deployed, is_offline=request.is_offline)
    zone = get_cloud_zone(cloud)
    if request.runs:
        plan, plan_files, runs = None, {}, select_runs(stored, request.runs, home.folder)
    else:
        year = request.year or to_local_time(cloud, now).year
        plan = build_year_plan(cloud, year, stored, read_scheduled_runs(home), now)
        plan_files = write_paper(build_plan_paper(plan), request.folder, f"plan-{plan.year}", zone)
        runs = list(plan.runs)
    run_files = {
        run.name: {
            name: write_paper(one, request.folder / run.name, name, zone) for name, one in build_run_papers(run).items()
        }
        for run in runs
        if not request.is_plan_only
    }
    return WrittenPapers(plan, plan_files, runs, run_files)


def load_stored_runs(deployed: DeployedCloud, *, is_offline: bool) -> list[StoredRun]:
    """Return a cloud's runs, oldest first. With `is_offline`, no state backend or off-site archive is read."""
    home, note, targets = deployed.home, deployed.note, ReplicationTargets()
    if not is_offline:
        try_pull_state(home, note)
    if not is_offline and home.folder.is_dir():
        targets = load_journal_replicas(deployed)
    return list_stored_runs(deployed.cloud, home, OffSiteHeads(targets, note))


def write_paper(paper: Paper, folder: Path, name: str, zone: tzinfo | None = UTC) -> dict[str, str]:
    folder.mkdir(parents=True, exist_ok=True)
    files = {lang: folder / f"{name}.{lang}.html" for lang in LANGUAGES}
    for lang, file in files.items():
        write_atomically(file, localize_times(render_paper_html(paper, lang), lambda: zone), PAPER_MODE)
    return {lang: str(file) for lang, file in files.items()}


def render_paper_html(paper: Paper, lang: str) -> str:
    """Return a printable drill document as HTML in `lang` ("zh" or "en")."""

    def localize(text: Text | str) -> str:
        chosen = text.say(lang) if isinstance(text, Text) else text
        # A journal may hold lone surrogates, which cannot be written as UTF-8.
        return strip_control_characters(chosen).encode(errors="replace").decode()

    style = TEMPLATES.get_template("paper.css").render(
        lang=lang, is_landscape=paper.is_landscape, footer=_escape_for_css(localize(paper.footer))
    )
    return TEMPLATES.get_template("paper.html").render(
        paper=paper,
        lang=lang,
        style=style,
        style_hash=compute_style_hash(style),
        say=localize,
        type_of=lambda value: type(value).__name__,
        number_section=lambda number: f"{CHINESE_NUMERALS[number - 1]}、" if lang == "zh" else f"{number}. ",
    )


def _escape_for_css(text: str) -> str:
    """Escape all characters except letters and digits, so that text cannot break out of a CSS string or <style>."""
    return "".join(one if one.isalnum() else f"\\{ord(one):x} " for one in text)
