"""Deletes the resources of leftover test failovers and closes their records. It works from any controller."""

import shutil
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

from dr_drills.drills.remote_journals import load_journal_replicas
from dr_drills.evidence.isolated_failovers import (
    IsolatedFailoverResult,
    locate_isolated_failover,
    read_isolated_failovers,
)
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.local import LOCK
from dr_drills.evidence.journal.replication import ReplicationTargets
from govcloud.errors import GateRefused, GovcloudError, Interrupted
from govcloud.home import StateDirectory
from govcloud.locks import try_lock
from govcloud.text import Text
from operations.isolated_failover.inspection import locate_access_folders
from operations.isolated_failover.record import IsolatedRunRecord, error_to_stored_message, upload_test_records
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.isolated_network.api import SiteApi, connect_to_site
from stacks.isolated_network.resources import (
    NetworkLease,
    find_lease,
    list_isolated_resources,
    remove_isolated_resources,
)
from stacks.isolated_network.spec import BOOT_TEST_PREFIX
from stacks.store.sharing import try_pull_state
from topology.derived.whole_servers import list_protected_applications
from topology.model import Cloud, SiteRole

LEASE_DURATION = timedelta(minutes=3)
"""How long after the last lease renewal other machines consider a test failover's controller dead."""
ABANDONED = Text(
    "the govcloud process that ran this test exited before the test finished", "该测试的控制进程在测试完成之前已退出"
)


@dataclass(frozen=True)
class RemovalOutcome:
    """The result of cleaning up test failovers: deleted resource counts by run, remaining tests, and errors."""

    removed: dict[str, int] = field(default_factory=dict)
    remaining: dict[str, NetworkLease] = field(default_factory=dict)
    errors: list[GovcloudError] = field(default_factory=list)


@dataclass(frozen=True)
class LeftoverRemover:
    """Deletes leftover test failovers at a site. `find_replicas` returns the replication targets for journal hashes."""

    home: StateDirectory
    find_replicas: Callable[[], ReplicationTargets]
    note: Callable[[Text], None]

    def remove_tests(self, api: SiteApi, *, with_kept: bool) -> RemovalOutcome:
        """Delete the test failovers that expired or whose controller died; with `with_kept`, also those left by --keep.

        Raises GovcloudError if the site cannot be read.
        """
        records = {one.run: one for one in list_unremoved_tests(self.home) if one.site == api.site}
        resources, outcome = list_isolated_resources(api, self.home.cloud), RemovalOutcome()
        for run in dict.fromkeys((*(resource.run for resource in resources), *records)):
            lease, record = find_lease(resources, run), records.get(run)
            if record and not record.ended and not lease:  # its controller may be about to create the network
                lease = NetworkLease("running", record.began + LEASE_DURATION, record.operator)
            if lease and self._is_still_needed(run, lease, with_kept=with_kept):
                outcome.remaining[run] = lease
                continue
            try:
                outcome.removed[run] = count = remove_isolated_resources(api, self.home.cloud, run, self.note)
                self.note(
                    Text(f"{run}: removed {count} resource(s); none is left", f"{run}：已删除 {count} 个资源，没有残留")
                )
                if record:
                    self._complete_record(record)
            except GovcloudError as error:
                outcome.errors.append(error)
        # Another machine may have removed a test whose keys are here.
        for folder in locate_access_folders(self.home, "").glob("*"):
            if folder.name in outcome.removed or folder.name not in {*records, *outcome.remaining}:
                _remove_unless_in_use(self.home, folder)
        return outcome

    def require_free_site(self, api: SiteApi) -> None:
        """Remove the leftover tests. Raises GovcloudError if that fails, or if a test is running or kept."""
        earlier = self.remove_tests(api, with_kept=False)
        for error in (*earlier.errors, *(build_busy_error(run, lease) for run, lease in earlier.remaining.items())):
            raise error

    def _is_still_needed(self, run: str, lease: NetworkLease, *, with_kept: bool) -> bool:
        is_running_here = is_local_controller_alive(self.home, run)
        if lease.state == "kept":
            return not with_kept and datetime.now(UTC) < lease.until
        return datetime.now(UTC) < lease.until if is_running_here is None else is_running_here

    def _complete_record(self, result: IsolatedFailoverResult) -> None:
        folder = locate_isolated_failover(self.home, result.run)
        with Journal.resume(folder, {}, targets=self.find_replicas()) as journal:
            record = IsolatedRunRecord(self.home, result, journal, self.note)
            if not result.ended:
                error = Interrupted(ABANDONED, code="test-failover-abandoned", where=result.run)
                self.note(Text(error.say("en"), error.say("zh")))
                result.errors.append(error_to_stored_message(error))
            record.mark_removed()
            record.end()


