"""Entry points that start a drill, resume an interrupted run, and heal leftover faults. The caller prints results."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Event as Flag
from typing import Any

from dr_drills.drills.attestation import vouched
from dr_drills.drills.cloud import OpenCloud, fleet_of, hosts_of, open_cloud
from dr_drills.drills.cloud_operations import operations_of
from dr_drills.drills.consents import consents_again, consents_of, go_on_without_majority
from dr_drills.drills.gates import refuse_foreign, refuse_plan
from dr_drills.drills.lab_access import FindLab, Lab, LabFaults, LabHosts, OutOfBandAccess
from dr_drills.drills.planning import Asked, Planned, operator
from dr_drills.drills.resume import heal_run
from dr_drills.drills.run import Consents, Rehearsal
from dr_drills.drills.runs import Run, alone, drills_folder, find, new_name, refuse_open, refuse_stale, runs, script_of
from dr_drills.drills.scenarios.faults import InForce
from dr_drills.drills.script import Script
from dr_drills.drills.stores import Unasked, elsewhere_at, elsewhere_of, fetch_runs
from dr_drills.drills.window import refuse_outside
from dr_drills.evidence.journal.elsewhere import Elsewhere
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.quorum import quorums
from dr_drills.evidence.journal.unattended import permit_agents
from dr_drills.evidence.report.files import PAGE, write_report
from dr_drills.evidence.report.publish import publish
from dr_drills.failover.next_steps import LOOK, way_back
from govcloud.errors import GovcloudError, WrongUsage
from govcloud.home import Home, home_of
from govcloud.interrupts import interruptions
from govcloud.text import Text
from inventories.fences import networks_of
from inventories.hosts import register
from inventories.opening import open_hosts
from stacks.store.sharing import shared
from topology.addressing.ledger import plan_for
from topology.load import load_cloud

Note = Callable[[Text], None]
Tell = Callable[[Event], None]


@dataclass(frozen=True)
class Ended:
    """The result of a finished run: its verdict and reasons, its directory, and its report as JSON and as a page."""

    verdict: str
    reasons: Sequence[Mapping[str, str]]
    folder: Path
    report: Mapping[str, Any]
    page: Path


@dataclass(frozen=True)
class OpenRun:
    """A run that is ready to execute: it holds the cloud's drill lock, and signals are deferred until it ends."""

    opened: OpenCloud
    script: Script
    journal: Journal
    consents: Consents

    def rehearse(self, tell: Tell, note: Note) -> Ended:
        """Execute the rest of the drill. The report is written even if the run fails or is interrupted."""
        journal, page = self.journal, self.journal.folder / PAGE
        try:
            if self.script.scenario.recovery.by == "agent":
                permit_agents(quorums(self.opened.fleet, self.opened.keys)[0])
            operations = operations_of(self.opened, journal.folder.name, tell, note)
            verdict = Rehearsal(self.script, operations, journal, self.consents).run()
        except BaseException:
            with suppress(GovcloudError, OSError):  # If the disk is full, `report show` can regenerate the report.
                write_report(journal.folder, journal.settle())
                note(Text(f"report: {page}", f"报告：{page}"))
            raise
        reasons = tuple(journal.events[-1].data.get("reasons", ()))
        return Ended(verdict, reasons, journal.folder, write_report(journal.folder, journal.settle()), page)

    def publish(self, note: Note) -> None:
        """Publish the results of the cloud's drills to its monitoring hosts."""
        if hosts := self.opened.hosts:
            publish(self.opened.home, hosts, (place.host for place in self.opened.fleet.of_kind("monitoring")), note)


@contextmanager
def _at_work(home: Home, command: str, note: Note) -> Iterator[Path]:
    """Hold the cloud's drill lock, locally and in the state backend, and yield the directory of its runs.

    An unreachable state backend does not block the run, because it may be at the lost site.
    """
    folder = drills_folder(home)
    with alone(folder, command), shared(home, command, note, Flag(), needed=False):
        yield folder


