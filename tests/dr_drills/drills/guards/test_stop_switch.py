"""The stop switch and `drill stop`, between several operators' machines and a real etcd cluster."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Event, Thread
from typing import Any

import pytest

import cli
from commands.registration import run_cli
from dr_drills.drills.guards import stop, stop_switch
from dr_drills.drills.guards.running import RUNNING_PREFIX, DrillActivity
from dr_drills.drills.guards.stop_switch import REQUESTS_PREFIX, StopRequest, StopSwitch, watch_stop_switch
from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.home import StateDirectory
from govcloud.polling import wait_until
from playbooks.host.etcd_api import build_put_op
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.journal.conftest import Trio
from tests.dr_drills.pretence import KEYS
from tests.topology.rehearsal_town import write_rehearsal_town

RunCommand = Callable[..., tuple[int, dict[str, Any]]]


@pytest.fixture(autouse=True)
def _poll_quickly(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (stop, stop_switch):
        monkeypatch.setattr(module, "POLL_INTERVAL_S", 0.05)


def open_switch(folder: Path, machine: str, *clusters: EtcdClient) -> StopSwitch:
    return StopSwitch(StateDirectory(folder / machine, "guardtown"), clusters)


def build_unreachable_etcd(monkeypatch: pytest.MonkeyPatch) -> EtcdClient:
    monkeypatch.setattr(stop_switch, "ETCD_RETRY_TIMEOUT_S", 0.0)
    return EtcdClient("quorum", (), KEYS)


@pytest.fixture
def govcloud(
    tmp_path: Path, trio: Trio, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> RunCommand:
    """Run `govcloud drill COMMAND` on the machine `office`, and return the exit code and the JSON."""
    topology = write_rehearsal_town(tmp_path)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "office"))
    monkeypatch.setattr(stop, "load_journal_replicas", lambda *_: trio.elsewhere().from_clusters([trio.quorum()]))

    def run(name: str, *options: str) -> tuple[int, dict[str, Any]]:
        code = run_cli(cli.app, ["drill", name, str(topology), *options, "--json"])
        return code, json.loads(capsys.readouterr().out)

    return run


def test_stop_blocks_other_machines_until_any_machine_lifts_it(
    tmp_path: Path, trio: Trio, govcloud: RunCommand
) -> None:
    """The lift also overrides the local copy on the machine that stopped the drills."""
    other = open_switch(tmp_path, "other", trio.quorum())
    other.require_not_set(production=True)

    code, stopped = govcloud("stop", "--reason", "typhoon\x1b[2J")
    with raises_code(GateRefused, "drills-stopped", "typhoon"):
        other.require_not_set(production=True)
    assert (code, stopped["shared"], stopped["request"]["reason"]) == (0, True, "typhoon [2J")
    assert govcloud("stop", "--status")[0] == 1

    assert [one.id for one in other.lift()] == [stopped["request"]["id"]]
    assert govcloud("stop", "--status")[0] == 0
    assert open_switch(tmp_path, "office").read().requests == ()


def test_earlier_lift_does_not_undo_a_later_stop(govcloud: RunCommand) -> None:
    """Each stop is a request of its own, and `drill allow` lifts all of them."""
    assert govcloud("allow")[1]["lifted"] == []
    govcloud("stop")
    govcloud("allow")
    govcloud("stop", "--reason", "first")
    govcloud("stop", "--reason", "second")

    assert [one["reason"] for one in govcloud("allow")[1]["lifted"]] == ["first", "second"]


@pytest.mark.slow
def test_stop_works_while_one_site_is_lost(tmp_path: Path, trio: Trio, govcloud: RunCommand) -> None:
    """The member that is asked first is gone."""
    trio.stop(0)

    assert govcloud("stop")[0] == 0
    assert open_switch(tmp_path, "other", trio.quorum()).read().requests


def test_stop_without_etcd_holds_locally_and_says_so(
    tmp_path: Path, trio: Trio, govcloud: RunCommand, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It cannot be lifted until etcd is back, and a machine that sees no request does not take that for a pass."""
    unreachable, connect = build_unreachable_etcd(monkeypatch), trio.quorum
    monkeypatch.setattr(trio, "quorum", lambda: unreachable)
    assert govcloud("stop", "--status")[1]["error"]["code"] == "stop-status-unknown"

    code, stopped = govcloud("stop")

    assert (code, stopped["shared"], [one["code"] for one in stopped["errors"]]) == (6, False, ["stop-not-shared"])
    with raises_code(OutsideFailed, "stop-switch-not-lifted"):
        open_switch(tmp_path, "office", unreachable).lift()
    with raises_code(GateRefused, "stop-switch-unknown"):
        open_switch(tmp_path, "other", unreachable).require_not_set(production=True)
    with raises_code(GateRefused, "drills-stopped"):
        open_switch(tmp_path, "office", connect()).require_not_set(production=True)


