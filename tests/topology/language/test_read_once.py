"""A command that acts on somebody's consent keeps the topology and the files that it first read."""

import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import typer

from cli import app
from commands.registration import run_cli
from govcloud.errors import GateRefused, InputInvalid
from govcloud.home import get_state_directory
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.report import ConfigureReport
from stacks.rollout.deployed_topology import read_deployed_files
from stacks.rollout.options import RunOptions
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import deploy
from topology.addressing.ledger import ledger_path, read_ledger
from topology.derived.program_files import read_files_folder
from topology.language.read_once import freeze_inputs, have_inputs_changed
from topology.load import load_cloud

ONE, TWO = {"health": 1}, {"health": 1, "roads": 1}


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    return write_city(tmp_path, ONE)


def test_edits_reach_no_thread_until_the_block_ends(path: Path) -> None:
    """A program folder that was missing stays missing, because nobody has seen its files."""
    (program := path.parent / "program").mkdir()
    (program / "schema.sql").write_text("confirmed")
    with freeze_inputs(), ThreadPoolExecutor() as pool:
        first = load_cloud(path), read_files_folder(program)
        with pytest.raises(InputInvalid):
            read_files_folder(path.parent / "later")
        assert not have_inputs_changed()
        write_city(path.parent, TWO)
        (program / "schema.sql").write_text("edited")
        (path.parent / "later").mkdir()

        assert (pool.submit(load_cloud, path).result(), read_files_folder(program)) == first
        with pytest.raises(InputInvalid):
            read_files_folder(path.parent / "later")
        assert have_inputs_changed()
    assert (set(load_cloud(path).departments), read_files_folder(program)[0].content) == (set(TWO), b"edited")


def test_the_record_has_the_confirmed_files_and_the_new_ledger(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A deployment that changes only hosts saves its topology last, long after it was read."""
    (approvers := path.with_suffix(".approvers")).write_text("# first")
    sites, configured = FakeCloud(), []
    deploy(path, RunOptions(), FakeTerminal(), backends(sites))
    approvers.write_text("# confirmed")
    confirmed = path.read_bytes()

    def edit_and_configure(cloud: DeployedCloud, *_: Any) -> ConfigureReport:
        write_city(path.parent, TWO)
        approvers.write_text("# edited")
        cloud.refresh()
        configured.append(set(cloud.registry.cloud.departments))
        return ConfigureReport("smalltown", (), (), 0.0)

    monkeypatch.setattr("operations.deploy.configure", edit_and_configure)
    deploy(path, RunOptions(until="configure"), FakeTerminal(), backends(sites))

    assert configured == [set(ONE)]
    assert read_deployed_files(get_state_directory("smalltown", os.environ).folder) == {
        path.name: confirmed,
        approvers.name: b"# confirmed",
        ledger_path(path).name: ledger_path(path).read_bytes(),
    }


def test_a_frozen_command_sees_the_ledger_that_it_wrote(path: Path) -> None:
    """The hosts' addresses come from the ledger."""
    with freeze_inputs():
        deploy(path, RunOptions(), FakeTerminal(), backends(FakeCloud()))
        seen = read_ledger(ledger_path(path))
    assert seen.departments
    assert seen == read_ledger(ledger_path(path))


def test_approvers_changed_during_the_prompt_are_refused(path: Path) -> None:
    """The confirmation covers the files beside the topology, also those that did not exist."""
    terminal = FakeTerminal(meanwhile=path.with_suffix(".approvers").touch)
    with pytest.raises(GateRefused) as caught:
        deploy(path, RunOptions(), terminal, backends(FakeCloud()))
    assert caught.value.code == "topology-changed-after-plan"


@pytest.mark.parametrize(
    ("words", "function"),
    [
        (["deploy"], "operations.deploy.deploy"),
        (["destroy"], "stacks.rollout.destroy.destroy"),
        (["secrets", "renew"], "commands.secrets_group.load_credentials"),
        (["switchover"], "commands.recover.run.switchover"),
        (["recover"], "commands.recover.run.recover"),
    ],
)
def test_commands_that_confirm_read_once(
    path: Path, monkeypatch: pytest.MonkeyPatch, words: list[str], function: str
) -> None:
    """The command's work is replaced by two readings with an edit between them."""
    seen = []

    def read_twice(*_: Any) -> None:
        seen.append(set(load_cloud(path).departments))
        write_city(path.parent, TWO)
        seen.append(set(load_cloud(path).departments))
        raise typer.Exit

    monkeypatch.setattr(function, read_twice)
    assert run_cli(app, [*words, str(path)]) == 0
    assert seen == [set(ONE)] * 2
