"""Tests of how `status` collects and prints the health of a cloud."""

import io
import json
from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from rich.cells import cell_len

import health.status.cloud
import health.status.report
from commands.status.health import print_status
from commands.status.summary import summarize_status
from govcloud.console import Console
from govcloud.errors import GateRefused, GovcloudError, SiteUnreachable
from govcloud.home import get_state_directory
from govcloud.text import Text
from health.probes.exporter import read_host
from health.probes.patroni import read_patroni
from health.readings import Readings
from health.status.cloud import CloudStatus, collect_status
from health.status.report import evaluate_health
from inventories.credentials import refresh_secrets
from inventories.hosts import build_host_registry
from inventories.operator_credentials import _open_vault_in
from playbooks.controller.deployed_cloud import open_cloud
from stacks.rollout.status import SiteObservation, SiteStatus, StatusReport, workspace_status
from tests.dr_drills import city
from tests.dr_drills.city import NAME
from tests.dr_drills.pretence import NOW
from tests.health.status.cases import host_reading
from topology.addressing.ledger import load_address_plan
from topology.derived.links import link_names
from topology.derived.protection import list_protection

PHRASE = "a phrase of the tests"


def sites(*dark: str) -> StatusReport:
    rows = [
        SiteStatus(
            site=site,
            role="active",
            observation=SiteObservation(),
            error=SiteUnreachable(Text("silent", "无应答"), where=site) if site in dark else None,
            stacks=Counter(),
            departments=0,
            deployed="",
        )
        for site in ("donghai", "anxi", "changle")
    ]
    return StatusReport("quanzhou", tuple(rows))


def seen(readings: Readings, *dark: str) -> CloudStatus:
    health = evaluate_health(city.everyone(), readings, link_names(city.cloud()), list_protection(city.cloud()))
    return CloudStatus(sites(*dark), health, applications=health.applications)


def printed(report: CloudStatus, lang: str) -> str:
    out = io.StringIO()
    assert print_status(Console(lang, out=out, err=io.StringIO()), report, Path("city.yaml")) == report.exit_code
    return out.getvalue()


def test_healthy_status_prints_services_and_exits_0() -> None:
    """The output shows the primary, and suggests no command."""
    report = seen(city.well())
    summary, text = summarize_status(report, Path()), printed(report, "en")

    assert (report.exit_code, summary.verdict, summary.problems, summary.command) == (0, "pass", (), "")
    assert city.PRIMARY in text


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_saved_writes_replace_the_headline_of_a_healthy_cloud(lang: str) -> None:
    """The host, the path and the count are named, and the exit code stays 0."""
    watches = replace(host_reading(city.STANDBY).watches, diverged={"/diverged/timeline-2": 37})
    report = seen(city.swapped(read_host, {city.STANDBY: host_reading(city.STANDBY, watches=watches)}))
    healthy, saved = (summarize_status(one, Path()).headline.say(lang) for one in (seen(city.well()), report))
    problems = printed(report, lang).split("\n\n")[1]

    assert healthy.replace("；", ";").split(";")[0] not in saved
    assert all(fact in problems for fact in (city.STANDBY, "/diverged/timeline-2/query", "37"))
    assert report.exit_code == 0


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_status_with_a_failure_opens_with_the_verdict_and_the_problem(lang: str) -> None:
    """The command to run and the failed rule come before any healthy service."""
    report = seen(city.swapped(read_patroni, {city.PRIMARY: city.patroni(city.PRIMARY, followers=())}))
    summary, text = summarize_status(report, Path()), printed(report, lang)

    assert (report.exit_code, summary.verdict) == (1, "fail")
    assert summary.label.say(lang) in text.splitlines()[0]
    assert text.index("govcloud recover city.yaml") < text.index("S02") < text.index("etcd")
    assert [error.code for error in report.messages] == ["services-unhealthy"]


def test_status_with_unreachable_site_is_unknown() -> None:
    """One problem stands for all of the site's hosts, which the JSON document still lists."""
    report = seen(city.dark("anxi"), "anxi")
    summary = summarize_status(report, Path())

    assert (report.exit_code, summary.verdict, summary.problems[0].subject) == (5, "unknown", "anxi")
    assert "S71" not in {problem.rule for problem in summary.problems}
    hosts = {one["where"] for one in report.document()["remarks"] if one["rule"] == "S71"}
    assert hosts == {host.name for host in city.everyone().hosts if host.site == "anxi"}


