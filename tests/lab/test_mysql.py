"""MySQL, Redis, WordPress and MediaWiki on a lab city, through failures of members, links, sites and the whole city.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from a copy of mysql_city.yaml.
"""

from __future__ import annotations

import gzip
import statistics
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import pymysql
import pytest

from govcloud.polling import wait_until
from tests.lab.application_city import ApplicationCity, list_ready_instances, open_application_city
from tests.lab.mysql_city import (
    ARCHIVE,
    SERVICE,
    TOPOLOGY,
    WIKI,
    WORDPRESS,
    create_operator,
    inject,
    keep_writing,
    name_member,
    query,
    read_members,
    run_sysbench,
    wait_for_group,
)
from tests.lab.ransomware import restore_with_approval

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

OTHER_SITE = {"north": "south", "south": "north"}
UPLOADS = "/var/lib/wordpress/wp-content/uploads"
CACHE_CLIENT = """
import json, socket, sys
settings = json.load(open("/etc/govcloud/application/active.json"))
port = next(need["port"] for need in settings["needs"] if need["kind"] == "cache")
try:
    stream = socket.create_connection(("127.0.0.1", port), 0.5).makefile("rw", newline="")
    for number, command in enumerate((f"AUTH {settings['secrets']['sessions']}", *sys.argv[1:])):
        print(command, file=stream, flush=True)
        answer = stream.readline().strip()
        number and print(answer)
except OSError:
    pass
"""
CACHE_STATUS = """
import json, sys, urllib.request
print(any(one["is_serving"] for one in json.load(urllib.request.urlopen(f"http://{sys.argv[1]}:8008")).values()))
"""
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


@pytest.fixture(scope="module")
def city() -> Iterator[ApplicationCity]:
    with open_application_city(TOPOLOGY) as opened:
        opened.add_application("petitions", "site", "wordpress")
        opened.add_application("petitions", "wiki", "mediawiki")
        yield opened


def move_primary(city: ApplicationCity, site: str) -> None:
    if wait_for_group(city) != site:
        city.run("switchover", "--service", SERVICE, "--to", site, "--yes")
    assert wait_for_group(city) == site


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


@pytest.mark.parametrize("fault", ["freeze", "disk-stall", "crash-database", "power"])
def test_a_failed_primary_is_replaced_and_rejoins(city: ApplicationCity, fault: str) -> None:
    """A frozen or stalled primary resumes afterwards, and must acknowledge nothing that its successor lacks."""
    site = wait_for_group(city)
    with run_sysbench(city), keep_writing(city) as ledger:
        with inject(city, fault, "host", name_member(site)) as began:
            time.sleep(3)
            ledger.wait_for_write(40)
            print(f"{fault}: {ledger.find_longest_gap(began):.1f} s")
        assert wait_for_group(city) == OTHER_SITE[site]
        assert ledger.list_lost(city) == []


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
        query(city, ARCHIVE, "SELECT * FROM petitions_site_db.wp_users")


def test_a_site_loss_drill_measures_both_engines_and_wordpress(city: ApplicationCity) -> None:
    """One run and one report cover all of them."""
    move_primary(city, site := city.find_primary_site())
    city.wait_until_healthy()
    report = city.run_drill("site-network-loss", "--site", site)
    assert [report["applications"][name]["records"]["lost"] for name in (WORDPRESS, WIKI)] == [0, 0]


def ask_cache(city: ApplicationCity, site: str, *commands: str) -> list[str]:
    """Send commands to the wiki's cache from one of its hosts, and return the lines of the answers."""
    return city.run_on(f"{WIKI}-{site}-1", "python3", "-c", CACHE_CLIENT, *commands).splitlines()


def find_cache_primary(city: ApplicationCity) -> str:
    city.wait_until_healthy()
    hosts = [host for host in city.read_fleet().hosts if host.kind == "redis"]
    statuses = {host.name: city.run_on(host.name, "python3", "-c", CACHE_STATUS, host.address) for host in hosts}
    (primary,) = (name for name, status in statuses.items() if status == "True")
    return primary


