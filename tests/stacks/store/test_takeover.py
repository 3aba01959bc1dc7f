"""A recovery takes the cloud's lease from a command on another machine, which then stops."""

import os
from pathlib import Path
from threading import Event
from unittest.mock import patch

import pytest

from govcloud.home import get_state_directory
from stacks.rollout.recovery_lock import take_over_cloud_lock
from stacks.store import lease
from stacks.store.sharing import hold_shared_state_for_recovery
from tests.stacks.store.operators import CLOUD, Operator


@pytest.mark.parametrize(("command", "is_stopped"), [("govcloud deploy", True), ("govcloud recover", False)])
def test_holder_has_been_told_to_stop_before_the_recovery_acts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str, *, is_stopped: bool
) -> None:
    """Its uploaded state is kept. Another recovery is left alone."""
    monkeypatch.setattr(lease, "LEASE_TTL_S", 8.0)
    monkeypatch.setattr(lease, "PUSH_INTERVAL_S", 0.5)
    (tmp_path / "backend").mkdir()
    first, second = (Operator(tmp_path / name, {"GOVCLOUD_STORE": f"file://{tmp_path}/backend"}) for name in "ab")
    assert "backend" not in first.work(one="1").partition(":")[0]
    stop, lost = Event(), Event()
    with (
        patch.dict(os.environ, first.settings),
        hold_shared_state_for_recovery(get_state_directory(CLOUD, os.environ), command, print, stop, lost.set),
    ):
        assert "backend-lease-held" in second.recover()

        second.run(take_over_cloud_lock)

        assert (stop.is_set(), lost.is_set()) == (is_stopped, is_stopped)
        assert ("backend-lease-held" not in second.recover()) == is_stopped
    assert not is_stopped or second.path("one").read_text() == "1"
