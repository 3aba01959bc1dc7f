"""Implementation of the `govcloud drill` commands: list, show, plan, run, approve, vouch, resume, heal, history."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.drill_closing import closing, closing_table
from commands.drill_live import Timeline
from commands.drill_show import (
    build_failover_table,
    drill_table,
    foreseen_table,
    run_rows,
    run_table,
    scenario_table,
    timeline_table,
)
from commands.injector import lab_of
from govcloud.console import Voice
from govcloud.errors import AnswerNo, GateRefused, GovcloudError, OutcomeUnknown
from govcloud.text import Text

if TYPE_CHECKING:
    from dr_drills.drills.drill import Ended, OpenRun
    from dr_drills.drills.planning import Asked

VERDICTS: dict[str, GovcloudError | None] = {
    "pass": None,
    "fail": AnswerNo(Text("the drill failed", "演练未通过"), code="drill-failed"),
    "unknown": OutcomeUnknown(
        Text("the drill was inconclusive: its verdict is unknown", "演练未能得出结论：结果未知"),
        code="drill-inconclusive",
    ),
}


def listing(voice: Voice, path: Path | None = None) -> int:
    """List the available scenarios and, given a topology, the drills that it declares."""
    from dr_drills.drills.scenarios.catalogue import named, names
    from topology.language.time_zones import drill_calendars
    from topology.load import load_cloud

    found, cloud = [named(name) for name in names()], load_cloud(path) if path else None
    asked = dict(cloud.drills) if cloud else {}
    rows = {name: one.model_dump(mode="json") for name, one in asked.items()}
    scenarios = [one.model_dump(mode="json") for one in found]
    voice.document({"ok": True, "exit_code": 0, "scenarios": scenarios, "drills": rows})
    voice.table(scenario_table(found))
    voice.table(drill_table(asked, drill_calendars(cloud) if cloud else {}))
    return 0


def show(voice: Voice, name: str) -> int:
    from dr_drills.drills.scenarios.catalogue import find, named

    scenario = named(name)
    voice.document({"ok": True, "exit_code": 0, "scenario": scenario.model_dump(mode="json")})
    voice.say(find(name).read_text(encoding="utf-8").rstrip("\n"))
    return 0


def plan(voice: Voice, path: Path, name: str, asked: Asked) -> int:
    """Show a drill's steps and predicted times without changing anything."""
    from dr_drills.drills.planning import plan_drill

    planned = plan_drill(path, name, asked, lab_of, voice.note)
    refused = [one for one in planned.steps if one.refused]
    steps = [one.document() for one in planned.steps]
    voice.document(
        {
            "ok": not refused,
            "exit_code": GateRefused.exit_code if refused else 0,
            "plan_sha256": planned.digest,
            "approvers_sha256": planned.approvers_sha256 or None,
            "script": planned.script.document(),
            "steps": steps,
            "predicted_s": round(planned.predicted_s, 1),
        }
    )
    voice.table(timeline_table(planned.steps, planned.script))
    voice.table(foreseen_table(planned.steps))
    voice.say(Text(f"plan {planned.digest}", f"计划 {planned.digest}"))
    return GateRefused.exit_code if refused else 0


def run(voice: Voice, path: Path, name: str, asked: Asked) -> int:
    """Run a drill and write its report. The exit code reflects the verdict."""
    from dr_drills.drills.drill import begun
    from dr_drills.drills.planning import plan_drill

    if asked.level == "tabletop":
        return plan(voice, path, name, asked)
    with begun(plan_drill(path, name, asked, lab_of, voice.note), asked, voice.note) as there:
        return _rehearse(voice, there)


def approve(voice: Voice, path: Path, plan: str, who: str, key: Path, to: Path | None) -> int:
    """Sign a plan as a second person and write the approval."""
    from dr_drills.drills.consents import approve_plan

    file, made = approve_plan(path, plan, who, key, to, voice.note)
    voice.document({"ok": True, "exit_code": 0, "approval": str(file), "statement": made.statement})
    voice.say(Text(f"approval: {file}", f"批准文件：{file}"))
    return 0


