"""A run on a simulated cloud always heals its faults and ends, and can be resumed after being killed."""

import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from dr_drills.drills.healing import heal_run
from dr_drills.drills.history import has_run_ended, list_unhealed_faults, may_have_promoted
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import read_events
from dr_drills.faults.active_fault import ActiveFault
from govcloud.errors import GateRefused, OutsideFailed
from tests.dr_drills.drills.simulated_cloud import (
    BY_LEASE,
    CITY_LOST,
    FAST,
    RUN,
    SECOND_APPROVAL,
    SURVIVOR,
    THERE_AND_BACK,
    SimulatedCloud,
    build_cloud,
    kinds,
    load_cloud,
    run_with_hook,
    snapshot_run,
    truncate_journal,
)
from tests.topology.planning.walks import check_invariants

SCRIPTS = {script.scenario.scenario: script for script in (BY_LEASE, FAST, CITY_LOST, THERE_AND_BACK)}
KILLED = 9


@pytest.fixture
def tmp_path() -> Iterator[Path]:
    """A directory in memory, because hundreds of runs sync every event."""
    shared = Path("/dev/shm")
    with TemporaryDirectory(dir=shared if shared.is_dir() else None) as folder:
        yield Path(folder)


def run_until_killed(folder: Path, script: ResolvedScenario, at: int, moment: str) -> None:
    """Run in a child process that exits abruptly after the given number of events or actions."""
    child = os.fork()
    if not child:
        try:
            run_with_hook(
                build_cloud(folder, script), script, moment, lambda number: os._exit(KILLED) if number == at else None
            )
        except BaseException:  # noqa: BLE001 - the child must end here whatever happens, and never run the tests
            os._exit(1)
        os._exit(0)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == KILLED, f"it was not killed: {kinds(folder)}"


@pytest.mark.parametrize("script", SCRIPTS.values(), ids=list(SCRIPTS))
def test_uninterrupted_run_heals_and_ends(tmp_path: Path, script: ResolvedScenario) -> None:
    """The cloud is healthy afterwards, and the last event ends the run."""
    cloud = build_cloud(tmp_path, script)
    with cloud.begin(script) as journal:
        verdict = cloud.run_drill(script, journal)

    events = read_events(tmp_path / RUN)
    assert verdict == "pass", events[-1].data
    assert has_run_ended(events)
    assert not list_unhealed_faults(events)
    assert not cloud.in_force()
    assert not cloud.list_findings()


def test_lease_failover_records_phases_in_order(tmp_path: Path) -> None:
    """Each fault's intent is recorded before its injection."""
    cloud = build_cloud(tmp_path, BY_LEASE)
    with cloud.begin(BY_LEASE) as journal:
        cloud.run_drill(BY_LEASE, journal)

    found = kinds(tmp_path)
    phases = [kind.split()[1] for kind in found if kind.startswith("phase-began")]
    assert phases[:4] == ["gate", "baseline", "inject", "detect"]
    assert phases[-4:] == ["hold", "heal", "rejoin", "count"]
    assert found.index("fault-intent") + 1 == found.index("fault-injected")
    assert found[-1] == "run-ended"


@pytest.mark.slow
@pytest.mark.parametrize("way", ["resume", "heal"])
@pytest.mark.parametrize("moment", ["event", "act"])
@pytest.mark.parametrize("script", SCRIPTS.values(), ids=list(SCRIPTS))
def test_run_killed_anywhere_leaves_no_fault_after_resume_or_heal(
    tmp_path: Path, script: ResolvedScenario, moment: str, way: str
) -> None:
    """The run is killed after every event and every action."""
    moments = snapshot_run(tmp_path, script, moment)
    for folder in moments:
        cloud = load_cloud(folder, script)
        with cloud.resume() as journal:
            if way == "resume":
                cloud.run_drill(script, journal)
            else:
                result = heal_run(journal, cloud, cloud, script, lambda _: None, cloud.sleep)
                assert {ActiveFault("fence", "site", site) for _, site in cloud.truth.fences} == set(result)
                assert not result or may_have_promoted(read_events(folder / RUN))
        events = read_events(folder / RUN)
        assert has_run_ended(events), (folder.name, kinds(folder))
        assert not list_unhealed_faults(events), (folder.name, kinds(folder))
        assert not cloud.in_force(), (folder.name, kinds(folder))
        cloud.sleep(60)
        check_invariants(cloud.truth, kinds(folder))
        if way == "resume":
            assert not cloud.list_findings(), (folder.name, kinds(folder))
            assert not cloud.truth.fences, (folder.name, kinds(folder))
    assert len(moments) >= 2, "the run was killed nowhere"


