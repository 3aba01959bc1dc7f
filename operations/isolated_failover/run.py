"""Runs an isolated test failover: checks preconditions, runs the phases, and cleans up even after a failure."""

import os
import secrets
import shutil
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from threading import Event, Thread
from typing import Protocol

from dr_drills.drills.failover_tools import FailoverTools, build_failover_tools
from dr_drills.drills.guards.policy import require_test_failover_permitted
from dr_drills.drills.guards.stop_switch import StopRequest, open_stop_switch, watch_stop_switch
from dr_drills.drills.lab_access import FindLab
from dr_drills.drills.remote_journals import get_journal_replicas
from dr_drills.evidence.approvals.operator_identity import get_operator_name
from dr_drills.evidence.isolated_failovers import (
    DataSource,
    IsolatedApplicationResult,
    IsolatedFailoverResult,
    locate_isolated_failover,
)
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from govcloud.errors import GateRefused, GovcloudError, Interrupted, OutcomeUnknown, convert_os_error
from govcloud.interrupts import allow_interrupts, install_signal_handlers
from govcloud.polling import poll
from govcloud.text import Text
from inventories.credentials import choose_time_zones
from inventories.loading import stack_output_reader
from inventories.operator_credentials import open_vault
from inventories.process_dirs import own_process_dir
from inventories.runtime import write_private
from inventories.ssh_keys import derive_public_key, generate_ssh_key
from operations.isolated_failover.credentials import create_credentials
from operations.isolated_failover.engines import get_database_engine
from operations.isolated_failover.hosts import KEY_FILE
from operations.isolated_failover.inspection import locate_access_folders, write_access_folders
from operations.isolated_failover.network_spec import build_network_spec
from operations.isolated_failover.objects import measure_objects
from operations.isolated_failover.phases import PreparedTest, build_isolated_network
from operations.isolated_failover.plan import IsolatedFailoverPlan
from operations.isolated_failover.planner import plan_isolated_failover
from operations.isolated_failover.record import IsolatedRunRecord, list_untested, upload_test_records
from operations.isolated_failover.removal import LEASE_DURATION, LeftoverRemover, build_busy_error
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.find_bundle import bundle_missing_error, find_bundle
from stacks.isolated_network.api import SiteApi, connect_to_site
from stacks.isolated_network.build import create_network, write_lease
from stacks.isolated_network.quota import require_quota
from stacks.isolated_network.resources import (
    NetworkLease,
    find_lease,
    list_isolated_resources,
    remove_isolated_resources,
)
from stacks.isolated_network.spec import IsolatedRunSpec

RENEW_INTERVAL_S = 30.0
RIVAL_WAIT_S, POLL_INTERVAL_S = 30.0, 1.0


@dataclass(frozen=True)
class IsolatedFailoverRequest:
    """The options of a test failover.

    An empty `applications` selects every application that allows the test. The deadline is `lifetime_s` after the
    start.
    """

    applications: tuple[str, ...]
    source: DataSource
    keep: bool
    lifetime_s: int


class SiteTest(Protocol):
    """A test of any kind that has resources at a site."""

    @property
    def api(self) -> SiteApi: ...
    @property
    def spec(self) -> IsolatedRunSpec: ...


class RunAborter:
    """Lets another thread interrupt the main thread, as Ctrl-C would, and stores the reason."""

    def __init__(self) -> None:
        self._lock, self._is_armed = threading.Lock(), False
        self.reason: GovcloudError | None = None

    def abort(self, reason: GovcloudError) -> None:
        with self._lock:
            self.reason = self.reason or reason
            if self._is_armed:
                self._is_armed = False
                signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGTERM)

    @contextmanager
    def allow_abort(self) -> Iterator[None]:
        """Let one signal or one call of `abort` end the block with KeyboardInterrupt."""
        install_signal_handlers()
        with allow_interrupts(1):
            try:
                with self._lock:
                    self._is_armed = self.reason is None
                if self.reason:
                    raise KeyboardInterrupt
                yield
            finally:
                with self._lock:
                    self._is_armed = False


