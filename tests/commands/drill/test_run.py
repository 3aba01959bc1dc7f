"""Tests of the drill commands that need no cloud."""

import io
import json
from dataclasses import fields
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

import cli
from commands.drill import listing as drill_list
from commands.drill import run as drills
from commands.registration import run_cli
from dr_drills.drills.active_run import hold_drill_lock
from dr_drills.drills.lab_access import LabAccess
from dr_drills.drills.planning import DrillOptions, resolve_drill_name
from dr_drills.drills.remote_journals import EtcdUnavailable
from dr_drills.drills.resolution import TargetSelection
from dr_drills.drills.runs import (
    generate_run_name,
    get_drills_directory,
    list_runs,
    require_no_open_run,
)
from dr_drills.drills.window import find_next_scheduled_time, require_open_window
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import NO_REPLICATION
from govcloud.console import Console
from govcloud.errors import GateRefused, InputInvalid, OutsideFailed, WrongUsage
from govcloud.home import PASSPHRASE, StateDirectory, get_state_directory
from stacks.rollout.locking import lock_cloud
from tests.commands.drilltown import NAME, console
from tests.dr_drills.drills.simulated_cloud import BY_LEASE
from tests.topology.changes import write_quanzhou
from topology.load import load_cloud


def document(json_console: Console) -> dict[str, object]:
    assert isinstance(json_console.out, io.StringIO)
    found: dict[str, object] = json.loads(json_console.out.getvalue())
    return found


def folder_of(topology: Path) -> Path:
    return get_drills_directory(get_state_directory(NAME, {"GOVCLOUD_HOME": str(topology.parent / "home")}))


def leave_abandoned_run(topology: Path, name: str) -> None:
    """Leave a run whose controller has exited, with a fault that may still be active."""
    with Journal.begin(folder_of(topology) / name, name, {"script": BY_LEASE.document()}) as journal:
        aimed = {"fault": "cut", "target": {"kind": "site", "name": "a"}}
        journal.append(EventKind.FAULT_INTENT, "cut", **aimed)


def test_drill_list_names_every_scenario_in_one_document() -> None:
    """The JSON document contains the scenarios as they are defined."""
    json_console = console()

    assert drill_list.list_scenarios(json_console) == 0
    assert len(list(document(json_console)["scenarios"])) > 15  # type: ignore[call-overload]  # a list of the document


def test_drill_list_of_a_topology_shows_its_drills_too(topology: Path) -> None:
    """Without a topology, no drills are listed."""
    plain, json_console = console(), console()
    text_console = Console("en", out=io.StringIO(), err=io.StringIO())
    for each in (json_console, text_console):
        assert drill_list.list_scenarios(each, topology) == 0
    assert drill_list.list_scenarios(plain) == 0

    assert document(plain)["drills"] == {}
    assert list(document(json_console)["drills"]) == ["weekly", "table"]  # type: ignore[call-overload]  # a mapping of the document
    assert isinstance(text_console.out, io.StringIO)
    row = text_console.out.getvalue().partition("\nweekly")[2].partition("\ntable")[0]
    assert set(row.split()) == {"site-network-loss", "donghai", "functional", "Sat", "02:00", "Asia/Shanghai", "(2h)"}


