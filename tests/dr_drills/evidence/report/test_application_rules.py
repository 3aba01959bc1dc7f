"""The verdicts, page and metrics of a drill that measured the departments' applications."""

import json
from pathlib import Path
from typing import Any

import pytest

from commands.drill.applications import build_application_tables
from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.history import DRILLS_FOLDER, REPORT_FILE
from dr_drills.evidence.report.metrics import render_report_metrics
from dr_drills.evidence.report.page import render_report_html
from govcloud.home import get_state_directory
from tests.dr_drills.evidence.report.runs import CLOCK_S, attempts, site_lost
from tests.dr_drills.evidence.report.test_page import NASTY, Elements

FAULT_S = CLOCK_S + 13.2
TIER_LOSS = {"rto_s": 60, "rpo_rows": None, "rpo_s": 0, "outage": "tier"}


def outage(seconds: float = 90.0, **changes: Any) -> dict[str, Any]:
    bounds = {"low_s": seconds - 1, "high_s": seconds, "longest_low_s": seconds - 1, "longest_high_s": seconds}
    counts = {"attempts": 300, "failed": 100, "other_interruptions": 0, "longest_gap_s": seconds}
    return {"seconds": seconds, "held": True, "after_database_s": seconds - 23.3, **bounds, **counts, **changes}


def losses(lost: int = 0, age_s: float = 5.0, **changes: Any) -> dict[str, Any]:
    counts = {"acknowledged": 200, "lost": lost, "missing_before": lost, "recovered": 0, "lost_later": 0}
    since = {"lost_since_s": FAULT_S - age_s if lost else None, "lost_markers": []}
    return {**counts, **since, "unverified": 0, "unverified_reason": "", **changes}


def application(**changes: Any) -> dict[str, Any]:
    """Return a protected application that was back after 90 s, with an RTO of 120 s and an RPO of 10 s."""
    return {
        "name": "petitions-hotline",
        "title": {"en": "12345 hotline", "zh": "12345 热线"},
        "tier": "important",
        "rto_s": 120.0,
        "limit_s": 120.0,
        "rpo_s": 10.0,
        "data": None,
        "protection": "protected",
        "protection_reason": {"en": "nothing replicates its volume", "zh": "其数据卷没有副本"},
        "not_measured": None,
        "kind": "transaction",
        "lost_all_instances": False,
        "in_doubt": 0,
        "outage": outage(),
        "records": losses(),
        "files": losses(),
        "control": "missing",
        **changes,
    }


def unmeasured(name: str, protection: str) -> dict[str, Any]:
    entry = application(name=name, protection=protection, title={"en": name, "zh": f"{name} 系统"})
    kept = ("name", "title", "tier", "rto_s", "rpo_s", "data", "protection", "protection_reason")
    return {**{key: entry[key] for key in kept}, "not_measured": {"en": "it has no probe", "zh": "没有配置探针"}}


def report(*entries: dict[str, Any], **facts: Any) -> dict[str, Any]:
    return build_drill_report(site_lost({"applications": list(entries)}, **facts), (), attempts())


def list_not_passed(document: dict[str, Any]) -> dict[str, str]:
    return {row["rule"]: row["verdict"] for row in document["reasons"] if row["verdict"] != "pass"}


def test_application_is_judged_by_its_own_tier_and_leaves_the_databases_rto() -> None:
    """Its 90 s are more than the database's RTO of 60 s."""
    document, plain = report(application()), build_drill_report(site_lost(), (), attempts())

    assert (document["verdict"], document["applications"][0]["result"]) == ("pass", "pass")
    assert document["whole"] == plain["whole"]
    assert set(document) - set(plain) == {"applications"}


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"outage": outage(130.0)}, {"R14": "fail"}),
        ({"outage": outage(120.5)}, {"R14": "unknown"}),
        ({"outage": outage(held=False)}, {"R14": "unknown"}),
        ({"outage": outage(longest_low_s=200.0, longest_high_s=201.0, other_interruptions=1)}, {"R14": "fail"}),
        ({"outage": outage(longest_high_s=None, other_interruptions=1)}, {"R14": "unknown"}),
        ({"records": losses(1)}, {"R15": "fail"}),
        ({"files": losses(1)}, {"R16": "fail"}),
        ({"records": losses(1), "data": "own-replication"}, {}),
        ({"records": losses(unverified=1)}, {"R15": "unknown"}),
        ({"records": losses(1, unverified=1)}, {"R15": "fail"}),
        ({"records": losses(acknowledged=0)}, {"R15": "unknown"}),
        ({"control": "found"}, dict.fromkeys(("R15", "R16", "R17"), "unknown")),
        ({"control": "unknown"}, dict.fromkeys(("R15", "R16", "R17"), "unknown")),
    ],
)
def test_one_applications_result_decides_the_rule(changes: dict[str, Any], expected: dict[str, str]) -> None:
    """A passing application next to it changes nothing, and unknown is never a pass."""
    document = report(application(name="other"), application(**changes))

    assert list_not_passed(document) == expected
    assert document["verdict"] == document["applications"][1]["result"] == next(iter(expected.values()), "pass")
    assert document["applications"][0]["result"] == "pass"


