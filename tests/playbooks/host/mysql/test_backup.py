"""Which snapshots a restore uses, and which expire."""

import random

import pytest

from playbooks.host.mysql.backup import BASE, DAY_S, LOGS, Snapshot, choose_snapshots, list_expired


def test_a_copy_with_writes_that_a_takeover_lost_is_not_used_afterwards() -> None:
    """The city's last copy has transactions 1 to 30, but the DR site went on from 20."""
    first, diverged = (
        Snapshot("1", "north", BASE, 10, "a:1-5", "a:1-5"),
        Snapshot("2", "north", BASE, 20, "a:1-30", "a:1-30"),
    )
    before, after = Snapshot("3", "north", LOGS, 25, "", "a:1-32"), Snapshot("4", "away", LOGS, 50, "", "a:1-20,b:1-9")
    snapshots = [first, diverged, before, after]
    assert choose_snapshots(snapshots, 22) == (diverged, before)
    assert choose_snapshots(snapshots, 40) == (first, after)
    assert choose_snapshots(snapshots, 5) is choose_snapshots(snapshots, 60) is None


def test_logs_with_a_gap_after_the_copy_are_not_used() -> None:
    """A restore from them would silently lack transactions 6 to 8."""
    snapshots = [
        Snapshot("1", "north", BASE, 10, "a:1-5", "a:1-5"),
        Snapshot("2", "north", LOGS, 30, "a:1-8", "a:1-20"),
    ]
    assert choose_snapshots(snapshots, 20) is None


def test_every_hour_of_the_retention_can_be_restored_after_expiry() -> None:
    """The server writes one transaction an hour, keeps 72 hours of logs, and is copied daily for 20 days."""
    snapshots = []
    for hour in range(1, 481):
        executed, purged = f"a:1-{hour}", f"a:1-{hour - 72}" if hour > 72 else ""
        if hour % 24 == 1:
            snapshots.append(Snapshot(f"b{hour}", "north", BASE, hour * 3600, executed, executed))
        snapshots.append(Snapshot(f"l{hour}", "north", LOGS, hour * 3600 + 1, purged, executed))
    expired = set(list_expired(snapshots, 7, 20 * DAY_S))
    kept = [one for one in snapshots if one not in expired]
    assert len(kept) < 60
    assert all(choose_snapshots(kept, hour * 3600) for hour in range(13 * 24, 481))


def test_earlier_logs_fill_the_gap_unless_a_takeover_lost_their_writes() -> None:
    """The server has purged its logs twice since the copy."""
    base, last = Snapshot("1", "north", BASE, 10, "a:1-5", "a:1-5"), Snapshot("5", "away", LOGS, 50, "a:1-20", "a:1-25")
    first, second = Snapshot("2", "north", LOGS, 20, "", "a:1-9"), Snapshot("3", "north", LOGS, 30, "a:1-9", "a:1-20")
    lost = Snapshot("4", "north", LOGS, 40, "a:1-9", "a:1-30")
    assert choose_snapshots([base, first, second, lost, last], 45) == (base, first, second, last)
    assert choose_snapshots([base, first, lost, last], 45) is None


@pytest.mark.parametrize("seed", range(20))
def test_expiry_keeps_every_time_restorable_in_its_own_history(seed: int) -> None:
    """At random, the server purges what is stored, a slow copy succeeds, or all volumes are lost."""
    dice, kept, groups = random.Random(seed), list[Snapshot](), {}
    group = count = purged = 0
    for hour in range(1, 200):
        if hour == 1 or dice.random() < 0.02:
            group, count, purged = hour, 0, 0
        purged, count = count if dice.random() < 0.1 else purged, count + 1
        now, executed, groups[hour] = hour * 3600, f"{group}:1-{count}", f"{group}:"
        if count == 1 or dice.random() < 0.04:
            kept.append(Snapshot(f"b{hour}", "north", BASE, now, f"{group}:1-{max(1, count - 3)}", executed))
        kept.append(Snapshot(f"l{hour}", "north", LOGS, now + 1, f"{group}:1-{purged}" if purged else "", executed))
        expired = list_expired(kept, 4, now) if hour % 24 == 7 else []
        kept = [one for one in kept if one not in expired]
    assert len(kept) < 90
    for hour in range(199 - 4 * 24, 200):
        assert choose_snapshots(kept, hour * 3600)[-1].until.startswith(groups[hour])