def test_stop_reaches_etcd_although_the_local_disk_fails(tmp_path: Path, trio: Trio, govcloud: RunCommand) -> None:
    """A file is in the place of the folder for local requests."""
    folder = open_switch(tmp_path, "office").folder
    folder.parent.mkdir(parents=True)
    folder.touch()

    assert govcloud("stop")[0] == 0
    assert open_switch(tmp_path, "other", trio.quorum()).read().requests


def test_request_in_a_spare_cluster_counts_without_the_shared_one(
    tmp_path: Path, trio: Trio, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The DR site's own etcd carries the request when the shared cluster has no quorum."""
    clusters = (build_unreachable_etcd(monkeypatch), trio.quorum())

    assert open_switch(tmp_path, "office", *clusters).share([StopRequest.create("")]) is not None
    with raises_code(GateRefused, "drills-stopped"):
        open_switch(tmp_path, "other", *clusters).require_not_set(production=False)


def test_damaged_request_still_stops_drills_and_can_be_lifted(tmp_path: Path, trio: Trio) -> None:
    """This holds in etcd and in a local file."""
    switch = open_switch(tmp_path, "office", trio.quorum())
    switch.store_locally(StopRequest.create(""))
    next(switch.folder.glob("*.json")).write_bytes(b"\xff[")
    trio.quorum().transact([], [build_put_op(f"{REQUESTS_PREFIX}x", "[]")])

    assert len(switch.lift()) == 2
    switch.require_not_set(production=True)


@contextmanager
def run_drill_elsewhere(folder: Path, trio: Trio) -> Iterator[None]:
    """Run a drill on another machine, which holds the drill lock until it sees a stop request."""
    started, stopped = Event(), Event()

    def run() -> None:
        switch = open_switch(folder, "other", trio.quorum())
        with (
            Journal.begin(folder / "other" / "run-1", "run-1", {}, targets=trio.elsewhere()) as journal,
            watch_stop_switch(switch, "run-1", lambda _: stopped.set()),
        ):
            started.set()
            stopped.wait(30)
            Event().wait(0.5)
            journal.append(EventKind.RUN_ENDED, "")

    thread = Thread(target=run, daemon=True)
    thread.start()
    assert started.wait(30)
    yield
    thread.join(30)


def test_stop_waits_for_the_drill_of_another_machine(tmp_path: Path, trio: Trio, govcloud: RunCommand) -> None:
    """The drill holds the drill lock, which `drill stop` does not need."""
    with run_drill_elsewhere(tmp_path, trio):
        code, stopped = govcloud("stop")

    assert (code, stopped["ended"], stopped["running"], stopped["interrupted"]) == (0, ["run-1"], [], [])


def test_drill_that_does_not_end_is_reported_as_running(tmp_path: Path, trio: Trio, govcloud: RunCommand) -> None:
    """A run without the drill lock, such as a test failover, is seen through its own mark."""
    with watch_stop_switch(open_switch(tmp_path, "other", trio.quorum()), "run-1"):
        assert wait_until(lambda: trio.quorum().get_prefix(RUNNING_PREFIX), 10, 0.05)
        code, stopped = govcloud("stop", "--wait", "0")

    assert (code, stopped["running"], stopped["errors"][0]["code"]) == (6, ["run-1"], "stop-unconfirmed")


def test_stop_reports_a_dead_drill_and_leaves_a_recovery_alone(
    tmp_path: Path, trio: Trio, govcloud: RunCommand
) -> None:
    """Neither is waited for."""
    with Journal.begin(tmp_path / "run-1", "run-1", {}, targets=trio.elsewhere()):
        pass
    facts = {"script": {"scenario": {"mends": True}}}
    with Journal.begin(tmp_path / "run-2", "run-2", facts, targets=trio.elsewhere()) as recovery:
        recovery.flush()
        code, stopped = govcloud("stop")

    assert (code, stopped["interrupted"], stopped["recoveries"], stopped["running"]) == (6, ["run-1"], ["run-2"], [])
    assert [one["code"] for one in stopped["errors"]] == ["stop-run-interrupted"]


@pytest.mark.parametrize("production", [True, False])
def test_drill_that_cannot_read_the_switch_stops_only_on_production(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, production: bool
) -> None:
    """Lab drills take etcd's quorum away on purpose."""
    monkeypatch.setattr(stop_switch, "UNREADABLE_LIMIT_S", 0.05)
    switch = open_switch(tmp_path, "office", build_unreachable_etcd(monkeypatch))

    with watch_stop_switch(switch, "run-1", production=production) as watch:
        assert bool(wait_until(lambda: watch.request, 10 if production else 0.4, 0.02)) is production


def test_wait_continues_while_etcd_is_briefly_unreachable() -> None:
    """An observation without etcd shows no remote drill, which must not count as its end."""
    running = DrillActivity(frozenset({"run-1"}), frozenset(), frozenset(), (1,), is_complete=True)
    blind = DrillActivity(frozenset(), frozenset(), frozenset(), (), is_complete=False)
    ended = DrillActivity(frozenset(), frozenset(), frozenset(), (), is_complete=True)

    seen, last = stop.wait_for_drills(iter([running, blind, running, ended]).__next__, 60, print)

    assert (sorted(seen), last) == (["run-1"], ended)
