"""A MySQL group on a lab city, through failures of members, links and sites, restores and limits.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from a copy of tests/soak/mysql_city.yaml.
"""

import gzip
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor, wait
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pymysql
import pytest

from govcloud.polling import wait_until
from playbooks.host.files import replace_text
from tests.lab.application_city import ApplicationCity
from tests.lab.mysql_city import (
    ARCHIVE,
    SERVICE,
    SITES,
    connect,
    hang_threads,
    inject,
    keep_writing,
    move_primary,
    name_member,
    query,
    read_members,
    run_sysbench,
    wait_for_group,
)
from tests.lab.ransomware import query_kept_instance, restore_with_approval

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

OTHER_SITE = {"north": "south", "south": "north"}
OLD_DUMP = """-- MySQL dump 10.13  Distrib 5.7.44, for Linux (x86_64)
/*!40101 SET NAMES gbk */;
/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */;
SET @@GLOBAL.GTID_PURGED='3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5';
CREATE DATABASE /*!32312 IF NOT EXISTS*/ `old` /*!40100 DEFAULT CHARACTER SET gbk */;
USE `old`;
CREATE TABLE `sys_log` (
  `text` varchar(20)
) ENGINE=MyISAM DEFAULT CHARSET=gbk;
INSERT INTO `sys_log` VALUES ('泉州');
/*!50003 SET sql_mode = 'NO_AUTO_CREATE_USER,NO_ENGINE_SUBSTITUTION' */ ;
DELIMITER ;;
/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003 TRIGGER mark BEFORE INSERT ON sys_log FOR EACH ROW SET NEW.text = CONCAT(NEW.text, '!') */;;
DELIMITER ;
-- Dump completed on 2024-01-01
"""
BACK_UP_WITH_SHORT_DAYS = """
import sys
sys.path.insert(0, "/usr/local/lib/govcloud")
from playbooks.host.mysql import backup, settings
backup.DAY_S = 0.01
backup.back_up(loaded := settings.load_settings())
print(*(one.id for one in backup.Repository(loaded).list_snapshots()))
"""


@pytest.fixture(scope="module")
def city(mysql_group_city: ApplicationCity) -> ApplicationCity:
    return mysql_group_city


@pytest.mark.parametrize("site", ["north", "south"])
def test_the_primary_keeps_serving_when_the_city_is_partitioned(city: ApplicationCity, site: str) -> None:
    """With MySQL's own timeouts the two sides expel each other, and only the DR member is left."""
    move_primary(city, site)
    with run_sysbench(city), keep_writing(city) as ledger:
        with inject(city, "cut", "link", "north-south-one", "north-south-two") as began:
            time.sleep(25)
            members = read_members(city)
            print(f"longest pause {ledger.find_longest_gap(began):.1f} s")
            assert ledger.find_longest_gap(began) < 15
        assert [name for name, one in members.items() if one["is_serving"]] == [site]
        assert len({server for _, server in ledger.writes.values()}) == 1
        assert wait_for_group(city) == site
        assert ledger.list_lost(city) == []


def test_commits_do_not_wait_for_a_member_that_stays_unreachable(city: ApplicationCity) -> None:
    """MySQL's own attempts to reach it would pause all writes for at least 1 s in every 11 s."""
    site = OTHER_SITE[wait_for_group(city)]
    with keep_writing(city) as ledger, inject(city, "cut", "site", site):
        time.sleep(15)
        settled = time.monotonic()
        time.sleep(25)
        print(f"longest pause {ledger.find_longest_gap(settled):.1f} s")
        assert ledger.find_longest_gap(settled) < 1
    wait_for_group(city)


@pytest.mark.parametrize("fault", ["freeze", "disk-stall", "crash-database", "power"])
def test_a_failed_primary_is_replaced_and_rejoins(city: ApplicationCity, fault: str) -> None:
    """A frozen or stalled primary resumes afterwards, and must acknowledge nothing that its successor lacks.

    Its return must not interrupt the writers a second time.
    """
    site = wait_for_group(city)
    with run_sysbench(city), keep_writing(city) as ledger:
        with inject(city, fault, "host", name_member(site)) as began:
            time.sleep(3)
            ledger.wait_for_write(40)
            print(f"{fault}: {ledger.find_longest_gap(began):.1f} s")
        healed = time.monotonic()
        assert wait_for_group(city) == OTHER_SITE[site]
        ledger.wait_for_write(30)
        print(f"{fault}, while the member rejoins: {(pause := ledger.find_longest_gap(healed)):.1f} s")
        assert pause < 10
        assert ledger.list_lost(city) == []