@pytest.mark.slow
@pytest.mark.parametrize("way", ["resume", "heal"])
@pytest.mark.parametrize(("lost", "faults"), [("glass", 0), ("store", 0), ("store", 1), ("store", 2)])
@pytest.mark.parametrize("script", [CITY_LOST, SURVIVOR], ids=["city lost", "survivor"])
def test_run_with_truncated_journal_heals_without_split_brain(
    tmp_path: Path, script: ResolvedScenario, lost: str, faults: int, way: str
) -> None:
    """Faults, fences or a promotion may exist that the journal does not show."""
    moments = snapshot_run(tmp_path, script, "act")
    for folder in moments:
        truncate_journal(folder / RUN, faults)
        cloud = load_cloud(folder, script)
        dark = cloud.in_force()
        with cloud.resume() as journal, suppress(OutsideFailed, GateRefused):
            if lost == "glass":
                journal.append(EventKind.BREAK_GLASS, "", signed=["one", "two"])
            if way == "resume":
                cloud.run_drill(script, journal)
            else:
                heal_run(journal, cloud, cloud, script, lambda _: None, cloud.sleep)
        assert not cloud.in_force(), (folder.name, kinds(folder))
        assert way == "heal" or not dark or not cloud.list_findings(), (folder.name, kinds(folder))
        cloud.sleep(60)
        check_invariants(cloud.truth, kinds(folder))
    assert len(moments) >= 2, "the run was killed nowhere"


@pytest.mark.parametrize("moment", ["event", "act"])
@pytest.mark.parametrize("script", SCRIPTS.values(), ids=list(SCRIPTS))
def test_killed_process_leaves_same_files_as_snapshot(tmp_path: Path, script: ResolvedScenario, moment: str) -> None:
    """This shows that the snapshots in other tests are equivalent to kill -9."""
    (tmp_path / "dead").mkdir()
    moments = snapshot_run(tmp_path, script, moment)
    at = len(moments) // 2
    run_until_killed(tmp_path / "dead", script, at, moment)
    copy, dead = moments[at - 1], SimulatedCloud.load(tmp_path / "dead")

    assert kinds(tmp_path / "dead") == kinds(copy)
    left = SimulatedCloud.load(copy)
    assert (dead.truth, dead.applied, dead.now) == (left.truth, left.applied, left.now)
    dead.resume().close()


def test_interrupted_run_heals_and_reraises(tmp_path: Path) -> None:
    """The fault is healed before the command exits, and the run does not pass."""
    cloud = build_cloud(tmp_path, BY_LEASE)

    def interrupt() -> None:
        if cloud.in_force():
            cloud.on_sleep = lambda: None
            raise KeyboardInterrupt

    cloud.on_sleep = interrupt
    with cloud.begin(BY_LEASE) as journal, pytest.raises(KeyboardInterrupt):
        cloud.run_drill(BY_LEASE, journal)

    ended = read_events(tmp_path / RUN)[-1]
    assert not cloud.in_force()
    assert ended.data["verdict"] == "unknown"
    assert ended.data["reasons"][0]["rule"] == "D02"


@pytest.mark.parametrize("flaw", ["unhealthy", "in force"])
def test_run_on_unhealthy_cloud_is_refused(tmp_path: Path, flaw: str) -> None:
    """A finding or an active fault stops the drill before it changes anything."""
    cloud = build_cloud(tmp_path, BY_LEASE)
    if flaw == "unhealthy":
        cloud.unhealthy = ("S02 citizen-db: nobody is synchronous",)
    else:
        cloud.inject("cut", "site", "c")
    before = cloud.in_force()
    with cloud.begin(BY_LEASE) as journal, pytest.raises(GateRefused):
        cloud.run_drill(BY_LEASE, journal)

    assert cloud.in_force() == before
    assert not any(kind.startswith("fault") for kind in kinds(tmp_path))
    assert kinds(tmp_path)[-1] == "run-ended"


