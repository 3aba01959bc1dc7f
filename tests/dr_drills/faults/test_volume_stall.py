"""The fault agent stalls only a real data volume, and that stall expires."""

import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from lab.commands import run_command
from playbooks.host.faults import FaultRefused, ListFaults, RemoveFault, RenewFault
from tests.dr_drills.faults.simulated_host import SimulatedHost
from tests.dr_drills.faults.test_host_agent import LEASE_S, PATRONI, set_fault
from tests.lab.hosts.test_disk_faults import mount_scratch_disk

pytestmark = pytest.mark.slow
DATABASE_VOLUME = "var/lib/postgresql"


@pytest.fixture
def host(tmp_path: Path) -> Iterator[SimulatedHost]:
    """A host on a disk of its own, so that even a broken agent cannot freeze the machine's file system."""
    with mount_scratch_disk(tmp_path / "root.img", tmp_path / "root") as root:
        (root / DATABASE_VOLUME).mkdir(parents=True)
        made = SimulatedHost(root)
        made.start(PATRONI)
        yield made
        made.close()


@pytest.fixture
def volume(host: SimulatedHost, tmp_path: Path) -> Iterator[Path]:
    with mount_scratch_disk(tmp_path / "volume.img", host.root / DATABASE_VOLUME) as point:
        yield point


def test_timer_ends_the_stall(host: SimulatedHost, volume: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The database keeps running throughout, and the blocked write completes."""
    set_fault(host, "disk-stall")
    host.ask(RenewFault("disk-stall"))
    writer = subprocess.Popen(["touch", volume / "row"])
    with pytest.raises(subprocess.TimeoutExpired):
        writer.wait(0.5)

    monkeypatch.setattr("playbooks.host.faults.time", SimpleNamespace(monotonic=lambda: time.monotonic() + LEASE_S))
    host.fire_timers()

    assert (writer.wait(10), host.read_state(PATRONI), host.ask(ListFaults())) == (0, "S", [])


def test_root_disk_is_never_stalled(host: SimulatedHost) -> None:
    """The timer might not be able to run there."""
    with pytest.raises(FaultRefused, match="not a volume"):
        set_fault(host, "disk-stall")

    assert host.ask(RemoveFault("disk-stall")) == []


def test_freeze_for_a_snapshot_is_left_alone(host: SimulatedHost, volume: Path) -> None:
    """Ending it early would make the snapshot inconsistent."""
    run_command("fsfreeze", "--freeze", volume)
    with pytest.raises(FaultRefused, match="already frozen"):
        set_fault(host, "disk-stall")
    host.ask(RemoveFault("disk-stall"))

    run_command("fsfreeze", "--unfreeze", volume)  # fails unless it is still frozen


def test_fault_lapses_if_someone_thaws_the_volume(host: SimulatedHost, volume: Path) -> None:
    """The drill must not pass on a fault that has gone, and the volume stays writable."""
    set_fault(host, "disk-stall")
    run_command("fsfreeze", "--unfreeze", volume)

    with pytest.raises(FaultRefused, match="thawed"):
        host.ask(RenewFault("disk-stall"))

    assert subprocess.Popen(["touch", volume / "row"]).wait(10) == 0
