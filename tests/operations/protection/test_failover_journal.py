"""The report of a failover or failback says what is known about each server's lost writes, and no more."""

import json
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from commands.dashboard.report_pages import render_verified_report
from dr_drills.evidence.journal.file import read_events
from dr_drills.evidence.report.files import derive_report
from govcloud.errors import GovcloudError
from govcloud.text import Text
from operations.live.history import HistoryReader
from operations.protection import failover
from operations.protection.failover import MoveResult, Signatures
from operations.protection.failover_journal import fence_returned_source
from operations.protection.failover_plan import FailoverPlan
from stacks.recovery_points.catalogue import commit_point, write_note
from stacks.recovery_points.failover_site import STARTING, FailoverSite
from tests.operations.protection.moving_town import GUESTS, MovingTown


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> MovingTown:
    (made := MovingTown(tmp_path, monkeypatch)).copy()
    return made


def go_back(town: MovingTown, rpos: float) -> datetime:
    return datetime.now(UTC) - timedelta(seconds=rpos * town.servers[0].application.rpo_s)


def age_points(town: MovingTown, rpos: float) -> None:
    for point in (town.list_points(name)[-1] for name in GUESTS):
        town.west.rows["snapshots"][point.id]["metadata"].clear()
        commit_point(town.west, point.manifest.model_copy(update={"taken": go_back(town, rpos)}))


def fail_over(town: MovingTown, plan: FailoverPlan, attested: datetime | None = None) -> dict[str, Any]:
    witnesses = [{"who": "li.na", "site": "east", "signed_at": attested.isoformat()}] if attested else []
    failover.fail_over(town.fleet, plan, Signatures(None, witnesses), lambda *_: None, result := MoveResult())
    return read_report(result)


def read_report(result: MoveResult) -> dict[str, Any]:
    report = json.loads(result.journal.with_name("report.json").read_text())
    assert read_events(result.journal)[-1].data["verdict"] == report["verdict"]
    return report


def list_verdicts(report: dict[str, Any]) -> dict[str, str]:
    return {one["rule"]: one["verdict"] for one in report["reasons"] if one["verdict"] != "pass"}


@pytest.mark.parametrize(
    ("attested", "window", "verdict"), [(2.5, 0.5, "pass"), (1, 2, "unknown"), (4, None, "unknown")]
)
def test_loss_runs_from_the_point_until_the_attestation(town: MovingTown, attested, window, verdict) -> None:
    """The points are three RPOs old. An attestation from before a point of the running server bounds nothing."""
    age_points(town, 3)
    write_note(town.west, town.list_points("db")[-1], "tested", "pass")
    town.lose_source()

    report = fail_over(town, town.plan(), go_back(town, attested))

    database, web = report["whole_servers"]
    assert (report["verdict"], database["tested"], web["tested"]) == (verdict, "pass", "never")
    assert (database["point"], database["fenced_at"]) == (town.list_points("db")[-1].id, None)
    assert database["started"]["id"] == town.list_running("db")[0][1]["id"]
    high_s = window and pytest.approx(window * database["rpo_s"], abs=20)
    assert (database["loss"]["low_s"], database["loss"]["high_s"]) == (0, high_s)


def test_return_to_an_old_point_misses_the_rpo(town: MovingTown) -> None:
    """The newer point shows that the server ran on, whatever a witness has signed."""
    age_points(town, 3)
    town.copy()

    report = fail_over(town, town.plan(go_back(town, 2)), go_back(town, 2.9))

    assert list_verdicts(report) == {"W03": "fail"}
    assert all(one["fenced_at"] >= one["loss"]["until"] > one["loss"]["from"] for one in report["whole_servers"])


def test_resumed_failover_is_bounded_by_its_record_and_counts_what_was_refused(town: MovingTown) -> None:
    for name, server in GUESTS.items():
        FailoverSite(town.west, "oldtown").record_phase(server, town.list_points(name)[-1], STARTING)
    town.lose_source()
    plan = town.plan()

    report = fail_over(town, replace(plan, starts=plan.starts[:1], refused={GUESTS["web"]: Text("no", "否")}))

    assert (list_verdicts(report), len(report["refused"])) == ({"W02": "fail"}, 1)


def test_move_and_failback_lose_nothing_and_the_dashboard_lists_them(town: MovingTown) -> None:
    age_points(town, 3)
    moved = fail_over(town, town.plan(is_move=True))
    assert moved["whole_servers"][0]["point"] == town.list_points("db")[-1].id
    town.original["db"]["status"] = "ACTIVE"
    assert fence_returned_source(town.fleet, town.servers[0], town.list_points("db")[-1])
    returned = read_report(town.fail_back())

    for report, site in ((moved, "west"), (returned, "east")):
        assert all(one["loss"]["high_s"] == 0 and one["fenced_at"] for one in report["whole_servers"])
        assert {one["site"] for one in report["routes"]} == {site}
    runs = HistoryReader().read(SimpleNamespace(workspace=town.fleet.deployed), []).runs.values()
    assert [(one.name.split("-")[0], one.verdict) for one in runs] == [
        (kind, "pass") for kind in ("failback", "fence", "failover")
    ]
    assert {render_verified_report(town.fleet.cloud, one.folder, ())[1] for one in runs} == {200}


def test_failback_without_the_copies_does_not_claim_their_writes(town: MovingTown) -> None:
    town.fail_over(town.plan(is_move=True))
    for server in GUESTS.values():
        FailoverSite(town.west, "oldtown").remove_copy(server)

    assert list_verdicts(read_report(town.fail_back())) == {"W03": "unknown"}


def test_killed_or_failed_move_does_not_pass(town: MovingTown) -> None:
    plan, result = town.plan(is_move=True), MoveResult()
    with town.kill_after(0):
        failover.fail_over(town.fleet, plan, Signatures(None, []), lambda *_: None, result)
    assert list_verdicts(derive_report(result.journal.parent)) == dict.fromkeys(("W01", "W02", "W03"), "unknown")

    town.lose_source()
    with pytest.raises(GovcloudError):
        failover.fail_over(town.fleet, plan, Signatures(None, []), lambda *_: None, result)
    assert list_verdicts(read_report(result)) == {"W01": "fail", "W02": "unknown", "W03": "unknown"}
