"""Tests of `govcloud join` and of reading shared state on a second machine."""

import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from govcloud.home import get_state_directory
from stacks.rollout.options import RunOptions
from stacks.store import sharing
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import deploy, preview

YES = RunOptions(yes=True)
DEPARTMENTS = {"health": 4, "water": 4}


@pytest.fixture
def fake_cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeCloud]:
    """Return the sites of a small cloud that one operator has deployed and shared."""
    (tmp_path / "store").mkdir()
    (tmp_path / "li").mkdir()
    monkeypatch.setenv("GOVCLOUD_STORE", f"file://{tmp_path / 'store'}")
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "of all")
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "li" / "home"))
    sites = FakeCloud()
    city = write_city(tmp_path / "li", DEPARTMENTS)
    city.with_suffix(".approvers.sig").write_text("signed", encoding="utf-8")
    deploy(city, YES, FakeTerminal(), backends(sites))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "wang" / "home"))
    return sites


def join(tmp_path: Path, *more: str) -> int:
    return run_cli(
        cli.app, ["join", f"file://{tmp_path / 'store'}", "--output", str(tmp_path / "wang"), "--json", *more]
    )


def test_join_downloads_state_and_topology(
    fake_cloud: FakeCloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The next plan has nothing to do and no longer needs GOVCLOUD_STORE."""
    code = join(tmp_path)
    joined = json.loads(capsys.readouterr().out)["clouds"]
    monkeypatch.delenv("GOVCLOUD_STORE")
    topology = tmp_path / "wang" / "smalltown.yaml"

    plan = preview(topology, YES, FakeTerminal(), backends(fake_cloud))

    assert code == 0
    assert joined == [{"cloud": "smalltown", "stacks": 6, "topology": str(topology)}]
    assert not plan.stacks_to_run
    assert (tmp_path / "wang" / "smalltown.addresses.yaml").exists()
    assert (tmp_path / "wang" / "smalltown.approvers.sig").read_text(encoding="utf-8") == "signed"


def test_repeated_join_succeeds_and_never_overwrites(
    fake_cloud: FakeCloud, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A local file that differs from the deployed one is reported and kept."""
    assert [join(tmp_path), join(tmp_path)] == [0, 0]
    (tmp_path / "wang" / "smalltown.yaml").write_text("mine")
    capsys.readouterr()

    assert join(tmp_path) == 3
    assert json.loads(capsys.readouterr().out)["error"]["code"] == "join-file-conflict"
    assert (tmp_path / "wang" / "smalltown.yaml").read_text() == "mine"


def test_join_of_an_empty_backend_is_invalid_input(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """A backend without shared state has no cloud to join."""
    (tmp_path / "store").mkdir()

    assert join(tmp_path) == 3
    assert json.loads(capsys.readouterr().out)["error"]["code"] == "backend-empty"


def test_reader_pulls_changes_and_tolerates_an_unavailable_backend(fake_cloud: FakeCloud, tmp_path: Path) -> None:
    """An unavailable backend causes one warning, and local state is kept."""
    home, notes = get_state_directory("smalltown", os.environ), list[str]()
    sharing.try_pull_state(home, lambda text: notes.append(text.en))
    records = sorted(home.records.iterdir())
    (tmp_path / "store").rename(tmp_path / "away")
    sharing._NEXT_PULL_AT.clear()

    for _ in range(2):
        sharing.try_pull_state(home, lambda text: notes.append(text.en))

    assert len(records) == 6
    assert sorted(home.records.iterdir()) == records
    assert len(notes) == 1
    assert str(tmp_path / "store") in notes[0]


def test_join_downloads_the_last_deployed_topology(
    fake_cloud: FakeCloud, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A topology that one operator changed and deployed reaches the next."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "li" / "home"))
    deploy(write_city(tmp_path / "li", {**DEPARTMENTS, "water": 8}), YES, FakeTerminal(), backends(fake_cloud))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "wang" / "home"))

    assert join(tmp_path) == 0
    assert "water: {quota: {vcpus: 8" in (tmp_path / "wang" / "smalltown.yaml").read_text()


def test_leftover_temporary_files_are_neither_shared_nor_joined(fake_cloud: FakeCloud, tmp_path: Path) -> None:
    """The temporary file of an atomic write that was killed stays in the state directory where it was written."""
    leftovers = [
        tmp_path / name / "home" / "stacks" / "smalltown" / "topology" / f".{name}.yaml.4242.new"
        for name in ("li", "wang")
    ]
    for path in leftovers:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("half")
    with pytest.MonkeyPatch.context() as patched:
        patched.setenv("GOVCLOUD_HOME", str(tmp_path / "li" / "home"))
        preview(tmp_path / "li" / "smalltown.yaml", YES, FakeTerminal(), backends(fake_cloud))

    assert join(tmp_path) == 0
    assert sorted(tmp_path.rglob("*.new")) == leftovers