def run_isolated_failover(
    deployed: DeployedCloud, request: IsolatedFailoverRequest, find_lab: FindLab
) -> IsolatedRunRecord:
    """Run a test failover and return its final record, which includes any errors that occurred during the test.

    Raises GovcloudError if a precondition fails. In that case nothing was created or recorded.
    """
    tools = build_failover_tools(deployed, find_lab)
    is_production = tools.lab is None
    plan = plan_isolated_failover(deployed.inventory.registry, request.applications, request.source)
    require_test_failover_permitted(tools, [one.name for one in plan.applications], production=is_production)
    test = _prepare_test(tools, plan, request)
    run, aborter = test.spec.run, RunAborter()

    def stop(stop_request: StopRequest) -> None:
        aborter.abort(GateRefused(stop_request.describe(), code="drills-stopped", where=run))

    result = _create_result(test, is_production=is_production)
    facts = result.model_dump(mode="json", include={"cloud", "environment", "operator", "topology_sha256"})
    folder, heads = locate_isolated_failover(deployed.home, run), get_journal_replicas(tools).heads_only()
    with (
        watch_stop_switch(open_stop_switch(tools), run, stop, production=is_production),
        Journal.begin(folder, run, facts, targets=heads) as journal,
    ):
        record = IsolatedRunRecord(deployed.home, result, journal, deployed.note)
        # A signal during the removal is delivered afterwards, when there is nothing left to interrupt.
        with suppress(KeyboardInterrupt), allow_interrupts(0):
            run_and_remove(test, record, aborter, partial(_run_phases, test, record, aborter, keep=request.keep))
    upload_test_records(deployed.home, deployed.note)
    return record


def _prepare_test(tools: FailoverTools, plan: IsolatedFailoverPlan, request: IsolatedFailoverRequest) -> PreparedTest:
    """Clean up earlier test failovers, and check the bundle, data sources and quota without creating resources."""
    deployed = tools.deployed
    cloud, inventory, note = deployed.cloud, deployed.inventory, deployed.note
    topology_dir = deployed.path if deployed.path.is_dir() else deployed.path.parent
    api = connect_to_site(cloud, plan.site)
    LeftoverRemover(inventory.home, lambda: get_journal_replicas(tools).heads_only(), note).require_free_site(api)
    if (bundle := find_bundle(cloud, topology_dir)) is None:
        raise bundle_missing_error(deployed.path)
    sizes = {
        copy.service: get_database_engine(cloud, copy.service).measure_databases(deployed, plan, copy)
        for copy in plan.list_copies("database")
    }
    sizes |= {copy.service: measure_objects(deployed, plan, copy) for copy in plan.list_copies("store")}
    now, key, folder = datetime.now(UTC), generate_ssh_key(), own_process_dir(inventory.folder)
    write_private(folder / KEY_FILE, key)
    spec = build_network_spec(
        cloud,
        plan,
        stack_output_reader(inventory.home, topology_dir, os.environ, note),
        sizes,
        run=f"test-failover-{now:%Y%m%dT%H%M%SZ}-{secrets.token_hex(2)}",
        operator=get_operator_name(),
        deadline=now.replace(microsecond=0) + timedelta(seconds=request.lifetime_s),
        public_key=derive_public_key(key),
    )
    require_quota(api, spec)
    credentials = create_credentials(cloud, plan, tools.credentials.passwords)
    if stored := open_vault(inventory, os.environ, note).read(()):
        credentials = replace(credentials, time_zones=choose_time_zones(inventory.registry, stored))
    return PreparedTest(deployed, plan, api, spec, credentials, bundle, folder)


def _create_result(test: PreparedTest, *, is_production: bool) -> IsolatedFailoverResult:
    plan = test.plan
    return IsolatedFailoverResult(
        run=test.spec.run,
        cloud=test.spec.cloud,
        site=plan.site,
        environment="production" if is_production else "lab",
        source=plan.source,
        operator=test.spec.operator,
        topology_sha256=test.deployed.digest,
        began=datetime.now(UTC),
        deadline=test.spec.deadline,
        applications=[IsolatedApplicationResult(name=application.name) for application in plan.applications],
        not_tested=list_untested(plan),
    )


def run_and_remove(test: SiteTest, record: IsolatedRunRecord, aborter: RunAborter, work: Callable[[], None]) -> None:
    """Call `work`, record any error, and then delete the test's resources unless they are marked as kept."""
    try:
        with aborter.allow_abort():
            work()
    except GovcloudError as error:
        record.add_error(aborter.reason or error)
    except OSError as error:
        record.add_error(convert_os_error(error))
    except KeyboardInterrupt:
        record.add_error(aborter.reason or Interrupted(Text("interrupted", "已中断"), code="interrupted"))
    finally:
        record.journal.undoing = True
        if record.result.resources != "kept":
            _remove_test(test, record)
        record.end()


