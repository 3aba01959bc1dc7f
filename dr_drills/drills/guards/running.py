"""Finds the drills that are running or unfinished on any operator's machine, so that `drill stop` can wait."""

import json
import os
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Event, Thread
from typing import Any

from dr_drills.drills.history import has_run_ended
from dr_drills.drills.runs import is_lock_held, list_runs
from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.etcd_store import DRILL_LOCK_KEY, DRILLS_PREFIX, LOCK_TTL_S, build_event_key
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.lock_holder import DrillLockHolder
from dr_drills.evidence.journal.replication import HEADS_PREFIX, parse_run_id, select_unfinished_runs
from govcloud.locks import try_lock
from govcloud.parallel import NoAnswer
from govcloud.polling import poll
from playbooks.host.etcd_api import EtcdKeyValue, build_put_op

RUNNING_PREFIX = f"{DRILLS_PREFIX}running/"
RENEW_INTERVAL_S = 3.0
RELEASE_TIMEOUT_S = 2.0
_MARKS_FOLDER = "lock"
"""The folder for the lock files of running drills. Its name keeps it from being synced to the state backend."""


@dataclass(frozen=True)
class DrillActivity:
    """The names of a cloud's unfinished drill and recovery runs, grouped by state.

    `running` drills have a live controller, and `interrupted` ones have none. `recoveries` are never stopped.
    `progress` changes whenever an unfinished run records an event. `is_complete` is false if etcd did not answer.
    """

    running: frozenset[str]
    interrupted: frozenset[str]
    recoveries: frozenset[str]
    progress: tuple[object, ...]
    is_complete: bool


@contextmanager
def register_running_drill(folder: Path, etcd: EtcdClient | None, run: str) -> Iterator[None]:
    """Register a drill as running during the block, with a lock file and an etcd key. Both end if the process dies."""
    ended = Event()
    with ExitStack() as stack:
        with suppress(OSError):  # a drill must be able to heal its faults on a full disk
            mark = folder / _MARKS_FOLDER / run
            mark.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            descriptor = os.open(mark, os.O_RDWR | os.O_CREAT, 0o600)
            stack.callback(os.close, descriptor)
            stack.callback(mark.unlink, missing_ok=True)
            any(try_lock(descriptor) for _ in poll(1.0, 0.05))  # a reader holds it for a moment at most
        if etcd:
            renewer = Thread(target=_renew_mark, args=(etcd, run, ended), name="drill-mark", daemon=True)
            renewer.start()
            stack.callback(renewer.join, RELEASE_TIMEOUT_S)
            stack.callback(ended.set)
        yield


def _renew_mark(etcd: EtcdClient, run: str, ended: Event) -> None:
    lease = ""
    for _ in poll(float("inf"), RENEW_INTERVAL_S, ended):
        with suppress(NoAnswer):
            if not (lease and etcd.renew_lease(lease)):
                granted = etcd.grant_lease(LOCK_TTL_S)
                etcd.transact([], [build_put_op(RUNNING_PREFIX + run, "", granted)])
                lease = granted
    if lease:
        with suppress(NoAnswer):
            etcd.call("lease/revoke", {"ID": lease})


def observe_drills(folder: Path, drills_folder: Path, etcd: EtcdClient | None) -> DrillActivity:
    """Return the cloud's unfinished runs. `folder` has this machine's lock files, and `drills_folder` its journals."""
    # Liveness is read before the journals, so that a run which ends in between is not taken for an interrupted one.
    live = {mark.name for mark in folder.glob(f"{_MARKS_FOLDER}/*") if is_lock_held(mark)}
    unfinished: dict[str, tuple[bool, object]] = {}
    is_complete, ended = False, set[str]()
    with suppress(NoAnswer):
        if etcd:
            live |= _list_live_runs(etcd)
            heads = {parse_run_id(head): head for head in etcd.get_prefix(HEADS_PREFIX)}
            unfinished, is_complete = dict(_list_unfinished_runs(etcd, heads)), True
            ended = {name for name, head in heads.items() if f'"{EventKind.RUN_ENDED}"' in head.text}
    for run in list_runs(drills_folder):
        is_outdated_copy = run.name in ended and not has_run_ended(run.events)
        if run.is_open and not is_outdated_copy:
            is_recovery = bool(run.events) and _is_recovery(run.events[0].data)
            unfinished.setdefault(run.name, (is_recovery, len(run.events)))
    recoveries = frozenset(name for name, (is_recovery, _) in unfinished.items() if is_recovery)
    progress = tuple(position for _, position in unfinished.values())
    return DrillActivity(
        frozenset(live - recoveries),
        frozenset(unfinished.keys() - live - recoveries),
        recoveries,
        progress,
        is_complete,
    )


def _list_live_runs(etcd: EtcdClient) -> set[str]:
    """Return the runs registered as running in etcd, and the drill lock's holder: it may not have registered yet."""
    names = {parse_run_id(entry) for entry in etcd.get_prefix(RUNNING_PREFIX)}
    lock = etcd.get_key(DRILL_LOCK_KEY)
    holder = DrillLockHolder.parse(lock.text) if lock else None
    return names | ({holder.command.removeprefix("drill ")} if holder and not holder.is_dead else set())


def _list_unfinished_runs(
    etcd: EtcdClient, heads: Mapping[str, EtcdKeyValue]
) -> Iterator[tuple[str, tuple[bool, object]]]:
    """Yield each unfinished run, with whether it is a recovery and the revision of its last event."""
    for run in select_unfinished_runs(heads.values()):
        first = etcd.get_key(build_event_key(run, 0))
        try:
            is_recovery = first is not None and _is_recovery(json.loads(first.text)["data"])
        except ValueError, KeyError, TypeError:
            is_recovery = False
        yield run, (is_recovery, heads[run].revision)


def _is_recovery(facts: Mapping[str, Any]) -> bool:
    try:
        return facts["script"]["scenario"]["mends"] is True
    except KeyError, TypeError:
        return False
