"""Restores, unreachable backup repositories and long standby outages in a deployed cloud."""

import signal
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.lab.ransomware import query_kept_instance
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1200)]

CITY, DR = ("records-north-1", "records-south-1"), "records-away-1"
STORES = ("files-north-1", "files-away-1")
COUNT = "SELECT count(*) FROM deeds"


def shell(demo_city: DeployedCity, host: str, *words: str) -> str:
    return demo_city.govcloud.run("lab", "shell", demo_city.path, host, "--", *words).out.strip()


def sql(demo_city: DeployedCity, host: str, *statements: str) -> str:
    words = (word for statement in statements for word in ("-c", statement))
    return shell(
        demo_city, host, "runuser", "-u", "postgres", "--", "psql", "-qAtX", "-vON_ERROR_STOP=1", "permits", *words
    )


def until(what: str, holds: Callable[[], object]) -> None:
    began = time.monotonic()
    while not holds():
        assert time.monotonic() < began + 240, what
        time.sleep(3)
    print(f"{what}: {time.monotonic() - began:.0f} s")


def scratch(demo_city: DeployedCity) -> str:
    return "".join(
        shell(demo_city, host, "sh", "-c", "ls /var/lib/pgbackrest/scratch; pgrep -x postgres; :") for host in STORES
    )


@pytest.fixture
def primary(demo_city: DeployedCity) -> str:
    """The primary's host, with a fresh table of 100,000 rows."""
    host = next(host for host in CITY if sql(demo_city, host, "SELECT pg_is_in_recovery()") == "f")
    fill = "INSERT INTO deeds (t) SELECT md5(n::text) FROM generate_series(1, 100000) n"
    sql(demo_city, host, "DROP TABLE IF EXISTS deeds", "CREATE TABLE deeds (id serial PRIMARY KEY, t text)", fill)
    return host


def test_dropped_table_is_restored_after_interrupted_attempts(demo_city: DeployedCity, primary: str) -> None:
    """Neither Ctrl-C nor kill -9 leaves a scratch instance behind."""
    at = sql(demo_city, primary, "SELECT now()", "DROP TABLE deeds")
    words = ("restore", demo_city.path, "--at", at, "--table", "deeds", "--put-back", "--yes", "--json")
    for number, code in ((signal.SIGINT, 130), (signal.SIGKILL, -9)):
        started = demo_city.govcloud.start(*words)
        started.wait_for_stderr("comparing")
        started.signal(number)
        assert started.wait().code == code
        assert bool(scratch(demo_city)) is (number == signal.SIGKILL)
    until("scratch copy gone after kill -9", lambda: not scratch(demo_city))

    print(f"table back: {demo_city.govcloud.run(*words).seconds:.0f} s")

    assert sql(demo_city, DR, COUNT) == "100000"
    assert demo_city.govcloud.run(*words).document["changes"] == []


@pytest.mark.parametrize("scope", [("--table", "deeds"), ()], ids=["table", "cluster"])
def test_overwriting_live_rows_needs_a_second_person(
    demo_city: DeployedCity, primary: str, tmp_path: Path, scope
) -> None:
    """The operator's own approval is rejected, and another person's can be used only once."""
    at = sql(demo_city, primary, "SELECT now()", "DELETE FROM deeds WHERE id > 10")
    words = ("restore", demo_city.path, "--at", at, *scope, "--put-back", "--yes", "--json")
    refused = demo_city.govcloud.run(*words, "--keep", expect=4).document
    plan, folder = refused["plan_sha256"], tmp_path / "by-hand"
    demo_city.govcloud.run("inventory", demo_city.path, "--output", folder)
    statements = f"\\c permits\n{COUNT}"
    assert "100000" in query_kept_instance(refused, folder, statements)
    for who, key in create_approvers(tmp_path, demo_city.path, ("wang.fang", "li.na")).items():
        demo_city.govcloud.run(
            "approve", demo_city.path, "--plan", plan, "--as", who, "--key", key, "--output", f"{key}.ok"
        )
    demo_city.govcloud.run(*words, "--keep", "--approval", tmp_path / "wang.fang.ok", expect=4)
    assert sql(demo_city, primary, COUNT) == "10"

    (kept,) = demo_city.govcloud.run(*words, "--keep", "--approval", tmp_path / "li.na.ok").document["changes"][0][
        "kept"
    ]

    assert sql(demo_city, primary, COUNT, "DELETE FROM deeds WHERE id > 10") == "100000"
    assert sql(demo_city, primary, *([f"SELECT count(*) FROM {kept}"] if scope else [f"\\c {kept}", COUNT])) == "10"
    assert "already used" in demo_city.govcloud.run(*words, "--approval", tmp_path / "li.na.ok", expect=4).err
    assert not scratch(demo_city)


def test_unreachable_backup_repository_catches_up(demo_city: DeployedCity, primary: str) -> None:
    """Meanwhile the other repository can restore to the present; the rehearsal passes only with both."""
    demo_city.govcloud.run("lab", "cut", demo_city.path, "--host", STORES[1])
    try:
        sql(demo_city, primary, "DELETE FROM deeds WHERE id > 10")
        (copy,) = demo_city.govcloud.run("restore", demo_city.path, "--rehearse", "--json", expect=5).document["copies"]
    finally:
        demo_city.govcloud.run("lab", "heal", demo_city.path)

    assert {row["state"] for row in copy["tables"]} == {"same"}
    assert len(demo_city.govcloud.run("restore", demo_city.path, "--rehearse", "--json").document["copies"]) == 2


@pytest.mark.parametrize("way", ["archive", "new copy"])
def test_standbys_that_lost_their_slots_catch_up_automatically(demo_city: DeployedCity, primary: str, way: str) -> None:
    """They use the WAL archive or, if no repository responds, a new base backup."""
    standbys, since = [host for host in (*CITY, DR) if host != primary], f"--since=@{time.time():.0f}"
    silent = STORES if way == "new copy" else ()
    for host in standbys:
        shell(demo_city, host, "systemctl", "stop", "patroni")
    shell(demo_city, primary, "systemctl", "stop", "govcloud-catchup.timer")
    sql(demo_city, primary, "ALTER SYSTEM SET max_slot_wal_keep_size = 0", "SELECT pg_reload_conf()")
    alone = "SET synchronous_commit = local"  # the tier's RPO of 0 makes other commits wait for a second site
    sql(demo_city, primary, alone, *["INSERT INTO deeds (t) VALUES ('')", "SELECT pg_switch_wal()"] * 45)
    waiting = "find /var/lib/postgresql -name '*.ready' -o -path '*/archive-queue/*/0*'"
    until("archived", lambda: not shell(demo_city, primary, "sh", "-c", f"{waiting}; :"))
    sql(demo_city, primary, "CHECKPOINT")
    shell(demo_city, primary, "systemctl", "start", "govcloud-catchup.timer")
    try:
        for host in silent:
            shell(demo_city, host, "systemctl", "stop", "pgbackrest")
        for host in standbys:
            shell(demo_city, host, "systemctl", "start", "patroni")
        streams = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND application_name ~ '^records'"
        until(f"back by {way}", lambda: sql(demo_city, primary, f"{streams} AND replay_lsn = sent_lsn") == "2")
    finally:
        for host in silent:
            shell(demo_city, host, "systemctl", "start", "pgbackrest")

    for host in standbys:
        said = shell(demo_city, host, "journalctl", "-u", "govcloud-catchup", since)
        assert sql(demo_city, host, COUNT) == "100045"
        assert "from the archive" in said
        assert ("replaced with the new base backup" in said) is bool(silent)