def _remove_unless_in_use(home: StateDirectory, folder: Path) -> None:
    if not is_local_controller_alive(home, folder.name):
        shutil.rmtree(folder, ignore_errors=True)


def is_local_controller_alive(home: StateDirectory, run: str) -> bool | None:
    """Return whether the process running a test failover is alive, or None if it was not started on this machine.

    A journal's lock file is never shared, and the kernel releases the lock when its process dies.
    """
    try:
        with (locate_isolated_failover(home, Path(run).name) / LOCK).open("rb") as lock:
            return not try_lock(lock.fileno(), shared=True)
    except OSError:
        return None


def list_unremoved_tests(home: StateDirectory) -> list[IsolatedFailoverResult]:
    """Return the recorded tests that may still have resources."""
    return [result for result in read_isolated_failovers(home) if result.resources != "removed"]


def remove_test_failovers(deployed: DeployedCloud, *, with_kept: bool) -> RemovalOutcome:
    """Remove leftover tests wherever tests run. With `with_kept`, a test that is still running counts as an error."""
    cloud, home, note = deployed.cloud, deployed.home, deployed.note
    try_pull_state(home, note)

    def find_replicas() -> ReplicationTargets:
        return load_journal_replicas(deployed).heads_only()

    remover, total = LeftoverRemover(home, find_replicas, note), RemovalOutcome()
    for site in _list_test_sites(cloud, list_unremoved_tests(home)):
        try:
            outcome = remover.remove_tests(connect_to_site(cloud, site), with_kept=with_kept)
        except GovcloudError as error:
            outcome = RemovalOutcome(errors=[error])
        total.removed.update(outcome.removed)
        total.remaining.update(outcome.remaining)
        total.errors.extend(outcome.errors)
    if with_kept:
        total.errors.extend(build_busy_error(run, lease) for run, lease in total.remaining.items())
    if total.removed and home.folder.is_dir():
        upload_test_records(home, note)
    return total


def remove_overdue_tests(deployed: DeployedCloud) -> None:
    """Delete the test failovers that are recorded as overdue or abandoned. Failures are printed, not raised.

    Other drill commands call this. It contacts OpenStack only if there is such a test.
    """
    home, now = deployed.home, datetime.now(UTC)
    if any(
        one.is_removal_due(now) or (one.resources == "present" and is_local_controller_alive(home, one.run) is False)
        for one in list_unremoved_tests(home)
    ):
        for error in remove_test_failovers(deployed, with_kept=False).errors:
            deployed.note(Text(error.say("en"), error.say("zh")))


def _list_test_sites(cloud: Cloud, records: Sequence[IsolatedFailoverResult]) -> Iterator[str]:
    used = {record.site for record in records} | {one.protect.to for one in list_protected_applications(cloud)}
    return (name for name, site in cloud.sites.items() if site.role is SiteRole.DR or name in used)


def build_busy_error(run: str, lease: NetworkLease) -> GateRefused:
    """Return the error for a test failover that is still running or was kept with --keep."""
    until = f"{lease.until:%Y-%m-%d %H:%M:%S} UTC"
    if lease.state == "kept":
        what = Text(
            f"{lease.operator} is keeping a test failover running until {until}",
            f"{lease.operator} 保留了一个隔离切换测试，直到 {until}",
        )
        fix = Text(
            "wait, or remove it with `govcloud drill remove-test-failover PATH`",
            "请等待，或用 `govcloud drill remove-test-failover PATH` 清除",
        )
    elif run.startswith(BOOT_TEST_PREFIX):
        what = Text(f"{lease.operator} is testing recovery points", f"{lease.operator} 正在测试恢复点")
        fix = Text(
            f"wait for it; if its controller has died, try again after {until}",
            f"请等待；若其控制进程已退出，请在 {until} 之后重试",
        )
    else:
        what = Text(f"{lease.operator} is running a test failover", f"{lease.operator} 正在进行隔离切换测试")
        fix = Text(
            f"wait, or end it with `govcloud drill stop PATH`; if its controller has died, try again after {until}",
            f"请等待，或用 `govcloud drill stop PATH` 结束；若其控制进程已退出，请在 {until} 之后重试",
        )
    return GateRefused(what, code="test-failover-in-progress", where=run, fix=fix)
