"""Tests a migration's lock and error hints; tests/lab/test_release.py migrates real data."""

import os
import signal
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

import pytest

from govcloud.errors import OutcomeUnknown, OutsideFailed, WrongUsage
from govcloud.home import get_state_directory
from govcloud.text import Text
from operations.maintenance import migrate
from tests.lab.serve.year import YEAR
from tests.playbooks.host.database.application_databases import build_topology
from tests.playbooks.host.local_calls import build_service
from tests.stacks import small
from tests.stacks.store.operators import CLOUD, Operator
from topology.load import load_cloud


def test_second_machine_is_refused_until_ctrl_c(tmp_path, monkeypatch):
    """Another operator's deployment could restart a database in the middle of the copy."""
    (tmp_path / "store").mkdir()
    first, second = (Operator(tmp_path / name, {"GOVCLOUD_STORE": f"file://{tmp_path}/store"}) for name in "ab")
    for name, value in first.settings.items():
        monkeypatch.setenv(name, value)
    cloud = load_cloud(YEAR)
    cloud = cloud.model_copy(update={"services": {**cloud.services, "newer": cloud.services["records"]}})
    deployed = SimpleNamespace(cloud=cloud, home=get_state_directory(CLOUD, os.environ), note=print)
    monkeypatch.setattr(migrate, "require_dependency", lambda *_: "records")
    monkeypatch.setattr(migrate, "find_primary", lambda _: "host")

    with migrate.open_databases(deployed, "permits", "newer"):
        assert "govcloud migrate" in second.work()
        with pytest.raises(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
    assert "govcloud migrate" not in second.work()


def test_failed_copy_gets_a_hint_that_fits_its_outcome(monkeypatch):
    """An unknown outcome has its own hint, and neither hint names an option of `govcloud restore`."""
    database = migrate.MigrationDatabase(build_service(MagicMock()), "host", "permits")
    hints = set()
    for kind in (OutsideFailed, OutcomeUnknown):
        error = kind(Text("lost", "中断"), fix=Text("--put-back", "--put-back"))
        monkeypatch.setattr(migrate, "relay_script", Mock(side_effect=error))
        with pytest.raises(kind) as raised:
            migrate.copy_snapshot(database, database)
        hints.add(raised.value.fix.en)

    assert len(hints - {"--put-back"}) == 2


def test_application_with_two_databases_must_name_one():
    """An application with one database stands for it, and a database name always does."""
    data = build_topology({"one": {}, "two": {}})
    data["departments"]["roads"]["applications"]["two"]["needs"]["log"] = {"database": "citizen-db"}
    cloud = small.cloud(data)

    assert migrate.find_source_database(cloud, "roads-one")[:2] == ("citizen-db", "roads_one_db")
    assert migrate.find_source_database(cloud, "roads_two_log")[2] == "departments.roads.applications.two.needs.log"
    for name in ("roads-two", "unknown"):
        with pytest.raises(WrongUsage, match="roads_two_log"):
            migrate.find_source_database(cloud, name)
