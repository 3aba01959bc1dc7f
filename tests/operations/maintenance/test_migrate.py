"""A migration keeps other operators out; tests/lab/test_release.py moves real data."""

import os
import signal
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from govcloud.home import get_state_directory
from operations.maintenance import migrate
from tests.lab.serve.year import YEAR
from tests.stacks.store.operators import CLOUD, Operator
from topology.load import load_cloud


def test_second_machine_is_refused_until_ctrl_c(tmp_path, monkeypatch):
    """Its deployment could restart a database in the middle of the copy."""
    (tmp_path / "store").mkdir()
    first, second = (Operator(tmp_path / name, {"GOVCLOUD_STORE": f"file://{tmp_path}/store"}) for name in "ab")
    for name, value in first.settings.items():
        monkeypatch.setenv(name, value)
    cloud = load_cloud(YEAR)
    cloud = cloud.model_copy(update={"services": {**cloud.services, "newer": cloud.services["records"]}})
    service = SimpleNamespace(home=get_state_directory(CLOUD, os.environ), primary=lambda: "host")
    monkeypatch.setattr(migrate, "load_cloud", lambda _: cloud)
    monkeypatch.setattr(migrate, "require_dependency", lambda *_: "records")
    monkeypatch.setattr(migrate, "open_service", lambda *_: nullcontext(service))

    with migrate.open_databases(YEAR, "permits", "newer", lambda _: None):
        assert "govcloud migrate" in second.work()
        with pytest.raises(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
    assert "another command" not in second.work()
