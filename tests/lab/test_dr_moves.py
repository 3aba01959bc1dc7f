"""Moves between the city and the DR site with a standby that does not replay, and with writes beyond the fork."""

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.on_call import OnCallOperator
from tests.lab.single_site import LAB
from tests.soak.city import LabCity
from tests.soak.soak import wait_for_status

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

NORTH, SOUTH, AWAY = (f"records-{site}-1" for site in ("north", "south", "away"))
LIMIT_S = 900.0
BOOT_GUARD_S = 25.0
"""Enough for the DR site to start and for the boot guard to repeat its check."""
ROWS = "select string_agg(id::text, ',' order by id) from receipts"
STALLED_BYTES = 2**20
"""Too little lag for the health gate to refuse, so that the step `prepare-move` has to notice it."""


def query(demo_city: DeployedCity, host: str, statement: str, program: str = "psql") -> str:
    words = ("runuser", "-u", "postgres", "--", program, "-XAtqc", statement)
    return demo_city.govcloud.run("lab", "shell", demo_city.path, host, "--", *words).out.strip()


def await_answer(demo_city: DeployedCity, host: str, statement: str, expected: str) -> None:
    until = time.monotonic() + 120
    while (answer := query(demo_city, host, statement)) != expected:
        assert time.monotonic() < until, answer
        time.sleep(1)


def create_receipts(demo_city: DeployedCity) -> str:
    """Create a table with row 1 on all servers, and return the city's primary."""
    primary = next(host for host in (NORTH, SOUTH) if query(demo_city, host, "select pg_is_in_recovery()") == "f")
    query(demo_city, primary, "drop table if exists receipts; create table receipts as select 1 as id")
    await_answer(demo_city, AWAY, "select to_regclass('receipts') is not null", "t")
    return primary


def switch_over(demo_city: DeployedCity, site: str) -> dict[str, Any]:
    """Move the primary to a site, and return the run's report."""
    ended = demo_city.govcloud.run(
        "switchover", demo_city.path, "--to", site, "--yes", "--json", expect=None, limit=LIMIT_S
    )
    print(ended.err)
    reports = demo_city.home.glob("**/drills/*/report.json")
    return dict(json.loads(max(reports, key=lambda file: file.stat().st_mtime).read_text(encoding="utf-8")))


def list_begun_steps(report: dict[str, Any]) -> dict[str, str]:
    return {step["rule"]: step["answer"] for step in report["steps"] if step["began_t"] is not None}


@contextmanager
def stalled_replay(demo_city: DeployedCity, host: str, primary: str) -> Iterator[None]:
    """Stop a standby's startup process and put it behind. Patroni would undo pg_wal_replay_pause() within seconds."""
    pid = int(query(demo_city, host, "select pid from pg_stat_activity where backend_type = 'startup'"))
    shell = ("lab", "shell", demo_city.path, host, "--", "sh", "-c")
    demo_city.govcloud.run(*shell, f"kill -STOP {pid}")
    try:
        query(demo_city, primary, f"select pg_logical_emit_message(true, 'test', repeat('x', {STALLED_BYTES}))")
        yield
    finally:
        demo_city.govcloud.run(*shell, f"kill -CONT {pid}")


def test_moves_with_stalled_replay_leave_the_primary_writing(small_city: DeployedCity) -> None:
    """Each direction fails before it stops the primary, then succeeds once replay resumes; no row is lost."""
    primary = create_receipts(small_city)
    with stalled_replay(small_city, AWAY, primary):
        query(small_city, primary, "insert into receipts values (2)")
        assert list_begun_steps(switch_over(small_city, "away")) == {"prepare-move": "unknown"}
        query(small_city, primary, "insert into receipts values (3)")
    assert set(list_begun_steps(switch_over(small_city, "away")).values()) == {"yes"}
    await_answer(small_city, AWAY, "select active from pg_replication_slots where slot_name = 'records_city'", "t")

    with stalled_replay(small_city, NORTH, AWAY):
        query(small_city, AWAY, "insert into receipts values (4)")
        assert "demote-dr" not in list_begun_steps(switch_over(small_city, "north"))
        query(small_city, AWAY, "insert into receipts values (5)")
    assert set(list_begun_steps(switch_over(small_city, "north")).values()) == {"yes"}

    assert query(small_city, NORTH, "select count(*), pg_is_in_recovery() from receipts") == "5|f"
    await_answer(small_city, AWAY, "select count(*) from pg_replication_slots where slot_name = 'records_city'", "0")


def take_over_at_dr_site(demo_city: DeployedCity, key: Path) -> None:
    """Run the takeover with a second person's approval."""
    run, drill = demo_city.govcloud.run, (demo_city.path, "city-failover")
    plan = run("drill", "plan", *drill, "--json", expect=None).document["plan_sha256"]
    approval = key.with_suffix(".approval")
    run("approve", demo_city.path, "--plan", plan, "--as", key.name, "--key", key, "--output", approval)
    signed = ("--plan", plan, "--approval", approval, "--allow-data-loss")
    print(run("drill", "run", *drill, *signed, expect=None, limit=LIMIT_S).text)
    assert query(demo_city, AWAY, "select pg_is_in_recovery()") == "f"


@pytest.fixture
def failing_rewind(small_city: DeployedCity) -> Iterator[None]:
    """Give pg_rewind at the active sites an unknown option, so that it fails before it changes anything."""

    def replace_option(old: str, new: str) -> None:
        module = "/usr/local/lib/govcloud/playbooks/host/database/patroni_rewind.py"
        script = f"sed -i s/{old}/{new}/ {module} && sync {module}"
        for host in (NORTH, SOUTH):
            small_city.govcloud.run("lab", "shell", small_city.path, host, "--", "sh", "-c", script)

    replace_option("--progress", "--broken")
    yield
    replace_option("--broken", "--progress")


