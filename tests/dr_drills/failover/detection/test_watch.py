"""A site counts as missed only while no observer sees it."""

from __future__ import annotations

from dr_drills.failover.detection.site_loss import SiteProbeResult
from dr_drills.failover.detection.watch import SiteMonitor, SiteObserver


def observer(name: str, *saw: bool | None) -> SiteObserver:
    looks = [SiteProbeResult(float(n), n + 0.1, sees) for n, sees in enumerate(saw)]
    return SiteObserver(name, name, dict, {"north": looks} if looks else {})


def test_site_is_missed_only_while_nobody_sees_it() -> None:
    """The last look of each counts; one who does not know, or has not looked, misses nothing."""
    gone = observer("outside", True, False)

    assert SiteMonitor([gone, observer("inside", False)]).is_unreachable("north")
    assert not SiteMonitor([gone, observer("inside", False, True)]).is_unreachable("north")
    assert not SiteMonitor([gone, observer("inside", None)]).is_unreachable("north")
    assert not SiteMonitor([gone, observer("inside")]).is_unreachable("north")
    assert not SiteMonitor([]).is_unreachable("north")