def test_cloud_that_was_never_configured_is_not_called_healthy() -> None:
    """Its sites answer, so its exit code is 0."""
    report = CloudStatus(sites(), None)

    assert (report.exit_code, summarize_status(report, Path()).verdict) == (0, "unknown")


@pytest.mark.parametrize("lang", ["en", "zh"])
@pytest.mark.parametrize("lost", [(), ("anxi", "donghai")])
def test_status_fits_100_columns_in_a_pipe(lang: str, lost: tuple[str, ...]) -> None:
    """A Chinese character takes two columns."""
    assert max(map(cell_len, printed(seen(city.dark(*lost), *lost), lang).splitlines())) <= 100


def test_status_document_extends_the_site_document() -> None:
    """The keys for sites are unchanged, and services and findings are added."""
    found = json.loads(json.dumps(seen(city.well()).document()))

    assert set(found["sites"]) == {"donghai", "anxi", "changle"}
    assert found["things"]["dns"][NAME]["facts"]["anxi"]["ttl"] == 5
    assert (found["ok"], found["exit_code"], found["remarks"]) == (True, 0, [])


def test_status_names_every_application_only_in_json() -> None:
    """Applications that are not protected share rows, are never healthy, and leave the exit code at 0."""
    report, protection = seen(city.well()), list_protection(city.cloud())
    text = printed(report, "zh")
    found = json.loads(json.dumps(report.document()))["applications"]

    assert 0 < sum(one.application.title.zh in text for one in protection) < len(protection) / 2
    assert {name: one["protection"] for name, one in found.items()} == {
        one.application.name: one.state for one in protection
    }
    assert {one["status"] == "healthy" for one in found.values() if one["protection"] != "protected"} == {False}
    assert (found["petitions-hotline"]["status"], report.exit_code) == ("healthy", 0)


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Provide an empty state directory, sites that return nothing and hosts that are not probed."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", PHRASE)

    def silent(entries: Mapping[str, str], *_: Any) -> Mapping[str, bool | GovcloudError]:
        return {site: SiteUnreachable(Text("silent", "无应答"), where=site) for site in entries}

    monkeypatch.setattr(health.status.cloud, "workspace_status", lambda space: workspace_status(space, silent))
    monkeypatch.setattr(health.status.report, "probe_fleet", lambda *_: city.well())
    return tmp_path


def test_status_before_first_configuration_omits_services(home: Path) -> None:
    """Without credentials no host has been configured, so only sites are reported."""
    report = collect_status(open_cloud(city.QUANZHOU, print))

    assert report.services is None
    assert report.document()["things"] is None
    assert report.exit_code == 5


@pytest.mark.slow
def test_status_after_configuration_uses_stored_credentials(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The CA and passwords come from the encrypted file; a wrong passphrase is reported as an error."""
    keys: list[Any] = []
    environ = {"GOVCLOUD_HOME": str(home), "PULUMI_CONFIG_PASSPHRASE": PHRASE}
    place = get_state_directory("quanzhou", environ)
    vault = _open_vault_in(place, environ, lambda _: None)
    vault.write(
        refresh_secrets(build_host_registry(city.cloud(), load_address_plan(city.cloud(), city.QUANZHOU)), None, NOW)
    )
    monkeypatch.setattr(health.status.report, "probe_fleet", lambda _, web, *__: keys.append(web.keys) or city.well())

    report = collect_status(open_cloud(city.QUANZHOU, print))

    assert report.services
    assert report.services.findings == ()
    assert keys[0].ca_certificate.startswith("-----BEGIN CERTIFICATE")
    assert keys[0].passwords["certificates"]

    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "another phrase")
    wrong = collect_status(open_cloud(city.QUANZHOU, print))

    assert wrong.trouble
    assert keys[1] is None
    assert isinstance(wrong.trouble, GovcloudError | GateRefused)
    assert wrong.trouble in wrong.messages
