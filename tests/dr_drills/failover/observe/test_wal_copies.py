"""How the WAL of two PostgreSQL standbys is compared."""

from datetime import timedelta

import pytest

from dr_drills.failover.observe.services import find_databases
from dr_drills.failover.observe.wal_copies import describe_wal_copies, measure_surplus
from tests.dr_drills import city


def standby(timeline, end, committed_s, **changes):
    return city.patroni(
        city.STANDBY,
        **{
            "timeline": timeline,
            "received": end,
            "replayed": end,
            "replayed_at": city.AT + timedelta(seconds=committed_s),
            **changes,
        },
    )


@pytest.mark.parametrize(
    ("remote", "is_newer"),
    [(standby(1, 900, 1), False), (standby(1, 900, 2), True), (standby(1, 900, 1, replayed=500), True)],
    ids=["only-a-checkpoint", "a-commit", "not-yet-replayed"],
)
def test_dr_replica_is_newer_only_if_it_may_have_another_commit(remote, is_newer):
    """It has more WAL than the standby in every case."""
    database = find_databases(city.everyone())["citizen-db"]

    copies = describe_wal_copies(database, {city.STANDBY: standby(1, 500, 1), city.REMOTE: remote}, None)

    assert (copies["changle"].rank > copies["anxi"].rank, bool(copies["changle"].surplus["anxi"])) == (
        is_newer,
        is_newer,
    )


@pytest.mark.parametrize(("forks", "expected"), [({1: 400}, 100), ({1: 700}, 0), ({}, None)])
def test_surplus_across_timelines_needs_the_fork(forks, expected):
    """Positions on different timelines cannot be compared without it."""
    assert measure_surplus(standby(1, 500, 1), standby(2, 900, 2), forks) == expected