@pytest.mark.parametrize(
    ("counts", "verdict"),
    [(losses(3), "pass"), (losses(3, age_s=11.0), "fail"), (losses(3, missing_before=2, lost_later=1), "fail")],
    ids=["recent", "too old", "lost at the failback"],
)
def test_loss_at_a_dr_takeover_is_judged_by_the_applications_rpo(counts: dict[str, Any], verdict: str) -> None:
    """The database's RPO of 0 s does not apply to it."""
    assert report(application(records=counts), expect=TIER_LOSS)["verdict"] == verdict


def test_only_a_measured_and_protected_application_passes() -> None:
    """Of the others, only a protected one keeps the drill from passing."""
    states = ("unprotected", "unverified", "claimed")
    ready_only = application(protection="unverified", records=None, files=None, control=None)
    document = report(*(unmeasured(one, one) for one in (*states, "protected")), ready_only)

    assert [one["result"] for one in document["applications"]] == [*states, "not-measured", "unverified"]
    assert (document["verdict"], list_not_passed(document)) == ("unknown", {"R19": "unknown"})
    assert report(*(unmeasured(one, one) for one in states), ready_only)["verdict"] == "pass"


def test_unmeasured_application_is_accepted_only_with_a_reason() -> None:
    """It was excluded, the drill did not affect it, or the run was a real recovery. One exclusion covers no other."""
    wiki = unmeasured("wiki", "protected")

    assert report({**wiki, "excluded": True})["verdict"] == report({**wiki, "affected": False})["verdict"] == "pass"
    assert report(wiki, script={"scenario": {"mends": True}})["verdict"] == "pass"
    assert report({**wiki, "excluded": True}, unmeasured("shop", "protected"))["verdict"] == "unknown"


def test_longest_outage_leads_in_the_terminal_and_on_the_page() -> None:
    """The outage at the fault was the shorter one."""
    later = {"other_interruptions": 2, "longest_low_s": 41.0, "longest_high_s": 42.7, "longest_s": 42.7}
    document = report(application(outage=outage(28.1, **later, total_s=75.0)))
    page = render_report_html(document)

    assert "'42.7 s (41.0 to 42.7), longest of 3, 75.0 s in total'" in str(
        next(build_application_tables(document["applications"]))
    )
    assert ">42.7 s</b>" in page
    assert "75.0 s in total" in page


def test_page_shows_titles_and_probe_output_as_text() -> None:
    """A department chooses both."""
    title, never = {"en": NASTY, "zh": NASTY}, {**outage(high_s=None, longest_high_s=None), "seconds": None}
    broken = application(title=title, outage=never, files=losses(2, unverified=1, unverified_reason=NASTY))
    page = render_report_html(report(broken, {**unmeasured("a", "claimed"), "title": title, "not_measured": title}))

    assert not {"script", "img"} & set(Elements(page).names)
    assert Elements(page).open == []


def test_metrics_omit_a_zero_loss_that_was_not_proven(tmp_path: Path) -> None:
    """An application that was not measured has not passed."""
    home = get_state_directory("town", {"GOVCLOUD_HOME": str(tmp_path)})
    file = home.folder / DRILLS_FOLDER / "run" / REPORT_FILE
    file.parent.mkdir(parents=True)
    document = report(application(files=losses(unverified=1)), unmeasured("archive", "unprotected"))
    file.write_text(json.dumps(document), encoding="utf-8")
    values = dict(line.split() for line in render_report_metrics(home).splitlines() if not line.startswith("#"))

    def read(metric: str, name: str = "petitions-hotline") -> str | None:
        return values.get(f'govcloud_drill_application_{metric}{{scenario="site-network-loss",application="{name}"}}')

    assert [read(name) for name in ("outage_seconds", "lost_records", "lost_files")] == ["90.0", "0", None]
    assert [read(name, "archive") for name in ("passed", "measured", "outage_seconds")] == ["0", "0", None]