def test_a_cache_survives_the_loss_of_its_primary_and_its_restart_without_files(city: ApplicationCity) -> None:
    """The application keeps its one address, and cannot reconfigure the server."""
    primary = find_cache_primary(city)
    assert ask_cache(city, "away", "SET kept 1", "CONFIG GET dir")[1].startswith("-NOPERM")
    with inject(city, "cut", "host", primary) as began:
        assert wait_until(lambda: ask_cache(city, "away", "SET later 1") == ["+OK"], 40, 0.2)
        print(f"the cache is back after {time.monotonic() - began:.1f} s")
    successor = find_cache_primary(city)
    assert successor != primary
    unit, folder = "govcloud-redis@petitions_wiki_sessions", "/var/lib/redis/petitions_wiki_sessions"
    city.run_on(successor, "sh", "-c", f"rm -r {folder}/appendonlydir && systemctl kill --signal=KILL {unit}")
    assert find_cache_primary(city) == primary
    assert ask_cache(city, "away", "EXISTS kept later") == [":2"]


def test_one_restore_brings_back_the_rows_and_files_of_wordpress(city: ApplicationCity) -> None:
    """The restore test passes too, and another application's later rows stay."""
    city.wait_until_healthy()
    host = f"{WORDPRESS}-north-1"
    city.run_on(host, "sh", "-c", f"echo scan > {UPLOADS}/case.txt")
    query(city, WORDPRESS, "UPDATE wp_options SET option_value = '泉州' WHERE option_name = 'blogname'")
    at = datetime.now(UTC).isoformat()
    query(
        city,
        WORDPRESS,
        "UPDATE wp_options SET option_value = 'locked' WHERE option_name = 'blogname'",
        "DROP TABLE wp_posts",
    )
    city.run_on(host, "rm", f"{UPLOADS}/case.txt")
    query(city, ARCHIVE, "CREATE TABLE later (id int PRIMARY KEY)")
    restore_with_approval(city.run, city.path, city.scratch, "--application", WORDPRESS, "--at", at)
    query(city, ARCHIVE, "DROP TABLE later")
    with keep_writing(city) as ledger:
        assert city.run("restore", "--service", SERVICE, "--rehearse", "--json").document["copies"]
        assert ledger.list_lost(city) == []

    assert query(city, WORDPRESS, "SELECT option_value FROM wp_options WHERE option_name = 'blogname'") == [("泉州",)]
    assert city.run_on(host, "cat", f"{UPLOADS}/case.txt") == "scan"
    city.write_record(WORDPRESS)
    assert city.run("restore", "--service", SERVICE, "--at", "2020-01-01T00:00Z", expect=None).code == 3


def test_an_old_dump_is_reported_and_loaded(city: ApplicationCity, tmp_path: Path) -> None:
    """A truncated dump, or GBK that calls itself UTF-8, is refused and changes nothing."""
    wait_for_group(city)
    query(city, ARCHIVE, "DROP TABLE IF EXISTS large, ledger, sbtest1, sys_log")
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


@pytest.mark.last
def test_one_approval_moves_both_engines_to_the_dr_site_and_back(city: ApplicationCity, tmp_path: Path) -> None:
    """The DR site is cut off first, so the city acknowledges writes that the failback must save."""
    city.wait_until_healthy()
    with keep_writing(city) as ledger, inject(city, "cut", "link", "north-away-two", "south-away-three"):
        time.sleep(8)
        ledger.wait_for_write(30)
        city.run("lab power off", "--site", "north", "--site", "south")
    assert not read_members(city)["away"]["is_serving"]

    assert len(create_operator(city, tmp_path / "out").recover(1, "north", "south")["runs"]) == 1

    assert (lost := ledger.list_lost(city, site=-1))
    for name in (WORDPRESS, WIKI):
        assert wait_until(partial(list_ready_instances, city.read_application(name)), 300, 2.0)
        city.write_record(name)
    query(city, ARCHIVE, "REPLACE INTO ledger VALUES ('written-at-dr')", site=-1)
    city.run("lab power on", "--site", "north", "--site", "south")
    city.run("lab up")
    create_operator(city, tmp_path / "back").recover(0, signed=True)

    assert wait_for_group(city) != "away"
    assert query(city, ARCHIVE, "SELECT COUNT(*) FROM ledger WHERE id = 'written-at-dr'") == [(1,)]
    saved = "".join(
        city.run_on(one["name"], "grep", "-a", "^###   @1=", entry["path"])
        for one in read_members(city).values()
        for entry in one["saved"]
    )
    assert [key for key in lost if key not in saved] == []
    city.write_record(WORDPRESS)
    city.write_record(WIKI)
