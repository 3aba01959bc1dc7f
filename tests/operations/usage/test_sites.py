"""Which states in Nova's listing, and which entries of its action log, are billed."""

import pytest

from operations.usage.readings import ServerEvent
from operations.usage.sites import correct_events, is_server_running
from tests.operations.usage.county import build_server


@pytest.mark.parametrize(
    ("launched", "task", "kept"), [(None, None, 0), ("2025-04-01", "powering-on", 1), ("2025-04-01", None, 2)]
)
def test_failed_build_and_unfinished_start_are_not_billed(launched: str | None, task: str | None, kept: int) -> None:
    """Nova logs an action when it begins."""
    events = [ServerEvent(1, "stop"), ServerEvent(2, "start")]
    row = {"status": "SHUTOFF", "OS-SRV-USG:launched_at": launched, "OS-EXT-STS:task_state": task}

    assert correct_events(events, row, build_server(is_running=False)) == events[:kept]


@pytest.mark.parametrize(
    ("state", "power", "launched", "expected"),
    [("error", 1, "2025", True), ("error", 4, "2025", False), ("error", 0, "2025", None), ("error", 0, None, False)],
)
def test_server_in_error_is_judged_by_its_guest(
    state: str, power: int, launched: str, *, expected: bool | None
) -> None:
    """A build that failed never ran, and an unknown power state gives a caveat."""
    row = {"status": "ERROR", "OS-EXT-STS:vm_state": state, "OS-EXT-STS:power_state": power}

    assert is_server_running(row | {"OS-SRV-USG:launched_at": launched}) is expected
