"""A restore reaches each kind of service through its module. The hosts' programs are replaced by their answers."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from commands.restore import rebuild_cluster
from govcloud.errors import WrongUsage
from govcloud.home import get_state_directory
from inventories.hosts import build_host_registry
from operations.restore import application, dumps, mysql, postgresql
from operations.restore.request import ComparedDatabase, RestoreRequest
from operations.restore.service import RestoreService
from playbooks.host.mysql.restore_calls import ComparedServers
from tests.operations.restore.test_plan import AT
from tests.playbooks.host.local_calls import build_service
from tests.topology import protection_town as town
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud

TABLES = {"t": {"rows": 1, "checksum": "1", "columns": []}}


@pytest.fixture
def permits(tmp_path, monkeypatch) -> RestoreService:
    """An application with a cache and two databases of each engine. `hosts.actions` lists what MySQL's host did."""
    placed = {
        "department": "platform",
        "placement": town.EVERY_SITE,
        "flavor": {"vcpus": 2, "ram_gb": 4, "disk_gb": 10},
    }
    services = {
        "services.content": {**placed, "kind": "mysql", "sync": "city"},
        "services.caches": {**placed, "kind": "redis"},
    }
    needs = {
        key: {"database": "db" if key[0] == "p" else "content", "name": key} for key in ("pg1", "my1", "pg2", "my2")
    }
    path = town.write_cloud(tmp_path, services, permits={**town.MANAGED, "needs": {**needs, "s": {"cache": "caches"}}})
    cloud, hosts = load_cloud(path), Mock(actions=[])

    def perform(_host, call, *_):
        action, names = type(call).__name__, vars(call).get("databases") or [vars(call).get("database")]
        hosts.actions.append(" ".join(filter(None, (action, *names))))
        compared = ComparedServers(dict.fromkeys(names, TABLES), {}, "1", {"key": ["t"]})
        return {"PutBackDatabase": [], "FindLostHistory": 1.0}.get(action, compared)

    hosts.perform = perform
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setattr(mysql, "find_primary", lambda _: "primary")
    monkeypatch.setattr(postgresql, "compare_databases", Mock(return_value=ComparedDatabase(None, print)))
    registry = build_host_registry(cloud, load_address_plan(cloud, path))
    home = get_state_directory(cloud.name, {"GOVCLOUD_HOME": str(tmp_path)})
    service = build_service(
        hosts, "land-permits", path=path, cloud=cloud, digest="0" * 64, home=home, registry=registry
    )
    return replace(service, is_application=True)


@pytest.mark.parametrize(("put_back", "flushes"), [(False, 0), (True, 3)])
def test_an_application_is_restored_from_both_engines(permits, put_back, flushes) -> None:
    """MySQL has one temporary server for all its databases. Only replaced data empties the cache."""
    report = application.restore_application(permits, RestoreRequest(AT, put_back=put_back), print, print)

    assert report.errors == []
    assert [call.args[1] for call in postgresql.compare_databases.mock_calls] == [["pg1"], ["pg2"]]
    assert permits.hosts.actions == [
        "CompareRestored my1 my2",
        *["PutBackDatabase my1", "PutBackDatabase my2"] * put_back,
        "RemoveScratch",
    ]
    assert [call.args[1][1:] for call in permits.hosts.run.mock_calls] == [("flush", "land_permits_s")] * flushes


@pytest.mark.parametrize(
    ("need", "dump"),
    [
        ("my1", "PGDMP"),
        ("my1", "--\n-- PostgreSQL database dump"),
        ("pg1", "-- MySQL dump"),
        ("pg1", "drop table `t`;"),
    ],
)
def test_a_dump_of_the_other_engine_is_refused(permits, tmp_path, need, dump) -> None:
    """No host is asked."""
    (file := tmp_path / "dump").write_text(dump)
    report = dumps.load_dump(permits, dumps.find_dump_target(permits, need, file), file, None, print)

    assert f"dump, but {need} is a" in report.errors[0]["en"]
    assert (report.exit_code, permits.hosts.actions) == (3, [])


def test_a_dump_is_loaded_by_the_engine_of_its_need(permits, tmp_path) -> None:
    """A directory is left to the loading of files. A value is no sign of another engine."""
    (file := tmp_path / "dump").write_text("INSERT INTO t VALUES ('\n-- PostgreSQL database dump');")
    assert dumps.find_dump_target(permits, "s", tmp_path) is None
    with pytest.raises(WrongUsage, match="my2"):
        dumps.find_dump_target(permits, "typo", file)
    dumps.load_dump(permits, dumps.find_dump_target(permits, "my2", file), file, None, review := Mock())

    assert review.call_args.args[0] == {"key": ["t"]}
    assert permits.hosts.actions == ["CompareDump my2", "PutBackDatabase my2", "RemoveScratch"]


def test_mysql_is_rebuilt_by_restoring_all_its_databases(permits) -> None:
    """The time is the last that the backups have."""
    assert rebuild_cluster(Mock(), permits.select_database("content"), None, None, yes=True) == 0
    assert permits.hosts.actions[:4] == [
        "FindLostHistory",
        "CompareRestored my1 my2",
        "PutBackDatabase my1",
        "PutBackDatabase my2",
    ]
    assert permits.hosts.actions[-1] == "AdmitApplications"
