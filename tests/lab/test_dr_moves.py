"""Moves between the city and the DR site with a standby that does not replay, and with writes beyond the fork."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

NORTH, SOUTH, AWAY = (f"records-{site}-1" for site in ("north", "south", "away"))
LIMIT_S = 900.0
STALLED_BYTES = 2**20
"""Too little lag for the health gate to refuse, so that the step `prepare-move` has to notice it."""


def query(hall: DeployedCity, host: str, statement: str, program: str = "psql") -> str:
    words = ("runuser", "-u", "postgres", "--", program, "-XAtqc", statement)
    return hall.govcloud.run("lab", "shell", hall.path, host, "--", *words).out.strip()


def await_answer(hall: DeployedCity, host: str, statement: str, expected: str) -> None:
    until = time.monotonic() + 120
    while (answer := query(hall, host, statement)) != expected:
        assert time.monotonic() < until, answer
        time.sleep(1)


def create_receipts(hall: DeployedCity) -> str:
    """Create a table with row 1 on all servers, and return the city's primary."""
    primary = next(host for host in (NORTH, SOUTH) if query(hall, host, "select pg_is_in_recovery()") == "f")
    query(hall, primary, "drop table if exists receipts; create table receipts as select 1 as id")
    await_answer(hall, AWAY, "select to_regclass('receipts') is not null", "t")
    return primary


def switch_over(hall: DeployedCity, site: str) -> dict[str, Any]:
    """Move the primary to a site, and return the run's report."""
    ended = hall.govcloud.run("switchover", hall.path, "--to", site, "--yes", "--json", expect=None, limit=LIMIT_S)
    print(ended.err)
    reports = hall.home.glob("**/drills/*/report.json")
    return dict(json.loads(max(reports, key=lambda file: file.stat().st_mtime).read_text(encoding="utf-8")))


def list_begun_steps(report: dict[str, Any]) -> dict[str, str]:
    return {step["rule"]: step["answer"] for step in report["steps"] if step["began_t"] is not None}


@contextmanager
def stalled_replay(hall: DeployedCity, host: str, primary: str) -> Iterator[None]:
    """Stop a standby's startup process and put it behind. Patroni would undo pg_wal_replay_pause() within seconds."""
    pid = int(query(hall, host, "select pid from pg_stat_activity where backend_type = 'startup'"))
    shell = ("lab", "shell", hall.path, host, "--", "sh", "-c")
    hall.govcloud.run(*shell, f"kill -STOP {pid}")
    try:
        query(hall, primary, f"select pg_logical_emit_message(true, 'test', repeat('x', {STALLED_BYTES}))")
        yield
    finally:
        hall.govcloud.run(*shell, f"kill -CONT {pid}")


def test_moves_with_stalled_replay_leave_the_primary_writing(stage: DeployedCity) -> None:
    """Each direction fails before it stops the primary, then succeeds once replay resumes; no row is lost."""
    primary = create_receipts(stage)
    with stalled_replay(stage, AWAY, primary):
        query(stage, primary, "insert into receipts values (2)")
        assert list_begun_steps(switch_over(stage, "away")) == {"prepare-move": "unknown"}
        query(stage, primary, "insert into receipts values (3)")
    assert set(list_begun_steps(switch_over(stage, "away")).values()) == {"yes"}
    await_answer(stage, AWAY, "select active from pg_replication_slots where slot_name = 'records_city'", "t")

    with stalled_replay(stage, NORTH, AWAY):
        query(stage, AWAY, "insert into receipts values (4)")
        assert "demote-dr" not in list_begun_steps(switch_over(stage, "north"))
        query(stage, AWAY, "insert into receipts values (5)")
    assert set(list_begun_steps(switch_over(stage, "north")).values()) == {"yes"}

    assert query(stage, NORTH, "select count(*), pg_is_in_recovery() from receipts") == "5|f"
    await_answer(stage, AWAY, "select count(*) from pg_replication_slots where slot_name = 'records_city'", "0")


def take_over_at_dr_site(hall: DeployedCity, key: Path) -> None:
    """Run the takeover with a second person's approval."""
    run, drill = hall.govcloud.run, (hall.path, "city-failover")
    plan = run("drill", "plan", *drill, "--json", expect=None).document["plan_sha256"]
    approval = key.with_suffix(".approval")
    run("drill", "approve", hall.path, "--plan", plan, "--as", key.name, "--key", key, "--to", approval)
    signed = ("--plan", plan, "--approval", approval, "--allow-data-loss")
    print(run("drill", "run", *drill, *signed, expect=None, limit=LIMIT_S).text)
    assert query(hall, AWAY, "select pg_is_in_recovery()") == "f"


def test_failback_saves_the_writes_beyond_the_fork(stage: DeployedCity, tmp_path: Path) -> None:
    """Three acknowledged rows never reach the DR site; after the failback they are only in the saved copy."""
    key = create_approvers(tmp_path, stage.path, ["li.na"])["li.na"]
    primary, run = create_receipts(stage), stage.govcloud.run
    # A fence is refused while a site has some hosts that answer and a database host that does not.
    city_hosts = [f"--host={place.name}" for place in stage.fleet.hosts if place.active]
    run("lab", "cut", stage.path, "--site", "away")
    try:
        for row in (2, 3, 4):
            query(stage, primary, f"insert into receipts values ({row})")
        run("lab", "power", "off", stage.path, *city_hosts)
    finally:
        run("lab", "heal", stage.path)
    take_over_at_dr_site(stage, key)
    query(stage, AWAY, "insert into receipts values (5)")
    run("lab", "power", "on", stage.path, *city_hosts)

    report = switch_over(stage, "north")

    rows = "select string_agg(id::text, ',' order by id) from receipts"
    (copy,) = report["saved"][0]["copies"]
    assert copy["transactions"] >= 3
    assert query(stage, copy["host"], rows, f"{copy['path']}/query") == "1,2,3,4"
    assert query(stage, NORTH, rows) == "1,5"
    assert query(stage, NORTH, "select pg_is_in_recovery()") == "f"
