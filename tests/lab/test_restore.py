"""Restores, unreachable backup repositories and long standby outages in a deployed cloud."""

from __future__ import annotations

import signal
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1200)]

CITY, DR = ("records-north-1", "records-south-1"), "records-away-1"
STORES = ("files-north-1", "files-away-1")
COUNT = "SELECT count(*) FROM deeds"


def shell(hall: DeployedCity, host: str, *words: str) -> str:
    return hall.govcloud.run("lab", "shell", hall.path, host, "--", *words).out.strip()


def sql(hall: DeployedCity, host: str, *statements: str) -> str:
    words = (word for statement in statements for word in ("-c", statement))
    return shell(hall, host, "runuser", "-u", "postgres", "--", "psql", "-qAtX", "-vON_ERROR_STOP=1", "permits", *words)


def until(what: str, holds: Callable[[], object]) -> None:
    began = time.monotonic()
    while not holds():
        assert time.monotonic() < began + 240, what
        time.sleep(3)
    print(f"{what}: {time.monotonic() - began:.0f} s")


def scratch(hall: DeployedCity) -> str:
    return "".join(
        shell(hall, host, "sh", "-c", "ls /var/lib/pgbackrest/scratch; pgrep -x postgres; :") for host in STORES
    )


@pytest.fixture
def primary(hall: DeployedCity) -> str:
    """The primary's host, with a fresh table of 100,000 rows."""
    host = next(host for host in CITY if sql(hall, host, "SELECT pg_is_in_recovery()") == "f")
    fill = "INSERT INTO deeds (t) SELECT md5(n::text) FROM generate_series(1, 100000) n"
    sql(hall, host, "DROP TABLE IF EXISTS deeds", "CREATE TABLE deeds (id serial PRIMARY KEY, t text)", fill)
    return host


def test_dropped_table_is_restored_after_interrupted_attempts(hall: DeployedCity, primary: str) -> None:
    """Neither Ctrl-C nor kill -9 leaves a scratch instance behind."""
    at = sql(hall, primary, "SELECT now()", "DROP TABLE deeds")
    words = ("restore", hall.path, "--at", at, "--table", "deeds", "--put-back", "--yes", "--json")
    for number, code in ((signal.SIGINT, 130), (signal.SIGKILL, -9)):
        started = hall.govcloud.start(*words)
        started.wait_for_stderr("comparing")
        started.signal(number)
        assert started.wait().code == code
        assert bool(scratch(hall)) is (number == signal.SIGKILL)
    until("scratch copy gone after kill -9", lambda: not scratch(hall))

    print(f"table back: {hall.govcloud.run(*words).seconds:.0f} s")

    assert sql(hall, DR, COUNT) == "100000"
    assert hall.govcloud.run(*words).document["changes"] == []


@pytest.mark.parametrize("scope", [("--table", "deeds"), ()], ids=["table", "cluster"])
def test_overwriting_live_rows_needs_a_second_person(hall: DeployedCity, primary: str, tmp_path: Path, scope) -> None:
    """The operator's own approval is rejected, and another person's can be used only once."""
    at = sql(hall, primary, "SELECT now()", "DELETE FROM deeds WHERE id > 10")
    words = ("restore", hall.path, "--at", at, *scope, "--put-back", "--yes", "--json")
    plan = hall.govcloud.run(*words, "--keep", expect=4).document["plan_sha256"]
    for who, key in create_approvers(tmp_path, hall.path, ("wang.fang", "li.na")).items():
        hall.govcloud.run("drill", "approve", hall.path, "--plan", plan, "--as", who, "--key", key, "--to", f"{key}.ok")
    hall.govcloud.run(*words, "--keep", "--approval", tmp_path / "wang.fang.ok", expect=4)
    assert sql(hall, primary, COUNT) == "10"

    (kept,) = hall.govcloud.run(*words, "--keep", "--approval", tmp_path / "li.na.ok").document["changes"][0]["kept"]

    assert sql(hall, primary, COUNT, "DELETE FROM deeds WHERE id > 10") == "100000"
    assert sql(hall, primary, *([f"SELECT count(*) FROM {kept}"] if scope else [f"\\c {kept}", COUNT])) == "10"
    assert "already used" in hall.govcloud.run(*words, "--approval", tmp_path / "li.na.ok", expect=4).err
    assert not scratch(hall)


def test_unreachable_backup_repository_catches_up(hall: DeployedCity, primary: str) -> None:
    """Meanwhile the other repository can restore to the present; the rehearsal passes only with both."""
    hall.govcloud.run("lab", "cut", hall.path, "--host", STORES[1])
    try:
        sql(hall, primary, "DELETE FROM deeds WHERE id > 10")
        (copy,) = hall.govcloud.run("restore", hall.path, "--rehearse", "--json", expect=5).document["copies"]
    finally:
        hall.govcloud.run("lab", "heal", hall.path)

    assert {row["state"] for row in copy["tables"]} == {"same"}
    assert len(hall.govcloud.run("restore", hall.path, "--rehearse", "--json").document["copies"]) == 2


@pytest.mark.parametrize("way", ["archive", "new copy"])
def test_standbys_that_lost_their_slots_catch_up_automatically(hall: DeployedCity, primary: str, way: str) -> None:
    """They use the WAL archive or, if no repository responds, a new base backup."""
    standbys, since = [host for host in (*CITY, DR) if host != primary], f"--since=@{time.time():.0f}"
    silent = STORES if way == "new copy" else ()
    for host in standbys:
        shell(hall, host, "systemctl", "stop", "patroni")
    shell(hall, primary, "systemctl", "stop", "govcloud-catchup.timer")
    sql(hall, primary, "ALTER SYSTEM SET max_slot_wal_keep_size = 0", "SELECT pg_reload_conf()")
    sql(hall, primary, *["INSERT INTO deeds (t) VALUES ('')", "SELECT pg_switch_wal()"] * 45)
    waiting = "find /var/lib/postgresql -name '*.ready' -o -path '*/archive-queue/*/0*'"
    until("archived", lambda: not shell(hall, primary, "sh", "-c", f"{waiting}; :"))
    sql(hall, primary, "CHECKPOINT")
    shell(hall, primary, "systemctl", "start", "govcloud-catchup.timer")
    try:
        for host in silent:
            shell(hall, host, "systemctl", "stop", "pgbackrest")
        for host in standbys:
            shell(hall, host, "systemctl", "start", "patroni")
        streams = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND application_name ~ '^records'"
        until(f"back by {way}", lambda: sql(hall, primary, f"{streams} AND replay_lsn = sent_lsn") == "2")
    finally:
        for host in silent:
            shell(hall, host, "systemctl", "start", "pgbackrest")

    for host in standbys:
        said = shell(hall, host, "journalctl", "-u", "govcloud-catchup", since)
        assert sql(hall, host, COUNT) == "100045"
        assert "from the archive" in said
        assert ("replaced with the new base backup" in said) is bool(silent)
