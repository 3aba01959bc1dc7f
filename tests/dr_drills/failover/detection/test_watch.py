"""Tests when the site monitor reports a site as unreachable."""

from dr_drills.failover.detection.site_loss import SiteProbeResult
from dr_drills.failover.detection.watch import SiteMonitor, SiteObserver


def observer(name: str, *history: bool | None) -> SiteObserver:
    results = [SiteProbeResult(float(n), n + 0.1, sees) for n, sees in enumerate(history)]
    return SiteObserver(name, name, dict, {"north": results} if results else {})


def test_site_is_unreachable_only_if_every_observer_says_so() -> None:
    """Only the latest probe counts, and an unknown or missing result is not a failure."""
    gone = observer("outside", True, False)

    assert SiteMonitor([gone, observer("inside", False)]).is_unreachable("north")
    assert not SiteMonitor([gone, observer("inside", False, True)]).is_unreachable("north")
    assert not SiteMonitor([gone, observer("inside", None)]).is_unreachable("north")
    assert not SiteMonitor([gone, observer("inside")]).is_unreachable("north")
    assert not SiteMonitor([]).is_unreachable("north")
