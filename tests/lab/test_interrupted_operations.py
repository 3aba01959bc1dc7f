"""A planned operation that is interrupted, or meets a lost site, leaves `recover` a way to restore the service."""

import signal
import time
from pathlib import Path

import pytest

from govcloud.home import get_state_directory
from govcloud.locks import read_lock_holder
from govcloud.polling import wait_until
from tests.lab.command import RunningCommand
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.on_call import OnCallOperator
from tests.lab.single_site import LAB
from tests.lab.test_dr_moves import AWAY, LIMIT_S, NORTH, ROWS, SOUTH, await_answer, create_receipts, query

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

RELEASE_S = 20.0
"""How long a failed switchover may keep the lock after it has reported its failure."""


def locate_lock(city: DeployedCity) -> Path:
    return get_state_directory(city.cloud.name, city.govcloud.environ).lock


def list_journals(city: DeployedCity) -> list[Path]:
    return sorted(locate_lock(city).parent.glob("drills/city-switchover-*/journal.jsonl"))


def has_event(city: DeployedCity, *values: str) -> bool:
    """Return whether the latest switchover to the DR site has recorded an event with all these values."""
    lines = list_journals(city)[-1].read_text(encoding="utf-8", errors="replace").splitlines()
    return any(all(f'"{value}"' in line for value in values) for line in lines)


def start_move_to_dr(city: DeployedCity) -> RunningCommand:
    """Start a switchover to the DR site, and freeze it once the active sites have stepped down."""
    earlier = list_journals(city)

    def has_stepped_down() -> bool:
        return list_journals(city) != earlier and has_event(city, "step-done", "city-steps-down")

    move = city.govcloud.start("switchover", city.path, "--to", "away", "--yes")
    assert wait_until(has_stepped_down, 120, 0.01), move.wait(1).text
    move.signal(signal.SIGSTOP)
    return move


def find_city_primary(city: DeployedCity) -> str:
    return next(host for host in (NORTH, SOUTH) if query(city, host, "select pg_is_in_recovery()") == "f")


def test_recover_takes_over_a_hung_switchover_and_does_not_fail_back(small_city: DeployedCity) -> None:
    """The switchover keeps a deployment out. `recover` stops it, and finishes the move without a second outage."""
    create_receipts(small_city)
    run, move = small_city.govcloud.run, start_move_to_dr(small_city)
    try:
        assert "cloud-locked" in run("deploy", small_city.path, "--yes", "--json", expect=4).text

        ended = run("recover", small_city.path, "--yes", "--json", expect=1, limit=LIMIT_S)

        print(ended.err, f"recover took {ended.seconds:.0f} s")
        assert move.wait(5).code == -signal.SIGKILL
    finally:
        move.signal(signal.SIGKILL)
    assert [one["run"].rpartition("-")[0] for one in ended.document["runs"]] == ["city-switchover"]
    assert ended.document["services"]["records"]["leader"] == "away"
    assert ended.document["clients"]["records"]["served"] == "yes"
    run("recover", small_city.path, "--yes", limit=LIMIT_S)
    assert query(small_city, find_city_primary(small_city), ROWS) == "1"


@pytest.mark.parametrize("is_promoted", [True, False], ids=["after-promotion", "before-promotion"])
def test_active_sites_take_the_primary_back_from_a_lost_dr_site(
    small_city: DeployedCity, tmp_path: Path, *, is_promoted: bool
) -> None:
    """A promoted DR site acknowledges a row while it is cut off. It saves that row, and is never a primary again."""
    run, path = small_city.govcloud.run, small_city.path
    operator = OnCallOperator(small_city.govcloud, path, create_approvers(tmp_path, path, ["li.na", "chen.jing"]))
    create_receipts(small_city)
    move = start_move_to_dr(small_city)
    try:
        run("lab", "cut", path, "--site=away")
        if is_promoted:  # as if the request had arrived just before the cut
            promote = ("patronictl", "edit-config", "--force", "-q", "-s", "standby_cluster=null")
            run("lab", "shell", path, AWAY, "--", *promote)
            await_answer(small_city, AWAY, "select pg_is_in_recovery()", "f")
            query(small_city, AWAY, "set synchronous_commit = local; insert into receipts values (2)")
            move.signal(signal.SIGKILL)
            assert "city-switchover" in run("status", path, "--json", expect=None).document["unfinished"][0]["subject"]
        else:
            move.signal(signal.SIGCONT)
            assert wait_until(lambda: has_event(small_city, "phase-ended", "unknown"), 300, 0.1)
            failed_at = time.monotonic()
            assert wait_until(lambda: read_lock_holder(locate_lock(small_city)) is None, RELEASE_S, 0.1)
            print(f"the lock was released {time.monotonic() - failed_at:.1f} s after the failure")
        move.wait()
        assert operator.wait_for_recovery_plan()["plan"] == "forced-failback"
        run("lab", "power", "off", path, f"--host={AWAY}")

        restored = operator.recover(1, "away")

        assert restored["clients"]["records"]["served"] == "yes", restored
        query(
            small_city, find_city_primary(small_city), "set synchronous_commit = local; insert into receipts values (3)"
        )
    finally:
        move.signal(signal.SIGKILL)
        run("lab", "heal", path)
        run("lab", "power", "on", path, f"--host={AWAY}", limit=LIMIT_S)
    ended = run("recover", path, "--yes", "--json", expect=None, limit=LIMIT_S)
    print(ended.err, ended.document["remaining"], ended.document["warnings"])
    assert {one["rule"] for one in ended.document["remaining"]} <= {"S64"}, ended.text
    await_answer(small_city, AWAY, ROWS, "1,3")
    assert query(small_city, AWAY, "select pg_is_in_recovery()") == "t"
    if is_promoted:
        shell = ("lab", "shell", path, AWAY, "--", "sh", "-c")
        saved = run(*shell, "ls -d /var/lib/postgresql/diverged/*/").out.strip()
        assert query(small_city, AWAY, ROWS, f"{saved}query") == "1,2"
        run(*shell, f"touch {saved}reviewed")
    query(small_city, find_city_primary(small_city), "checkpoint")


def test_status_and_recover_name_a_rotation_that_a_site_missed(small_city: DeployedCity) -> None:
    """The standby's site is cut off between two stages, and the named command restores its replication."""
    run, path = small_city.govcloud.run, small_city.path
    site = "south" if find_city_primary(small_city) == NORTH else "north"
    run("secrets", "renew", path, "passwords", "--step", "--yes", limit=LIMIT_S)
    run("lab", "cut", path, f"--site={site}")
    try:
        assert run("secrets", "renew", path, "--yes", expect=None, limit=LIMIT_S).code
    finally:
        run("lab", "heal", path)

    (unfinished,) = run("status", path, "--json", expect=None).document["unfinished"]
    assert "secrets renew" in unfinished["command"]
    assert "rotation-unfinished" in run("recover", path, "--plan-only", "--json", expect=None).out
    run("secrets", "renew", path, "--yes", limit=LIMIT_S)
    small_city.wait_until_healthy()
