"""The health report of the Quanzhou cloud, and a failing case for each health rule."""

import json
from dataclasses import replace
from typing import Any

import pytest

from health.kinds import monitoring
from health.probes.application import HealthReading, read_health
from health.probes.exporter import HostReading, RoundTrip, read_host
from health.probes.patroni import read_patroni
from health.probes.postgresql import CommitSetting
from health.readings import Readings
from health.status.report import RULES, HealthReport, evaluate_health
from health.verdicts import Verdict
from tests.dr_drills import city
from tests.dr_drills.city import (
    NAME,
    PRIMARY,
    REMOTE,
    STANDBY,
    patroni,
    swapped,
    well,
)
from tests.health.status.cases import CASES, host_reading, readings_with_server
from topology.derived.links import link_names


def build_report(readings: Readings) -> HealthReport:
    return evaluate_health(city.everyone(), readings, link_names(city.cloud()))


def list_findings(readings: Readings) -> set[tuple[str, str, str, str]]:
    """Return (rule, verdict, subject, where) of every finding."""
    return {(row.rule, str(row.verdict), row.subject, row.where) for row in build_report(readings).findings}


def get_view_document(readings: Readings, kind: str, name: str) -> dict[str, Any]:
    document: dict[str, Any] = build_report(readings).document()["things"][kind][name]
    return document


def test_healthy_cloud_has_no_findings() -> None:
    """This is the negative control for all rules."""
    report = build_report(well())

    assert report.findings == ()
    assert report.exit_code == 0
    assert {view.verdict for view in report.views} == {Verdict.PASS}


def test_healthy_cloud_reports_roles_versions_and_links() -> None:
    """The report has the primary, the synchronous standby, the etcd leader, fault tolerance and link latency."""
    database = get_view_document(well(), "postgresql", "citizen-db")
    assert (database["facts"]["primary"], database["facts"]["synchronous"]) == ([PRIMARY], [STANDBY])
    assert database["may_lose"] == 1
    assert database["versions"] == ["PostgreSQL 15.20", "Patroni 4.1.5"]
    quorum = get_view_document(well(), "etcd", "quorum")
    assert (quorum["facts"]["leader"], quorum["may_lose"], quorum["versions"]) == (
        "quorum-donghai-1",
        1,
        ["etcd 3.4.23"],
    )
    link = get_view_document(well(), "line", "donghai - anxi")["facts"]
    assert (link["up"], link["round_trip_ms"], link["carries"]) == (True, 2.2, "donghai-anxi-unicom")
    assert link["carries_is_inferred_from"] == "latency"


def test_report_is_valid_json_with_summaries_in_both_languages() -> None:
    """This also holds when some or all sites are unreachable."""
    for readings in (well(), city.dark("donghai"), city.dark("donghai", "anxi", "changle")):
        report = build_report(readings)
        assert json.loads(json.dumps(report.document()))["things"]
        assert all(all(view.view.summary()) for view in report.views)


@pytest.mark.parametrize("site", ["donghai", "anxi", "changle"])
def test_hosts_of_an_unreachable_site_are_unknown(site: str) -> None:
    """No host fails just because it does not respond, and the exit code is 5."""
    report = build_report(city.dark(site))

    silent = {row.where for row in report.findings if row.rule == "S71"}
    assert silent == {machine.name for machine in city.everyone().hosts if machine.site == site}
    assert {row.verdict for row in report.findings} == {Verdict.UNKNOWN}
    assert report.exit_code == 5
    assert get_view_document(city.dark(site), "etcd", "quorum")["may_lose"] == 0


def test_everything_is_unknown_when_all_sites_are_unreachable() -> None:
    """Without any response, nothing passes and nothing fails."""
    report = build_report(city.dark("donghai", "anxi", "changle"))

    assert {view.verdict for view in report.views} == {Verdict.UNKNOWN}
    assert get_view_document(city.dark("donghai", "anxi", "changle"), "postgresql", "citizen-db")["may_lose"] is None


def test_unreachable_primary_leaves_the_primary_unknown() -> None:
    """A responding standby is neither taken for the primary nor evidence that there is none."""
    rows = list_findings(city.dark("donghai"))

    assert ("S01", "unknown", "citizen-db", "") in rows
    assert ("S02", "unknown", "citizen-db", "") in rows
    assert ("S04", "unknown", "citizen-db-changle", REMOTE) in rows


def test_asynchronous_commits_reduce_fault_tolerance_to_zero() -> None:
    """The finding has the SQL statement that resets synchronous_commit."""
    wrong = readings_with_server(
        PRIMARY, commits=(CommitSetting("SYSTEM", "on"), CommitSetting("ROLE reports IN DATABASE permits", "local"))
    )

    assert get_view_document(wrong, "postgresql", "citizen-db")["may_lose"] == 0
    (finding,) = build_report(wrong).findings
    assert "ALTER ROLE reports IN DATABASE permits RESET synchronous_commit" in finding.message.en


def test_lag_after_dr_failover_is_measured_against_the_dr_primary() -> None:
    """The replicas at the active sites have a known lag, although neither of them is primary."""
    dr_primary = patroni(REMOTE, role="primary", written=1000, replayed=None, followers=())
    standbys = {PRIMARY: patroni(STANDBY, role="standby_leader"), STANDBY: patroni(STANDBY, replayed=900)}
    database = get_view_document(swapped(read_patroni, {REMOTE: dr_primary, **standbys}), "postgresql", "citizen-db")

    assert database["facts"]["standby"] is True
    assert [row["lag_bytes"] for row in database["facts"]["servers"]] == [0, 100]