def _remove_test(test: SiteTest, record: IsolatedRunRecord) -> None:
    shutil.rmtree(locate_access_folders(record.home, test.spec.run), ignore_errors=True)
    try:
        with record.record_phase("remove"):
            remove_isolated_resources(test.api, test.spec.cloud, test.spec.run, lambda _: None)
            record.mark_removed()
    except GovcloudError as error:
        record.add_error(error if error.code == "test-failover-removal-incomplete" else _build_leftovers_error(error))


def _build_leftovers_error(error: GovcloudError) -> OutcomeUnknown:
    return OutcomeUnknown(
        Text(f"the test's resources may remain: {error.what.en}", f"测试资源可能仍然存在：{error.what.zh}"),
        code="test-failover-removal-unconfirmed",
        where=error.where,
        fix=Text(
            "when the site answers again, run `govcloud drill remove-test-failover PATH`",
            "该中心恢复响应后，请执行 `govcloud drill remove-test-failover PATH`",
        ),
    )


def _run_phases(test: PreparedTest, record: IsolatedRunRecord, aborter: RunAborter, *, keep: bool) -> None:
    spec, deployed = test.spec, test.deployed
    overdue = OutcomeUnknown(
        Text("the test reached its deadline before it finished", "测试未完成即已到达截止时间"),
        code="test-failover-deadline-reached",
        where=spec.run,
        fix=Text("run it again with a longer --deadline", "请加大 --deadline 后重新执行"),
    )
    record.save(EventKind.STEP_INTENT, "create", mark=spec.mark, servers=[server.name for server in spec.servers])
    upload_test_records(record.home, deployed.note)
    network_id = acquire_site_lease(test.api, spec)
    with (
        hold_lease(test.api, spec, network_id, partial(aborter.abort, overdue)),
        build_isolated_network(test, record, network_id) as network,
    ):
        network.verify_isolation()
        network.bring_up_applications()
        if keep:
            write_access_folders(deployed, test.plan, network.hosts, test.credentials.ca_certificate, spec.run)
    if keep:
        with allow_interrupts(0):
            record.save(EventKind.STEP_INTENT, "keep")
            write_lease(test.api, spec, network_id, NetworkLease("kept", spec.deadline, spec.operator))
            record.result.resources = "kept"


def _build_running_lease(spec: IsolatedRunSpec) -> NetworkLease:
    return NetworkLease("running", min(datetime.now(UTC) + LEASE_DURATION, spec.deadline), spec.operator)


def acquire_site_lease(api: SiteApi, spec: IsolatedRunSpec) -> str:
    """Create the test network and return its id. Raises GateRefused if another test failover is using the site.

    Each controller checks for other tests only after creating its own network, so two concurrent tests cannot miss each
    other. If they collide, the test whose run id sorts later gives up, and the other waits until it is gone.
    """
    network_id = create_network(api, spec, _build_running_lease(spec))
    for _ in poll(RIVAL_WAIT_S, POLL_INTERVAL_S):
        networks = list_isolated_resources(api, spec.cloud, ["network"])
        leases = {one.run: find_lease(networks, one.run) for one in networks if one.run != spec.run}
        rivals = {run: lease for run, lease in leases.items() if lease and lease.until > datetime.now(UTC)}
        if not rivals:
            return network_id
        if min(rivals) < spec.run:
            break
    raise build_busy_error(min(rivals), rivals[min(rivals)])


@contextmanager
def hold_lease(api: SiteApi, spec: IsolatedRunSpec, network_id: str, on_deadline: Callable[[], None]) -> Iterator[None]:
    """Renew the test failover's lease while the block runs. At the deadline, call `on_deadline` in another thread."""
    ended = Event()

    def renew() -> None:
        while not ended.wait(min(RENEW_INTERVAL_S, (spec.deadline - datetime.now(UTC)).total_seconds())):
            if datetime.now(UTC) >= spec.deadline:
                on_deadline()
                return
            with suppress(GovcloudError):  # the lease outlasts several failed renewals
                write_lease(api, spec, network_id, _build_running_lease(spec))

    thread = Thread(target=renew, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()  # a late renewal must not replace the lease of a kept test
