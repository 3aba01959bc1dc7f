"""Tests of the record and the summary of a run, and of the verification that comes before them."""

import json
import shutil
import tarfile
from collections.abc import Callable
from pathlib import Path

import pytest

from dr_drills.drills.history import STOP_GATE
from dr_drills.evidence.journal.event import EventKind, encode_events
from dr_drills.evidence.journal.heads import build_head, write_json_atomically
from dr_drills.papers.drill_log import ACTION_LABELS
from dr_drills.papers.forms import EVALUATION_ITEMS
from tests.dr_drills.evidence.report import incidents
from tests.dr_drills.evidence.report.runs import Builder, measured, without
from tests.dr_drills.papers.town import NAME, NOT_TESTED, RUN, SCRIPT, TEST_RUN, Town, build_drill
from topology.planning.steps import StepAction

GOLDEN = Path(__file__).parents[2] / "golden" / "f3564a6" / "oldcity.tar.xz"
LOSS = {"ledger": {**measured()["ledger"], "lost": 3}}


def count_passes(town: Town, run: str = RUN) -> int:
    """Return how often the four papers of a run mark something as passed."""
    pages = list((town.root / "papers" / run).glob("*.html"))
    assert len(pages) == 4
    return sum(page.read_text(encoding="utf-8").count('<div class="pass">') for page in pages)


def test_verified_drill_is_shown_as_passed_with_its_facts(town: Town) -> None:
    """Both papers give the local time and what was not tested; the summary also gives the measurements."""
    town.add_drill()

    (run,) = town.write(RUN).runs

    assert (run.result, count_passes(town) > 0) == ("pass", True)
    for paper in ("record", "summary"):
        english, chinese = town.read(f"{RUN}/{paper}"), town.read(f"{RUN}/{paper}", "zh")
        assert "2026-11-22 10:00:00 to 10:01:52" in english
        assert "2026年11月22日 10:00:00" in chinese
        assert NOT_TESTED["en"][1:] in english
        assert NOT_TESTED["zh"] in chinese
        assert "生产环境" in chinese
        assert "实验环境" not in chinese
        assert "数据局" in chinese
        assert "市民中心" in chinese
    assert "0 of 731" in town.read(f"{RUN}/summary")


def test_record_puts_each_action_into_its_stage(town: Town) -> None:
    """The fault and the steps are execution, healing is the end, and counting belongs to the return to normal."""
    town.add_drill()

    account = town.write(RUN).runs[0].account

    stages = [(entry.stage, f"{entry.at:%M:%S}") for entry in account.log]
    assert stages == [
        *(("prepare", at) for at in ("00:00", "00:02", "00:03")),
        *(("execute", at) for at in ("00:13", "00:16", "00:36", "00:38")),
        ("end", "01:36"),
        *(("restore", at) for at in ("01:37", "01:50", "01:52")),
    ]
    assert not any(entry.is_unexpected for entry in account.log)
    assert set(ACTION_LABELS) == set(StepAction)


def test_scores_and_confirmations_are_left_to_people(town: Town) -> None:
    """The only ticked box is the form of the drill, and each of the nine items offers three scores."""
    town.add_drill()
    town.write(RUN)

    summary = town.read(f"{RUN}/summary")

    assert summary.count("□ 1 □ 3 □ 5") == len(EVALUATION_ITEMS) == 9
    assert (summary.count("■"), town.read(f"{RUN}/record").count("■")) == (1, 1)


@pytest.mark.parametrize("archived_events", [0, 5])
def test_pass_without_an_off_site_hash_of_its_end_is_not_shown(town: Town, archived_events: int) -> None:
    """Whoever can write the journal can rewrite all of it after the last archived event."""
    town.add_drill(is_archived=False)
    if archived_events:
        town.archive(build_drill()[:archived_events])

    assert town.write(RUN).runs[0].result == "unconfirmed"
    assert count_passes(town) == 0


def test_offline_reads_no_archive_and_shows_no_pass(town: Town) -> None:
    """The archive would confirm the run."""
    town.add_drill()

    assert town.write(RUN, is_offline=True).runs[0].result == "unconfirmed"


def _replace(name: str, old: str, new: str) -> Callable[[Path], object]:
    return lambda folder: (folder / name).write_bytes((folder / name).read_bytes().replace(old.encode(), new.encode()))


def _rewrite_consistently(folder: Path) -> None:
    events = build_drill(operator="somebody.else")
    (folder / "report.json").unlink()
    (folder / "journal.jsonl").write_bytes(encode_events(events))
    write_json_atomically(folder / "head.json", build_head(events).document())


@pytest.mark.parametrize(
    "damage",
    [
        _replace("journal.jsonl", '"acknowledged":731', '"acknowledged":732'),
        _replace("journal.jsonl", "lin.wei", "lin.wen"),
        _replace("attempts.jsonl", "refused", "acknowledged"),
        _replace("head.json", "digest", "dogest"),
        lambda folder: (folder / "journal.jsonl").unlink(),
        lambda folder: (folder / "journal.jsonl").write_bytes(b""),
        _rewrite_consistently,
    ],
)
def test_damaged_evidence_replaces_earlier_papers_with_no_result(town: Town, damage: Callable[[Path], object]) -> None:
    """The run stays in the year's list, and its papers show neither a verdict nor a figure."""
    folder = town.add_drill()
    damage(folder)
    (town.root / "papers" / RUN).mkdir(parents=True)
    (town.root / "papers" / RUN / "summary.en.html").write_text('<div class="pass">')

    (run,) = town.write(year=2026).runs

    assert (run.result, run.account, count_passes(town)) == ("invalid", None, 0)
    assert "731" not in town.read(f"{RUN}/summary")