@pytest.mark.parametrize("case", CASES)
def test_single_fault_gives_exactly_the_expected_findings(case: str) -> None:
    """No unrelated rule reports the fault."""
    readings, expected = CASES[case]

    assert list_findings(readings) == expected


def test_dns_answer_with_an_unready_instance_fails_for_each_server() -> None:
    """Clients must only be directed to ready instances."""
    rows = list_findings(swapped(read_health, {"certificates-anxi-1": HealthReading("draining", "anxi", "")}))

    servers = {machine.name for machine in city.everyone().of_kind("dns")}
    assert rows == {("S31", "fail", "certificates", "certificates-anxi-1")} | {
        ("S22", "fail", NAME, server) for server in servers
    }


def readings_with_round_trip(milliseconds: float | None, age: float = 5.0) -> Readings:
    """Return readings with this round-trip time between Donghai and Anxi."""
    seconds = None if milliseconds is None else milliseconds / 1000
    rows = {}
    for machine in city.everyone().hosts:
        reading = host_reading(machine.name)
        other = {"donghai": "anxi", "anxi": "donghai"}.get(machine.site)
        if other:
            rows[machine.name] = replace(reading, round_trips={**reading.round_trips, other: RoundTrip(seconds, age)})
    return swapped(read_host, rows)


@pytest.mark.parametrize(
    ("milliseconds", "carries"), [(2.1, "donghai-anxi-unicom"), (4.2, "donghai-anxi-telecom"), (23.0, None)]
)
def test_link_in_use_is_inferred_from_latency(milliseconds: float, carries: str | None) -> None:
    """It is the declared link with the nearest latency, or none if all are faster than the measurement."""
    link = get_view_document(readings_with_round_trip(milliseconds), "line", "donghai - anxi")["facts"]

    assert (link["up"], link["carries"]) == (True, carries)
    assert (("S62", "fail", "donghai - anxi", "") in list_findings(readings_with_round_trip(milliseconds))) == (
        carries is None
    )


def test_link_is_down_after_packet_loss_and_unknown_when_stale() -> None:
    """Only a recent measurement can show that a link is down."""
    assert list_findings(readings_with_round_trip(None)) == {("S61", "fail", "donghai - anxi", "")}
    assert list_findings(readings_with_round_trip(2.1, age=600.0)) == {("S61", "unknown", "donghai - anxi", "")}


def test_link_status_uses_the_latest_measurement() -> None:
    """One host's recent packet loss outweighs older successful measurements."""
    before = readings_with_round_trip(2.1, age=25.0)
    reading = before.of(read_host)["quorum-anxi-1"]
    assert isinstance(reading, HostReading)
    now = replace(reading, round_trips={**reading.round_trips, "donghai": RoundTrip(None, 1.0)})

    assert list_findings(swapped(read_host, {"quorum-anxi-1": now}, before)) == {("S61", "fail", "donghai - anxi", "")}


def test_dr_cluster_needs_its_own_backup_only_after_promotion() -> None:
    """Until then, the backups of the primary cluster cover its data."""
    own = {"citizen-db": host_reading("files-donghai-1").backups["citizen-db"]}
    none = swapped(read_host, {"files-donghai-1": host_reading("files-donghai-1", backups=own)})
    dr_primary = swapped(read_patroni, {REMOTE: patroni(REMOTE, role="primary", written=1000)}, none)

    assert list_findings(none) == set()
    assert ("S51", "fail", "citizen-db-changle", "files-donghai-1") in list_findings(dr_primary)


def test_caught_up_replica_has_zero_lag_when_idle() -> None:
    """After 90 s without writes, the lag is 0 s if nothing is missing and 90 s if 100 bytes are."""
    idle = get_view_document(well(), "postgresql", "citizen-db-changle")["facts"]["servers"][0]
    late = get_view_document(
        swapped(read_patroni, {REMOTE: patroni(REMOTE, replayed=900)}), "postgresql", "citizen-db-changle"
    )

    assert (idle["lag_bytes"], idle["lag_seconds"]) == (0, 0.0)
    assert (late["facts"]["servers"][0]["lag_bytes"], late["facts"]["servers"][0]["lag_seconds"]) == (100, 90.0)


def test_every_rule_has_a_unique_id_and_a_failing_case() -> None:
    """A rule without a failing case would be untested."""
    ids = [rule.id for rule in RULES]
    covered = {rule for _, rows in CASES.values() for rule, *_ in rows} | {"S61", "S62", "S71"}
    covered |= {"S53", "S54", "S55", "S56", "S58"}  # in kinds/test_object_store.py
    covered |= {"S95", "S96"}  # in test_data_flows.py
    covered |= {"S20", "S57", "S92", "S93", "S94", "S97", "S98", "S76"}  # in test_stalls.py
    covered |= {f"S{number}" for number in range(42, 51)}  # in kinds/test_mysql.py and kinds/test_redis.py
    covered |= {"S29"}  # in kinds/test_etcd_hashes.py
    covered |= {"S75"}  # in test_hosts.py
    covered |= {"S73", "S74"}  # in test_upkeep.py
    covered |= {f"S{number}" for number in range(32, 40)}  # in test_applications.py

    assert len(set(ids)) == len(ids)
    assert covered == set(ids) - {rule.id for rule in monitoring.RULES}  # Quanzhou has none: see test_monitoring.py


def test_etcd_member_that_never_ran_a_filter_is_named_but_fails_no_rule() -> None:
    member = "quorum-anxi-1"
    readings = swapped(read_host, {member: host_reading(member, etcd_filter_up=None)})

    assert list_findings(readings) == set()
    assert get_view_document(readings, "etcd", "quorum")["facts"]["unfiltered"] == [member]
