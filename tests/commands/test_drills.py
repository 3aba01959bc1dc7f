"""The drill commands as far as they go without a cloud."""

from __future__ import annotations

import io
import json
from dataclasses import fields
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

import cli
from commands import drills
from commands.registration import run_cli
from dr_drills.drills.lab_access import LabAccess
from dr_drills.drills.planning import DrillOptions, resolve_drill_name
from dr_drills.drills.remote_journals import EtcdUnavailable
from dr_drills.drills.resolution import TargetSelection
from dr_drills.drills.runs import (
    generate_run_name,
    get_drills_directory,
    hold_local_drill_lock,
    list_runs,
    require_no_open_run,
)
from dr_drills.drills.window import find_next_scheduled_time, require_open_window
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import NO_REPLICATION
from govcloud.console import Console
from govcloud.errors import GateRefused, InputInvalid, OutsideFailed, WrongUsage
from govcloud.home import PASSPHRASE, get_state_directory
from tests.commands.drilltown import NAME, console
from tests.dr_drills.drills.stand import BY_LEASE
from tests.topology.changes import flagship


def document(spoken: Console) -> dict[str, object]:
    assert isinstance(spoken.out, io.StringIO)
    found: dict[str, object] = json.loads(spoken.out.getvalue())
    return found


def folder_of(topology: Path) -> Path:
    return get_drills_directory(get_state_directory(NAME, {"GOVCLOUD_HOME": str(topology.parent / "home")}))


def died(topology: Path, name: str) -> None:
    """Leave a run whose controller is gone, with a fault that may be in force."""
    with Journal.begin(folder_of(topology) / name, name, {"script": BY_LEASE.document()}) as journal:
        aimed = {"fault": "cut", "target": {"kind": "site", "name": "a"}}
        journal.append(EventKind.FAULT_INTENT, "cut", **aimed)


def test_drill_list_names_every_scenario_in_one_document() -> None:
    """Scripts read the scenarios as they are written."""
    spoken = console()

    assert drills.list_scenarios(spoken) == 0
    assert len(list(document(spoken)["scenarios"])) > 15  # type: ignore[call-overload]  # a list of the document


def test_drill_list_of_a_topology_shows_its_drills_too(topology: Path) -> None:
    """Without one there are none to show."""
    plain, spoken = console(), console()
    words = Console("en", out=io.StringIO(), err=io.StringIO())
    for each in (spoken, words):
        assert drills.list_scenarios(each, topology) == 0
    assert drills.list_scenarios(plain) == 0

    assert document(plain)["drills"] == {}
    assert list(document(spoken)["drills"]) == ["weekly", "table"]  # type: ignore[call-overload]  # a mapping of the document
    assert isinstance(words.out, io.StringIO)
    (row,) = [line.split("  ") for line in words.out.getvalue().splitlines() if line.startswith("weekly")]
    assert [cell.strip() for cell in row if cell.strip()] == [
        "weekly",
        "site-network-loss",
        "donghai",
        "functional",
        "Sat 02:00 Asia/Shanghai",
        "2h",
    ]


