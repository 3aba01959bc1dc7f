"""`govcloud recover` and `govcloud switchover`: diagnose, confirm, act and observe again."""

from __future__ import annotations

import shlex
import time
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands import recover_output as output
from commands.drill_live import Timeline
from commands.drill_show import foreseen_table
from commands.drills import VERDICTS, ended_run
from commands.injector import lab_of
from commands.terminal import terminal
from govcloud.console import Voice
from govcloud.errors import AnswerNo, GateRefused, WrongUsage
from govcloud.text import Text
from topology.planning.recovery import advise

if TYPE_CHECKING:
    from dr_drills.drills.drill import OpenRun
    from dr_drills.drills.planning import Asked, Planned
    from dr_drills.drills.recovery import Outlook
    from dr_drills.failover.repair.observe import CloudInspector
    from dr_drills.failover.repair.state import ClientImpact, Finding, Repair

WATCH_S, POLL_S = 5.0, 2.0
MOST = 5
"""Limit on consecutive recovery plans. No recovery needs more, so reaching it points to a different problem."""


@dataclass(frozen=True)
class Wanted:
    """The options of `recover` and `switchover`: `to` is the site for the new primary; `asked` holds approvals."""

    asked: Asked
    to: str = ""
    plan_only: bool = False
    watch: bool = False
    yes: bool = False


@dataclass
class Told:
    """The JSON result of one `recover` or `switchover` command."""

    services: Mapping[str, Any] = field(default_factory=dict)
    way_out: Mapping[str, Any] | None = None
    runs: list[Mapping[str, Any]] = field(default_factory=list)
    findings: list[Mapping[str, Any]] = field(default_factory=list)
    remaining: list[Mapping[str, Any]] = field(default_factory=list)
    repairs: list[Mapping[str, Any]] = field(default_factory=list)
    clients: Mapping[str, Any] = field(default_factory=dict)

    def speak(self, voice: Voice, code: int) -> int:
        voice.document({"ok": not code, "exit_code": code, **vars(self)})
        return code


@dataclass(frozen=True)
class Diagnosis:
    """The result of one observation."""

    outlook: Outlook
    findings: tuple[Finding, ...]
    clients: tuple[ClientImpact, ...]

    @property
    def is_healthy(self) -> bool:
        return self.outlook.is_well and not self.findings


def recover(voice: Voice, path: Path, wanted: Wanted) -> int:
    """Repair a cloud and run the recovery plans it needs. Return 0 only if it ends up healthy."""
    from dr_drills.drills.cloud import open_cloud
    from dr_drills.drills.script import refuse_unknown_site
    from dr_drills.failover.repair.observe import CloudInspector

    if wanted.watch and voice.as_json:
        raise WrongUsage(
            Text("--watch cannot be combined with --json", "--watch 与 --json 不能同时使用"), code="options-conflict"
        )
    inspector = CloudInspector(partial(open_cloud, path, lab_of, voice.note), voice.note)
    if wanted.to:
        refuse_unknown_site(inspector.opened.cloud, wanted.to, f"--to {wanted.to}")
    command = RecoverCommand(voice, path, wanted, inspector)
    if not wanted.plan_only:
        command.resume_interrupted()
    return command.told.speak(voice, command.run())


