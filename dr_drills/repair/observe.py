"""Collects a cloud's state for `govcloud recover`: health checks, host reports, Nova status and client probes."""

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial

from dr_drills.drills.failover_tools import build_failover_tools, build_nova_power
from dr_drills.drills.lab_access import FindLab
from dr_drills.failover.actions.servers import STOP_DROP_IN
from dr_drills.recovery.planning import list_fenced_sites, observe_stable_states
from dr_drills.repair.client_probes import judge_object_stores, probe_clients
from dr_drills.repair.stalls import VOLUME_FAULTS
from dr_drills.repair.state import CloudState, HostState
from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from health.postgresql.view import DatabaseView
from health.status.data_flows import FLOW_RULE_IDS
from health.status.report import check_health
from inventories.components import DATABASE_COMPONENTS, Component
from inventories.fleet import Host
from inventories.units import list_units
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.host_report import HostReport, InspectHost
from stacks.budget import cloud_budget, site_timeouts
from stacks.clouds_yaml.entries import MISSING_ENTRY_CODE
from stacks.sites import check_site_logins
from topology.model.releases import POSTGRESQL_HOME
from topology.planning.cluster_state import Tristate
from topology.planning.recovery import is_every_site_silent

REPORT_TIMEOUT_S = 20.0
NOVA_TIMEOUT_S = 15.0


class CloudInspector:
    """Collects the state of one cloud for diagnosis. `tools` is replaced once SSH works, if at first it did not."""

    def __init__(self, deployed: DeployedCloud, find_lab: FindLab) -> None:
        self.deployed, self._find_lab = deployed, find_lab
        self.tools = build_failover_tools(deployed, find_lab)
        self.hosts, self.nova = deployed.hosts, build_nova_power(deployed.inventory)
        self._unconfirmed_apis = {name: site.openstack for name, site in deployed.cloud.sites.items()}
        self._sites_without_api: frozenset[str] = frozenset()

    def observe(self) -> CloudState:
        """Return the state of the cloud now. Changes nothing."""
        deployed, credentials = self.deployed, self.tools.credentials
        cloud, variables = deployed.cloud, deployed.inventory.inventory.variables
        with ThreadPoolExecutor() as pool:
            health = pool.submit(check_health, cloud, variables, credentials, cloud_budget(cloud))
            probes = pool.submit(probe_clients, deployed.fleet, credentials, self.hosts)
            api_errors = pool.submit(self._probe_apis)
            hosts = self._inspect_hosts()
            if self.tools.ssh is None and any(host.report and host.is_database for host in hosts):
                self.tools = build_failover_tools(deployed, self._find_lab)
            states = observe_stable_states(self.tools)
        if any(host.report for host in hosts) and any(map(is_every_site_silent, states.values())):
            # SSH works, so the short polls probably timed out while the checks above kept this machine busy.
            states = observe_stable_states(self.tools)
        report = health.result()
        unwritable = {host.name for host in hosts if host.report and host.report.volume_faults}
        clients = (*probes.result(), *judge_object_stores(report, unwritable))
        unreachable = {finding.where for finding in report.findings if finding.rule == "S71"}
        if not any(host.report or host.server or host.name not in unreachable for host in hosts):
            # The fault may be this machine's own network.
            clients = tuple(
                replace(one, served=Tristate.UNKNOWN) if one.served is Tristate.NO else one for one in clients
            )
        replicas = [copy for one in report.views if isinstance(one.view, DatabaseView) for copy in one.view.members]
        lag = {copy.host: copy.lag_bytes for copy in replicas if copy.lag_bytes is not None}
        fenced = list_fenced_sites(self.tools)
        readings = (item for one in report.applications for item in one.view.readings.items())
        instances = {name: reading for name, reading in readings if not isinstance(reading, Unknown)}
        # A data flow resumes by itself or needs its owner, and its far end may be away for days.
        findings = tuple(finding for finding in report.findings if finding.rule not in FLOW_RULE_IDS)
        state = CloudState(hosts, states, findings, fenced, api_errors.result(), clients, lag, instances)
        return replace(state, warnings=report.warnings, sites_without_api=self._sites_without_api)

    def _probe_apis(self) -> dict[str, Text]:
        """Log in to each site's OpenStack API and return the errors by site.

        A site is skipped once it has responded, or if this machine has no credentials for it. A mistake in
        clouds.yaml is reported but does not stop a recovery, which needs only SSH.
        """
        if not self._unconfirmed_apis:
            return {}
        errors = check_site_logins(self._unconfirmed_apis, site_timeouts(self.deployed.cloud))
        mistakes = (one for one in errors.values() if isinstance(one, InputInvalid) and one.code != MISSING_ENTRY_CODE)
        for message in dict.fromkeys(Text(error.say("en"), error.say("zh")) for error in mistakes):
            self.deployed.note(message)
        down = {site: error.what for site, error in errors.items() if isinstance(error, OutsideFailed)}
        self._sites_without_api |= {site for site, error in errors.items() if isinstance(error, InputInvalid)}
        self._unconfirmed_apis = {site: self._unconfirmed_apis[site] for site in down}
        return down

    def _inspect_hosts(self) -> tuple[HostState, ...]:
        servers = self.deployed.fleet.hosts
        self.hosts.open(server.name for server in servers)
        unreachable = self.hosts.list_login_failures()
        calls = {server: partial(self._inspect_host, server, unreachable.get(server.name)) for server in servers}
        results = call_parallel(calls, REPORT_TIMEOUT_S + NOVA_TIMEOUT_S)
        return tuple(
            HostState(server, None, error=one.reason.en) if isinstance(one, Unknown) else one
            for server, one in results.items()
        )

    def _inspect_host(self, place: Host, error: Text | None) -> HostState:
        if error is None:
            try:
                report = self.hosts.call(place.name, build_inspection(place), REPORT_TIMEOUT_S)
                return HostState(place, drop_untrusted_state(place, report))
            except OutsideFailed as failure:
                error = failure.what
        server = call_parallel({place: partial(self.nova.read_status, place.name)}, NOVA_TIMEOUT_S)[place]
        status = "" if isinstance(server, Unknown) else server
        reason, entry = error.en.removeprefix(f"{place.name}: "), self.deployed.cloud.sites[place.site].openstack
        server_id = self.deployed.inventory.deployed.servers.get(place.name, "")
        return HostState(place, None, status, reason, server_id, entry)


def build_inspection(server: Host) -> InspectHost:
    paths = ["/", "/var/lib/etcd", POSTGRESQL_HOME, server.disk.path or "/var/lib"]
    # Without a volume, a service keeps its data on the root disk.
    has_data = any(map(server.runs, (*DATABASE_COMPONENTS, Component.ETCD, Component.OBJECT_STORE)))
    data = server.disk.path or ("/var/lib" if has_data else "")
    return InspectHost(list_units(server), paths, data, STOP_DROP_IN, time.time())


def drop_untrusted_state(host: Host, report: HostReport) -> HostReport:
    """Remove Patroni and etcd data from an application host's report, so that it cannot influence their repair."""
    if not host.runs(Component.APPLICATION):
        return report
    expected = list_units(host)
    units = {name: unit for name, unit in report.units.items() if name in expected or name.startswith("govcloud-")}
    faults = {mount: fault for mount, fault in report.volume_faults.items() if fault in VOLUME_FAULTS}
    return replace(report, units=units, volume_faults=faults, etcd_has_data=None, database=None, routes={})
