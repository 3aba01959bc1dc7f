"""An assessment as one self-contained page: no script, nothing loaded, Chinese and English, light and dark."""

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
    0: ("pass", Text("ALL SURVIVED", "均可承受")),
    1: ("fail", Text("NOT ALL SURVIVED", "不能全部承受")),
    6: ("unknown", Text("NOT KNOWN", "未知")),
}
WORDS = {
    "ROLES": {"active": Text("active", "双活"), "dr": Text("DR", "灾备")},
    "STATES": {"lost": Text("ends service", "致中断"), "hit": Text("people decide", "须人决定")},
}
_MARKS = {"broken": "lost", "down": "lost", "unknown": "hit", "person": "hit"}


def publish(voice: Voice, report: Report, changes: Sequence[Text | Table], wanted: Wanted) -> None:
    """Write the page to its file, else to one below the home of govcloud, and open it where that is asked."""
    from govcloud.home import root_folder

    file = wanted.page or root_folder(os.environ) / "pages" / f"{report.assessment.cloud.name}.html"
    if wanted.page is None:
        file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    file.write_text(page(report, voice.lang, changes), encoding="utf-8")
    voice.note(Text(f"the page: {file}", f"页面：{file}"))
    if wanted.opened and not webbrowser.open(file.absolute().as_uri()):
        voice.note(Text("no browser is here: take the file to one", "本机没有浏览器：请将该文件复制到有浏览器的机器"))


def page(report: Report, lang: str, changes: Sequence[Text | Table] = ()) -> str:
    """Return the HTML; `lang` is shown first, and `changes` stand above everything else."""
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
    """Return the centres and lines, marked where the failure of one alone ends something or needs people."""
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