@pytest.mark.parametrize("kind", [field.name for field in fields(TargetSelection)])
@pytest.mark.parametrize("command", ["plan", "run"])
def test_drill_target_options_match_the_target_kinds(
    command: str, kind: str, topology: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Both commands have an option for each target that a scenario accepts."""
    seen: list[TargetSelection] = []

    def keep(console: Console, deployed: object, name: str, options: DrillOptions) -> int:
        seen.append(TargetSelection(**options.targets))
        return 0

    monkeypatch.setattr(drills, {"plan": "show_drill_plan", "run": "run_drill"}[command], keep)

    assert run_cli(cli.app, ["drill", command, str(topology), "site-network-loss", f"--{kind}", "there"]) == 0
    assert seen == [TargetSelection(**{kind: "there"})]


def test_drill_show_of_unknown_scenario_is_wrong_usage() -> None:
    """Nothing is printed for an unknown name."""
    with pytest.raises(WrongUsage):
        drills.show_scenario(console(), "no-such-thing")


def test_scheduled_drill_starts_only_within_its_window() -> None:
    """A missed run starts late within the window and is refused after it."""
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


@pytest.mark.parametrize("second", [hold_drill_lock, lock_cloud])
@pytest.mark.parametrize("first", [hold_drill_lock, lock_cloud])
def test_drills_plans_and_deployments_exclude_each_other(tmp_path: Path, first, second) -> None:
    """The error names the command that is running."""
    home = StateDirectory(tmp_path, "city")
    with first(home, "the first", print), pytest.raises(GateRefused) as refused, second(home, "the second", print):
        pass

    assert "the first" in refused.value.what.en


@pytest.mark.slow
def test_drill_after_abandoned_run_is_refused_until_healed(topology: Path) -> None:
    """A fault that cannot be undone is still reported; without a local lab nothing is marked healed."""
    leave_abandoned_run(topology, "run-1")
    folder = folder_of(topology)
    with pytest.raises(GateRefused):
        require_no_open_run(folder)
    json_console = console()

    assert drills.heal_drill(json_console, topology, "") == 5
    assert document(json_console)["left"] == [{"fault": "cut", "kind": "site", "name": "a"}]
    assert [run.is_open for run in list_runs(folder)] == [True]


def test_runs_are_shared_between_operators(topology: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A drill or recovery from one machine can be seen and resumed from another."""
    (topology.parent / "store").mkdir()
    monkeypatch.setenv("GOVCLOUD_STORE", f"file://{topology.parent / 'store'}")
    monkeypatch.setenv(PASSPHRASE, "of both operators")
    leave_abandoned_run(topology, "run-1")
    drills.heal_drill(console(), topology, "")

    monkeypatch.setenv("GOVCLOUD_HOME", str(topology.parent / "other"))
    json_console = console()
    drills.heal_drill(json_console, topology, "")

    assert document(json_console)["runs"] == ["run-1"]


@pytest.mark.parametrize("argv", [["status"], ["plan"], ["deploy", "--yes"]], ids=lambda argv: argv[0])
def test_command_warns_of_faults_left_by_abandoned_drill(
    argv: list[str], topology: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """One line names the run, the fault and the command; running and healed drills cause no warning."""
    (topology.parent / "clouds.yaml").write_text("clouds: {}\n", encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(topology.parent / "clouds.yaml"))

    def warnings() -> list[str]:
        run_cli(cli.app, [argv[0], str(topology), "--lang", "en", *argv[1:]])
        return [line for line in capsys.readouterr().err.splitlines() if "run-1" in line]

    assert warnings() == []
    leave_abandoned_run(topology, "run-1")
    (warning,) = warnings()
    assert "cut site a" in warning
    assert warning.endswith(f"govcloud drill heal {topology} run-1")
    with Journal.resume(folder_of(topology) / "run-1", {}) as journal:
        (warning,) = warnings()
        assert warning.endswith("cut site a")
        assert "drill heal" not in warning
        journal.append(EventKind.HEALED, "cut", fault="cut", target={"kind": "site", "name": "a"}, ok=True)
    assert warnings() == []


def test_drill_heal_without_faults_succeeds(topology: Path) -> None:
    """Healing can be repeated, even if there never was a run."""
    json_console = console()

    assert drills.heal_drill(json_console, topology, "") == 0
    assert document(json_console)["runs"] == []


def test_etcd_without_quorum_leaves_run_state_unknown(topology: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A run of another controller may exist, so it is reported as neither finished nor healed."""
    unavailable = EtcdUnavailable("quorum", ("run-7",))
    monkeypatch.setattr("dr_drills.drills.drill.fetch_open_runs", lambda *_: unavailable)
    monkeypatch.setattr("dr_drills.recovery.resume.fetch_open_runs", lambda *_: unavailable)
    monkeypatch.setattr("dr_drills.recovery.resume.get_journal_replicas", lambda _: NO_REPLICATION)
    monkeypatch.setattr("dr_drills.recovery.resume.build_failover_tools", lambda *_: None)
    json_console = console()

    with pytest.raises(OutsideFailed) as unknown:
        drills.resume_drill(json_console, topology, "", DrillOptions())

    assert "run-7 --break-glass" in unknown.value.fix.en
    assert drills.heal_drill(json_console, topology, "") == 5


def test_drill_heal_reports_fault_without_a_run(topology: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An active fault is reported even if no local run injected it."""
    cut = SimpleNamespace(in_force=lambda: {("cut", "link", "a-b")})
    monkeypatch.setattr(drills, "find_lab", lambda _: LabAccess(cut, tuple))
    json_console = console()

    assert drills.heal_drill(json_console, topology, "") == 5
    assert document(json_console)["left"] == [{"fault": "cut", "kind": "link", "name": "a-b"}]


def test_drill_history_lists_runs_with_their_verdicts(topology: Path) -> None:
    """An unfinished run has no verdict."""
    leave_abandoned_run(topology, "run-1")
    json_console = console()

    assert drills.show_history(json_console, topology) == 0
    rows = document(json_console)["runs"]
    assert isinstance(rows, list)
    assert [(row["run"], row["open"], row["verdict"]) for row in rows] == [("run-1", True, None)]


def test_drill_run_names_sort_by_time() -> None:
    """A run's name contains its scenario and start time."""
    assert generate_run_name("host-crash", datetime(2026, 11, 22, 1, 2, 3, tzinfo=UTC)) == "host-crash-20261122T010203Z"


def test_topology_drill_runs_by_its_name(tmp_path: Path) -> None:
    """The entry supplies scenario, level and target unless options override them; scenario names still work."""
    cloud, nothing = load_cloud(write_quanzhou(tmp_path, {})), {"site": "", "link": ""}

    assert resolve_drill_name(cloud, "weekly-site-loss", None, nothing) == (
        "site-network-loss",
        "functional",
        {"site": "donghai", "link": ""},
    )
    assert resolve_drill_name(cloud, "weekly-site-loss", "full", {"site": "anxi"})[1:] == ("full", {"site": "anxi"})
    assert resolve_drill_name(cloud, "yearly-table-top", None, nothing)[1] == "tabletop"
    assert resolve_drill_name(cloud, "site-network-loss", None, nothing) == ("site-network-loss", "full", nothing)
    with pytest.raises(WrongUsage) as wrong:
        resolve_drill_name(cloud, "weekly-site-los", None, nothing)
    assert "weekly-site-loss" in wrong.value.fix.en


def test_missing_scenario_file_gets_advice_about_scenarios(tmp_path: Path, capsys) -> None:
    """The suggested fix refers to scenarios, not to topologies."""
    assert run_cli(cli.app, ["drill", "show", str(tmp_path / "mine.yaml"), "--lang", "en"]) == 3
    assert "govcloud drill show NAME" in capsys.readouterr().err
