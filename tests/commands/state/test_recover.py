"""Tests of how rebuilding the state affects a cloud's hosts."""

from pathlib import Path

import pytest

from commands.state import recover as state_recover
from govcloud.errors import GateRefused
from govcloud.home import StateDirectory
from inventories.operator_credentials import SECRETS_FILE
from inventories.vault import Vault
from playbooks.controller.configured import CONFIGURED_HOSTS_FILE, ConfiguredHosts, HostConfigRecord, HostConfigStatus
from stacks.engine.secrets import SecretsCipher
from stacks.rollout.options import RunOptions
from stacks.rollout.recover import RecoverInputs, RecoverReport
from stacks.rollout.states import StackSummary
from stacks.rollout.workspace import Workspace
from tests.stacks.city import FakeTerminal, write_city


def recovered(
    path: Path, monkeypatch: pytest.MonkeyPatch, servers: dict[str, str], terminal: FakeTerminal
) -> RecoverReport:
    def rebuild(_: Workspace, __: RunOptions, ___: FakeTerminal, given: RecoverInputs) -> RecoverReport:
        if servers:
            given.remember(servers)
        rows = [StackSummary("smalltown.east.health", "embedded", "done", "now", 5)] if servers else []
        return RecoverReport("smalltown", tuple(rows))

    monkeypatch.setenv("GOVCLOUD_HOME", str(path.parent / "home"))
    monkeypatch.setattr("stacks.rollout.recover.recover", rebuild)
    return state_recover.recover_state(path, RunOptions(), [], terminal)


def test_hosts_of_a_rebuilt_state_get_no_new_secrets(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The hosts use secrets that this machine lacks; existing host records are kept."""
    home, path, terminal = (
        StateDirectory(tmp_path / "home", "smalltown"),
        write_city(tmp_path, {"health": 1}),
        FakeTerminal(),
    )
    home.make()
    hosts, vault = (
        ConfiguredHosts(home.folder / CONFIGURED_HOSTS_FILE),
        Vault(home.folder / SECRETS_FILE, SecretsCipher("a phrase")),
    )
    hosts.put([HostConfigRecord("db-1", "7", "digest", HostConfigStatus.DONE, "then")])
    recovered(path, monkeypatch, {"db-1": "7", "db-2": "8"}, terminal)

    assert {name: (e.server, e.standing) for name, e in hosts.read().items()} == {
        "db-1": ("7", HostConfigStatus.DONE),
        "db-2": ("8", HostConfigStatus.FAILED),
    }
    assert str(home.folder / SECRETS_FILE) in terminal.notes[0]
    with pytest.raises(GateRefused, match="2 host"):
        vault.read(hosts.read())


def test_empty_recovery_prints_a_message(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An empty table would not explain the result."""
    terminal = FakeTerminal()
    report = recovered(write_city(tmp_path, {"health": 1}), monkeypatch, {}, terminal)
    assert (report.exit_code, [note.partition(":")[0] for note in terminal.notes]) == (0, ["nothing to recover"])
    assert [len(table.rows) for table in state_recover.recover_tables(report)] == [0, 0, 0]
