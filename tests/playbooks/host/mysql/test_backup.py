"""Which snapshots a restore uses, and which expire."""

from __future__ import annotations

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
