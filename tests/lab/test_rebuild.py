"""Rebuilding a database from its backups after every member's data is lost."""

import signal
import time

import pytest

from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_restore import CITY, COUNT, DR, primary, shell, sql, until

__all__ = ["primary"]
pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1200)]

HOSTS = (*CITY, DR)


def lose_all_copies(demo_city: DeployedCity, leader: str, damage: str) -> None:
    """Everything that was written is in the archive by then."""
    sql(demo_city, leader, "SELECT txid_current()", "SELECT pg_switch_wal()")
    waiting = "find /var/lib/postgresql/*/main /var/lib/postgresql/archive-queue -name '*.ready' -o -path '*queue/*/0*'"
    until("archived", lambda: not shell(demo_city, leader, "sh", "-c", f"{waiting}; :"))
    for host in sorted(HOSTS, key=lambda host: host == leader):
        shell(demo_city, host, "sh", "-c", f"systemctl stop patroni; cd /var/lib/postgresql/*/main && {damage}")


def assert_whole(demo_city: DeployedCity, rows: str) -> None:
    assert [sql(demo_city, host, COUNT) for host in HOSTS] == [rows] * 3
    until("a healthy status", lambda: demo_city.govcloud.run("status", demo_city.path, expect=None).code == 0)
    assert len(demo_city.govcloud.run("restore", demo_city.path, "--rehearse", "--json").document["copies"]) == 2


def test_emptied_volumes_are_rebuilt_after_a_kill(demo_city: DeployedCity, primary: str) -> None:
    """It is refused while a member runs. The new timeline is archived, so it can be restored too."""
    words = ("restore", demo_city.path, "--rebuild", "--yes", "--json")
    assert "still running" in demo_city.govcloud.run(*words, expect=4).err
    lose_all_copies(demo_city, primary, "find . -mindepth 1 -delete")
    for last_words in ("stopping all cluster members", "starting as primary"):
        started = demo_city.govcloud.start(*words)
        started.wait_for_stderr(last_words)
        time.sleep(0 if "stopping" in last_words else 3)
        started.signal(signal.SIGKILL)
        started.wait()
    until(
        "a primary",
        lambda: '"role": "primary"' in demo_city.govcloud.run("status", demo_city.path, "--json", expect=None).out,
    )

    demo_city.govcloud.run(*words)

    assert_whole(demo_city, "100000")


def test_damaged_data_is_kept_and_rebuild_needs_approval(demo_city: DeployedCity, primary: str, tmp_path) -> None:
    """The database is rebuilt to a point in time before rows were deleted."""
    at = sql(demo_city, primary, "SELECT now()", "DELETE FROM deeds WHERE id > 10")
    lose_all_copies(demo_city, primary, "echo damaged >global/pg_control")
    words = ("restore", demo_city.path, "--rebuild", "--at", at, "--yes", "--json")
    plan = demo_city.govcloud.run(*words, expect=4).document["plan_sha256"]
    key, signed = create_approvers(tmp_path, demo_city.path, ["li.na"])["li.na"], tmp_path / "signed"
    demo_city.govcloud.run("approve", demo_city.path, "--plan", plan, "--as", "li.na", "--key", key, "--output", signed)

    kept = demo_city.govcloud.run(*words, "--approval", signed).document["changes"][0]["kept"]

    places = dict(one.split(":") for one in kept)
    assert [shell(demo_city, host, "cat", f"{places[host]}/main/global/pg_control") for host in HOSTS] == [
        "damaged"
    ] * 3
    assert_whole(demo_city, "100000")
