"""What an application's install scripts and migrations need of a real member."""

import json
import time
from contextlib import closing
from datetime import datetime
from functools import partial

import pymysql
import pytest
from pymysql.constants import ER

from playbooks.host.applications import mysql_records
from playbooks.host.applications.settings import CA_FILE, Need
from playbooks.host.mysql.settings import PORT, SETTINGS
from tests.playbooks.host.applications.sql_file_cases import CASES, SqlDeployment
from tests.playbooks.host.mysql.mysql_host import NEIGHBOUR, SHOP, MysqlHost

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

VENDOR_SCRIPT = r"""DROP DATABASE IF EXISTS `oa-server`;
CREATE DATABASE `oa-server` DEFAULT CHARSET utf8mb4 COLLATE utf8mb4_general_ci;
use `oa-server`;
SET NAMES gbk;
CREATE TABLE `oa-server`.paths (id int PRIMARY KEY, path varchar(20)) ENGINE=MyISAM;
DELIMITER $$
CREATE DEFINER=`root`@`localhost` TRIGGER mark BEFORE INSERT ON paths FOR EACH ROW BEGIN SET NEW.id = 7; END$$
DELIMITER ;
SET sql_mode = 'NO_BACKSLASH_ESCAPES,NO_AUTO_CREATE_USER';
LOCK TABLES paths WRITE;
INSERT INTO paths VALUES (1, 'D:\泉州\');
"""
KEY_MIGRATION = (
    "CREATE TABLE roles (id int NOT NULL, realm int NOT NULL)",
    "ALTER TABLE roles ADD PRIMARY KEY (id)",
    "INSERT INTO roles VALUES (1, 2)",
    "ALTER TABLE roles DROP PRIMARY KEY",
    "ALTER TABLE roles ADD PRIMARY KEY (id, realm)",
    "ALTER TABLE roles MODIFY id int AUTO_INCREMENT",
    "SELECT * FROM roles",
)


@pytest.fixture
def deployment(mysql: MysqlHost, monkeypatch, tmp_path):
    for name, value in {
        "LOOPBACK": mysql.host.address,
        "CA_FILE": mysql.host.locate_file(CA_FILE),
        "TIMEOUT_S": 60,
    }.items():
        monkeypatch.setattr(mysql_records, name, value)
    need = Need("db", "database", PORT, SHOP, user=SHOP)
    with closing(mysql_records.MysqlRecords(need, f"secret-of-{SHOP}", "migrations")) as store:
        yield SqlDeployment(store, partial(mysql.query, SHOP), tmp_path)


@pytest.mark.parametrize("check", CASES)
def test_sql_files_run_once(check, deployment: SqlDeployment) -> None:
    """No case may run a vendor's DROP TABLE on existing rows."""
    check(deployment)


def test_a_vendor_s_script_runs_in_the_application_s_database(deployment: SqlDeployment) -> None:
    """A later file gets the server's strict mode again, so it cannot cut a stored value."""
    deployment.deploy(vendor=VENDOR_SCRIPT)

    assert "line 1" in deployment.read_refusal(vendor="", later="ALTER TABLE paths MODIFY path char(2);")
    assert "line 2" in deployment.read_refusal(vendor="", later="USE one;\nUSE two;\nDROP TABLE paths;")
    assert deployment.query("SELECT *, COLLATION(path) FROM paths") == [(7, "D:\\泉州\\", "utf8mb4_general_ci")]


def test_an_account_without_generated_keys_adds_and_drops_its_own(mysql: MysqlHost) -> None:
    """Its neighbour keeps generated keys, and it gains no other privilege."""
    file = mysql.host.locate_file(SETTINGS)
    settings = json.loads(original := file.read_text())
    next(one for one in settings["databases"] if one["name"] == SHOP)["generated_keys"] = False
    file.write_text(json.dumps(settings))
    try:
        assert [mysql.run_action("accounts") for _ in range(2)] == [True, False]
    finally:
        file.write_text(original)

    assert mysql.query(SHOP, *KEY_MIGRATION) == [(1, 2)]
    with pytest.raises(pymysql.Error, match=str(ER.MULTIPLE_PRI_KEY)):
        mysql.query(NEIGHBOUR, *KEY_MIGRATION)
    with pytest.raises(pymysql.Error, match=str(ER.SPECIFIC_ACCESS_DENIED_ERROR)):
        mysql.query(SHOP, "SET sql_log_bin = OFF")
    mysql.run_action("accounts")
    assert mysql.query(SHOP, "SELECT @@sql_generate_invisible_primary_key") == [(1,)]


def test_named_time_zones_work_in_sessions_restores_and_dumps(mysql: MysqlHost) -> None:
    """China had summer time in 1988, which no offset expresses."""
    script = (
        "SET time_zone = 'Asia/Shanghai'",
        "CREATE TABLE visits (at timestamp)",
        "INSERT visits VALUES ('1988-07-01 09:00')",
    )
    read, midnight = "SELECT CONVERT_TZ(at, '+08:00', 'UTC') FROM visits", [(datetime.fromisoformat("1988-07-01"),)]
    assert mysql.query(SHOP, *script, "SET time_zone = DEFAULT", read) == midnight

    mysql.run_action("compare", at=time.time(), databases=[SHOP])
    assert mysql.query_scratch(SHOP, read) == midnight
    mysql.run_action("inspect-dump", f"{';'.join(script)};".encode(), database=SHOP)
    assert mysql.query_scratch(SHOP, read) == midnight


def test_a_newer_release_of_the_zones_replaces_the_loaded_one(mysql: MysqlHost) -> None:
    """An older one, as on a member that is not yet patched, does not."""
    count, rename = (
        "SELECT COUNT(*) FROM mysql.time_zone",
        "UPDATE mysql.time_zone_name SET name = 'tzdata/{}' WHERE name LIKE 'tzdata/%'",
    )
    before = mysql.query_as_root(rename.format("2999a"), count)
    assert not mysql.run_action("accounts")
    mysql.query_as_root(rename.format("2001a"))
    assert mysql.run_action("accounts")
    assert mysql.query_as_root(count) == before