def test_run_with_unhealable_fault_does_not_pass(tmp_path: Path) -> None:
    """The fault stays open in the journal for a later heal."""
    cloud = build_cloud(tmp_path, BY_LEASE)
    cloud.refuses_healing = True
    with cloud.begin(BY_LEASE) as journal, pytest.raises(OutsideFailed):
        cloud.run_drill(BY_LEASE, journal)
    left = list_unhealed_faults(read_events(tmp_path / RUN))
    cloud.refuses_healing = False
    with cloud.resume() as journal:
        healed = heal_run(journal, cloud, cloud, BY_LEASE, lambda _: None, cloud.sleep)

    assert [fault.name for fault in left] == ["a"]
    assert healed == ()
    assert not cloud.in_force()


@pytest.mark.parametrize(
    "consents",
    [
        RunApprovals("operator", None, allow_data_loss=True),
        RunApprovals("second", SECOND_APPROVAL, allow_data_loss=True),
        RunApprovals("operator", replace(SECOND_APPROVAL, names=("second", "operator")), allow_data_loss=True),
        RunApprovals("operator", SECOND_APPROVAL, allow_data_loss=False),
    ],
    ids=["nobody", "the operator", "the operator's key", "no loss allowed"],
)
def test_run_without_second_person_promotes_nothing(tmp_path: Path, consents: RunApprovals) -> None:
    """The operator's own approval does not count, and the faults are healed."""
    cloud = build_cloud(tmp_path, CITY_LOST)
    with cloud.begin(CITY_LOST) as journal:
        verdict = cloud.run_drill(CITY_LOST, journal, approvals=consents)

    assert verdict == "unknown"
    assert not cloud.truth.dr_leads
    assert not cloud.in_force()


def test_second_start_of_same_run_is_refused(tmp_path: Path) -> None:
    """A second controller cannot open the run's journal."""
    cloud = build_cloud(tmp_path, BY_LEASE)
    with cloud.begin(BY_LEASE), pytest.raises(GateRefused):
        cloud.resume()


@pytest.mark.parametrize(
    ("seeing", "decided"),
    [((), True), (("c",), False), (("operator",), False)],
    ids=["all miss it", "the third site sees it", "only the seat sees it"],
)
def test_fast_failover_acts_only_when_observers_agree(
    tmp_path: Path, seeing: tuple[str, ...], *, decided: bool
) -> None:
    """If one observer reaches the site, nothing is fenced and the run does not pass."""
    cloud = build_cloud(tmp_path, FAST)
    cloud.seeing = frozenset(seeing)
    with cloud.begin(FAST) as journal:
        verdict = cloud.run_drill(FAST, journal)

    events = read_events(tmp_path / RUN)
    gate = next(event for event in events if event.row == "two-observers")
    rules = {event.row for event in events if event.kind == "step-intent"}
    assert gate.data["passed"] is decided
    assert ("fence" in rules) == decided
    assert verdict == ("pass" if decided else "unknown")
    assert gate.data["seconds"] < 2 if decided else gate.data["seconds"] >= 30


def test_fast_failover_ignores_single_failing_observer(tmp_path: Path) -> None:
    """A false alarm from one location changes nothing."""
    alarm = replace(FAST, faults=())
    cloud = build_cloud(tmp_path, alarm)
    cloud.blind = frozenset({"operator"})
    with cloud.begin(alarm) as journal:
        cloud.run_drill(alarm, journal)

    assert not any(event.kind == "step-intent" and event.row == "fence" for event in read_events(tmp_path / RUN))


def test_failover_decided_by_person_skips_observers(tmp_path: Path) -> None:
    """The drill continues although the site is reachable, and the journal records who decided."""
    alarm = replace(FAST, faults=(), scenario=load_named_scenario("false-alarm"))
    cloud = build_cloud(tmp_path, alarm)
    with cloud.begin(alarm) as journal:
        cloud.run_drill(alarm, journal)

    events = read_events(tmp_path / RUN)
    assert [e.data["who"] for e in events if e.row == "by-person"] == ["operator"]
    assert any(e.row == "fence" for e in events if e.kind == "step-done")


def test_approval_is_recorded_once_before_use(tmp_path: Path) -> None:
    """The journal holds the signer, key, plan and signature before any step needs them."""
    cloud = build_cloud(tmp_path, CITY_LOST)
    with cloud.begin(CITY_LOST) as journal:
        cloud.run_drill(CITY_LOST, journal)

    events = read_events(tmp_path / RUN)
    result = [event for event in events if event.kind == "approval"]
    first = next(event for event in events if event.data.get("consent") == "second-person")
    assert [event.data["key"] for event in result] == ["SHA256:test"]
    assert {"who", "plan_sha256", "statement", "signature", "allow_data_loss"} <= set(result[0].data)
    assert result[0].seq < first.seq
