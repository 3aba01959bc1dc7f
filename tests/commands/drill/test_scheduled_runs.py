"""The outcome of a scheduled run is recorded, for the command lines that timers of all releases use."""

import shlex
from pathlib import Path

import pytest

import cli
from commands.drill import run as drills
from commands.registration import run_cli
from commands.timers import write_timers
from dr_drills.drills.scheduled_runs import SCHEDULED_RUNS_FOLDER, ScheduledRun, read_scheduled_runs, select_last_runs
from govcloud.errors import GateRefused
from govcloud.home import StateDirectory
from govcloud.text import NOTHING
from tests.commands.drilltown import NAME, console

WEEKLY = "site-network-loss --level functional --site donghai"
FIRST_RELEASE = f"{WEEKLY} --window '7200/Sat 02:00'"
TEST_FAILOVER = "  copy: {scenario: test-failover, applications: [petitions-hotline], schedule: hourly}\n"
"""Its window of two hours is open whenever the tests run."""
STORED = """{"format": 1, "drill": "weekly", "calendar": "Sat 02:00 UTC", "controller": "ops-1",
"began": "2027-01-02T02:00:00Z", "next_due": "2027-01-09T02:00:00Z", "ended": "2027-01-02T02:03:00Z",
"outcome": "passed", "code": "", "message": {"en": "", "zh": ""}}"""


def run_drill(topology: Path, arguments: str) -> tuple[int, list[tuple[str, str, str]]]:
    code = run_cli(cli.app, ["drill", "run", str(topology), *shlex.split(arguments)])
    runs = read_scheduled_runs(StateDirectory(topology.parent / "home", NAME))
    return code, [(run.drill, run.outcome, run.code) for run in runs]


def end_drills_with(monkeypatch: pytest.MonkeyPatch, ending: int | BaseException) -> None:
    def end(*_: object) -> int:
        if isinstance(ending, BaseException):
            raise ending
        return ending

    monkeypatch.setattr(drills, "run_drill", end)


@pytest.mark.parametrize("name", ["weekly", "copy"])
def test_generated_command_records_an_ending_before_any_journal(topology: Path, name: str) -> None:
    """The cloud was never deployed, so the real command stops before it has planned anything."""
    topology.write_text(topology.read_text(encoding="utf-8") + TEST_FAILOVER, encoding="utf-8")
    write_timers(console(), topology, topology.parent)
    service = next(topology.parent.glob(f"*{name}.service")).read_text(encoding="utf-8")

    assert run_cli(cli.app, shlex.split(service.partition("ExecStart=")[2].partition("\n")[0])[1:]) == 3
    (run,) = read_scheduled_runs(StateDirectory(topology.parent / "home", NAME))
    assert (run.drill, run.outcome, run.code) == (name, "failed", "cloud-not-configured")


@pytest.mark.parametrize(
    ("ending", "exit_code", "outcome", "code"),
    [
        (0, 0, "passed", ""),
        (6, 6, "failed", "drill-inconclusive"),
        (GateRefused(NOTHING, code="cloud-locked"), 4, "refused", "cloud-locked"),
        (KeyboardInterrupt(), 130, "failed", "interrupted"),
    ],
)
def test_unit_of_the_first_release_records_each_ending(
    topology: Path,
    monkeypatch: pytest.MonkeyPatch,
    ending: int | BaseException,
    exit_code: int,
    outcome: str,
    code: str,
) -> None:
    """Its calendar expression lacks the cloud's time zone. The exit code is not changed."""
    end_drills_with(monkeypatch, ending)

    assert run_drill(topology, FIRST_RELEASE) == (exit_code, [("weekly", outcome, code)])


@pytest.mark.parametrize(
    ("arguments", "ending", "recorded"),
    [
        ("weekly", 0, [("weekly", "passed", "")]),
        ("weekly", 1, []),
        ("weekly --site anxi", 0, []),
        ("weekly --level tabletop", 0, []),
        (f"{WEEKLY} --window '7200/Sun 02:00'", 0, []),
    ],
)
def test_other_run_counts_only_as_a_pass_of_the_same_drill(
    topology: Path, monkeypatch: pytest.MonkeyPatch, arguments: str, ending: int, recorded: list[object]
) -> None:
    """A timer with an outdated schedule does not count, so the current schedule is reported as missed."""
    end_drills_with(monkeypatch, ending)

    assert run_drill(topology, arguments) == (ending, recorded)


def test_record_that_cannot_be_written_does_not_fail_the_drill(topology: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A file is in the way of the records' folder."""
    folder = topology.parent / "home/stacks" / NAME
    folder.mkdir(parents=True)
    (folder / SCHEDULED_RUNS_FOLDER).touch()
    end_drills_with(monkeypatch, 0)

    assert run_drill(topology, FIRST_RELEASE) == (0, [])


def test_refusal_hides_only_the_run_of_an_earlier_time() -> None:
    """The second controller is refused whenever the first has the lock."""
    passed = ScheduledRun.model_validate_json(STORED)
    same_time = passed.model_copy(update={"outcome": "refused"})
    next_time = same_time.model_copy(update={"next_due": None})

    assert select_last_runs((passed, same_time)) == {"weekly": passed}
    assert select_last_runs((passed, next_time)) == {"weekly": next_time}
