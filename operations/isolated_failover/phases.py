"""The phases of a test failover: build the network, verify isolation, install, copy data, and probe applications."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from threading import Event

from dr_drills.evidence.isolated_failovers import IsolatedApplicationResult
from dr_drills.evidence.journal.event import EventKind
from govcloud.errors import AnswerNo, OutsideFailed
from inventories.settings import application, object_store
from inventories.settings.disk import DataDirectory
from operations.isolated_failover.credentials import IsolatedCredentials
from operations.isolated_failover.engines import get_cache_engine, get_database_engine
from operations.isolated_failover.hosts import IsolatedHosts, call_concurrently, open_isolated_hosts
from operations.isolated_failover.isolation import list_outside_targets, require_no_defects, verify_isolation
from operations.isolated_failover.objects import copy_objects
from operations.isolated_failover.packages import install_base_packages
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedTestServer
from operations.isolated_failover.probing import probe_application
from operations.isolated_failover.record import IsolatedRunRecord, error_to_stored_message, to_stored_message
from operations.isolated_failover.roles import RoleRunner
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.isolated_network.api import SiteApi
from stacks.isolated_network.audit import list_isolation_defects
from stacks.isolated_network.build import BuiltNetwork, NetworkBuilder
from stacks.isolated_network.spec import IsolatedNetworkSpec
from topology.derived.applications import DeclaredApplication

DATA_DIRECTORIES = {
    "store": DataDirectory(object_store.DATA.path, ("govcloud-objects",)),
    "application": application.DATA,
}


@dataclass(frozen=True)
class PreparedTest:
    """A test failover that passed its checks but has no resources yet. `folder` holds its SSH key, in memory."""

    deployed: DeployedCloud
    plan: IsolatedFailoverPlan
    api: SiteApi
    spec: IsolatedNetworkSpec
    credentials: IsolatedCredentials
    bundle: Path
    folder: Path


@dataclass(frozen=True)
class IsolatedNetwork:
    """The running network and servers of a test failover. Its methods run the phases and raise GovcloudError."""

    test: PreparedTest
    record: IsolatedRunRecord
    built: BuiltNetwork
    hosts: IsolatedHosts
    roles: RoleRunner

    def verify_isolation(self) -> None:
        deployed, plan = self.test.deployed, self.test.plan
        with self.record.record_phase("isolate"):
            targets = list_outside_targets(deployed.inventory.registry, plan)
            try:
                require_no_defects(list_isolation_defects(self.test.api, self.test.spec, self.built))
                verify_isolation(plan, targets, self.hosts.runner, deployed.hosts)
            except AnswerNo:
                self.record.result.isolation = "fail"
                raise
            self.record.result.isolation = "pass"

    def bring_up_applications(self) -> None:
        """Install the servers, copy the data, and start and probe the applications."""
        deployed, plan, record = self.test.deployed, self.test.plan, self.record
        with record.record_phase("install"):
            call_concurrently({copy.name: partial(self._install_server, copy) for copy in plan.copies})
        with record.record_phase("copy"):
            # Objects come last, so that the files to which a copied row refers are copied too.
            for copy in (*plan.list_copies("database"), *plan.list_copies("store")):
                record.save(EventKind.STEP_INTENT, f"copy {copy.service}", source_host=copy.source_host)
                is_store = copy.kind == "store"
                copy_data = (
                    copy_objects if is_store else get_database_engine(deployed.cloud, copy.service).copy_databases
                )
                record.result.copies.extend(copy_data(deployed, plan, copy, self.hosts))
        with record.record_phase("start"):
            calls = {one.name: partial(self._start_application, one) for one in plan.applications}
            results = call_concurrently(calls)
            record.result.applications = [results[name] for name in calls]

    def _install_server(self, copy: PlannedTestServer) -> None:
        deployed, plan, credentials = self.test.deployed, self.test.plan, self.test.credentials
        install_base_packages(deployed.cloud, plan, copy, self.hosts, credentials, self.test.bundle)
        data = DATA_DIRECTORIES.get(copy.kind) or get_database_engine(deployed.cloud, copy.service).DATA
        size_gb = next(one.volume_gb for one in self.test.spec.copies if one.name == copy.name)  # sized for the data
        self.roles.prepare_storage(copy, self.built.volume_ids.get(copy.name), size_gb, data)
        if copy.kind == "database":
            get_database_engine(deployed.cloud, copy.service).start_server(copy, self.roles)

    def _start_application(self, application: DeclaredApplication) -> IsolatedApplicationResult:
        test = self.test
        copy, run = test.plan.get_copy(application.name), self.record.result
        ages = [one.age_s for one in run.copies if (one.application, one.kind) == (application.name, "database")]
        age_s = None if None in ages else max(filter(None, ages), default=0.0 if ages else None)
        result = IsolatedApplicationResult(name=application.name, address=copy.address, data_age_s=age_s)
        try:
            for need in application.list_needs("cache"):
                get_cache_engine(test.deployed.cloud, need).start_cache(need, copy, self.roles)
            self.roles.start_application(copy)
        except OutsideFailed as error:
            result.verdict, result.reason = "fail", error_to_stored_message(error)
            return result
        result.verdict, reason = probe_application(test.deployed, test.plan, application, self.hosts, test.credentials)
        result.reason = to_stored_message(reason) if reason else None
        if result.verdict != "fail":
            result.time_to_service_s = round((datetime.now(UTC) - run.began).total_seconds(), 1)
        return result


@contextmanager
def build_isolated_network(test: PreparedTest, record: IsolatedRunRecord, network_id: str) -> Iterator[IsolatedNetwork]:
    """Create the test servers, wait for SSH, and yield the test network.

    Leaving the block stops all work on the servers but does not delete them.
    """
    inventory, plan, stop = test.deployed.inventory, test.plan, Event()
    with ExitStack() as stack:
        stack.callback(stop.set)
        with record.record_phase("build"):
            built = NetworkBuilder(test.api, test.spec, network_id).build()
            hosts = stack.enter_context(open_isolated_hosts(inventory, plan, built, test.folder, stop))
        yield IsolatedNetwork(test, record, built, hosts, RoleRunner(inventory, plan, hosts, test.credentials, stop))
