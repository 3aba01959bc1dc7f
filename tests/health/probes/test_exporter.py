"""Parsing of a host's node exporter metrics."""

import pytest

from govcloud.parallel import NoAnswer
from health.probes.exporter import BackupAges, RoundTrip, parse_host_metrics, parse_samples

PAGE = """\
# HELP node_time_seconds System time in seconds since epoch (1970).
# TYPE node_time_seconds gauge
node_time_seconds 1.0000010e+06
node_exporter_build_info{branch="x",version="1.5.0"} 1
govcloud_round_trip_seconds{site="anxi"} 0.0021
govcloud_round_trip_timestamp_seconds{site="anxi"} 1.000000e+06
govcloud_round_trip_timestamp_seconds{site="changle"} 999990
govcloud_round_trip_seconds{site="far"} NaN
govcloud_round_trip_timestamp_seconds{site="far"} 1e6
govcloud_backup_timestamp_seconds{stanza="db",kind="full"} 999001
govcloud_backup_timestamp_seconds{stanza="db",kind="incremental"} 999901
govcloud_archive_timestamp_seconds{stanza="db"} 999991
govcloud_backup_timestamp_seconds{stanza="db \\"x\\"",kind="full"} 1
govcloud_data_on_root_disk{path="/var/lib/postgresql"} 1
odd line
node_odd one
"""


def test_ages_are_computed_with_the_hosts_own_clock() -> None:
    """A clock difference shows as skew and changes no age."""
    reading = parse_host_metrics(PAGE, now=1000007.0)

    assert reading.skew == -6
    assert reading.version == "1.5.0"
    assert reading.backups["db"] == BackupAges(full=1000, incremental=100, archived=10)
    assert reading.on_root


def test_name_pattern_selects_whole_names_on_every_line() -> None:
    """The first line counts, and so does a last line without a line break."""
    page = 'up 1\n# up 2\nuptime 3\nbackup 4\nup{job="up 5"} 6'

    assert list(parse_samples(page, "up|back")) == [("up", {}, 1), ("up", {"job": "up 5"}, 6)]
    assert [value for _, _, value in parse_samples(page)] == [1, 3, 4, 6]


def test_round_trip_without_a_reply_is_none() -> None:
    """A ping without a reply is distinguished from one that was never sent."""
    reading = parse_host_metrics(PAGE, now=1000007.0)

    assert reading.round_trips == {
        "anxi": RoundTrip(0.0021, 1.0),
        "changle": RoundTrip(None, 11.0),
        "far": RoundTrip(None, 1.0),
    }


def test_metrics_without_the_host_time_raise_no_answer() -> None:
    """No age can be computed without it."""
    with pytest.raises(NoAnswer) as caught:
        parse_host_metrics("node_load1 0.5\n", now=1.0)
    assert caught.value.code == "metrics-time-missing"
