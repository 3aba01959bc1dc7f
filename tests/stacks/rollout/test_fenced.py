"""A deployment must neither reconnect nor change a server whose copy runs at another site."""

from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import GateRefused
from stacks.engine.events import Op, ResourceChange
from stacks.rollout.options import RunOptions
from tests.stacks.city import FakeCloud, FakeEngine, FakeTerminal, backends, urn, write_city
from tests.stacks.commands import deploy, preview

STACK, SERVER, PORT = "smalltown.east.tax", "openstack:compute/instance:Instance", "openstack:networking/port:Port"
REFRESH = RunOptions(yes=True, refresh=True)


class Town:
    """The stack has the server `books`. `refreshed` has the stacks that were compared with their sites."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setenv("GOVCLOUD_HOME", str(folder / "home"))
        self.sites, self.locked, self.changes, self.refreshed = FakeCloud(), {"books-id"}, [], set()
        deploy(write_city(folder, {"tax": 4}), RunOptions(yes=True), FakeTerminal(), backends(self.sites))
        self.path = write_city(folder, {"tax": 8})

    def make(self, *arguments):
        town = self

        class Engine(FakeEngine):
            def resources(self, stack):
                server = {"urn": urn(stack, SERVER, "books"), "type": SERVER, "id": "books-id"}
                return super().resources(stack) + [server] * (stack == STACK)

            def _changes(self, shard):
                return super()._changes(shard) + town.changes * (shard.stack == STACK)

            def preview(self, shard, run):
                town.refreshed |= {shard.stack} if run.refresh else set()
                return super().preview(shard, run)

            def build(self, shard, run):
                town.refreshed |= {shard.stack} if run.refresh else set()
                return super().build(shard, run)

        made = backends(self.sites)(*arguments)
        return replace(made, engines=lambda _: Engine(self.sites), list_fenced=lambda _: self.locked)


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Town:
    return Town(tmp_path, monkeypatch)


@pytest.mark.parametrize("is_fenced", [False, True])
def test_other_changes_are_applied_without_a_refresh(town: Town, *, is_fenced: bool) -> None:
    town.locked, before = {"books-id" if is_fenced else "other"}, town.sites.deployed[STACK]

    assert deploy(town.path, REFRESH, FakeTerminal(), town.make).exit_code == 0

    assert town.sites.deployed[STACK] != before
    assert (STACK in town.refreshed, "smalltown.west.tax" in town.refreshed) == (not is_fenced, True)


@pytest.mark.parametrize(("op", "kind"), [(Op.UPDATE, SERVER), (Op.DELETE, SERVER), (Op.REPLACE, PORT)])
def test_stack_that_would_change_the_server_is_left_alone(town: Town, op: Op, kind: str) -> None:
    town.changes, before = [ResourceChange(op, urn(STACK, kind, "books"), kind)], town.sites.deployed[STACK]

    (failed,) = preview(town.path, REFRESH, FakeTerminal(), town.make).failed_stacks
    report = deploy(town.path, REFRESH, FakeTerminal(), town.make)

    assert (failed.stack, failed.error.code) == (STACK, "server-failed-over")
    assert (report.exit_code, town.sites.deployed[STACK]) == (GateRefused.exit_code, before)
