"""The status of the departments' applications in a cloud without the demo, with a failing case for each rule."""

import json
from functools import cache
from typing import Any

import pytest

from health.kinds import dns
from health.probes.application_agent import InstanceReading, InstanceState, JobRun
from health.probes.application_instances import (
    DomainCertificateReading,
    read_domain_certificate,
    read_instance,
    resolve_application_name,
)
from health.probes.exporter import parse_host_metrics, read_host
from health.probes.gslb import DnsReading, resolve_name
from health.probes.http_client import ProbeClient
from health.probes.objects import ObjectServerReading, read_object_server
from health.probes.patroni import read_patroni
from health.readings import Readings
from health.service_checks import load_service_checks
from health.status.applications import list_certificate_probes
from health.status.report import HealthReport, evaluate_health
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from tests.dr_drills.city import PRIMARY, SHUT, SILENT, STANDBY, patroni
from tests.inventories import application_clouds, clouds
from topology.derived.protection import Protection, list_protection

TRACKER, PORTAL = "roads-tracker", "roads-portal"
EAST, WEST, FAR = (f"{TRACKER}-{site}-1" for site in ("east", "west", "far"))
READY, ON_STANDBY, STARTING, FAILED = map(InstanceReading, InstanceState)
DATABASE = "citizen-db-east-1"
SIZE = """node_time_seconds 1
govcloud_database_size_bytes{{database="roads_tracker_db"}} 2e9
govcloud_database_limit_bytes{{database="roads_tracker_db"}} 1073741824
govcloud_database_over_limit{{database="roads_tracker_db"}} {}
"""


@cache
def build_cloud(run: str) -> tuple[Fleet, tuple[Protection, ...]]:
    """Return a cloud with a protected managed application, an unverified self-managed one, and one without a port."""
    data = application_clouds.topology()
    applications = data["departments"]["roads"]["applications"]
    probe = {"ready": "/", "write": [{"post": "/"}], "read": [{"get": "/", "contains": "{mark}"}]}
    applications["tracker"] |= {"run": run, "data": "needs", "probe": probe}
    applications["portal"] |= {"run": run, "data": "needs", "probe": {"ready": "/"}}
    applications["archive"] = {"template": "office", "tier": "critical", "needs": {"db": {"database": "citizen-db"}}}
    registry = clouds.hosts(data)
    return Fleet.from_variables(derive_inventory(registry).variables), list_protection(registry.cloud)


def evaluate(changes: dict[Any, dict[Any, Any]], run: str = "everywhere") -> HealthReport:
    """Evaluate readings in which the applications work, except for `changes`. Other probes get no answer."""
    (fleet, protection), web = build_cloud(run), ProbeClient(None, 1)
    first = {one.dns_name: one.instances[0] for one in fleet.list_applications()}
    responses: dict[Any, dict[Any, Any]] = {read_host: {host.name: SILENT for host in fleet.hosts}}
    calls = [call for kind in load_service_checks() for call in kind.probes(fleet, web)]
    for reader, key, _ in (*calls, *list_certificate_probes(fleet, web, protection)):
        reading: Any = SILENT
        if reader is read_instance:
            reading = READY if run == "everywhere" or key in {one.name for one in first.values()} else ON_STANDBY
        elif reader is resolve_application_name:
            reading = DnsReading((first[key[1]].address,), 5)
        elif reader is read_domain_certificate:
            reading = DomainCertificateReading(True, 31)
        elif reader is read_object_server:
            reading = ObjectServerReading("1", (), True, 1 << 30, False)
        elif reader is read_patroni:
            reading = patroni(PRIMARY if key == DATABASE else STANDBY)
        responses.setdefault(reader, {})[key] = reading
    merged = {reader: found | changes.get(reader, {}) for reader, found in responses.items()}
    return evaluate_health(fleet, Readings(merged), {}, protection)


def list_findings(report: HealthReport) -> set[tuple[str, str, str]]:
    return {(row.rule, row.verdict, row.subject) for one in report.applications for row in one.findings}


def list_health(report: HealthReport) -> dict[str, str]:
    return {one.view.name: one.health for one in report.applications}


def list_portal_instances() -> list[str]:
    return [i.name for one in build_cloud("one")[0].list_applications() if one.name == PORTAL for i in one.instances]


def with_job(started: str, *, has_succeeded: bool) -> InstanceReading:
    return InstanceReading(InstanceState.READY, jobs=(JobRun("mail", started, has_succeeded),))


@pytest.mark.parametrize("run", ["everywhere", "one"])
def test_only_a_protected_application_is_healthy(run: str) -> None:
    """The others have no finding, so they change no exit code and block nothing."""
    report = evaluate({}, run)
    health = list_health(report)

    assert (health[TRACKER], health[PORTAL], health["roads-archive"]) == ("healthy", "running", "not-probed")
    assert HealthReport((), report.applications).exit_code == 0
    assert json.dumps([one.document() for one in report.applications])


