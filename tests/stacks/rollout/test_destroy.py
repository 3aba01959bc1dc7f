"""Tests of destroying a cloud."""

from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import GateRefused
from stacks.rollout.options import RunOptions
from stacks.rollout.run import JobVerdict
from tests.stacks.city import FakeCloud, FakeTerminal, backends, records_of, write_city
from tests.stacks.commands import deploy, destroy


@pytest.fixture
def city(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    return write_city(tmp_path, {"health": 4, "roads": 4})


@pytest.fixture
def fake_cloud(city: Path) -> FakeCloud:
    fake_cloud = FakeCloud()
    deploy(city, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    return fake_cloud


def test_destroy_deletes_all_resources_and_records(city: Path, fake_cloud: FakeCloud, tmp_path: Path) -> None:
    """Nothing remains at the sites or in the state directory."""
    report = destroy(city, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    assert report.exit_code == 0
    assert fake_cloud.deployed == {}
    assert records_of(tmp_path / "home") == {}


@pytest.mark.parametrize("answer", ["yes", "", "smalltow"])
def test_destroy_with_a_wrong_confirmation_changes_nothing(city: Path, fake_cloud: FakeCloud, answer: str) -> None:
    """Only the cloud's exact name confirms."""
    with pytest.raises(GateRefused) as caught:
        destroy(city, RunOptions(), FakeTerminal(says=answer), backends(fake_cloud))
    assert caught.value.code == "not-confirmed"
    assert len(fake_cloud.deployed) == 6


def test_destroy_confirmed_with_the_cloud_name_proceeds(city: Path, fake_cloud: FakeCloud) -> None:
    """The prompt shows the number of resources and stacks."""
    terminal = FakeTerminal(says="smalltown")
    destroy(city, RunOptions(), terminal, backends(fake_cloud))
    assert [word for word in terminal.questions[0].split() if word.isdigit()] == ["12", "6"]
    assert fake_cloud.deployed == {}


def test_destroy_keeps_the_records_of_an_unreachable_site(city: Path, fake_cloud: FakeCloud, tmp_path: Path) -> None:
    """The other site is destroyed, and a rerun finishes the job."""
    fake_cloud.unreachable = {"west"}
    report = destroy(city, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    assert report.exit_code == 5
    assert {stack.split(".")[1] for stack in fake_cloud.deployed} == {"west"}
    assert set(records_of(tmp_path / "home")) == set(fake_cloud.deployed)
    fake_cloud.unreachable = set()
    assert destroy(city, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud)).exit_code == 0
    assert fake_cloud.deployed == {}


def test_destroy_of_one_site_leaves_the_other(city: Path, fake_cloud: FakeCloud) -> None:
    """With --site, only that site is destroyed."""
    report = destroy(city, RunOptions(sites=("east",), yes=True), FakeTerminal(), backends(fake_cloud))
    assert {end.verdict for end in report.ended} == {JobVerdict.DONE}
    assert {stack.split(".")[1] for stack in fake_cloud.deployed} == {"west"}


def test_destroy_of_an_empty_cloud_does_not_prompt(city: Path, fake_cloud: FakeCloud) -> None:
    """Destroying a cloud a second time succeeds without a prompt."""
    destroy(city, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    terminal = FakeTerminal()
    assert destroy(city, RunOptions(), terminal, backends(fake_cloud)).exit_code == 0
    assert terminal.questions == []


def test_destroy_is_refused_while_a_test_failover_exists(city: Path, fake_cloud: FakeCloud) -> None:
    """The test's port is in one of the cloud's networks, whose deletion would fail halfway."""

    def make(*arguments):
        return replace(backends(fake_cloud)(*arguments), test_failovers=lambda _: ["test-failover-1"])

    with pytest.raises(GateRefused) as caught:
        destroy(city, RunOptions(yes=True), FakeTerminal(), make)
    assert (caught.value.code, len(fake_cloud.deployed)) == ("test-failover-in-progress", 6)
