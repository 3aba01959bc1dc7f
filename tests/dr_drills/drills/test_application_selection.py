"""What a run measures in a cloud without the demo application, from its real inventory."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from dr_drills.drills.application_selection import MAX_STEP_TIMEOUT_S, ApplicationSelection, select_applications
from dr_drills.drills.failover_tools import FailoverTools, build_fleet
from dr_drills.drills.monitor import describe_findings, list_platform_findings
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.workloads.attempts import ClientKind
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.database_targets import list_database_targets
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.verdicts import CheckResult, Verdict
from inventories.components import Component
from tests.dr_drills.pretence import AUTHORITY, KEYS
from tests.inventories import application_clouds, clouds

PROBE_KEYS = ProbeCredentials(AUTHORITY.certificate, passwords={"application/govcloud_probe": "secret"})


def select(data: dict[str, Any], services: tuple[str, ...], folder: Path, **scope: Any) -> ApplicationSelection:
    hosts = clouds.hosts(data)
    deployed = SimpleNamespace(cloud=hosts.cloud, fleet=build_fleet(hosts))
    tools = SimpleNamespace(deployed=deployed, credentials=PROBE_KEYS, ssh=None)
    return select_applications(cast("FailoverTools", tools), services, folder, print, **scope)


def test_only_applications_with_a_probe_get_a_client(tmp_path: Path) -> None:
    """Every application is listed, and one with a client knows the writers of its database."""
    selection = select(application_clouds.topology(), ("citizen-db",), tmp_path)
    found = {one.name: one for one in selection.applications}

    assert [(one.name, one.kind) for one in selection.workload.clients] == [("roads-portal", ClientKind.READINESS)]
    assert selection.workload.clients[0].steps.timeout == MAX_STEP_TIMEOUT_S
    assert [name for name, one in found.items() if not one.skip_reason] == ["roads-portal"]
    assert ("roads-tracker" in found, found["roads-portal"].database_services) == (True, {"citizen-db"})


def test_application_whose_database_is_outside_the_run_is_skipped(tmp_path: Path) -> None:
    """That also holds for the database of an application that it needs."""
    data = application_clouds.topology()
    del data["departments"]["roads"]["applications"]["portal"]["needs"]["db"]

    assert select(data, ("another-db",), tmp_path).workload.clients == ()
    assert len(select(data, ("citizen-db",), tmp_path).workload.clients) == 1


def test_affected_application_is_measured_unless_excluded_by_name(tmp_path: Path) -> None:
    """A site loss interrupts it even if --service names another database."""
    data, names = application_clouds.topology(), ["roads-portal"]
    excluded = select(data, ("citizen-db",), tmp_path, affected=names, excluded=names)

    assert [one.name for one in select(data, ("another-db",), tmp_path, affected=names).workload.clients] == names
    assert excluded.workload.clients == ()
    assert [one.name for one in excluded.applications if one.document()["excluded"]] == names


def test_cluster_without_the_demo_is_drilled_through_its_proxies() -> None:
    """Each active site has a writer and a reader, and the test write uses the same logins."""
    fleet = build_fleet(application_clouds.hosts())
    targets, proxies = list_database_targets(fleet, PROBE_KEYS), fleet.running(Component.PROXY)
    sites = {host.address: host.site for host in proxies}

    assert [sites[one.write_logins[0].address] for one in targets] == [one.site for one in targets]
    assert [len(one.read_logins) for one in targets] == [len(proxies)] * 2
    assert len(build_test_clients(fleet, PROBE_KEYS, "run")) == 4
    logins = ActionTools.for_service(fleet, "citizen-db", PROBE_KEYS).proxy_logins
    assert set(logins.values()) == set(targets[0].write_logins)


def test_probe_is_not_used_before_it_is_deployed_or_outside_the_run() -> None:
    """An older deployment has no password for it."""
    fleet = build_fleet(application_clouds.hosts())

    assert list_database_targets(fleet, KEYS) == list_database_targets(fleet, PROBE_KEYS, ("another-db",)) == ()
    assert ActionTools.for_service(fleet, "citizen-db", KEYS).proxy_logins == {}


def test_findings_about_an_application_or_its_host_are_not_the_platforms() -> None:
    """The same rule about a database host is."""
    hosts = application_clouds.hosts()
    fleet = build_fleet(hosts)
    own, database = fleet.running(Component.APPLICATION)[0].name, fleet.running(Component.PATRONI)[0].name
    places = (("roads-portal", ""), ("hosts", own), ("hosts", database))
    findings = [CheckResult("S71", Verdict.FAIL, subject, where, Text("down", "中断")) for subject, where in places]
    (line,) = list_platform_findings(describe_findings(findings, hosts.cloud, fleet))

    assert database in line
