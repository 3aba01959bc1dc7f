"""Computes a cloud's drill coverage from the run journals on this machine and those that others wrote to etcd."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from datetime import datetime

from dr_drills.coverage.rehearsals import Rehearsal, list_rehearsals, list_test_failover_rehearsals
from dr_drills.coverage.subjects import SubjectCoverage, compute_coverage
from dr_drills.drills.remote_journals import load_journal_replicas
from dr_drills.drills.runs import get_drills_directory, list_runs
from dr_drills.evidence.isolated_failovers import read_isolated_failovers
from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.etcd_store import fetch_events
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.replication import HEADS_PREFIX, parse_run_id
from govcloud.errors import GovcloudError, InputInvalid
from govcloud.home import StateDirectory
from govcloud.text import Text
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.store.sharing import try_pull_state
from topology.model import Cloud

NoteCallback = Callable[[Text], None]
JournalEvents = Sequence[Event]


def load_coverage(deployed: DeployedCloud, now: datetime) -> tuple[SubjectCoverage, ...]:
    """Return which kinds of failure have been drilled, and when, for each of a cloud's databases and applications.

    The runs of other machines are fetched from the state backend and from the cloud's etcd. A source that
    cannot be read causes a warning.
    """
    cloud, home, note = deployed.cloud, deployed.home, deployed.note
    try:
        try_pull_state(home, note)
    except GovcloudError as error:
        note(_describe_missing_runs(error))
    runs = list_runs(get_drills_directory(home))
    for run in runs:
        if run.read_error:
            note(_describe_unreadable_run(run.read_error))
    journals: list[JournalEvents] = [run.events for run in runs]
    if home.folder.exists():  # Without the state, this machine has no credentials for etcd.
        journals += _fetch_other_journals(deployed, {run.name for run in runs})
    return compute_coverage(cloud, list_all_rehearsals(cloud, home, journals), now)


def read_etcd_journals(etcd: EtcdClient, known: Collection[str], note: NoteCallback) -> Iterator[JournalEvents]:
    """Yield the events of each run journal in etcd, skipping the runs named in `known`. Raises NoAnswer."""
    for run in map(parse_run_id, etcd.get_prefix(HEADS_PREFIX)):
        if run not in known:
            try:
                yield fetch_events(etcd, run)
            except InputInvalid as error:
                note(_describe_unreadable_run(error))


def _fetch_other_journals(deployed: DeployedCloud, known: Collection[str]) -> Iterator[JournalEvents]:
    try:
        if etcd := load_journal_replicas(deployed).quorum:
            yield from read_etcd_journals(etcd, known, deployed.note)
    except GovcloudError as error:
        deployed.note(_describe_missing_runs(error))


def list_all_rehearsals(cloud: Cloud, home: StateDirectory, journals: Iterable[JournalEvents]) -> Iterator[Rehearsal]:
    for events in journals:
        yield from list_rehearsals(cloud, events)
    for test in read_isolated_failovers(home):
        yield from list_test_failover_rehearsals(test)


def _describe_missing_runs(error: GovcloudError) -> Text:
    return Text(
        f"the drill coverage may be missing runs made on other machines: {error.say('en')}",
        f"演练覆盖情况可能缺少其他运维终端的执行记录：{error.say('zh')}",
    )


def _describe_unreadable_run(error: GovcloudError) -> Text:
    return Text(
        f"a run is left out of the drill coverage because its journal cannot be read: {error.say('en')}",
        f"日志无法读取的执行记录不予计入：{error.say('zh')}",
    )
