"""Renders an assessment as a self-contained HTML page: bilingual, light and dark, with no scripts or external files."""

import os
import webbrowser
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from commands.assess.impact_matrix import IMPACT_LABELS, IMPACT_SYMBOLS, build_matrix
from commands.assess.tables import assess_tables
from commands.pages import load_page_templates
from govcloud.console import Console, Table
from govcloud.text import Text

if TYPE_CHECKING:
    from commands.assess.formats import OutputOptions
    from dr_drills.evidence.report.site_map import SiteMap
    from topology.formats.assessment_report import AssessmentReport
    from topology.model import Cloud

_STAMPS = {
    0: ("pass", Text("SURVIVES ALL", "均可承受")),
    1: ("fail", Text("DOES NOT SURVIVE ALL", "不能全部承受")),
    6: ("unknown", Text("UNKNOWN", "未知")),
}
MAP_LABELS = {
    "ROLES": {"active": Text("active", "双活"), "dr": Text("DR", "灾备")},
    "STATES": {
        "lost": Text("causes outage", "导致中断"),
        "hit": Text("manual decision or unknown", "须人工决策或未知"),
    },
}
_GRADE_TO_MAP_STATE = {"broken": "lost", "down": "lost", "unknown": "hit", "person": "hit"}


def write_assessment_page(
    console: Console, report: AssessmentReport, changes: Sequence[Text | Table], output: OutputOptions
) -> None:
    """Write the HTML assessment to the --output file, or else to the state directory; with --open, open a browser."""
    from govcloud.home import get_state_root

    file = output.page or get_state_root(os.environ) / "pages" / f"{report.assessment.cloud.name}.html"
    if output.page is None:
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    file.write_text(render_page(report, console.lang, changes), encoding="utf-8")
    console.note(Text(f"HTML report: {file}", f"报告页面：{file}"))
    if output.open_browser and not webbrowser.open(file.absolute().as_uri()):
        console.note(
            Text(
                "no browser found; copy the file to a machine that has one",
                "本机没有浏览器：请将该文件复制到有浏览器的机器",
            )
        )


def render_page(report: AssessmentReport, lang: str, changes: Sequence[Text | Table] = ()) -> str:
    """Return the assessment as HTML. `lang` is the initial language; `changes` (from --base) are shown at the top."""
    from dr_drills.evidence.report.page import compute_style_hash
    from dr_drills.evidence.report.site_map import BOX_H, BOX_W
    from topology.assess.summary import summarize_assessment
    from topology.derived.links import link_names

    pages = load_page_templates()
    document, cloud = report.document(), report.assessment.cloud
    css = "".join(pages.get_template(name).render() for name in ("style.css", "assessment.css"))
    return pages.get_template("assessment.html").render(
        css=css,
        style_hash=compute_style_hash(css),
        lang=lang,
        cloud=cloud,
        stamp=_STAMPS[report.exit_code],
        singles=document["singles"],
        answer=tuple(summarize_assessment(report.assessment)),
        changes=[part for part in changes if not isinstance(part, Table) or part.rows],
        map=_build_map(cloud, document),
        box=(BOX_W, BOX_H),
        words=MAP_LABELS,
        lines=link_names(cloud),
        matrix=build_matrix(document),
        looks=IMPACT_LABELS,
        signs=IMPACT_SYMBOLS,
        tables=[table for table in assess_tables(report, with_all_applications=True) if table.rows],
        not_assessed=report.not_assessed,
        digest=report.digest,
    )


def _build_map(cloud: Cloud, document: Mapping[str, Any]) -> SiteMap:
    """Return the map of sites and links, highlighting those whose failure causes an outage or needs an operator."""
    from dr_drills.evidence.report.site_map import build_site_map, describe_sites_and_links

    grades = {
        (part["kind"], part["name"]): failure["grade"]
        for failure in document["failures"]
        for part in failure["parts"]
        if part["kind"] != "host"
    }

    def marked(kind: str, things: Sequence[Any]) -> tuple[Any, ...]:
        return tuple(replace(one, state=_GRADE_TO_MAP_STATE.get(grades[kind, one.name], "well")) for one in things)

    drawn = build_site_map(describe_sites_and_links(cloud))
    cities, boxes, lines = marked("city", drawn.cities), marked("site", drawn.boxes), marked("line", drawn.lines)
    return replace(drawn, cities=cities, boxes=boxes, lines=lines)
