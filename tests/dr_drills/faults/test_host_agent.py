"""The fault agent stops, kills and freezes services, and undoes exactly that when the lease runs out."""

import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from dr_drills.failover.actions.servers import START_SCRIPT, STOP_DROP_IN
from dr_drills.faults.effects import HOST_EFFECTS
from dr_drills.faults.injector import build_expiry_program
from govcloud.polling import wait_until
from playbooks.host.faults import (
    BOOT_CHECK_MARKER,
    PLAN_STOP_DROP_IN,
    FaultRefused,
    InspectFault,
    ListFaults,
    RemoveFault,
    RenewFault,
    SetFault,
)
from tests.dr_drills.faults.simulated_host import CONNECTION, SimulatedHost
from topology.derived.service_units import DATABASE_HOMES

PATRONI, LEASE_S = "patroni.service", 100.0
PROCESS_FAULTS = [fault for fault, effect in HOST_EFFECTS.items() if effect.action not in {"", "stall"}]


@pytest.fixture
def host(tmp_path: Path) -> Iterator[SimulatedHost]:
    made = SimulatedHost(tmp_path)
    made.start(PATRONI)
    yield made
    made.close()


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    fake = SimpleNamespace(now=time.monotonic())
    monkeypatch.setattr("playbooks.host.faults.time", SimpleNamespace(monotonic=lambda: fake.now))
    return fake


def set_fault(host: SimulatedHost, fault: str, owner: str = "us", connection: str = CONNECTION) -> None:
    effect = HOST_EFFECTS[fault]
    call = SetFault(fault, [fault], owner, LEASE_S, effect.action, effect.units, DATABASE_HOMES, connection, "", "", "")
    host.ask(call)
    assert wait_until(lambda: not host.ask(InspectFault(fault)).pending, 5.0, 0.01)


def create(path: Path) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()
    return path


@pytest.mark.parametrize("fault", PROCESS_FAULTS)
def test_timer_undoes_the_fault_only_after_the_renewed_lease(
    host: SimulatedHost, clock: SimpleNamespace, fault: str
) -> None:
    """A timer that fires early fails, so that systemd tries again. Nothing is left afterwards."""
    set_fault(host, fault)
    clock.now += LEASE_S - 1
    host.ask(RenewFault(fault))
    clock.now += LEASE_S - 1
    with pytest.raises(FaultRefused):
        host.fire_timers()
    assert host.read_state(PATRONI) == ("T" if "freeze" in fault else "")

    clock.now += 2
    assert host.ask(ListFaults()) == [[fault]]
    host.fire_timers()

    assert host.read_state(PATRONI) == "S"
    assert list((host.root / "run/govcloud-faults").iterdir()) == []


def test_timers_program_ends_only_an_expired_fault(host: SimulatedHost, clock: SimpleNamespace) -> None:
    """It runs as on a host: without the package, and here with a substitute for nft."""
    program, tools = host.root / "expire.py", host.root / "tools"
    create(tools / "nft").write_text("#!/bin/sh\n")
    (tools / "nft").chmod(0o755)
    text = build_expiry_program().replace('Path("/")', f'Path("{host.root}")')
    program.write_text(text.replace("/usr/sbin:/usr/bin:/sbin:/bin", str(tools)))
    argv = ("/usr/bin/python3", "-I", "-S", program, "freeze-service")
    set_fault(host, "freeze-service")
    early = subprocess.run(argv, capture_output=True, text=True, timeout=60, check=False)
    assert ("FaultRefused" in early.stderr, early.returncode, host.read_state(PATRONI)) == (True, 1, "T")

    clock.now -= LEASE_S
    host.ask(RenewFault("freeze-service"))
    subprocess.run(argv, timeout=60, check=True)

    assert (host.read_state(PATRONI), host.ask(ListFaults())) == ("S", [])


def test_late_renewal_does_not_revive_a_fault(host: SimulatedHost, clock: SimpleNamespace) -> None:
    """A controller that regains its network must not cut a host off again."""
    set_fault(host, "cut")
    clock.now += LEASE_S + 1

    with pytest.raises(FaultRefused):
        host.ask(RenewFault("cut"))
    assert host.ask(ListFaults()) == []


@pytest.mark.parametrize("fault", ["power", "stop-database", "stop-service", "crash-database"])
@pytest.mark.parametrize("stopped_by", ["plan", "operator"])
def test_expiry_leaves_a_deliberately_stopped_database_down(
    host: SimulatedHost, clock: SimpleNamespace, fault: str, stopped_by: str
) -> None:
    """A plan leaves a drop-in file, and an operator disables the unit."""
    set_fault(host, fault)
    if stopped_by == "plan":
        create(host.root / STOP_DROP_IN.lstrip("/"))
    else:
        host.units[PATRONI].enablement = "disabled"
    clock.now += LEASE_S + 1
    host.fire_timers()

    assert host.read_state(PATRONI) == ""


