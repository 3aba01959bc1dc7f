"""Runs an application's own probe against its test instance."""

from dataclasses import replace
from functools import partial

from dr_drills.evidence.isolated_failovers import IsolatedVerdict
from govcloud.parallel import NoAnswer
from govcloud.polling import poll
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.host_commands import run_probe_command
from health.probes.step_timeouts import WARM_UP_S
from health.probes.transaction import Presence, TransactionProbe
from health.smoke_tests.application_records import create_mark
from inventories.applications import ApplicationInstance, DeployedApplication
from inventories.components import ProxyEndpoint
from operations.isolated_failover.credentials import IsolatedCredentials
from operations.isolated_failover.hosts import IsolatedHosts
from operations.isolated_failover.plan import IsolatedFailoverPlan
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.derived.applications import DeclaredApplication

PROBE_TIMEOUT_S, RETRY_INTERVAL_S = 60.0, 2.0
"""How long, and how often, to retry the probe, because a newly started application may fail its first requests."""
UNVERIFIED = Text(
    "the application started, but has no probe that writes and reads a record", "应用已启动，但没有写入并读回记录的探针"
)


def redirect_application(deployed: DeployedApplication, plan: IsolatedFailoverPlan) -> DeployedApplication:
    """Return the application with test addresses only, so that no step of its probe can reach production."""
    own, databases = plan.get_copy(deployed.name), {}
    for key, database in deployed.databases.items():
        server = plan.get_copy(database.service)
        endpoint = ProxyEndpoint(name=server.name, site=plan.site, address=server.address, port=server.port)
        databases[key] = replace(database, proxies=(endpoint,))
    instance = ApplicationInstance(own.name, plan.site, own.address, active=False)
    return replace(deployed, instances=(instance,), databases=databases)


def probe_application(
    deployed: DeployedCloud,
    plan: IsolatedFailoverPlan,
    application: DeclaredApplication,
    hosts: IsolatedHosts,
    keys: IsolatedCredentials,
) -> tuple[IsolatedVerdict, Text | None]:
    """Probe an application's running test instance. Return the verdict and, unless it is a pass, the reason."""
    known = next((one for one in deployed.fleet.list_applications() if one.name == application.name), None)
    if known is None:
        return "unknown", UNVERIFIED
    tested = redirect_application(known, plan)

    run_on_host = partial(run_probe_command, hosts.runner)
    credentials = ProbeCredentials(keys.ca_certificate, passwords=keys.passwords)
    probe = TransactionProbe(tested, credentials, run_on_host, warm_up_s=WARM_UP_S)
    steps = application.spec.probe
    writes = bool(steps and steps.write and steps.read)
    for _ in poll(PROBE_TIMEOUT_S, RETRY_INTERVAL_S):
        if (problem := find_probe_problem(probe, tested.instances[0], writes=writes)) is None:
            is_verified = writes or (application.spec.data == "none" and bool(steps and steps.ready))
            return ("pass", None) if is_verified else ("unknown", UNVERIFIED)
    return "fail", problem


def find_probe_problem(probe: TransactionProbe, instance: ApplicationInstance, *, writes: bool) -> Text | None:
    """Check an instance's readiness and, with `writes`, write and read a record. Return the failure, or None."""
    try:
        probe.check_ready(instance)
        if not writes:
            return None
        found = probe.read(instance, probe.write(instance, create_mark()))
    except NoAnswer as error:
        return error.what
    if found.record is Presence.PRESENT and found.file in {None, Presence.PRESENT}:
        return None
    return Text(f"the written record was not found: {found.reason}", f"未能读回写入的记录：{found.reason}")
