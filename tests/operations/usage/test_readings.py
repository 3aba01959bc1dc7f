"""The usage that is derived from two readings and Nova's action log."""

import pytest

from operations.usage.readings import Caveat, MeteredResource, ServerEvent, UsageReading, UsageSpan, derive_usage
from tests.operations.usage.county import build_server

SMALL, LARGE, STOPPED = build_server(1), build_server(4), build_server(4, is_running=False)
CASES = {
    "unchanged": (LARGE, LARGE, {}, 400, 0),
    "stopped throughout": (STOPPED, STOPPED, {}, 0, 0),
    "stopped and started": (LARGE, LARGE, {110: "stop", 180: "start"}, 120, 0),
    "short-lived": (None, STOPPED, {120: "start", 150: "stop"}, 120, 0),
    "enlarged": (SMALL, LARGE, {170: "resize"}, 190, 0),
    "enlarged during the previous reading": (SMALL, LARGE, {100: "resize"}, 400, 0),
    "shrunk while stopped": (LARGE, SMALL, {110: "stop", 120: "resize", 190: "start"}, 50, 0),
    "resized twice": (LARGE, LARGE, {110: "resize", 190: "resize"}, 80, 80),
    "resized before its first reading": (None, LARGE, {110: "start", 190: "resize"}, 40, 80),
    "events that the previous reading had": (SMALL, LARGE, {80: "start", 90: "resize", 150: "resize"}, 250, 0),
    "deleted before the previous reading": (STOPPED, STOPPED, {80: "start", 90: "stop"}, 0, 0),
    "stopped during this reading": (LARGE, STOPPED, {203: "stop"}, 400, 0),
    "failed without an action": (LARGE, STOPPED, {}, 0, 100),
    "archived": (LARGE, None, {}, 0, 100),
}


@pytest.mark.parametrize("name", CASES)
def test_server_is_billed_for_its_known_running_time(name: str) -> None:
    """Between readings at 100 s and 200 s, each case has its vCPU seconds and its seconds with a caveat."""
    old, new, events, vcpu_seconds, unknown_seconds = CASES[name]
    current = UsageReading(200, {"a": new} if new else {}, {"a": [ServerEvent(*one) for one in events.items()]})

    found = list(derive_usage("east/servers", UsageReading(100, {"a": old} if old else {}), current))

    spans = [one for one in found if isinstance(one, UsageSpan) and one.meter == "vcpu_hour"]
    assert sum(one.amount * (one.end - one.start) for one in spans) == vcpu_seconds
    assert sum(one.end - one.start for one in found if isinstance(one, Caveat)) == unknown_seconds


def test_volumes_are_billed_only_for_what_is_certain() -> None:
    """A new volume counts from its creation, an extended one at its old size, and a deleted one not at all."""

    def build_volume(size: int, created: int = 0) -> MeteredResource:
        return MeteredResource("data", "health", "east", {"volume_gb_month": size}, created)

    previous = UsageReading(100, {"extended": build_volume(1), "deleted": build_volume(2)})
    current = UsageReading(200, {"extended": build_volume(9), "new": build_volume(3, 160)})

    found = [(one.resource, one.amount, one.start, one.end) for one in derive_usage("east/volumes", previous, current)]

    assert found == [("extended", 1, 100, 200), ("new", 3, 160, 200)]
