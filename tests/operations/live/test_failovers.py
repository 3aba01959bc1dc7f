"""Which changes of primary the dashboard remembers, and which of them it calls automatic."""

from datetime import timedelta

import pytest

from health.probes.patroni import read_patroni
from health.status.report import evaluate_health
from operations.live.failovers import FailoverLog
from tests.dr_drills import city

RECORD = {"service": "citizen-db", "from": city.PRIMARY, "to": city.STANDBY, "cause": "volume-stalled"}


def observe(log, second, old, new):
    readings = city.swapped(read_patroni, {city.PRIMARY: old, city.STANDBY: new})
    ended = city.AT + timedelta(seconds=second)
    log.observe(evaluate_health(city.everyone(), readings, {}), ended - timedelta(seconds=1), ended)


def fail_over(log, old, *seconds):
    """Observe a healthy cluster, then none with a primary until the last of `seconds`, and then the promoted standby."""
    primary, standby = city.patroni(city.PRIMARY), city.patroni(city.STANDBY)
    observe(log, 0, primary, standby)
    for second in seconds[:-1]:
        observe(log, second, old, standby)
    observe(log, seconds[-1], old, primary)


@pytest.mark.parametrize(
    ("old", "seconds", "expected"),
    [
        (city.SILENT, (5, 25), [(True, 26)]),
        (city.patroni(city.STANDBY), (2,), [(False, 3)]),
        (city.SILENT, (50, 100, 150), [(False, 151)]),
        (city.SILENT, (900,), []),
    ],
    ids=["lease", "switchover", "late promotion", "suspended laptop"],
)
def test_only_a_prompt_change_from_a_silent_primary_is_automatic(tmp_path, old, seconds, expected):
    """A change at an unknown time is not recorded."""
    fail_over(log := FailoverLog(tmp_path / "log"), old, *seconds)

    assert [(one.is_automatic, one.gap_s) for one in log.failovers] == expected


def test_record_and_sighting_are_one_failover_that_survives_a_restart(tmp_path):
    """A damaged record is skipped, and a record that is read twice counts once."""
    records = [{**RECORD, "at": (city.AT + timedelta(seconds=1)).isoformat()}, dict.fromkeys((*RECORD, "at"))]
    fail_over(log := FailoverLog(tmp_path / "log"), city.SHUT, 3)
    assert log.add_records(records) == 1

    (restarted := FailoverLog(tmp_path / "log")).add_records(records)

    assert [(one.is_automatic, one.cause, one.gap_s) for one in restarted.failovers] == [(True, "volume-stalled", 4)]


def test_damaged_file_and_a_full_disk_do_not_hide_a_failover(tmp_path):
    """The file's place is taken by a directory."""
    (tmp_path / "log").mkdir()
    fail_over(log := FailoverLog(tmp_path / "log"), city.SILENT, 3)

    assert len(log.failovers) == 1
