"""The soak test's schedule is reproducible, covers every kind of fault, and overlaps them."""

from __future__ import annotations

from itertools import pairwise

from tests.soak.schedule import POSTGRES, PRIMARY, STANDBY, WEIGHTS, FaultTargets, draw_round

DATABASE_UNITS = ["govcloud-failover", "patroni"]
TARGETS = FaultTargets(
    units={PRIMARY: DATABASE_UNITS, STANDBY: DATABASE_UNITS, "quorum-1": ["etcd"], "entrance-1": ["haproxy", "pdns"]},
    disks=["quorum-1"],
    sites=["north", "south", "away"],
    links={"one": ("north", "south"), "two": ("south", "north"), "three": ("north", "away")},
)
ROUNDS = [draw_round(seed, number, TARGETS) for seed in range(1, 21) for number in range(1, 21)]
FAULTS = [fault for faults in ROUNDS for fault in faults]


def test_same_seed_and_round_give_the_same_faults() -> None:
    """A failing round can be replayed alone, and other seeds try something else."""
    assert draw_round(1, 20, TARGETS) == ROUNDS[19]
    assert len({tuple(faults) for faults in ROUNDS}) > 0.95 * len(ROUNDS)


def test_every_kind_and_every_process_is_drawn() -> None:
    """PostgreSQL is killed and frozen, but only units are stopped."""
    assert {fault.kind for fault in FAULTS} == set(WEIGHTS)
    assert {fault.unit for fault in FAULTS} == {"", POSTGRES, "etcd", "haproxy", "pdns", *DATABASE_UNITS}
    assert {fault.kind for fault in FAULTS if fault.unit == POSTGRES} == {"process-kill", "process-freeze"}


def test_faults_come_singly_and_overlapping() -> None:
    """In a round each fault starts before the previous one has ended."""
    assert {len(faults) for faults in ROUNDS} == {1, 2, 3}
    for earlier, later in (pair for faults in ROUNDS for pair in pairwise(faults)):
        assert earlier.periods[0][0] <= later.periods[0][0] <= earlier.periods[-1][1]


def test_partition_cuts_all_links_between_two_sites() -> None:
    """A parallel link would otherwise take over."""
    assert {fault.targets for fault in FAULTS if fault.kind == "partition"} == {("one", "two"), ("three",)}
