"""Tests of archiving the state of OpenStack installations that were re-created."""

from pathlib import Path

import pytest
import yaml

from stacks.access import GENERATION_KEY
from stacks.rollout.obsolete_state import ARCHIVE_FOLDER, obsolete_records, records_with_generation
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import StackStatus
from stacks.rollout.records import BuildRecord, BuildResult
from tests.stacks.city import FakeCloud, FakeTerminal, backends, records_of, write_city
from tests.stacks.commands import deploy, preview

ONE = {"health": 4}
YES = RunOptions(yes=True)


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    return tmp_path / "home"


def write_generations(folder: Path, east: str, west: str) -> None:
    """Write a clouds.yaml with these generations; "" means a permanent installation."""
    entries = {f"small-{site}": {GENERATION_KEY: one} if one else {} for site, one in (("east", east), ("west", west))}
    (folder / "clouds.yaml").write_text(yaml.safe_dump({"clouds": entries}), encoding="utf-8")


def record(generation: str, engine: str = "embedded") -> BuildRecord:
    return BuildRecord(
        "town.east.health", "east", "department", "d", "p", engine, BuildResult.DONE, "", generation=generation
    )


@pytest.mark.parametrize(
    ("built_on", "engine", "now", "is_void"),
    [
        ("1f", "embedded", "2a", True),
        ("1f", "embedded", "1f", False),
        ("", "embedded", "2a", False),
        ("1f", "embedded", "", False),
        ("1f", "pulumi", "2a", False),
    ],
)
def test_only_records_of_another_generation_are_obsolete(
    built_on: str, engine: str, now: str, *, is_void: bool
) -> None:
    """Records without a generation and stacks of the Pulumi CLI are never obsolete."""
    assert bool(obsolete_records(records_with_generation([record(built_on, engine)]), {"east": now})) is is_void


def test_deploy_rebuilds_a_recreated_site(tmp_path: Path, home: Path) -> None:
    """The old state of that site is archived, and the other site is unchanged."""
    source = write_city(tmp_path, ONE)
    write_generations(tmp_path, "1f", "1f")
    deploy(source, YES, FakeTerminal(), backends(FakeCloud()))
    state = home / "stacks" / "smalltown" / "states" / "smalltown.east.health.json"
    state.write_text("{}")
    write_generations(tmp_path, "2a", "1f")
    terminal, fake_cloud = FakeTerminal(), FakeCloud()

    report = deploy(source, YES, terminal, backends(fake_cloud))

    assert report.exit_code == 0
    assert set(fake_cloud.deployed) == {"smalltown.east.foundation", "smalltown.east.health"}
    assert {r["generation"] for r in records_of(home).values() if r["site"] == "east"} == {"2a"}
    archive = home / "stacks" / "smalltown" / ARCHIVE_FOLDER / "1f"
    assert not state.exists()
    assert (archive / "states" / state.name).read_text() == "{}"
    assert len(list((archive / "records").iterdir())) == 2
    assert " east " in terminal.notes[0]
    assert str(archive.parent) in terminal.notes[0]


def test_plan_for_recreated_sites_shows_all_stacks_as_new(tmp_path: Path, home: Path) -> None:
    """The plan matches what the next deploy does."""
    source = write_city(tmp_path, ONE)
    write_generations(tmp_path, "1f", "1f")
    deploy(source, YES, FakeTerminal(), backends(FakeCloud()))
    write_generations(tmp_path, "2a", "2a")

    plan = preview(source, RunOptions(), FakeTerminal(), backends(FakeCloud()))

    assert {stack.status for stack in plan.stacks} == {StackStatus.NEW}


def test_archive_keeps_only_the_last_generation(tmp_path: Path, home: Path) -> None:
    """Re-creating a lab many times does not fill the disk."""
    source = write_city(tmp_path, ONE)
    for one in ("1f", "2a", "3b"):
        write_generations(tmp_path, one, one)
        deploy(source, YES, FakeTerminal(), backends(FakeCloud()))

    assert [path.name for path in (home / "stacks" / "smalltown" / ARCHIVE_FOLDER).iterdir()] == ["2a"]