def move_receipts_to_tablespace(demo_city: DeployedCity, primary: str) -> None:
    folder = "/var/lib/postgresql/space"
    for host in (NORTH, SOUTH, AWAY):
        demo_city.govcloud.run("lab", "shell", demo_city.path, host, "--", "install", "-d", "-o", "postgres", folder)
    query(demo_city, primary, f"create tablespace space location '{folder}'")
    query(demo_city, primary, "checkpoint; alter table receipts set tablespace space")
    for host in (NORTH, SOUTH, AWAY):
        await_answer(demo_city, host, "select tablespace from pg_tables where tablename = 'receipts'", "space")
        query(demo_city, host, "checkpoint")  # A saved copy cannot replay the creation of a tablespace.


@pytest.mark.usefixtures("failing_rewind")
def test_failback_saves_the_writes_beyond_the_fork(small_city: DeployedCity, tmp_path: Path) -> None:
    """Three acknowledged rows never reach the DR site. They are saved, and the active sites are re-seeded."""
    key = create_approvers(tmp_path, small_city.path, ["li.na"])["li.na"]
    primary, run = create_receipts(small_city), small_city.govcloud.run
    move_receipts_to_tablespace(small_city, primary)
    # A fence is refused while a site has some hosts that answer and a database host that does not.
    city_hosts = [f"--host={place.name}" for place in small_city.fleet.hosts if place.active]
    run("lab", "cut", small_city.path, "--site", "away")
    try:
        for row in (2, 3, 4):
            query(small_city, primary, f"insert into receipts values ({row})")
        run("lab", "power", "off", small_city.path, *city_hosts)
    finally:
        run("lab", "heal", small_city.path)
    take_over_at_dr_site(small_city, key)
    query(small_city, AWAY, "insert into receipts values (5)")
    run("lab", "power", "on", small_city.path, *city_hosts)

    report = switch_over(small_city, "north")

    (copy,) = report["saved"][0]["copies"]
    assert copy["transactions"] >= 3
    assert query(small_city, copy["host"], ROWS, f"{copy['path']}/query") == "1,2,3,4"
    assert query(small_city, NORTH, ROWS) == "1,5"
    assert query(small_city, NORTH, "select pg_is_in_recovery()") == "f"
    assert "/tablespaces-" in query(small_city, primary, "select pg_tablespace_location(oid) from pg_tablespace")
    query(small_city, NORTH, "drop table receipts")
    query(small_city, NORTH, "drop tablespace space")


def start_new_timeline(demo_city: DeployedCity) -> None:
    """Restart north as a standby, so that Patroni promotes it again, and wait until the DR site follows."""
    timeline = int(query(demo_city, NORTH, "select left(pg_walfile_name(pg_current_wal_lsn()), 8)"), 16)
    demo_city.govcloud.run(
        "lab", "shell", demo_city.path, NORTH, "--", "systemctl", "restart", "patroni", limit=LIMIT_S
    )
    await_answer(demo_city, AWAY, "select received_tli from pg_stat_wal_receiver", str(timeline + 1))


@pytest.mark.parametrize("is_north_promoted", [False, True], ids=["rewound", "same-timeline-number"])
def test_take_back_saves_the_writes_that_the_survivor_lacks(
    small_city: DeployedCity, tmp_path: Path, *, is_north_promoted: bool
) -> None:
    """South is cut off, misses an acknowledged row, and takes over on its stale record of synchronous standbys."""
    operator = OnCallOperator(
        small_city.govcloud, small_city.path, create_approvers(tmp_path, small_city.path, ["li.na", "chen.jing"])
    )
    run, lost = small_city.govcloud.run, ("--site=north", "--site=away")
    if create_receipts(small_city) != NORTH:
        switch_over(small_city, "north")
    run("lab", "cut", small_city.path, "--site=south")
    try:
        query(small_city, NORTH, "insert into receipts values (2)")
        if is_north_promoted:
            start_new_timeline(small_city)
        run("lab", "power", "off", small_city.path, *lost, limit=LIMIT_S)
    finally:
        run("lab", "heal", small_city.path, "--site=south")
    try:
        operator.recover(1, "north", "away")
        query(small_city, SOUTH, "insert into receipts values (3)")
    finally:
        run("lab", "power", "on", small_city.path, *lost, limit=LIMIT_S)
        run("lab", "up", small_city.path, limit=LIMIT_S)
    operator.wait_for_recovery_plan()
    # North and the DR site have an etcd quorum again, and north's failover agent refuses connections to south.
    time.sleep(BOOT_GUARD_S)
    run("lab", "shell", small_city.path, NORTH, "--", "test", "!", "-e", "/run/patroni/started")

    ended = run("recover", small_city.path, "--yes", "--json", expect=None, limit=LIMIT_S)

    result = ended.document
    assert ended.code == (1 if result["remaining"] else 0), ended.text
    assert {one["rule"] for one in result["remaining"]} <= ({"S64"} if is_north_promoted else set()), result
    reports = [json.loads(Path(one["folder"], "report.json").read_bytes()) for one in result["runs"]]
    (copy,) = next(report["saved"][0]["copies"] for report in reports if "saved" in report)
    assert query(small_city, copy["host"], ROWS, f"{copy['path']}/query") == "1,2"
    for host in (NORTH, AWAY):
        await_answer(small_city, host, ROWS, "1,3")
    city = LabCity(small_city.path, small_city.govcloud.environ, tmp_path)
    for host in city.backup_hosts:
        city.run_on(host, "systemctl", "start", f"govcloud-backup-incremental@{city.scope}")
    assert wait_for_status(city, 180.0, []) == []
