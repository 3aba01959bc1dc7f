"""Renders the page of a past run from its journal, after verifying the evidence. No stored page is ever served."""

from collections.abc import Iterable
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

from commands.pages import load_page_templates
from govcloud.errors import GovcloudError
from govcloud.text import Text, join_texts
from topology.language.time_zones import get_cloud_zone

if TYPE_CHECKING:
    from dr_drills.evidence.journal.verify import JournalFinding, JournalHead
    from topology.model import Cloud

RENDERED_FILE_RULES = frozenset({"V11", "V12"})
"""The rules on report.json and report.html. The journal's page does not depend on those files' figures."""


def render_verified_report(cloud: Cloud, folder: Path, heads: Iterable[JournalHead]) -> tuple[str, int]:
    """Return a run's page and its HTTP status. If the journal or a client log was altered, the page says only that."""
    from dr_drills.evidence.report.files import derive_stored_report, verify_run
    from dr_drills.evidence.report.page import render_report_html

    try:
        # Only the supervising party's copy of the head can show that a journal is complete (V08).
        findings = [one for one in verify_run(folder, remote_heads=heads) if one.rule != "V08"]
        if altered := [one for one in findings if one.verdict == "fail" and one.rule not in RENDERED_FILE_RULES]:
            return _render_refusal(folder, map(_describe_finding, altered))
        notice = join_texts(_FROM_JOURNAL, *map(_describe_finding, findings)) if findings else None
        zone = get_cloud_zone(cloud) or datetime.now(UTC).astimezone().tzinfo
        return render_report_html(derive_stored_report(folder), zone, notice), 200
    except GovcloudError as error:
        return _render_refusal(folder, [error.what])
    except (OSError, LookupError, TypeError, ValueError, AttributeError) as error:  # a valid chain may hold nonsense
        return _render_refusal(folder, [Text(f"the evidence cannot be read: {error}", f"证据无法读取：{error}")])


_FROM_JOURNAL = Text(
    "This page shows what the journal says, but the run's files do not all verify",
    "本页内容取自日志，但本次执行的文件未全部通过核验",
)


def _describe_finding(finding: JournalFinding) -> Text:
    return Text(f"{finding.message.en} ({finding.rule})", f"{finding.message.zh}（{finding.rule}）")


def _render_refusal(folder: Path, problems: Iterable[Text]) -> tuple[str, int]:
    template = load_page_templates().get_template("dashboard_refusal.html")
    return template.render(folder=folder, problems=list(problems)[:20]), 409
