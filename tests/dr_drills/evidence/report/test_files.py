"""A run's report files are verified against its journal."""

import json
import re
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from dr_drills.evidence.journal.event import EventKind, build_next_event, encode_events
from dr_drills.evidence.journal.file import HEAD, Journal, read_events
from dr_drills.evidence.journal.heads import build_head, write_json_atomically
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.files import (
    REPORT_HTML,
    REPORT_JSON,
    derive_report,
    list_unsupported_facts,
    verify_run,
    write_report,
)
from dr_drills.evidence.report.page import render_report_html
from dr_drills.evidence.report.record import FIRST_REVISION, RULES_REVISION
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from govcloud.errors import InputInvalid
from tests.dr_drills.evidence.journal.destination import FolderDestination
from tests.dr_drills.evidence.report.folders import good_run, write_run
from tests.dr_drills.evidence.report.runs import FACTS, attempts, measured, site_lost

DOCUMENT = build_drill_report(site_lost(time_zone="Asia/Kathmandu"), (), attempts())


def replaced(name: str, old: str, new: str) -> Callable[[Path], None]:
    def change(folder: Path) -> None:
        text = (folder / name).read_text(encoding="utf-8")
        assert old in text
        (folder / name).write_text(text.replace(old, new, 1), encoding="utf-8")

    return change


def kept(folder: Path) -> Path:
    """Return a copy of a run's head as another site would store it."""
    return Path(shutil.copy(folder / HEAD, folder.with_name("kept.json")))


@pytest.mark.slow
def test_audit_of_an_untouched_run_finds_nothing(tmp_path: Path) -> None:
    """The journal, attempt log and both reports agree, and the report names the site that stores its head."""
    folder = good_run(tmp_path / "run")
    head = kept(folder)
    document = json.loads((folder / REPORT_JSON).read_text(encoding="utf-8"))

    assert verify_run(folder, head) == ()
    assert verify_run(folder / JOURNAL, head) == ()
    assert (document["verdict"], document["chain"]["copies"]) == ("pass", ["anxi"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "rule"),
    [
        (replaced(JOURNAL, '"samples":964', '"samples":965'), "V02"),
        (replaced(ATTEMPTS_FILE, '"refused"', '"acknowledged"'), "V10"),
        (lambda folder: (folder / ATTEMPTS_FILE).unlink(), "V10"),
        (replaced(REPORT_JSON, '"lost": 0', '"lost": 1'), "V11"),
        (replaced(REPORT_JSON, "{", "["), "V11"),
        (replaced(REPORT_HTML, "24.10", "14.10"), "V12"),
    ],
)
def test_audit_of_a_changed_file_names_it(change: Callable[[Path], None], rule: str, tmp_path: Path) -> None:
    """Each changed file is reported under its own rule."""
    folder = good_run(tmp_path / "run")
    head = kept(folder)
    change(folder)
    found = verify_run(folder, head)

    assert [finding.rule for finding in found][:1] == [rule]
    assert {str(finding.verdict) for finding in found} == {"fail"}


@pytest.mark.slow
def test_audit_of_a_shortened_run_with_its_head_is_found_elsewhere(tmp_path: Path) -> None:
    """A truncated journal with a rewritten local head does not match the head stored at another site."""
    folder = good_run(tmp_path / "run")
    head = kept(folder)
    lines = (folder / JOURNAL).read_bytes().splitlines(keepends=True)[:-1]
    (folder / JOURNAL).write_bytes(b"".join(lines))
    write_json_atomically(folder / HEAD, build_head(read_events(folder)).document())

    assert {finding.rule for finding in verify_run(folder, head)} == {"V06"}
    assert {finding.rule for finding in verify_run(folder / JOURNAL)} == {"V08"}


@pytest.mark.slow
def test_audit_of_a_rewritten_run_is_found_elsewhere(tmp_path: Path) -> None:
    """A forged but consistent journal does not match the digest stored at another site."""
    folder = good_run(tmp_path / "run")
    head = folder.joinpath(HEAD).rename(tmp_path / "kept.json")
    forged = [build_next_event(None, "2026-11-22T02:00:00.000Z", 1.0, EventKind.RUN_BEGAN, "", {"run": "x"})]
    forged += [
        build_next_event(forged[0], "2026-11-22T02:00:00.000Z", 2.0, EventKind.RUN_ENDED, "", {"verdict": "pass"})
    ]
    (folder / JOURNAL).write_bytes(encode_events(forged))

    assert {str(finding.verdict) for finding in verify_run(folder, head)} == {"fail"}


