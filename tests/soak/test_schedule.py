"""The soak test's schedule is reproducible, covers every kind of fault, and overlaps them."""

from itertools import pairwise

from tests.soak.schedule import (
    NEW_PRIMARY,
    PAUSED_PROCESSES,
    POSTGRES,
    PRIMARY,
    SECOND_FAILURE,
    STANDBY,
    STANDBY_LATE,
    TENANT_ACCIDENT,
    VOLUME_REVERT,
    WEIGHTS,
    FaultTargets,
    draw_round,
)

DATABASE_UNITS = ["govcloud-failover", "patroni"]
TARGETS = FaultTargets(
    units={PRIMARY: DATABASE_UNITS, STANDBY: DATABASE_UNITS, "quorum-1": ["etcd"], "entrance-1": ["haproxy", "pdns"]},
    disks=["quorum-1"],
    sites=["north", "south", "away"],
    links={"one": ("north", "south"), "two": ("south", "north"), "three": ("north", "away")},
    accidents=["locks", "memory"],
)
ROUNDS = [draw_round(seed, number, TARGETS) for seed in range(1, 21) for number in range(1, 21)]
FAULTS = [fault for faults in ROUNDS for fault in faults]


def test_same_seed_and_round_give_the_same_faults() -> None:
    """A failing round can be replayed alone, and other seeds try something else."""
    assert draw_round(1, 20, TARGETS) == ROUNDS[19]
    assert len({tuple(faults) for faults in ROUNDS}) > 0.7 * len(ROUNDS)


def test_every_kind_and_every_process_is_drawn() -> None:
    """PostgreSQL is killed and frozen, but only units are stopped."""
    assert {fault.kind for fault in FAULTS} == set(WEIGHTS) - {SECOND_FAILURE}
    assert {fault.unit for fault in FAULTS} == {
        *("", "etcd", "haproxy", "pdns", "inbound", "outbound", STANDBY_LATE, *DATABASE_UNITS, *TARGETS.accidents),
        *(*PAUSED_PROCESSES[PRIMARY], *PAUSED_PROCESSES[STANDBY]),
    }
    assert {one.kind for one in FAULTS if one.unit == POSTGRES} == {"process-kill", "process-freeze", "process-pause"}


def test_every_seed_loses_the_new_primary_while_the_old_one_hangs() -> None:
    """Even the shortest run has the sequence in which an outdated primary finds the lease free."""
    for seed in range(10):
        described = [fault.describe() for fault in draw_round(seed, 1, TARGETS)]
        assert described == ["process-pause postgres on primary", "host-power new primary"]


def test_second_failures_can_be_selected_and_left_out() -> None:
    """`--kind` also governs the round that every seed has."""
    for number in range(1, 30):
        assert draw_round(1, number, TARGETS, [SECOND_FAILURE])[-1].targets == (NEW_PRIMARY,)
        assert draw_round(1, number, TARGETS, set(WEIGHTS) - {SECOND_FAILURE})[-1].targets != (NEW_PRIMARY,)


def test_tenant_accident_has_its_round_to_itself() -> None:
    """Otherwise a pause of the other tenant could not be blamed on it."""
    assert {len(faults) for faults in ROUNDS if any(one.kind == TENANT_ACCIDENT for one in faults)} == {1}


def test_three_rounds_of_reverted_volumes_cover_every_case() -> None:
    """Each is alone in its round, because a second fault could destroy the only other copy of a write."""
    rounds = [draw_round(1, number, TARGETS, [VOLUME_REVERT]) for number in (1, 2, 3)]
    cases = [(*fault.targets, fault.unit) for (fault,) in rounds]
    assert cases == [(PRIMARY, STANDBY_LATE), (STANDBY, ""), (PRIMARY, "")]
    assert {len(faults) for faults in ROUNDS if any(one.kind == VOLUME_REVERT for one in faults)} == {1}


def test_faults_come_singly_and_overlapping() -> None:
    """In a round each fault starts before the previous one has ended."""
    assert {len(faults) for faults in ROUNDS} == {1, 2, 3}
    for earlier, later in (pair for faults in ROUNDS if faults[0].periods for pair in pairwise(faults)):
        assert earlier.periods[0][0] <= later.periods[0][0] <= earlier.periods[-1][1]


def test_partition_cuts_all_links_between_two_sites() -> None:
    """A parallel link would otherwise take over."""
    assert {fault.targets for fault in FAULTS if fault.kind == "partition"} == {("one", "two"), ("three",)}
