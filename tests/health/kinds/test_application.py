"""The smoke tests and client probes of a department's application, against local servers at two sites."""

from collections.abc import Iterator
from contextlib import ExitStack
from copy import deepcopy
from dataclasses import asdict, dataclass, field, replace
from typing import Any

import pytest

from dr_drills.repair.client_probes import probe_clients
from health.probes import application_agent, gslb
from health.probes.application_instances import list_observable_applications, read_domain_certificate, read_instance
from health.probes.http_client import ProbeClient
from health.smoke_tests import runner
from health.smoke_tests.verify import VerifyReport, verify_services
from inventories.applications import ApplicationInstance
from inventories.certificates import create_ca, issue_certificate
from inventories.fleet import Fleet
from tests.dr_drills.pretence import NOW, answering, serving
from tests.health.smoke_tests.test_verify import host
from tests.health.tracker import DNS_NAME, KEYS, PROBE, Tracker, describe_tracker, serve_requests
from tests.ports import free_port

ADDRESSES = {"a": "127.0.0.2", "b": "127.0.0.3"}
A, B = ADDRESSES.values()
NAME = "roads-tracker"
UNAVAILABLE: dict[str, Any] = {"": (503, "", {})}


@dataclass
class TwoSites:
    """An application at two sites with shared data, its agents and a DNS server. Tests change it to inject faults."""

    trackers: dict[str, Tracker]
    port: int = 0
    agents: dict[str, Any] = field(default_factory=lambda: {site: {"state": "ready"} for site in ADDRESSES})
    records: dict[str, list[str]] = field(default_factory=lambda: {DNS_NAME: [A, B], "dns-a-1.testcity.internal": [A]})
    probe: dict[str, Any] = field(default_factory=lambda: deepcopy(PROBE))
    is_managed: bool = True
    is_single: bool = False

    def build_variables(self) -> dict[str, Any]:
        instances = tuple(ApplicationInstance(f"{NAME}-{site}-1", site, at, True) for site, at in ADDRESSES.items())
        application = describe_tracker(
            self.port, self.probe, instances=instances, is_managed=self.is_managed, is_single_instance=self.is_single
        )
        entry = asdict(application) | {"title": application.title._asdict(), "probe": self.probe}
        own = {"application_name": NAME, "application_single_instance": self.is_single}
        dns = {"dns_domain": "testcity.internal", "dns_names": [], "govcloud_applications": [entry]}
        managed = {one.name: host(NAME, "application", one.site, one.address, **own) for one in instances}
        return {"dns-a-1": host("dns", "dns", "a", A, **dns), **(managed if self.is_managed else {})}

    def verify(self) -> VerifyReport:
        services = {one["govcloud_service"] for one in self.build_variables().values()}
        return verify_services(self.build_variables(), KEYS, 0.5, only=services)

    def put_on_standby(self, site: str) -> None:
        self.agents[site], self.trackers[site].overrides = {"state": "standby"}, UNAVAILABLE
        self.records[DNS_NAME].remove(ADDRESSES[site])


@pytest.fixture
def sites(monkeypatch: pytest.MonkeyPatch) -> Iterator[TwoSites]:
    stored: dict[str, str] = {}
    found, agent_port = TwoSites({site: Tracker(stored) for site in ADDRESSES}, port=free_port(A, B)), free_port(A, B)
    with ExitStack() as stack:
        for site, address in ADDRESSES.items():
            stack.enter_context(serve_requests(found.trackers[site], address=address, port=found.port))

            def report_health(*_: Any, site: str = site) -> tuple[int, Any]:
                return 200, found.agents[site]

            stack.enter_context(serving(report_health, address=address, port=agent_port))
        monkeypatch.setattr(application_agent, "HEALTH_PORT", agent_port)
        monkeypatch.setattr(gslb, "PORT", stack.enter_context(answering(found.records, address=A)))
        monkeypatch.setattr(runner, "RETRY_INTERVAL_S", 0.2)
        monkeypatch.setattr(runner, "GRACE_S", 60)  # on a busy machine, one attempt can take many seconds
        yield found


def list_not_passed(report: VerifyReport) -> set[tuple[str, str]]:
    return {(row.rule, str(row.verdict)) for row in report.rows if row.verdict != "pass"}


@pytest.mark.parametrize("is_managed", [True, False])
def test_working_application_passes_and_keeps_no_test_data(sites: TwoSites, *, is_managed: bool) -> None:
    """It is written and read in both directions, and DNS is tested although there is no demo application."""
    sites.is_managed = is_managed
    report = sites.verify()

    assert (list_not_passed(report), sites.trackers["a"].stored) == (set(), {})
    assert [row.rule for row in report.rows] == ["V04", "V10", "V11", "V11", "V12", "V13"]
    assert {row.where for row in report.rows if row.rule == "V11"} == {"a -> b", "b -> a"}