@pytest.mark.slow
def test_forged_report_without_an_external_head_is_unknown(tmp_path: Path) -> None:
    """A failed run that was rewritten as a pass is unknown without an external head, and fails with one."""
    folder = good_run(tmp_path / "run", ledger={**measured()["ledger"], "lost": 1234})
    head = kept(folder)
    assert json.loads((folder / REPORT_JSON).read_text(encoding="utf-8"))["verdict"] == "fail"
    assert verify_run(folder, head) == ()
    shutil.rmtree(folder)
    good_run(folder)

    assert json.loads((folder / REPORT_JSON).read_text(encoding="utf-8"))["verdict"] == "pass"
    for beside in (None, folder / HEAD):
        assert [(finding.rule, finding.verdict) for finding in verify_run(folder, beside)] == [("V08", "unknown")]
    assert "fail" in {finding.verdict for finding in verify_run(folder, head)}


@pytest.mark.slow
def test_audit_with_the_head_only_elsewhere_compares_all(tmp_path: Path) -> None:
    """An external head replaces a missing local one. With neither, completeness is unknown."""
    folder = good_run(tmp_path / "run")
    head = folder.joinpath(HEAD).rename(tmp_path / "kept.json")

    assert verify_run(folder, head) == ()
    assert [(finding.rule, finding.verdict) for finding in verify_run(folder)] == [("V08", "unknown")]


@pytest.mark.slow
def test_report_of_another_version_with_other_facts_does_not_verify(tmp_path: Path) -> None:
    """That is a failure, unless the report names a later revision of the rules, which might explain it."""
    folder = good_run(tmp_path / "run")
    document = json.loads((folder / REPORT_JSON).read_text(encoding="utf-8"))
    (folder / REPORT_JSON).write_text(json.dumps({**document, "made_by": "0" * 64}), encoding="utf-8")
    assert verify_run(folder, kept(folder)) == ()

    for revision, verdict in ((RULES_REVISION, "fail"), (RULES_REVISION + 1, "unknown")):
        changed = {**document, "made_by": "0" * 64, "reasons": [], "rules_revision": revision}
        (folder / REPORT_JSON).write_text(json.dumps(changed), encoding="utf-8")
        assert [(finding.rule, finding.verdict) for finding in verify_run(folder, kept(folder))] == [("V11", verdict)]


def test_report_cannot_claim_older_rules_than_its_journal(tmp_path: Path) -> None:
    """The forged report is exactly what the older rules give."""
    folder = write_run(tmp_path / "run", site_lost(rules_revision=RULES_REVISION), ())
    forged = {**derive_report(folder, revision=FIRST_REVISION), "made_by": "0" * 64}
    (folder / REPORT_JSON).write_text(json.dumps(forged), encoding="utf-8")

    assert [(finding.rule, finding.verdict) for finding in verify_run(folder, kept(folder))] == [("V11", "fail")]


def test_report_of_a_real_journal_passes_its_audit(tmp_path: Path) -> None:
    """A journal written by the real Journal class with real clocks verifies."""
    elsewhere = ReplicationTargets(copies=(FolderDestination(tmp_path / "anxi"),))
    with Journal.begin(tmp_path / "run", "run", {**FACTS, "run": "run"}, targets=elsewhere) as journal:
        for event in site_lost()[1:]:
            journal.append(EventKind(event.kind), event.row, **event.data)
        write_report(tmp_path / "run", journal.flush())
    document = json.loads((tmp_path / "run" / REPORT_JSON).read_text(encoding="utf-8"))

    assert verify_run(tmp_path / "run", tmp_path / "anxi" / "run.head.json") == ()
    assert [row["rule"] for row in document["reasons"] if row["verdict"] != "pass"] == ["R05"]


@pytest.mark.slow
def test_audit_of_nothing_is_invalid(tmp_path: Path) -> None:
    """A missing journal and a missing head file are errors."""
    with pytest.raises(InputInvalid, check=lambda error: error.code == "journal-missing"):
        verify_run(tmp_path)
    with pytest.raises(InputInvalid, check=lambda error: error.code == "journal-head-missing"):
        verify_run(good_run(tmp_path / "run"), tmp_path / "none.json")


@pytest.mark.slow
def test_document_of_a_run_without_attempts_is_no_pass(tmp_path: Path) -> None:
    """The clients' attempt log is part of the evidence."""
    folder = good_run(tmp_path / "run")
    (folder / ATTEMPTS_FILE).unlink()

    assert derive_report(folder)["verdict"] == "fail"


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