@pytest.mark.parametrize("kind", [field.name for field in fields(TargetSelection)])
@pytest.mark.parametrize("command", ["plan", "run"])
def test_drill_option_that_names_a_target_is_a_choice_of_its_kind(
    command: str, kind: str, topology: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The options of both commands are what a script can be told."""
    seen: list[TargetSelection] = []

    def keep(console: Console, path: Path, name: str, asked: DrillOptions) -> int:
        seen.append(TargetSelection(**asked.targets))
        return 0

    monkeypatch.setattr(drills, command, keep)

    assert run_cli(cli.app, ["drill", command, str(topology), "site-network-loss", f"--{kind}", "there"]) == 0
    assert seen == [TargetSelection(**{kind: "there"})]


def test_drill_show_of_no_scenario_is_wrong_usage() -> None:
    """Nothing is shown for a name there is not."""
    with pytest.raises(WrongUsage):
        drills.show_scenario(console(), "no-such-thing")


def test_window_that_opened_within_its_length_lets_a_drill_begin() -> None:
    """A run that was missed is made up for within the window, and refused after it."""
    opened = datetime(2026, 11, 21, 2, 0, tzinfo=UTC)

    assert find_next_scheduled_time("Sat 02:00 UTC", opened - timedelta(hours=5)) == opened
    require_open_window("", opened)
    require_open_window("7200/Sat 02:00 UTC", opened + timedelta(hours=1))
    with pytest.raises(GateRefused):
        require_open_window("7200/Sat 02:00 UTC", opened + timedelta(hours=3))
    with pytest.raises(GateRefused):
        require_open_window("7200/Sat 02:00 UTC", opened - timedelta(minutes=1))
    with pytest.raises(InputInvalid):
        require_open_window("at night", opened)


def test_drill_at_the_same_time_as_another_is_refused(topology: Path) -> None:
    """The second controller is told who runs."""
    folder = folder_of(topology)
    with (
        hold_local_drill_lock(folder, "the first"),
        pytest.raises(GateRefused) as refused,
        hold_local_drill_lock(folder, "the second"),
    ):
        pass

    assert "the first" in refused.value.what.en


@pytest.mark.slow
def test_drill_after_one_that_died_is_refused_until_that_is_healed(topology: Path) -> None:
    """A fault that cannot be undone stays told; without a lab on this machine nothing is claimed to be healed."""
    died(topology, "run-1")
    folder = folder_of(topology)
    with pytest.raises(GateRefused):
        require_no_open_run(folder)
    spoken = console()

    assert drills.heal_drill(spoken, topology, "") == 5
    assert document(spoken)["left"] == [{"fault": "cut", "kind": "site", "name": "a"}]
    assert [run.is_open for run in list_runs(folder)] == [True]


def test_runs_of_one_operator_are_known_to_the_next_who_shares_the_cloud(
    topology: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What was drilled or recovered from one machine, another one has, and goes on with."""
    (topology.parent / "store").mkdir()
    monkeypatch.setenv("GOVCLOUD_STORE", f"file://{topology.parent / 'store'}")
    monkeypatch.setenv(PASSPHRASE, "of both operators")
    died(topology, "run-1")
    drills.heal_drill(console(), topology, "")

    monkeypatch.setenv("GOVCLOUD_HOME", str(topology.parent / "other"))
    spoken = console()
    drills.heal_drill(spoken, topology, "")

    assert document(spoken)["runs"] == ["run-1"]


@pytest.mark.parametrize("words", [["status"], ["plan"], ["deploy", "--yes"]], ids=lambda words: words[0])
def test_command_on_a_cloud_with_a_dead_drill_says_what_is_in_force(
    words: list[str], topology: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Which run, which fault and what to type, on one line; a living drill is not called dead, and a healed one not."""
    (topology.parent / "clouds.yaml").write_text("clouds: {}\n", encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(topology.parent / "clouds.yaml"))
    line = f"the drill run-1 died and left in force: cut site a; undo it: govcloud drill heal {topology} run-1"

    def told() -> list[str]:
        run_cli(cli.app, [words[0], str(topology), "--lang", "en", *words[1:]])
        return [line for line in capsys.readouterr().err.splitlines() if "run-1" in line]

    assert told() == []
    died(topology, "run-1")
    assert told() == [line]
    with Journal.resume(folder_of(topology) / "run-1", {}) as journal:
        assert told() == ["the drill run-1 is going on: cut site a"]
        journal.append(EventKind.HEALED, "cut", fault="cut", target={"kind": "site", "name": "a"}, ok=True)
    assert told() == []


def test_drill_heal_with_nothing_left_says_so(topology: Path) -> None:
    """Healing may be repeated, also where there never was a run."""
    spoken = console()

    assert drills.heal_drill(spoken, topology, "") == 0
    assert document(spoken)["runs"] == []


def test_store_without_a_majority_is_not_taken_for_no_run(topology: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What another controller may have left is unknown, and unknown is neither over nor healed."""
    unasked = EtcdUnavailable("quorum", ("run-7",))
    opened = SimpleNamespace(home=get_state_directory(NAME, {"GOVCLOUD_HOME": str(topology.parent / "home")}))
    monkeypatch.setattr("dr_drills.drills.drill.fetch_open_runs", lambda *_: unasked)
    monkeypatch.setattr("dr_drills.drills.drill.get_journal_replicas", lambda _: NO_REPLICATION)
    monkeypatch.setattr("dr_drills.drills.drill.connect_to_cloud", lambda *_: opened)
    spoken = console()

    with pytest.raises(OutsideFailed) as unknown:
        drills.resume_drill(spoken, topology, "", DrillOptions())

    assert "run-7 --break-glass" in unknown.value.fix.en
    assert drills.heal_drill(spoken, topology, "") == 5


def test_fault_of_nobodys_is_told_by_healing(topology: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """No run here knows of it, and it is there all the same."""
    cut = SimpleNamespace(in_force=lambda: {("cut", "link", "a-b")})
    monkeypatch.setattr(drills, "find_lab", lambda _: LabAccess(cut, tuple))
    spoken = console()

    assert drills.heal_drill(spoken, topology, "") == 5
    assert document(spoken)["left"] == [{"fault": "cut", "kind": "link", "name": "a-b"}]


def test_drill_history_lists_runs_with_their_verdicts(topology: Path) -> None:
    """A run that is not over has none."""
    died(topology, "run-1")
    spoken = console()

    assert drills.show_history(spoken, topology) == 0
    rows = document(spoken)["runs"]
    assert isinstance(rows, list)
    assert [(row["run"], row["open"], row["verdict"]) for row in rows] == [("run-1", True, None)]


def test_drill_names_of_runs_sort_by_time() -> None:
    """The name says the scenario and when it began."""
    assert generate_run_name("host-crash", datetime(2026, 11, 22, 1, 2, 3, tzinfo=UTC)) == "host-crash-20261122T010203Z"


def test_drill_of_the_topology_is_run_by_its_name(tmp_path: Path) -> None:
    """It gives scenario, level and target, unless an option does; a scenario by its name is as it was."""
    path, nothing = flagship(tmp_path, {}), {"site": "", "link": ""}

    assert resolve_drill_name(path, "weekly-site-loss", None, nothing) == (
        "site-network-loss",
        "functional",
        {"site": "donghai", "link": ""},
    )
    assert resolve_drill_name(path, "weekly-site-loss", "full", {"site": "anxi"})[1:] == ("full", {"site": "anxi"})
    assert resolve_drill_name(path, "yearly-table-top", None, nothing)[1] == "tabletop"
    assert resolve_drill_name(path, "site-network-loss", None, nothing) == ("site-network-loss", "full", nothing)
    with pytest.raises(WrongUsage) as wrong:
        resolve_drill_name(path, "weekly-site-los", None, nothing)
    assert "did you mean: weekly-site-loss" in wrong.value.fix.en


def test_missing_scenario_file_gets_advice_about_scenarios(tmp_path: Path, capsys) -> None:
    """Not about topologies."""
    assert run_cli(cli.app, ["drill", "show", str(tmp_path / "mine.yaml"), "--lang", "en"]) == 3
    assert "govcloud drill show NAME" in capsys.readouterr().err