class RecoverCommand:
    """One invocation of `govcloud recover`. Repairs run first: they lose no data and may make a plan unnecessary."""

    def __init__(self, voice: Voice, path: Path, wanted: Wanted, inspector: CloudInspector) -> None:
        from dr_drills.failover.repair.progress import RecoveryProgress

        self._voice, self._path, self._wanted, self._inspector = voice, path, wanted, inspector
        self._progress = RecoveryProgress(time.monotonic())
        self._confirmed: set[Repair | None] = set()
        self._plans: list[Planned] = []
        self._plan_code = 0
        self._shown: Diagnosis | None = None
        self.told = Told()

    def resume_interrupted(self) -> None:
        """Resume a recovery plan whose controller died, and close the journals of interrupted repairs."""
        from dr_drills.drills.drill import resumed
        from dr_drills.drills.recovery import unfinished
        from dr_drills.failover.repair.execute import close_interrupted, list_interrupted, lock_for_repairs

        voice, opened = self._voice, self._inspector.opened
        if left := unfinished(opened):
            voice.note(Text(f"resuming {left}, which was interrupted", f"继续执行尚未结束的 {left}"))
            _rehearsed(voice, resumed(self._path, left, self._wanted.asked, lab_of, voice.note), self.told)
        if list_interrupted(opened.home):
            with lock_for_repairs(opened.home, voice.note):
                for folder in list_interrupted(opened.home):
                    name = folder.name
                    voice.note(Text(f"resuming {name}, which was interrupted", f"继续执行尚未结束的 {name}"))
                    close_interrupted(folder)

    def run(self) -> int:
        """Act and observe until the cloud is healthy or nothing more can be done; return the exit code."""
        found = self._await_work() if self._wanted.watch else self._diagnose()
        self.told.findings = self.told.remaining
        self._show(found)
        if self._wanted.plan_only:
            self.told.repairs = [{**one.repair.document(), "ok": None} for one in found.findings if one.repair]
            output.show_repairs(self._voice, found.findings)
            output.show_plan(self._voice, found.outlook)
            return 0 if found.is_healthy else AnswerNo.exit_code
        while not found.is_healthy and self._act(found):
            found = self._diagnose()
        self._show(found)
        if found.is_healthy:
            return 0
        if all(one.is_symptom or one.id == "service-not-ready" for one in found.findings) or self._plan_code:
            for name in (name for name, advice in found.outlook.advice.items() if not advice.leader):
                line = f"govcloud restore {self._path} --service {name} --rebuild"
                self._voice.note(
                    Text(
                        f"if no replica of {name} has intact data, run: {line}",
                        f"若 {name} 的所有副本均已损坏，请执行：{line}",
                    )
                )
        return (self._plan_code if found.outlook.planned else 0) or AnswerNo.exit_code

    def _act(self, found: Diagnosis) -> bool:
        """Repair, run a plan, or wait for a moment. Return False if none of these can help."""
        now, planned, progress = time.monotonic(), found.outlook.planned, self._progress
        # A repair could change the plan that a second person has signed.
        is_signed = planned is not None and bool(self._wanted.asked.approval or self._wanted.asked.plan)
        if (due := progress.select_due(found.findings, now)) and not (is_signed and not self._plans):
            self._repair(due)
            return True
        if planned and not progress.is_settling(found.findings, now):
            is_repeat = bool(self._plan_code) and planned.script.courses == self._plans[-1].script.courses
            if is_repeat or len(self._plans) >= MOST:
                return False
            self._run_plan(found, planned)
            return True
        if not planned and not progress.should_wait(found.findings, now):
            return False
        if found.findings:
            self._voice.note(output.describe_wait(found.findings))
        time.sleep(POLL_S)
        return True

    def _repair(self, due: Sequence[Finding]) -> None:
        from dr_drills.failover.repair.execute import lock_for_repairs, run_repairs

        voice, inspector = self._voice, self._inspector
        repairs = {one.repair for one in due if one.repair}
        output.show_repairs(voice, due)
        if not self._wanted.yes and not repairs <= self._confirmed:
            _ask(voice, Text("Run these repairs? (yes/no)", "执行这些修复？(yes/no)"))
        self._confirmed |= repairs
        results = []
        with lock_for_repairs(inspector.opened.home, voice.note):
            # An automatic failover may have happened before the lock was taken or during the confirmation prompt.
            if still_due := [one for one in self._diagnose().findings if one.repair in repairs]:
                results = run_repairs(still_due, inspector.hosts, inspector.nova, inspector.opened.home)
        self._progress.record_attempts(repairs, time.monotonic())
        self.told.repairs += [one.document() for one in results]
        for text, error in ((output.describe_repair(one.repair), one.error) for one in results if one.error):
            voice.note(Text(f"could not {text.en}: {error.en}", f"未能{text.zh}：{error.zh}"))

    def _run_plan(self, found: Diagnosis, planned: Planned) -> None:
        from dr_drills.drills.drill import begun

        voice, wanted = self._voice, self._wanted
        self._show(found)
        output.show_plan(voice, found.outlook)
        _confirm(voice, planned, wanted)
        self._plans.append(planned)
        # A missed RTO or RPO goes into the report; the loop only cares whether work remains.
        self._plan_code = _rehearsed(voice, begun(planned, wanted.asked, voice.note), self.told)
        self._progress.record_plan(time.monotonic())
        # The --plan digest applies to one plan only.
        self._wanted = replace(wanted, asked=replace(wanted.asked, plan=""))

    def _diagnose(self) -> Diagnosis:
        from dr_drills.drills.recovery import plan_recovery
        from dr_drills.failover.repair.diagnosis import diagnose
        from dr_drills.failover.repair.guards import is_plan_needed

        state, path = self._inspector.observe(), shlex.quote(str(self._path))
        findings = tuple(replace(one, command=one.command.replace("TOPOLOGY", path)) for one in diagnose(state))
        outlook = plan_recovery(self._inspector.opened, state.worlds, self._wanted.to, partial(is_plan_needed, state))
        self._progress.record_observation(state, findings, time.monotonic())
        told = self.told
        told.services, told.way_out = output.describe_services(outlook, state.clients), output.describe_way_out(outlook)
        told.remaining = [one.document() for one in findings]
        told.clients = {one.service: one.document() for one in state.clients}
        return Diagnosis(outlook, findings, state.clients)

    def _await_work(self) -> Diagnosis:
        """Return the first diagnosis that has a repair or a plan; until then, print what changes."""
        before: object = None
        while True:
            found = self._diagnose()
            if found.outlook.planned or any(one.repair for one in found.findings):
                return found
            situations = [one.situation for one in found.outlook.advice.values()]
            if (now := (situations, {(one.id, one.where) for one in found.findings})) != before:
                self._show(found)
            before = now
            time.sleep(WATCH_S)

    def _show(self, found: Diagnosis) -> None:
        if found is not self._shown:
            output.show_diagnosis(self._voice, found.outlook, found.findings, found.clients)
        self._shown = found