@contextmanager
def begun(planned: Planned, asked: Asked, note: Note) -> Iterator[OpenRun]:
    """Check the gates, then start a run and yield it. Raises GateRefused if a gate refuses."""
    refuse_foreign(planned)
    refuse_plan(planned, asked.plan)
    consents = consents_of(planned, asked.approval, allow_data_loss=asked.allow_data_loss)
    refuse_outside(asked.window)
    opened, name = planned.opened, planned.script.scenario.scenario
    opened.vouched = vouched(opened, asked.vouched)
    with _at_work(opened.home, f"govcloud drill run {name}", note) as folder:
        refuse_open(folder)
        # Defer signals, so that a started run always ends cleanly. Interruptible sections enable them again.
        run, facts = new_name(name), planned.facts()
        with interruptions(0), Journal.begin(folder / run, run, facts, elsewhere=elsewhere_at(opened)) as journal:
            yield OpenRun(opened, planned.script, journal, consents)


@contextmanager
def resumed(path: Path, name: str, asked: Asked, find_lab: FindLab, note: Note) -> Iterator[OpenRun]:
    """Reopen a run whose controller died and yield it. Actions with an unknown outcome are not blindly repeated."""
    opened = open_cloud(path, find_lab, note)
    with _at_work(opened.home, "govcloud drill resume", note) as folder:
        elsewhere, unasked = elsewhere_at(opened), None
        if asked.break_glass:
            go_on_without_majority(opened, folder, name, asked.signed)
        else:
            unasked = fetch_runs(elsewhere, folder, name, note)
        found = _found(folder, name, unasked)
        script = script_of(found)
        refuse_stale(found, opened.digest, asked.plan)
        consents = consents_again(opened, found, asked.approval)
        opened.vouched = vouched(opened, asked.vouched)
        with interruptions(0), Journal.resume(found.folder, operator(), elsewhere=elsewhere) as journal:
            yield OpenRun(opened, script, journal, consents)


@dataclass(frozen=True)
class Healed:
    """The result of `drill heal`: the healed runs, and all faults that are still active, whoever injected them.

    `etcd_unavailable` is set if etcd could not be checked for runs that other controllers left open.
    """

    runs: tuple[str, ...]
    left: tuple[InForce, ...]
    unasked: Unasked | None


def heal(path: Path, name: str, find_lab: FindLab, tell: Tell, note: Note) -> Healed:
    """Undo the faults of one run, or of all unfinished runs, and end them. Works even if only the lab is reachable."""
    cloud = load_cloud(path)
    hosts = register(cloud, plan_for(cloud, path))
    elsewhere, lab = elsewhere_of(path, hosts, note), find_lab(cloud)
    with _at_work(home_of(cloud.name, os.environ), "govcloud drill heal", note) as folder:
        unasked = fetch_runs(elsewhere, folder, name, note)
        chosen = [_found(folder, name, unasked)] if name else [one for one in runs(folder) if one.is_open]
        away = OutOfBandAccess(
            fleet_of(hosts),
            networks_of(hosts),
            lab,
            lambda: LabHosts(lab.injector) if lab else hosts_of(open_hosts(hosts, path, os.environ, note)),
        )
        left = {fault for run in chosen for fault in _healed(run, away, lab, elsewhere, tell, note)}
        left |= LabFaults(lab).in_force()
    return Healed(tuple(one.name for one in chosen), tuple(sorted(left)), None if chosen else unasked)


def _healed(
    run: Run, away: OutOfBandAccess, lab: Lab | None, elsewhere: Elsewhere, tell: Tell, note: Note
) -> tuple[InForce, ...]:
    with interruptions(0), Journal.resume(run.folder, operator(), elsewhere=elsewhere) as journal:
        script = script_of(run)
        left = heal_run(journal, LabFaults(lab), away, script, tell)
        if (advice := way_back(journal.events)) != LOOK:
            note(advice)
    return left


def _found(folder: Path, name: str, unasked: Unasked | None) -> Run:
    """Return a run as `find_run` does. If it is missing and etcd had no quorum, report that: it may exist elsewhere."""
    try:
        return find(folder, name)
    except WrongUsage as error:
        raise (unasked.failure() if unasked else error) from error