@pytest.mark.parametrize(("fault", "is_checked"), [("power", True), ("stop-database", True), ("freeze", False)])
def test_database_that_was_held_down_checks_for_a_takeover(
    host: SimulatedHost, fault: str, *, is_checked: bool
) -> None:
    """Without its marker, Patroni starts as after a boot. The paths are those that the plans use."""
    marker = create(host.root / BOOT_CHECK_MARKER)
    set_fault(host, fault)

    assert marker.exists() is not is_checked
    assert f"touch /{BOOT_CHECK_MARKER} " in START_SCRIPT
    assert f"/{PLAN_STOP_DROP_IN}" == STOP_DROP_IN


def test_power_kills_everything_and_restarts_only_what_a_boot_would(host: SimulatedHost) -> None:
    """A stopped unit stays stopped, SSH is left alone, and only the agent may start an application's program."""
    host.start("etcd.service")
    host.stop("etcd.service")
    host.start("ssh.service")
    host.start("govcloud-program.slice", "static")
    host.start("govcloud-job-mail.service", "static")
    host.start("govcloud-catchup.timer")
    killed = host.units[PATRONI].process
    set_fault(host, "power")
    assert [name for name in host.units if host.read_state(name)] == ["ssh.service"]

    assert host.ask(RemoveFault("power")) == []
    assert killed
    assert killed.returncode == -signal.SIGKILL
    assert {name for name in host.units if host.read_state(name)} == {PATRONI, "ssh.service", "govcloud-catchup.timer"}
    assert host.timers == {}


def test_renewal_holds_a_powered_off_host_down_but_reports_a_started_service(host: SimulatedHost) -> None:
    """Nobody can start a service on a host that is off. Someone who starts a stopped service ends the fault."""
    set_fault(host, "power")
    host.start(PATRONI)
    host.ask(RenewFault("power"))
    assert host.read_state(PATRONI) == ""
    host.ask(RemoveFault("power"))

    set_fault(host, "stop-service")
    host.start(PATRONI)
    with pytest.raises(FaultRefused):
        host.ask(RenewFault("stop-service"))
    assert host.read_state(PATRONI) == "S"


def test_no_process_is_touched_without_a_timer(host: SimulatedHost) -> None:
    """Nothing would restart the service."""
    host.failing = {"systemd-run"}

    with pytest.raises(FaultRefused):
        set_fault(host, "power")
    assert host.read_state(PATRONI) == "S"


def test_fault_ends_when_its_timer_is_removed(host: SimulatedHost) -> None:
    """It must not stay in force without its safety net."""
    set_fault(host, "stop-database")
    host.timers.clear()

    with pytest.raises(FaultRefused):
        host.ask(RenewFault("stop-database"))
    assert host.read_state(PATRONI) == "S"


def test_failed_undo_is_tried_again(host: SimulatedHost, clock: SimpleNamespace) -> None:
    """The fault stays listed meanwhile."""
    set_fault(host, "stop-database")
    clock.now += LEASE_S + 1
    host.failing = {"start"}
    with pytest.raises(FaultRefused):
        host.fire_timers()
    assert host.ask(ListFaults()) == [["stop-database"]]

    host.failing = set()
    host.fire_timers()
    assert host.read_state(PATRONI) == "S"


def test_conflicting_or_pointless_faults_are_refused(host: SimulatedHost) -> None:
    """Another team's rollback does not remove the fault, and setting one's own fault again changes nothing."""
    with pytest.raises(FaultRefused):
        set_fault(host, "cut", connection="10.252.0.9 40001 10.89.0.5 22")
    set_fault(host, "freeze-service")
    set_fault(host, "freeze-service")
    for fault, owner in (("freeze-service", "them"), ("power", "us")):
        with pytest.raises(FaultRefused):
            set_fault(host, fault, owner)
    host.ask(RemoveFault("freeze-service", owner="them"))
    assert host.read_state(PATRONI) == "T"

    host.ask(RemoveFault("freeze-service"))
    host.stop(PATRONI)
    with pytest.raises(FaultRefused):
        set_fault(host, "stop-database")


@pytest.mark.parametrize("unit", DATABASE_HOMES)
def test_stall_looks_at_the_directory_of_the_running_database(
    tmp_path: Path, unit: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only that directory exists here. It is not a volume, so nothing is frozen."""
    monkeypatch.setattr("fcntl.ioctl", lambda *_: pytest.fail("the test machine's disk would be frozen"))
    (tmp_path / DATABASE_HOMES[unit].lstrip("/")).mkdir(parents=True)
    with closing(SimulatedHost(tmp_path)) as made:
        made.start(unit)
        with pytest.raises(FaultRefused, match="not a volume"):
            set_fault(made, "disk-stall")
