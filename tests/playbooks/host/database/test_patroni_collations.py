"""The collation and time zone of an application's database, from the topology to what its sessions see."""

import os
import subprocess
import tempfile
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Any

import psycopg
import pytest

from inventories.derive import derive_inventory
from playbooks.host.database import patroni_collations
from playbooks.host.database.patroni_collations import CollationRefused
from playbooks.host.database.patroni_databases import apply_declaration
from tests.inventories import clouds
from tests.playbooks.host.database.application_databases import SharedCluster, build_topology, shared_cluster

pytestmark = pytest.mark.slow
SORT = "SELECT string_agg(name, ' ' ORDER BY name {}) FROM string_to_table('张三 陈一 李四', ' ') AS name"
BY_PINYIN, BY_CODE = "陈一 李四 张三", "张三 李四 陈一"


@pytest.fixture(scope="module")
def cluster() -> Iterator[SharedCluster]:
    """A running server whose host then gets a Chinese locale, in a folder that stands in for the system's."""
    with tempfile.TemporaryDirectory() as name, pytest.MonkeyPatch.context() as patch:
        (folder := Path(name)).chmod(0o755)
        (listing := folder / "locale").write_text(f"#!/bin/sh\necho C.utf8; ls {folder} | grep utf8\n")
        listing.chmod(0o755)
        for key, value in {"LOCPATH": name, "LC_ALL": "C.UTF-8", "PATH": f"{name}:{os.environ['PATH']}"}.items():
            patch.setenv(key, value)
        with shared_cluster() as started:
            subprocess.run(["localedef", "-i", "zh_CN", "-f", "UTF-8", folder / "zh_CN.utf8"], check=True, timeout=300)
            yield started


def declare(name: str, cloud_zone: str | None = None, service: Any = None, **need: Any) -> dict[str, Any]:
    """Return the declaration of a service with one application, whose database and role are called `name`."""
    data = build_topology({"tested": {"name": name, **need}}, **service or {}) | {"time_zone": cloud_zone}
    variables = derive_inventory(clouds.hosts(data)).variables["citizen-db-east-1"]
    databases = variables["patroni_databases"]
    passwords = {one["owner"]: f"of {one['owner']}" for one in databases}
    return {"databases": databases, "passwords": passwords, "connections": 20}


@pytest.mark.parametrize(("name", "collation"), [("libc", "zh_CN.UTF-8"), ("unicode", "icu:zh-CN")])
def test_empty_database_gets_the_collation_that_is_declared_later(
    cluster: SharedCluster, name: str, collation: str
) -> None:
    """Its extensions and its agents' records are no content, and an open session does not stop the change."""
    cluster.deploy(declare(name, extensions=["citext"]))
    assert cluster.query(name, "CREATE SCHEMA govcloud CREATE TABLE coordination (a text)", SORT.format("")) == BY_CODE
    declaration = declare(name, extensions=["citext"], collation=collation)

    with cluster.log_in(name):
        cluster.deploy(declaration)

    assert cluster.query(name, "CREATE TABLE kept (a citext)", SORT.format("")) == BY_PINYIN
    assert cluster.deploy(declaration) == []


def test_columns_can_name_the_locale_also_in_a_replacement_database(cluster: SharedCluster) -> None:
    """A load or a restore copies template0, which accepts no connection afterwards."""
    cluster.deploy(declare("columns", collation="zh_CN.utf8"))
    cluster.server.admin("CREATE DATABASE replacement TEMPLATE template0")

    for database in ("columns", "replacement"):
        with cluster.log_in("columns", database) as session:
            assert session.execute(SORT.format('COLLATE "zh_CN.utf8"').encode()).fetchone() == (BY_PINYIN,)
    with pytest.raises(psycopg.OperationalError, match="not currently accepting"):
        cluster.log_in("columns", "template0")
    cluster.query("columns", "CREATE TABLE people (name text)")
    with pytest.raises(CollationRefused):  # a new replica would lack the locale
        cluster.deploy(declare("columns"))


@pytest.mark.parametrize(
    ("name", "statement"),
    [
        ("tables", "CREATE TABLE people (name text)"),
        ("routines", "CREATE FUNCTION one() RETURNS int RETURN 1"),
        ("schemas", "CREATE SCHEMA own"),
        ("blobs", "SELECT lo_create(0)"),
        ("settings", "ALTER DATABASE settings SET search_path = own"),
    ],
)
def test_database_with_content_is_never_dropped(cluster: SharedCluster, name: str, statement: str) -> None:
    """That holds too if the content arrives after the change was planned, and the owner can still log in."""
    cluster.deploy(declare(name))
    with cluster.open_admin() as admin:
        (change,) = patroni_collations.plan_collation_changes(admin, {name: "icu:zh"})
        cluster.query(name, statement)
        with pytest.raises(CollationRefused):
            list(patroni_collations.drop_empty_database(admin, change))

    with pytest.raises(CollationRefused, match=name):
        cluster.deploy(declare(name, collation="icu:zh"))
    assert cluster.query(name, SORT.format("")) == BY_CODE


@pytest.mark.parametrize("collation", ["zz_ZZ.UTF-8", "icu:zz-CN"])
def test_unknown_collation_is_refused_before_the_database_is_dropped(cluster: SharedCluster, collation: str) -> None:
    """ICU itself would accept an unknown language."""
    cluster.deploy(declare("unknown"))

    with pytest.raises(CollationRefused, match=collation):
        cluster.deploy(declare("unknown", collation=collation))
    assert cluster.query("unknown", SORT.format("")) == BY_CODE


def test_interrupted_change_is_finished_by_the_next_deployment(cluster: SharedCluster) -> None:
    """The run is cut off after each of its changes."""
    cluster.deploy(declare("resumed"))
    changes, declaration = ["first"], declare("resumed", "Asia/Tokyo", collation="icu:zh")
    while changes:
        with cluster.open_admin() as admin:
            changes = list(islice(apply_declaration(admin, declaration), 1))

    assert cluster.query("resumed", SORT.format("")) == BY_PINYIN
    assert cluster.query("resumed", "SHOW timezone") == "Asia/Tokyo"


def test_new_database_inherits_the_time_zone_and_a_deployed_one_keeps_its_own(cluster: SharedCluster) -> None:
    """Only the need's own key changes a deployed database, and a service's parameter outranks the cloud's zone."""

    def deploy(name: str, *cloud: Any, **need: Any) -> str:
        cluster.deploy(declare(name, *cloud, **need))
        return str(cluster.query(name, "SHOW timezone"))

    server_zone = deploy("earlier")
    assert deploy("earlier", "Asia/Urumqi") == server_zone
    assert deploy("tuned", "Asia/Urumqi", {"parameters": {"timezone": "Asia/Tokyo"}}) == server_zone
    assert deploy("later", "Asia/Urumqi") == "Asia/Urumqi"
    assert deploy("later", "Asia/Tokyo") == "Asia/Urumqi"

    with cluster.log_in("later") as pooled:
        assert deploy("later", "Asia/Tokyo", time_zone="Asia/Shanghai") == "Asia/Shanghai"
        with pytest.raises(psycopg.OperationalError):
            pooled.execute("SHOW timezone")
    assert cluster.deploy(declare("later", time_zone="Asia/Shanghai")) == []
    assert deploy("later", "Asia/Tokyo") == "Asia/Shanghai"
