"""Property test: no acknowledged state is lost, whatever happens to the replicas and the commands.

Without forks, every command that gets the lease must see every acknowledged write. With forks (the backend is restored
from a backup, or one replica is used alone), no machine may lose a write that it has seen. In both cases all machines
and all replicas must end up with all writes.
"""

import os
from collections import Counter
from pathlib import Path

import pytest

from stacks.store import identity
from stacks.store.identity import KeyObjects, read_key_objects
from stacks.store.replicated import ReplicatedBackend
from stacks.store.sync_record import SyncRecord
from stacks.store.version import StateVersion
from stacks.store.working_copy import WorkingCopy
from tests.stacks.store.simulation import Simulation, SiteSimulation, StateLost

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("fast_backend")]
SEEDS = int(os.environ.get("GOVCLOUD_TEST_SEEDS", "6"))


def simulate(folder: Path, *, with_forks: bool, seeds: range, kind: type[Simulation] = Simulation) -> Counter[str]:
    """Run a simulation for each seed, in a folder named after it, and return the sum of their events."""
    return sum((kind(folder / f"seed-{seed}", seed, with_forks=with_forks).run() for seed in seeds), Counter())


@pytest.mark.parametrize("with_forks", [False, True])
def test_no_acknowledged_write_is_lost(tmp_path: Path, *, with_forks: bool) -> None:
    """The runs must also contain the faults that they are about."""
    events = simulate(tmp_path, with_forks=with_forks, seeds=range(SEEDS))

    assert events["acknowledged"] > 5 * SEEDS
    assert all(events[name] for name in ("kill", "remount", "backend-state-missing", "backend-lock-unavailable"))
    assert not with_forks or (events["backend-diverged"] and events["sync"])


@pytest.mark.parametrize("with_forks", [False, True])
def test_no_write_is_lost_when_sites_are_built_side_by_side(tmp_path: Path, *, with_forks: bool) -> None:
    """Commands that hold one site are mixed with commands that hold the whole cloud."""
    events = simulate(tmp_path, with_forks=with_forks, seeds=range(SEEDS), kind=SiteSimulation)

    assert events["side-by-side"] > SEEDS
    assert all(events[name] for name in ("kill", "remount", "backend-lease-held"))


def test_uploading_without_merging_the_other_site_loses_writes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Negative control: a command downloads changes only when it starts."""
    apply_changes, started = WorkingCopy.apply_changes, set()
    monkeypatch.setattr(
        WorkingCopy,
        "apply_changes",
        lambda copy, changes: copy in started or started.add(copy) or apply_changes(copy, changes),
    )

    with pytest.raises(StateLost):
        simulate(tmp_path, with_forks=False, seeds=range(6), kind=SiteSimulation)


def test_comparing_counters_instead_of_ancestry_loses_writes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Negative control: the version with the higher number wins."""
    monkeypatch.setattr(StateVersion, "supersedes", lambda self, other: self.number >= other.number)

    with pytest.raises(StateLost):
        simulate(tmp_path, with_forks=True, seeds=range(30))


def test_trusting_replicas_without_identity_loses_writes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Negative control: an empty folder is taken for a replica that only has to catch up."""

    def accept_empty(backend: ReplicatedBackend, cloud: str, record: SyncRecord, required: int) -> KeyObjects:
        for address, key in read_key_objects(backend, cloud, record, required).items():
            if key is None and record.key:
                backend.query(lambda one: backend.open(one).create(f"keys/{cloud}", record.key.encode()), [address])
        return read_key_objects(backend, cloud, record, required)

    monkeypatch.setattr(identity, "read_key_objects", accept_empty)

    with pytest.raises(StateLost):
        simulate(tmp_path, with_forks=False, seeds=range(6, 36))  # earlier seeds take longer to get there
