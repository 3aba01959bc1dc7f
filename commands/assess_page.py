"""Renders an assessment as a self-contained HTML page: bilingual, light and dark, with no scripts or external files."""

from __future__ import annotations

import os
import webbrowser
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from commands.assess import assess_tables
from commands.matrix import LOOKS, SIGNS, matrix
from govcloud.console import Table, Voice
from govcloud.text import Text

if TYPE_CHECKING:
    from commands.formats import Wanted
    from dr_drills.evidence.report.centres import Picture
    from topology.assess.report import Report
    from topology.model import Cloud

_STAMPS = {
    0: ("pass", Text("SURVIVES ALL", "均可承受")),
    1: ("fail", Text("DOES NOT SURVIVE ALL", "不能全部承受")),
    6: ("unknown", Text("UNKNOWN", "未知")),
}
WORDS = {
    "ROLES": {"active": Text("active", "双活"), "dr": Text("DR", "灾备")},
    "STATES": {"lost": Text("causes outage", "导致中断"), "hit": Text("manual decision", "须人工决策")},
}
_MARKS = {"broken": "lost", "down": "lost", "unknown": "hit", "person": "hit"}


def publish(voice: Voice, report: Report, changes: Sequence[Text | Table], wanted: Wanted) -> None:
    """Write the page to the --html file, or else under the govcloud state directory; open it if requested."""
    from govcloud.home import root_folder

    file = wanted.page or root_folder(os.environ) / "pages" / f"{report.assessment.cloud.name}.html"
    if wanted.page is None:
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    file.write_text(page(report, voice.lang, changes), encoding="utf-8")
    voice.note(Text(f"HTML report: {file}", f"报告页面：{file}"))
    if wanted.opened and not webbrowser.open(file.absolute().as_uri()):
        voice.note(
            Text(
                "no browser found; copy the file to a machine that has one",
                "本机没有浏览器：请将该文件复制到有浏览器的机器",
            )
        )


def page(report: Report, lang: str, changes: Sequence[Text | Table] = ()) -> str:
    """Return the page's HTML. `lang` is the initial language; `changes` are shown at the top."""
    from jinja2 import ChoiceLoader, PackageLoader

    from dr_drills.evidence.report.centres import BOX_H, BOX_W
    from dr_drills.evidence.report.page import PAGES, style_hash
    from topology.assess.summary import summary
    from topology.derived.links import link_names

    pages = PAGES.overlay(loader=ChoiceLoader([PackageLoader("commands"), PackageLoader("dr_drills.evidence.report")]))
    document, cloud = report.document(), report.assessment.cloud
    css = "".join(pages.get_template(name).render() for name in ("style.css", "assessment.css"))
    return pages.get_template("assessment.html").render(
        css=css,
        style_hash=style_hash(css),
        lang=lang,
        cloud=cloud,
        stamp=_STAMPS[report.exit_code],
        singles=document["singles"],
        answer=tuple(summary(report.assessment)),
        changes=[part for part in changes if not isinstance(part, Table) or part.rows],
        map=_map(cloud, document),
        box=(BOX_W, BOX_H),
        words=WORDS,
        lines=link_names(cloud),
        matrix=matrix(document),
        looks=LOOKS,
        signs=SIGNS,
        tables=[table for table in assess_tables(report) if table.rows],
        not_assessed=report.not_assessed,
        digest=report.digest,
    )


def _map(cloud: Cloud, document: Mapping[str, Any]) -> Picture:
    """Return the map of sites and links, marking each whose failure alone causes an outage or needs an operator."""
    from dr_drills.evidence.report.centres import layout_of, picture

    grades = {
        (part["kind"], part["name"]): failure["grade"]
        for failure in document["failures"]
        for part in failure["parts"]
        if part["kind"] != "host"
    }

    def marked(kind: str, things: Sequence[Any]) -> tuple[Any, ...]:
        return tuple(replace(one, state=_MARKS.get(grades[kind, one.name], "well")) for one in things)

    drawn = picture(layout_of(cloud))
    cities, boxes, lines = marked("city", drawn.cities), marked("site", drawn.boxes), marked("line", drawn.lines)
    return replace(drawn, cities=cities, boxes=boxes, lines=lines)