@pytest.mark.parametrize("role", ["primary", "replica"])
def test_a_member_whose_group_communication_hangs_is_replaced(city: ApplicationCity, role: str) -> None:
    """The server still answers SQL, and reports its last view of the group."""
    primary = wait_for_group(city)
    site = primary if role == "primary" else OTHER_SITE[primary]
    with run_sysbench(city), keep_writing(city) as ledger:
        began = time.monotonic()
        hang_threads(city, name_member(site), "gcs_xcom", 40)
        ledger.wait_for_write(30)
        print(f"{role}: {ledger.find_longest_gap(began):.1f} s")
        assert wait_for_group(city) == OTHER_SITE[site]
        assert ledger.list_lost(city) == []


def test_a_short_cut_of_a_replica_s_site_restarts_no_member(city: ApplicationCity) -> None:
    """When the site comes back, its two links work again at slightly different times."""
    site = OTHER_SITE[wait_for_group(city)]
    pid = city.run_on(name_member("away"), "pidof", "mysqld")
    for seconds in (2.2, 2.4, 2.6, 2.8, 3.0):
        with inject(city, "cut", "site", site):
            time.sleep(seconds)
        time.sleep(6)
        wait_for_group(city)
    assert city.run_on(name_member("away"), "pidof", "mysqld") == pid


@pytest.mark.bench
def test_a_site_loss_under_sysbench_costs_ten_seconds(city: ApplicationCity) -> None:
    """The two active sites take turns to be cut off, and no govcloud command runs."""
    outages = []
    with run_sysbench(city), keep_writing(city) as ledger:
        for _ in range(10):
            with inject(city, "cut", "site", wait_for_group(city)) as began:
                time.sleep(3)
                ledger.wait_for_write(60)
                outages.append(round(ledger.find_longest_gap(began), 1))
        wait_for_group(city)
        assert ledger.list_lost(city) == []
    print(f"outages {outages}, median {statistics.median(outages)}, {len(ledger.writes)} writes")
    assert statistics.median(outages) <= 10
    assert max(outages) <= 30


def test_the_dr_member_never_serves_alone_and_the_group_restarts_by_itself(city: ApplicationCity) -> None:
    """First both city members leave cleanly, which makes the DR member a writable group of one. Then all crash."""
    wait_for_group(city)
    with keep_writing(city) as ledger:
        servers = {server for _, server in ledger.writes.values()}
        with inject(city, "stop-database", "host", name_member("north"), name_member("south")):
            assert wait_until(lambda: read_members(city)["away"]["is_writable"], 30, 1.0)
            count = len(ledger.writes)
            time.sleep(3)
            assert len(ledger.writes) == count
        assert wait_for_group(city) != "away"
        with inject(city, "power", "host", *map(name_member, ("away", "south", "north"))):
            pass
        wait_for_group(city)
        ledger.wait_for_write(30)
        assert ledger.list_lost(city) == []
    assert city.read_fleet().get_host(name_member("away")).address not in servers | {
        one for _, one in ledger.writes.values()
    }


def test_a_member_that_missed_purged_logs_copies_the_primary(city: ApplicationCity) -> None:
    """It has not diverged, so it saves nothing."""
    primary = name_member(wait_for_group(city))
    before = read_members(city)["away"]["saved"]
    with keep_writing(city) as ledger:
        with inject(city, "stop-database", "host", name_member("away")):
            ledger.wait_for_write(30)
            purge = "FLUSH BINARY LOGS; DO SLEEP(2); PURGE BINARY LOGS BEFORE NOW()"
            city.run_on(primary, "/opt/govcloud/mysql/bin/mysql", "--socket=/run/mysql/mysql.sock", "-e", purge)
        wait_for_group(city)
        assert ledger.list_lost(city) == []
    away = read_members(city)["away"]
    assert (away["copied"] > 0, away["saved"]) == (True, before)


def test_a_slow_dr_link_and_an_oversized_transaction_do_not_hold_up_other_writes(city: ApplicationCity) -> None:
    """A commit that waited for the DR member would take at least 0.1 s."""
    wait_for_group(city)
    query(city, ARCHIVE, "CREATE TABLE IF NOT EXISTS large (id int PRIMARY KEY, data longblob)")
    with keep_writing(city) as ledger:
        with inject(city, "slow-50ms", "link", "north-away-two", "south-away-three"):
            time.sleep(3)
            began = time.monotonic()
            query(city, ARCHIVE, *["REPLACE INTO large VALUES (0, UUID())"] * 200)
            print(f"{(time.monotonic() - began) * 5:.0f} ms a commit")
            assert time.monotonic() - began < 20
        rows = ", ".join(f"({number}, REPEAT('x', 50 << 20))" for number in (1, 2, 3))
        with pytest.raises(pymysql.OperationalError, match="3100"):
            query(city, ARCHIVE, f"INSERT INTO large VALUES {rows}")
        ledger.wait_for_write(30)
        assert ledger.list_lost(city) == []