def test_copied_or_nonsensical_run_does_not_affect_the_others(town: Town) -> None:
    """A copy of a passed run under another name is no second pass."""
    shutil.copytree(town.add_drill(), town.state / "drills" / "copy")
    nonsense = Builder()
    nonsense.at(0, EventKind.RUN_BEGAN, run="odd", cloud=NAME, script=7, steps=3)
    (town.state / "drills" / "odd").mkdir()
    (town.state / "drills" / "odd" / "journal.jsonl").write_bytes(encode_events(nonsense.events))

    assert {run.name: run.result for run in town.write().runs} == {RUN: "pass", "copy": "invalid", "odd": "invalid"}


def test_failed_drill_lists_its_problem_for_improvement(town: Town) -> None:
    """The verdict is derived from the measurements, whatever the last event claims."""
    town.add_drill(build_drill(LOSS))

    (run,) = town.write(RUN).runs

    assert run.result == "fail"
    assert ["3 of 731" in problem.en for problem in run.account.problems] == [True]


def test_killed_drill_shows_the_open_step_as_unexpected(town: Town) -> None:
    """A step without a result is not shown as done."""
    town.add_drill(without(build_drill(), EventKind.STEP_DONE, EventKind.MEASURED, EventKind.RUN_ENDED))

    (run,) = town.write(RUN).runs

    assert (run.result, run.account.ended) == ("unknown", None)
    assert sum(entry.is_unexpected for entry in run.account.log) == 2


def test_stopped_drill_records_why_it_was_stopped(town: Town) -> None:
    """The stop condition is an unexpected event, with its reason."""
    stopped = Builder(list(build_drill()[:9]))
    stopped.at(20, EventKind.GATE, STOP_GATE, passed=False, reason={"en": "typhoon", "zh": "台风预警"})
    town.add_drill(stopped.events)

    (run,) = town.write(RUN).runs

    assert (run.result != "pass", run.account.log[-1].is_unexpected) == (True, True)
    assert "台风预警" in town.read(f"{RUN}/record", "zh")


def test_lab_run_and_real_recovery_are_marked_as_such(town: Town) -> None:
    """A recovery is not called a drill and has no evaluation form."""
    town.add_drill(build_drill(environment="lab", script={**SCRIPT, "scenario": {"mends": True}}))

    assert town.write(RUN).runs[0].account.kind == "recovery"
    summary = town.read(f"{RUN}/summary", "zh")
    assert "实验环境" in summary
    assert "演练总结" not in summary
    assert "□ 5" not in summary


def test_drill_of_an_earlier_release_is_a_lab_run(town: Town) -> None:
    """Its journal has neither `environment` nor `not_tested`. Only the run is unpacked, so no etcd is contacted."""
    town.declare(cloud="oldcity")
    with tarfile.open(GOLDEN) as archive:
        archive.extractall(town.root, [one for one in archive if "/drills/" in one.name])

    (run,) = town.write("latest").runs

    assert (run.result, run.account.verdict, run.account.environment) == ("unconfirmed", "pass", "lab")
    assert run.account.not_tested
    assert "0 of 353" in town.read(f"{run.name}/summary")


def test_test_failover_is_printed_from_its_journal(town: Town) -> None:
    """An edit of report.json changes nothing on paper."""
    report = town.add_test_failover() / "report.json"
    edited = json.loads(report.read_text())
    edited["applications"][0]["time_to_service_s"] = 11.0
    report.write_text(json.dumps(edited))

    assert town.write(TEST_RUN).runs[0].result == "pass"
    assert "71.5 s 2.5 s" in town.read(f"{TEST_RUN}/summary")


@pytest.mark.parametrize(
    ("changes", "result", "problems"),
    [
        ({"is_journaled": False}, "unconfirmed", 0),
        ({"ended": None, "resources": "present"}, "unknown", 2),
        ({"verdict": "fail", "errors": [{"en": "no quota", "zh": "配额不足"}]}, "fail", 1),
        ({"resources": "kept"}, "pass", 1),
    ],
)
def test_test_failover_reports_what_is_open(town: Town, changes: dict, result: str, problems: int) -> None:
    """Resources that still exist are a problem to follow up, even after a pass."""
    town.add_test_failover(**changes)

    (run,) = town.write(TEST_RUN).runs

    assert (run.result, len(run.account.problems)) == (result, problems)


def test_incident_papers_give_the_users_loss_and_not_the_test_rows(town: Town) -> None:
    """They also name the first run and the witness."""
    events = incidents.build_failback(incidents.build_failover(), cloud=NAME)
    town.add_drill(events)

    (run,) = town.write(incidents.SECOND_RUN).runs

    summary = town.read(f"{incidents.SECOND_RUN}/summary")
    assert run.result == "fail"
    assert all(part in summary for part in (incidents.FIRST_RUN, incidents.COPY["command"], "wu.min"))
    assert "of 731" not in summary
