"""Entries of Nova's action log that did not take effect."""

from __future__ import annotations

import pytest

from operations.usage.readings import ServerEvent
from operations.usage.sites import correct_events
from tests.operations.usage.county import build_server


@pytest.mark.parametrize(
    ("launched", "task", "kept"), [(None, None, 0), ("2025-04-01", "powering-on", 1), ("2025-04-01", None, 2)]
)
def test_failed_build_and_unfinished_start_are_not_billed(launched: str | None, task: str | None, kept: int) -> None:
    """Nova logs an action when it begins."""
    events = [ServerEvent(1, "stop"), ServerEvent(2, "start")]
    row = {"status": "SHUTOFF", "OS-SRV-USG:launched_at": launched, "OS-EXT-STS:task_state": task}

    assert correct_events(events, row, build_server(is_running=False)) == events[:kept]