def test_an_account_reaches_only_its_own_database(city: ApplicationCity) -> None:
    """The settings that the topology declares are in force, too."""
    wait_for_group(city)
    assert query(city, ARCHIVE, "SELECT @@lower_case_table_names, @@time_zone") == [(1, "+08:00")]
    with pytest.raises(pymysql.OperationalError, match="1142"):
        query(city, ARCHIVE, "SELECT * FROM govcloud_probe.anything")


def drop_tables(city: ApplicationCity) -> None:
    drops = (f"DROP TABLE `{name}`" for (name,) in query(city, ARCHIVE, "SHOW TABLES"))
    query(city, ARCHIVE, "SET foreign_key_checks = 0", "DROP FUNCTION IF EXISTS write_row", *drops)


def test_an_old_dump_is_reported_and_loaded(city: ApplicationCity, tmp_path: Path) -> None:
    """A truncated dump, or GBK that calls itself UTF-8, is refused and changes nothing."""
    wait_for_group(city)
    drop_tables(city)
    dump, content = tmp_path / "old.sql.gz", OLD_DUMP.encode("gbk")
    options = (ARCHIVE, "db", "--from", dump, "--yes", "--json")
    for bad in (content.partition(b"DELIMITER")[0], content.replace(b"NAMES gbk", b"NAMES utf8")):
        dump.write_bytes(gzip.compress(bad))
        city.run("app load", *options, expect=3)
        assert query(city, ARCHIVE, "SHOW TABLES") == []
    dump.write_bytes(gzip.compress(content))

    findings = city.run("app load", *options).document["findings"]

    assert (findings["engine"], findings["key"], findings["definer"]) == (["sys_log"], ["sys_log"], ["root@localhost"])
    rows = query(city, ARCHIVE, "INSERT INTO sys_log VALUES ('新')", "SELECT * FROM sys_log")
    assert rows == [("泉州",), ("新!",)]


def test_a_dump_that_mariadb_wrote_is_loaded(city: ApplicationCity, tmp_path: Path) -> None:
    """The lab's own Neutron keeps its data in MariaDB, in tables with many foreign keys."""
    drop_tables(city)
    source = ("--no-defaults", f"--socket={city.sites[0].socket}", "neutron")
    subprocess.run(["mariadb-dump", *source, f"--result-file={tmp_path / 'neutron.sql'}"], check=True, timeout=60)
    read = ["mariadb", *source, "-BNe", "SELECT id FROM ports ORDER BY id"]
    ports = subprocess.run(read, capture_output=True, text=True, check=True, timeout=60).stdout.split()

    city.run("app load", ARCHIVE, "db", "--from", tmp_path / "neutron.sql", "--yes")

    assert [one for (one,) in query(city, ARCHIVE, "SELECT id FROM ports ORDER BY id")] == ports != []


def test_one_table_is_restored_with_its_trigger_and_exact_numbers(city: ApplicationCity) -> None:
    """MySQL prints both amounts as 1234570. Other tables keep their later rows, and a linked table is refused."""
    drop_tables(city)
    query(
        city,
        ARCHIVE,
        "CREATE TABLE fees (id int PRIMARY KEY, amount float)",
        "CREATE TRIGGER doubled BEFORE INSERT ON fees FOR EACH ROW SET NEW.id = 2 * NEW.id",
        "CREATE TABLE cases (id int PRIMARY KEY, parent int, FOREIGN KEY (parent) REFERENCES cases (id))",
        "INSERT INTO fees VALUES (1, 1234567)",
    )
    selection = ("--service", SERVICE, "--at", datetime.now(UTC).isoformat(), "--table")
    query(city, ARCHIVE, "UPDATE fees SET amount = 1234568", "INSERT INTO cases VALUES (1, NULL)")

    kept = city.run("restore", *selection, "fees", "--keep", "--json").document
    city.run("inventory", "--output", city.scratch / "by-hand")
    select = f"SELECT amount + 0e0 FROM {kept['changes'][0]['database']}.fees"
    assert "1234567" in query_kept_instance(kept, city.scratch / "by-hand", select)

    restore_with_approval(city.run, city.path, city.scratch, *selection, "fees")
    refused = city.run("restore", *selection, "cases", "--put-back", "--yes", "--json", expect=4)
    assert not refused.document.get("plan_sha256"), "nobody is asked to approve what cannot be done"

    rows = query(city, ARCHIVE, "INSERT INTO fees VALUES (2, 0)", "SELECT id, amount + 0e0 FROM fees")
    assert rows == [(2, 1234567), (4, 0)]
    assert query(city, ARCHIVE, "SELECT id FROM cases") == [(1,)]


