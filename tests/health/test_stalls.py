"""What `status` makes of the metrics of the stall watches, the rewind guard and the tenant watch."""

import time
from pathlib import Path

import pytest

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.probes.exporter import parse_host_metrics, read_host
from health.probes.objects import read_object_server
from health.probes.postgresql import read_postgres
from health.readings import Readings
from playbooks.host.database.tenant_watch import OveruseLog
from playbooks.host.stall import Stall, format_stall_metrics
from tests.dr_drills.city import PRIMARY, SILENT, STANDBY, everyone, swapped, well
from tests.health.status.cases import host_reading
from tests.health.status.test_report import build_report, get_view_document, list_findings

WATCHED = [
    (PRIMARY, "postgresql", "S92", "S93"),
    ("quorum-anxi-1", "etcd", "S20", "S20"),
    ("files-anxi-1", "object-store", "S57", "S57"),
]


def read_metrics(host: str, text: str, age: float = 0) -> Readings:
    now = time.time() + age
    watches = parse_host_metrics(f"node_time_seconds {now}\n{text}", now).watches
    return swapped(read_host, {host: host_reading(host, watches=watches)})


@pytest.mark.parametrize(("host", "component", "stalled", "silent"), WATCHED)
def test_stall_and_silent_watch_fail_their_service(host: str, component: str, stalled: str, silent: str) -> None:
    """The last report of a silent watch does not count as a stall."""

    def list_failures(stall: Stall | None, age: float) -> list[tuple[str, str, bool]]:
        responses = read_metrics(host, format_stall_metrics(component, stall), age).responses
        servers = {one.name: SILENT for one in everyone().hosts}
        report = build_report(Readings({**responses, read_object_server: servers}))
        findings = [finding for one in report.views if one.view.kind == component for finding in one.findings]
        return [(one.rule, one.where, "read-only" in one.message.en) for one in findings if one.verdict == "fail"]

    assert list_failures(None, 5) == []
    assert list_failures(Stall("volume-failing", 7), 5) == [(stalled, host, True)]
    assert list_failures(Stall("volume-failing", 7), 40) == [(silent, host, False)]


def test_primary_that_may_be_unable_to_commit_is_not_healthy() -> None:
    """Patroni reports it as running in all three cases."""
    hung = read_metrics(PRIMARY, format_stall_metrics("postgresql", Stall("postgresql-hung", 7)))
    no_locks = swapped(read_postgres, {PRIMARY: Unknown(Text("FATAL: out of shared memory", ""))})
    views = [
        get_view_document(one, "postgresql", "citizen-db")
        for one in (hung, no_locks, swapped(read_host, {PRIMARY: SILENT}))
    ]

    assert [view["verdict"] for view in views] == ["fail", "fail", "unknown"]
    assert views[0]["may_lose"] == 0


def test_refused_rewind_and_silent_tenant_watch_fail() -> None:
    """Both also count on a standby."""
    readings = read_metrics(
        STANDBY, 'govcloud_rewind_refused{reason="no-space"} 1\ngovcloud_tenant_watch_timestamp_seconds 0'
    )

    assert list_findings(readings) == {(rule, "fail", "citizen-db", STANDBY) for rule in ("S93", "S94")}


def test_saved_commits_and_offenders_are_named_without_failing(tmp_path: Path) -> None:
    """The warnings are in both languages."""
    log = OveruseLog(tmp_path / "metrics")
    log.record("sports_halls_db", "locks", "ended")
    log.publish()
    saved = 'govcloud_diverged_transactions{path="/diverged/timeline-2"} 100'

    report = build_report(read_metrics(PRIMARY, (tmp_path / "metrics").read_text() + saved))

    warnings = {one["rule"]: one["message"].values() for one in report.document()["warnings"]}
    assert all("100" in text and "/diverged/timeline-2" in text for text in warnings["S97"])
    assert all("sports_halls_db" in text for text in warnings["S98"])
    assert (report.findings, report.exit_code) == ((), 0)


def test_hosts_of_an_earlier_release_get_a_warning() -> None:
    """A failure would refuse the restarts that upgrade them."""
    report = build_report(read_metrics(PRIMARY, ""))

    assert ({warning.rule for warning in report.warnings}, report.findings) == ({"S93"}, ())
    assert build_report(well()).warnings == ()


@pytest.mark.parametrize(("free", "expected"), [(599, {("S76", PRIMARY)}), (600, set()), (None, set())])
def test_copy_that_no_longer_fits_is_a_warning(free: int | None, expected: set[tuple[str, str]]) -> None:
    """A host that does not report its free space gets none."""
    metrics = "govcloud_diverged_space_needed_bytes 600\n" + f"govcloud_diverged_space_free_bytes {free}"

    report = build_report(read_metrics(PRIMARY, metrics))

    assert {(one.rule, one.where) for one in report.warnings if one.rule != "S93"} == expected
    assert report.exit_code == 0