@pytest.mark.parametrize(
    ("run", "changes", "expected"),
    [
        ("everywhere", {read_instance: {FAR: STARTING}}, {("S32", "fail")}),
        ("everywhere", {read_instance: {WEST: ON_STANDBY}}, {("S32", "fail")}),
        ("everywhere", {read_instance: {EAST: SILENT}}, {("S32", "unknown")}),
        ("everywhere", {read_instance: {EAST: FAILED}}, {("S32", "fail"), ("S36", "fail")}),
        ("one", {read_instance: {WEST: READY}}, {("S34", "fail")}),
        ("one", {read_instance: {EAST: ON_STANDBY}}, {("S34", "fail")}),
        ("one", {read_instance: {EAST: SILENT}}, {("S32", "unknown"), ("S34", "unknown")}),
        ("everywhere", {read_instance: {EAST: with_job("2", has_succeeded=False)}}, {("S37", "fail")}),
        (
            "everywhere",
            {read_instance: {EAST: with_job("2", has_succeeded=True), WEST: with_job("1", has_succeeded=False)}},
            set(),
        ),
        ("everywhere", {read_host: {DATABASE: parse_host_metrics(SIZE.format(2), 1)}}, {("S38", "fail")}),
        ("everywhere", {read_host: {DATABASE: parse_host_metrics(SIZE.format(0), 1)}}, set()),
        ("everywhere", {read_host: {EAST: parse_host_metrics(SIZE.format(1), 1)}}, set()),
        ("everywhere", {read_domain_certificate: {WEST: DomainCertificateReading(True, 29)}}, {("S39", "fail")}),
        ("everywhere", {read_domain_certificate: {WEST: DomainCertificateReading(False, 99)}}, {("S39", "fail")}),
    ],
)
def test_fault_of_a_managed_application_gives_its_findings(run: str, changes: Any, expected: Any) -> None:
    """No other application is affected."""
    report = evaluate(changes, run)

    assert list_findings(report) == {(rule, verdict, TRACKER) for rule, verdict in expected}
    assert (list_health(report)[TRACKER] == "healthy") == (not expected)


@pytest.mark.parametrize("run", ["everywhere", "one"])
def test_self_managed_application_that_does_not_answer_is_down(run: str) -> None:
    """Its DNS name is not blamed."""
    report = evaluate({read_instance: dict.fromkeys(list_portal_instances(), SHUT)}, run)

    assert (list_findings(report), list_health(report)[PORTAL]) == ({("S33", "fail", PORTAL)}, "down")


def test_applications_are_down_while_their_database_is() -> None:
    """This holds although their instances are ready, and for those that are not probed. Unknown stays unknown."""
    report = evaluate({read_patroni: {DATABASE: SHUT}})
    assert {list_health(report)[name] for name in (TRACKER, PORTAL, "roads-archive")} == {"down"}
    assert list_findings(report) == {("S35", "fail", TRACKER), ("S35", "fail", PORTAL)}

    assert list_health(evaluate({read_patroni: {DATABASE: SILENT}}))[TRACKER] == "unknown"


@pytest.mark.parametrize(("reading", "expected"), [(SHUT, "down"), (SILENT, "unknown")])
def test_applications_share_the_state_of_their_object_store(reading: Any, expected: str) -> None:
    """An application that needs no store is not affected."""
    servers = [host.name for host in build_cloud("everywhere")[0].of_kind("object-store")]
    health = list_health(evaluate({read_object_server: dict.fromkeys(servers, reading)}))

    assert (health[TRACKER], health[PORTAL], health["roads-archive"]) == (expected, expected, "not-probed")


@pytest.mark.parametrize(("reading", "expected"), [(FAILED, "down"), (SILENT, "unknown")])
def test_application_shares_the_state_of_an_application_that_it_needs(reading: Any, expected: str) -> None:
    """One ready instance of the needed application is enough."""
    assert list_health(evaluate({read_instance: dict.fromkeys((EAST, WEST, FAR), reading)}))[PORTAL] == expected
    assert list_health(evaluate({read_instance: dict.fromkeys((WEST, FAR), reading)}))[PORTAL] == "running"


def test_dns_servers_are_checked_without_the_demo() -> None:
    """They are asked for a host's name, whose TTL is longer than that of an application."""
    fleet = build_cloud("one")[0]
    keys = [call.key for call in dns.KIND.probes(fleet, ProbeClient(None, 1)) if call.reader is resolve_name]
    answers = dict.fromkeys(keys, DnsReading((fleet.of_kind("dns")[0].address,), 300)) | {keys[1]: SHUT}
    findings = evaluate({resolve_name: answers}).findings

    assert [(row.rule, row.where) for row in findings if row.rule in {"S21", "S22", "S23"}] == [("S21", keys[1][0])]