def test_expired_backups_are_deleted_and_the_rest_restores(city: ApplicationCity) -> None:
    """Each backup runs with a day of 10 ms, so it makes a copy, and all before the newest one has expired."""
    primary = name_member(wait_for_group(city))
    query(city, ARCHIVE, "CREATE TABLE IF NOT EXISTS ledger (id char(16) PRIMARY KEY)")
    first, second = (city.run_on(primary, "python3", "-c", BACK_UP_WITH_SHORT_DAYS).split() for _ in range(2))
    assert len(second) == 2
    assert set(first).isdisjoint(second)
    assert city.run("restore", "--rehearse", "--service", SERVICE, "--json").document["copies"]


def can_insert(city: ApplicationCity) -> bool:
    try:
        query(city, ARCHIVE, "INSERT INTO small VALUES (UUID())")
    except pymysql.OperationalError:
        return False
    return True


def test_a_database_over_its_size_stops_growing_and_is_billed(city: ApplicationCity) -> None:
    """The department can still free space, which ends the restriction."""
    drop_tables(city)
    with city.restore_afterwards(city.path):
        with city.edit_applications("petitions") as applications:
            applications["archive"]["needs"]["db"]["size_gb"] = 1
        city.deploy()
        query(city, ARCHIVE, "CREATE TABLE small (id char(36) PRIMARY KEY)", "CREATE TABLE large (id int PRIMARY KEY)")
        assert can_insert(city)
        file = "/var/lib/mysql/data/petitions_archive_db/large.ibd"
        query(city, ARCHIVE, "ALTER TABLE large AUTOEXTEND_SIZE = 1088M", "ALTER TABLE large FORCE")
        assert int(city.run_on(name_member(wait_for_group(city)), "stat", "-c%s", file)) > 1 << 30
        assert wait_until(lambda: not can_insert(city), 60, 1.0)
        for _ in range(2):  # the smaller of two readings is billed
            city.run("usage record")
        query(city, ARCHIVE, "DROP TABLE large")
        assert wait_until(partial(can_insert, city), 60, 1.0)
    assert "database_gb_month" in {line["meter"] for line in city.run("usage report", "--json").document["lines"]}


def test_renewing_all_secrets_loses_no_write(city: ApplicationCity) -> None:
    """A new CA and new certificates reach the members one at a time. An application's password is rotated apart."""
    wait_for_group(city)
    before = city.read_values(ARCHIVE)[0]["db"]
    with keep_writing(city) as ledger, ThreadPoolExecutor() as pool:
        began = time.monotonic()
        renewal = pool.submit(city.run, "secrets renew", "authority", "passwords", "--yes")
        while wait([renewal], 2).not_done:  # the client trusts what the hosts trust, as a managed application does
            replace_text(city.ca_file, city.run_on(name_member("north"), "cat", "/etc/govcloud/tls/ca.crt"))
        renewal.result()
        ledger.wait_for_write(30)
        print(f"longest pause {ledger.find_longest_gap(began):.1f} s")
    city.run("app secret", ARCHIVE, "db", "--rotate", "--yes")
    city.deploy()

    assert ledger.list_lost(city) == []
    with pytest.raises(pymysql.OperationalError, match="1045"):
        connect(city, before, before["addresses"][0])


@pytest.mark.last
def test_the_backups_rebuild_a_service_that_lost_all_volumes(city: ApplicationCity) -> None:
    """While the members have their data, there is nothing to rebuild."""
    drop_tables(city)
    query(city, ARCHIVE, "CREATE TABLE cases (id int PRIMARY KEY)", "INSERT INTO cases VALUES (7)")
    city.run_on(name_member(wait_for_group(city)), "systemctl", "start", "govcloud-mysql-backup")
    city.run("restore", "--rebuild", "--yes", expect=4)
    for site in SITES:
        wipe = "systemctl stop govcloud-mysql-agent govcloud-mysql && rm -r /var/lib/mysql/data /var/lib/govcloud/mysql"
        city.run_on(name_member(site), "sh", "-c", wipe)
    for site in SITES:
        city.run_on(name_member(site), "systemctl", "start", "govcloud-mysql", "govcloud-mysql-agent")
    refused = city.run("deploy", "--refresh", "--limit", "content", "--yes", expect=5)
    assert "restore --rebuild" in refused.out + refused.err
    assert "petitions_archive_db" not in city.run_on(name_member(wait_for_group(city)), "ls", "/var/lib/mysql/data")

    city.run("restore", "--rebuild", "--yes")

    assert query(city, ARCHIVE, "SELECT id FROM cases") == [(7,)]
    city.deploy()
