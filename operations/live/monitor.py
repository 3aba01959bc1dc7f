"""Observes one cloud continuously. Each source has its own thread, so one that hangs does not delay the others."""

import gc
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import Event

from govcloud.adaptive_poller import AdaptivePoller
from govcloud.console import WATCH_SECONDS
from health.probes.http_client import ProbeClient
from health.probes.proxy import read_proxy
from health.probing import probe_fleet
from health.readings import Readings
from health.service_checks import load_service_checks
from health.status.cloud import CloudStatus, StatusTarget, load_status_target, read_copied_servers
from operations.live.failovers import FAILOVERS_FILE, FailoverLog
from operations.live.history import HistoryReader
from operations.live.journals import AgentRecordReader, FollowedRun, JournalFollower
from operations.live.outages import OutageTracker, list_availability
from operations.live.poller import Poller
from operations.live.progress import ProgressReader, RunProgress
from operations.live.returning_sites import ReturningSites
from operations.live.saved_writes import SavedWrites, update_saved_writes
from playbooks.controller.deployed_cloud import open_cloud
from stacks.budget import SITE_CONNECT_TIMEOUT_S, cloud_budget
from stacks.rollout.status import StatusReport, workspace_status
from stacks.rollout.workspace import Workspace
from topology.addressing.ledger import ledger_path, read_ledger
from topology.language.source import read_sources

LIVE_INTERVAL_S, ETCD_INTERVAL_S, SLOW_INTERVAL_S = 1.0, 2.0, 30.0
ROLE_TIMEOUT_S = SITE_CONNECT_TIMEOUT_S
ROLE_CONNECT_TIMEOUT_S = 1.25
"""A busy host's kernel still accepts a connection at once. This allows for one lost packet, resent after 1 s."""
STALE_MARGIN_S = 4.0
MAX_SERVERS_AGE_S = 600.0


class CloudMonitor:
    """The newest status, run and history of a cloud. Raises GovcloudError if the topology cannot be loaded.

    It takes a path because it outlives deployments: it opens the cloud again whenever the topology has changed.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._sources = self._read_sources()
        self.target = load_status_target(self._open_workspace())
        # It stops waiting for a lost primary after one round, so the successor is shown without that delay.
        self._role_caller = AdaptivePoller(ROLE_TIMEOUT_S)
        self.tracker = OutageTracker()
        self.saved_writes: tuple[SavedWrites, ...] = ()
        self.failover_log = FailoverLog(self.target.workspace.home.folder / FAILOVERS_FILE)
        self.returning_sites = ReturningSites()
        self.runs: list[FollowedRun] = []
        self.journals = journals = JournalFollower()
        self._progress_reader, history, agents = ProgressReader(), HistoryReader(), AgentRecordReader()
        self.agent_records = Poller(lambda: self.failover_log.add_records(agents.read(self.target)), WATCH_SECONDS)
        self.topology = Poller(self._reload_target, SLOW_INTERVAL_S)
        self.sites = Poller(self._query_sites, SLOW_INTERVAL_S)
        self.servers = Poller(lambda: read_copied_servers(self._cloud, self.sites.value), SLOW_INTERVAL_S)
        self.probes = Poller(self._probe_everything, WATCH_SECONDS)
        self.status = Poller(self._evaluate_with_current_roles, LIVE_INTERVAL_S)
        self.other_runs = Poller(lambda: journals.read_etcd(self.target), ETCD_INTERVAL_S)
        self.progress = Poller(self._read_progress, LIVE_INTERVAL_S)
        self.history = Poller(lambda: history.read(self.target, journals.list_runs(self.target)), WATCH_SECONDS)

    @contextmanager
    def run(self) -> Iterator[None]:
        """Poll until the block ends."""
        stop = Event()
        health = (self.topology, self.sites, self.servers, self.probes, self.status)
        for one in (*health, self.other_runs, self.agent_records, self.progress, self.history):
            one.start(stop)
        try:
            yield
        finally:
            stop.set()

    @property
    def is_stale(self) -> bool:
        """Whether any part of the status is older than its interval and its timeouts can explain."""
        round_s = cloud_budget(self.target.workspace.cloud).remaining
        timeouts = ((self.status, ROLE_TIMEOUT_S), (self.probes, 2 * round_s), (self.sites, 2 * round_s))
        return any(one.age_s > one.interval_s + timeout_s + STALE_MARGIN_S for one, timeout_s in timeouts)

    def _open_workspace(self) -> Workspace:
        self._cloud = open_cloud(self.path, lambda _: None)
        return self._cloud.build_workspace()

    def _read_sources(self) -> object:
        return read_sources(self.path), read_ledger(ledger_path(self.path))

    def _reload_target(self) -> StatusTarget:
        """Follow changes of the topology and the secrets, and renew the client certificate."""
        sources = self._read_sources()
        workspace = self.target.workspace if sources == self._sources else self._open_workspace()
        self.target, self._sources = load_status_target(workspace), sources
        return self.target

    def _query_sites(self) -> StatusReport:
        gc.collect()  # the SDK's earlier connections are in reference cycles, and keep their sockets until collected
        report = workspace_status(self.target.workspace)
        # The return of a site must show soon.
        self.sites.interval_s = WATCH_SECONDS if report.exit_code else SLOW_INTERVAL_S
        return report

    def _read_progress(self) -> tuple[RunProgress, ...]:
        self.runs = self.journals.list_runs(self.target)
        return self._progress_reader.read([run for run in self.runs if not run.is_damaged])

    def _probe_everything(self) -> tuple[StatusTarget, Readings]:
        target = self.target
        return target, target.probe()

    def _evaluate_with_current_roles(self) -> CloudStatus | None:
        if self.probes.value is None or self.sites.value is None:
            return None
        began = datetime.now(UTC) - timedelta(seconds=self.probes.age_s)
        roles_began, roles = datetime.now(UTC), self._probe_roles(self.probes.value[0])
        ages_s = self.probes.age_s, self.sites.age_s
        target, readings = self.probes.value
        newer = {reader: {**readings.of(reader), **results} for reader, results in roles.responses.items()}
        readings = replace(readings, responses={**readings.responses, **newer})
        # An old judgement must not keep a server protected, nor one of another topology name the applications.
        servers = self.servers.value
        is_current = servers and servers.cloud is target.workspace.cloud and self.servers.age_s < MAX_SERVERS_AGE_S
        status = target.evaluate(self.sites.value, readings, servers if is_current else None)
        if target.fleet and status.services:
            self.tracker.record(list_availability(target.fleet, readings, status.services), began, datetime.now(UTC))
            self.failover_log.observe(status.services, roles_began, datetime.now(UTC))
            self.returning_sites.record(status, roles, *ages_s)
            self.saved_writes = update_saved_writes(self.saved_writes, status.services)
        return status

    def _probe_roles(self, target: StatusTarget) -> Readings:
        if target.fleet is None:
            return Readings()
        readers = [read_proxy, *(kind.role_reader for kind in load_service_checks() if kind.role_reader)]
        with closing(ProbeClient(target.keys, ROLE_TIMEOUT_S, ROLE_CONNECT_TIMEOUT_S)) as client:
            return probe_fleet(target.fleet, client, ROLE_TIMEOUT_S, self._role_caller, readers)
