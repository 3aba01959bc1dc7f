"""A site counts as missed only while no observer sees it."""

from __future__ import annotations

from dr_drills.failover.detection.watch import Observer, Sighting
from dr_drills.failover.detection.witnesses import Look


def observer(name: str, *saw: bool | None) -> Observer:
    looks = [Look(float(n), n + 0.1, sees) for n, sees in enumerate(saw)]
    return Observer(name, name, dict, {"north": looks} if looks else {})


def test_site_is_missed_only_while_nobody_sees_it() -> None:
    """The last look of each counts; one who does not know, or has not looked, misses nothing."""
    gone = observer("outside", True, False)

    assert Sighting([gone, observer("inside", False)]).misses("north")
    assert not Sighting([gone, observer("inside", False, True)]).misses("north")
    assert not Sighting([gone, observer("inside", None)]).misses("north")
    assert not Sighting([gone, observer("inside")]).misses("north")
    assert not Sighting([]).misses("north")