def test_sites_that_do_not_share_data_fail(sites: TwoSites) -> None:
    """A retry reads the same record again, and does not write another."""
    sites.trackers["b"].stored = {}

    assert list_not_passed(sites.verify()) == {("V11", "fail")}
    assert sum((one.method, one.path) == ("POST", "/issues") for one in sites.trackers["b"].requests) == 1


def test_probe_that_always_passes_fails_the_negative_control(sites: TwoSites) -> None:
    """A search page repeats the mark that it was asked for, whether that is for the record or for the file."""
    for number in (0, 1):
        sites.probe = deepcopy(PROBE)
        sites.probe["read"][number]["get"] = "/search?q={mark}"
        report = sites.verify()

        assert (list_not_passed(report), report.exit_code) == ({("V12", "fail")}, 1)


def test_single_instance_is_tested_where_it_is_ready(sites: TwoSites) -> None:
    """Two ready instances fail."""
    sites.is_single = True
    assert list_not_passed(sites.verify()) == {("V10", "fail")}

    sites.put_on_standby("a")
    assert list_not_passed(sites.verify()) == set()


def test_application_that_does_not_answer_fails_only_if_managed(sites: TwoSites) -> None:
    """The agents report ready, but clients get errors. A self-managed application is skipped, and does not pass."""
    for tracker in sites.trackers.values():
        tracker.overrides = UNAVAILABLE
    rules = ("V10", "V11", "V12", "V13")
    assert list_not_passed(sites.verify()) == {(rule, "fail") for rule in rules}

    sites.is_managed = False
    report = sites.verify()
    assert list_not_passed(report) == {(rule, "skipped") for rule in rules}
    assert (report.exit_code, report.messages) == (0, ())


def test_running_self_managed_application_that_rejects_writes_fails(sites: TwoSites) -> None:
    """It is installed, so it is not skipped."""
    sites.is_managed = False
    sites.trackers["a"].overrides["POST /issues"] = (500, "", {})

    assert list_not_passed(sites.verify()) == {("V11", "fail"), ("V12", "fail")}


def test_failed_cleanup_and_unknown_name_are_reported(sites: TwoSites) -> None:
    """The message has the marks of the records that remain."""
    del sites.records[DNS_NAME]
    sites.trackers["b"].overrides["DELETE"] = (403, "", {})
    report = sites.verify()

    assert list_not_passed(report) == {("V09", "unknown"), ("V13", "fail")}
    (mark,) = (text for path, text in sites.trackers["b"].stored.items() if path.startswith("/files"))
    assert mark in report.rows[-1].message.en


def test_client_impact_follows_dns_and_the_readiness_path(sites: TwoSites) -> None:
    """Clients do not depend on the agent, but they do on where DNS sends them."""

    def list_impacts() -> list[tuple[str, str]]:
        return [
            (one.service, one.served)
            for one in probe_clients(Fleet.from_variables(sites.build_variables()), KEYS, None)
        ]

    sites.agents["b"], sites.trackers["a"].overrides = "not a report", UNAVAILABLE
    assert list_impacts() == [(NAME, "yes")]

    sites.records[DNS_NAME] = [A]
    assert list_impacts() == [(NAME, "no")]


def test_agent_report_cannot_control_the_terminal(sites: TwoSites) -> None:
    """A job that has not run yet is not a failed job."""
    jobs = {"new": {"last_run": None, "ok": None}, "mail": {"last_run": "2026-01-01T00:00:00+00:00", "ok": False}}
    sites.agents["a"] = {"state": "failed", "reason": "\x1b[2J" + "x" * 999, "jobs": jobs}
    (application,) = list_observable_applications(Fleet.from_variables(sites.build_variables()))
    reading = read_instance(ProbeClient(KEYS, 5), application, application.instances[0])

    assert (reading.state, reading.reason.isprintable(), len(reading.reason)) == ("failed", True, 200)
    assert [(job.name, job.has_succeeded) for job in reading.jobs] == [("mail", False)]
    assert (
        read_instance(ProbeClient(KEYS, 5), replace(application, is_managed=False), application.instances[0]).state
        == "ready"
    )


def test_domain_certificate_of_any_ca_gives_its_expiry() -> None:
    """A certificate for another name is recognised as such."""
    pair = issue_certificate(create_ca("public", NOW), "own", ("*.example.org",), NOW, 10)
    with serve_requests(Tracker(), pair) as port:
        own, other = (
            read_domain_certificate(ProbeClient(KEYS, 5), "127.0.0.1", port, name)
            for name in ("tracker.example.org", "a.b.example.org")
        )

    assert (own.names_domain, round(own.days_left), other.names_domain) == (True, 10, False)