def switchover(voice: Voice, path: Path, wanted: Wanted) -> int:
    """Move the primary to another site in a planned switchover; return the exit code."""
    from dr_drills.drills.cloud import open_cloud
    from dr_drills.drills.drill import begun
    from dr_drills.drills.recovery import Outlook, observe_worlds
    from dr_drills.drills.recovery import switchover as plan
    from dr_drills.failover.repair.client_probes import probe_clients

    opened, told = open_cloud(path, lab_of, voice.note), Told()
    planned = plan(opened, wanted.to)
    told.way_out = output.describe_plan(planned)
    voice.table(foreseen_table(planned.steps))
    if wanted.plan_only:
        return told.speak(voice, 0)
    _confirm(voice, planned, wanted)
    code = _rehearsed(voice, begun(planned, wanted.asked, voice.note), told)
    outlook = Outlook({name: advise(world) for name, world in observe_worlds(opened).items()})
    clients = probe_clients(opened.fleet, opened.keys, opened.hosts)
    told.services, to = output.describe_services(outlook, clients), planned.script.courses[0].case.to
    told.clients = {one.service: one.document() for one in clients}
    moved = all(outlook.advice[name].leader == to for name in planned.script.services)
    return told.speak(voice, 0 if moved else code or AnswerNo.exit_code)


def _confirm(voice: Voice, planned: Planned, wanted: Wanted) -> None:
    """Ask for confirmation, unless a required second approval is missing: then the run explains how to get it."""
    if not wanted.yes and not (planned.needs_second_person and not wanted.asked.approval):
        _ask(voice, Text("Run this plan? (yes/no)", "执行该方案？(yes/no)"))


def _ask(voice: Voice, question: Text) -> None:
    if not terminal(voice).confirm(question, "yes"):
        raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")


def _rehearsed(voice: Voice, run: AbstractContextManager[OpenRun], told: Told) -> int:
    """Execute a run, which writes its own journal and report, and return the exit code for its verdict."""
    with run as there, Timeline(voice, lambda: there.opened.watch) as timeline:
        ended = there.rehearse(timeline.tell, voice.note)
    told.runs.append(ended_run(voice, ended))
    failure = VERDICTS[ended.verdict]
    return failure.exit_code if failure else 0
