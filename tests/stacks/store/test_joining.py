"""A second operator's machine is made ready by one command, and reads on while the store is dark."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from govcloud.home import get_state_directory
from stacks.rollout.deploy import deploy, preview
from stacks.rollout.options import RunOptions
from stacks.store import sharing
from tests.stacks.city import FakeTerminal, World, backends, write_city

YES = RunOptions(yes=True)
DEPARTMENTS = {"health": 4, "water": 4}


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
    """Yield the sites of a small city that one operator has built and shares."""
    (tmp_path / "store").mkdir()
    (tmp_path / "li").mkdir()
    monkeypatch.setenv("GOVCLOUD_STORE", f"file://{tmp_path / 'store'}")
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "of all")
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "li" / "home"))
    sites = World()
    city = write_city(tmp_path / "li", DEPARTMENTS)
    city.with_suffix(".approvers.sig").write_text("signed", encoding="utf-8")
    deploy(city, YES, FakeTerminal(), backends(sites))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "wang" / "home"))
    return sites


def join(tmp_path: Path, *more: str) -> int:
    return run_cli(cli.app, ["join", f"file://{tmp_path / 'store'}", "--to", str(tmp_path / "wang"), "--json", *more])


def test_join_brings_state_and_topology(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The next plan there has nothing to do, and needs the store named no more."""
    code = join(tmp_path)
    told = json.loads(capsys.readouterr().out)["clouds"]
    monkeypatch.delenv("GOVCLOUD_STORE")
    topology = tmp_path / "wang" / "smalltown.yaml"

    plan = preview(topology, YES, FakeTerminal(), backends(world))

    assert code == 0
    assert told == [{"cloud": "smalltown", "stacks": 6, "topology": str(topology)}]
    assert not plan.stacks_to_run
    assert (tmp_path / "wang" / "smalltown.addresses.yaml").exists()
    assert (tmp_path / "wang" / "smalltown.approvers.sig").read_text(encoding="utf-8") == "signed"


def test_join_again_changes_nothing_and_leaves_other_files(
    world: World, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A file that differs from what was deployed is somebody's work: it is named and kept."""
    assert [join(tmp_path), join(tmp_path)] == [0, 0]
    (tmp_path / "wang" / "smalltown.yaml").write_text("mine")

    assert join(tmp_path) == 3
    assert "another file is in the way" in capsys.readouterr().err
    assert (tmp_path / "wang" / "smalltown.yaml").read_text() == "mine"


def test_join_where_nothing_is_shared_says_what_to_do(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """An empty store is no cloud."""
    (tmp_path / "store").mkdir()

    assert join(tmp_path) == 3
    assert "nothing is shared there yet" in capsys.readouterr().err


def test_reader_has_what_others_did_and_goes_on_without_a_store(world: World, tmp_path: Path) -> None:
    """A look brings news; a dark store costs one warning, and what is here stays."""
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
    assert "going on with what this machine has" in notes[0]


def test_topology_changed_by_one_is_the_one_that_the_next_joins(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What is brought is what was deployed last."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "li" / "home"))
    deploy(write_city(tmp_path / "li", {**DEPARTMENTS, "water": 8}), YES, FakeTerminal(), backends(world))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "wang" / "home"))

    assert join(tmp_path) == 0
    assert "water: {quota: {vcpus: 8" in (tmp_path / "wang" / "smalltown.yaml").read_text()
