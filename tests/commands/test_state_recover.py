"""What rebuilding a state means for the hosts of a cloud."""

from __future__ import annotations

from pathlib import Path

import pytest

from commands import state_recover
from govcloud.errors import GateRefused
from govcloud.home import Home
from inventories.keys import SECRETS
from inventories.vault import Vault
from playbooks.controller.configured import CONFIGURED, ConfiguredHosts, Entry, Standing
from stacks.engine.secrets import Secrets
from stacks.rollout.options import RunOptions
from stacks.rollout.recover import RecoverInputs
from stacks.rollout.recovered import RecoverReport
from stacks.rollout.states import StackRow
from tests.stacks.city import FakeTerminal, write_city


def recovered(
    path: Path, monkeypatch: pytest.MonkeyPatch, servers: dict[str, str], terminal: FakeTerminal
) -> RecoverReport:
    def rebuild(_: Path, __: RunOptions, ___: FakeTerminal, given: RecoverInputs) -> RecoverReport:
        if servers:
            given.remember(servers)
        rows = [StackRow("smalltown.east.health", "embedded", "done", "now", 5)] if servers else []
        return RecoverReport("smalltown", tuple(rows))

    monkeypatch.setenv("GOVCLOUD_HOME", str(path.parent / "home"))
    monkeypatch.setattr("stacks.rollout.recover.recover", rebuild)
    return state_recover.recover(path, RunOptions(), [], terminal)


def test_hosts_of_a_rebuilt_state_get_no_new_secrets(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """They run with some that are not here; hosts that are known keep what is known of them."""
    home, path, terminal = Home(tmp_path / "home", "smalltown"), write_city(tmp_path, {"health": 1}), FakeTerminal()
    home.make()
    hosts, vault = ConfiguredHosts(home.folder / CONFIGURED), Vault(home.folder / SECRETS, Secrets("a phrase"))
    hosts.put([Entry("db-1", "7", "digest", Standing.DONE, "then")])
    recovered(path, monkeypatch, {"db-1": "7", "db-2": "8"}, terminal)

    assert {name: (e.server, e.standing) for name, e in hosts.read().items()} == {
        "db-1": ("7", Standing.DONE),
        "db-2": ("8", Standing.FAILED),
    }
    assert str(home.folder / SECRETS) in terminal.notes[0]
    with pytest.raises(GateRefused, match="2 host"):
        vault.read(hosts.read())


def test_recovery_of_nothing_says_so(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An empty table would leave the reader guessing."""
    terminal = FakeTerminal()
    report = recovered(write_city(tmp_path, {"health": 1}), monkeypatch, {}, terminal)
    assert (report.exit_code, terminal.notes) == (0, ["nothing stands there whose state is not here"])
    assert [len(table.rows) for table in state_recover.recover_tables(report)] == [0, 0, 0]
