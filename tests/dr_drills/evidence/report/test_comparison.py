"""A page that another version wrote is compared by what it says, and not by its markup."""

from __future__ import annotations

import re

import pytest

from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.comparison import list_unsupported_facts
from dr_drills.evidence.report.page import render_report_html
from tests.dr_drills.evidence.report.runs import attempts, site_lost

DOCUMENT = build_drill_report(site_lost(time_zone="Asia/Kathmandu"), (), attempts())


def test_page_with_other_markup_styles_and_wording_has_no_unsupported_fact():
    """Its lines are also in the opposite order."""
    page = re.sub(
        r"<style>.*</style>", "<style>p { margin: 77px }</style>", render_report_html(DOCUMENT), flags=re.DOTALL
    )
    head, _, body = re.sub(r"<svg.*?</svg>", "", page, flags=re.DOTALL).partition("<main>")
    body = "\n".join(reversed(body.replace("td>", "div>").replace("Outage", "Downtime").splitlines()))

    assert list_unsupported_facts(head + body, DOCUMENT) == []


@pytest.mark.parametrize(
    ("old", "new", "named"),
    [
        ('"big">24.10', '"big">14.25', "14.25"),
        ('"big">24.10', '"big">23.30', "23.30"),
        (">PASS<", ">FAIL<", "FAIL"),
        ("<b>chen.jing", "<b>wu.min", "wu.min"),
        ("2026-11-22 07:45:00", "2026-10-22 07:45:00", "2026-10-22 07:45:00"),
    ],
    ids=["new figure", "another client's figure", "verdict", "approver", "date"],
)
def test_edited_fact_on_a_page_is_named(old, new, named):
    """The page is in the time zone that its run recorded."""
    assert list_unsupported_facts(render_report_html(DOCUMENT).replace(old, new, 1), DOCUMENT) == [named]