def vouch(voice: Voice, path: Path, site: str, who: str, key: Path, to: Path | None) -> int:
    """Sign and write an attestation that the databases of a lost site are powered off."""
    from dr_drills.drills.attestation import vouch as sign

    file = sign(path, site, who, key, to)
    voice.document({"ok": True, "exit_code": 0, "vouched": str(file)})
    voice.say(Text(f"power-off attestation: {file}", f"断电确认文件：{file}"))
    return 0


def resume(voice: Voice, path: Path, name: str, asked: Asked) -> int:
    """Resume a run whose controller died."""
    from dr_drills.drills.drill import resumed

    with resumed(path, name, asked, lab_of, voice.note) as there:
        return _rehearse(voice, there)


def heal(voice: Voice, path: Path, name: str) -> int:
    """Undo the faults of one run, or of all unfinished runs, and report those that remain or cannot be checked."""
    from dr_drills.drills.drill import heal as undo

    healed = undo(path, name, lab_of, Timeline(voice, lambda: None).tell, voice.note)
    code = 5 if healed.left or healed.unasked else 0
    rows = [fault._asdict() for fault in healed.left]
    voice.document({"ok": not code, "exit_code": code, "runs": list(healed.runs), "left": rows})
    for fault in healed.left:
        words = f"{fault.fault} {fault.kind} {fault.name}"
        voice.note(Text(f"fault still active: {words}", f"仍未撤除：{words}"))
    if healed.unasked:
        voice.note(healed.unasked.failure().say(voice.lang))
    if not code:
        number = len(healed.runs)
        voice.say(Text(f"no faults remain ({number} run(s))", f"没有残留故障（{number} 次演练）"))
    return code


def tell_faults(voice: Voice, path: Path) -> None:
    """Warn about injected faults that are still active. Topology errors are left for the calling command to report."""
    from dr_drills.drills.runs import drills_folder, in_force_since
    from govcloud.home import home_of
    from topology.load import load_cloud

    with suppress(GovcloudError):
        for line in in_force_since(drills_folder(home_of(load_cloud(path).name, os.environ)), path):
            voice.note(line)


def history(voice: Voice, path: Path) -> int:
    """Show the runs of a cloud, and the failovers that its agents have recorded in etcd."""
    from dr_drills.drills.runs import drills_folder, runs
    from dr_drills.drills.stores import fetch_failovers
    from govcloud.home import home_of
    from topology.load import load_cloud

    cloud = load_cloud(path)
    found = runs(drills_folder(home_of(cloud.name, os.environ)))
    failovers = fetch_failovers(cloud, path, voice.note)
    voice.document({"ok": True, "exit_code": 0, "runs": run_rows(found), "failovers": failovers})
    voice.table(run_table(found))
    if failovers:
        voice.table(build_failover_table(failovers))
    return 0


def _rehearse(voice: Voice, there: OpenRun) -> int:
    with Timeline(voice, lambda: there.opened.watch) as timeline:
        ended = there.rehearse(timeline.tell, voice.note)
    there.publish(voice.note)
    return _close(voice, ended)


def _close(voice: Voice, ended: Ended) -> int:
    """Print the result of a run and return the exit code for its verdict."""
    failure = VERDICTS[ended.verdict]
    code = failure.exit_code if failure else 0
    voice.document({"ok": failure is None, "exit_code": code, **ended_run(voice, ended)})
    if failure:
        voice.note(failure.say(voice.lang))
    return code


def ended_run(voice: Voice, ended: Ended) -> dict[str, Any]:
    """Print a run's objectives and measurements, and return them as JSON values."""
    facts = closing(ended.report, ended.verdict, str(ended.page))
    voice.table(closing_table(facts))
    for row in ended.reasons:
        voice.note(Text(f"{row['rule']} {row['en']}", f"{row['rule']} {row['zh']}"))
    return {**facts, "folder": str(ended.folder), "reasons": list(ended.reasons)}
