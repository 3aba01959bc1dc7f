import json
from pathlib import Path
from typing import Any

import pytest

import cli
from commands.registration import run_cli
from operations.protection import schedule
from tests.operations.protection.moving_town import GUESTS, SETTINGS, MovingTown
from tests.topology.estate_town import REGISTRY, write_estate_town


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> MovingTown:
    return MovingTown(tmp_path, monkeypatch)


def run(town: MovingTown, capsys: pytest.CaptureFixture[str], *options: str) -> tuple[int, dict[str, Any]]:
    code = run_cli(cli.app, ["protect", "run", str(town.fleet.deployed.path), "--json", *options])
    return code, json.loads(capsys.readouterr().out)


def test_one_failing_server_sets_the_exit_code_and_the_other_gets_its_point(town: MovingTown, capsys) -> None:
    town.east.rows["volumes"][town.east.list_attached(GUESTS["db"])[0]["volumeId"]]["encrypted"] = True

    code, document = run(town, capsys)

    database, web = (document["servers"][server] for server in GUESTS.values())
    assert (code, database["point"], database["error"]["code"]) == (1, None, "server-disk-unsupported")
    assert web["point"]["taken"] == town.list_points("web")[-1].manifest.taken.isoformat()
    assert not town.list_points("db")


def test_unknown_application_copies_nothing(town: MovingTown, capsys) -> None:
    town.changes_left = 0

    code, document = run(town, capsys, "--application", "health-registr")

    assert (code, document["error"]["code"]) == (2, "application-not-protected")


def test_unattended_run_outlives_a_broken_edit_and_ends_after_a_valid_one(
    town: MovingTown, capsys, monkeypatch: pytest.MonkeyPatch
) -> None:
    path, edits = town.fleet.deployed.path, []

    def run_forever(_scheduler, is_outdated):
        edits.append(is_outdated())
        path.write_text("cloud: [")
        edits.append(is_outdated())
        write_estate_town(path.parent, SETTINGS | {f"{REGISTRY}.protect.keep": "3d"})
        edits.append(is_outdated())
        return ()

    monkeypatch.setattr(schedule.CopyScheduler, "run_forever", run_forever)

    assert run(town, capsys, "--forever")[0] == 0
    assert edits == [False, False, True]
