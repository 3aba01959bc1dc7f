"""Plans a drill on a cloud as it is now: what would be done, and how long it should take."""

from __future__ import annotations

import socket
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from dr_drills.drills.cloud import OpenCloud, open_cloud
from dr_drills.drills.facts import facts_of
from dr_drills.drills.forecast import Foreseen, foresee
from dr_drills.drills.lab_access import FindLab
from dr_drills.drills.runs import plan_digest
from dr_drills.drills.scenarios.catalogue import find, is_scenario, named
from dr_drills.drills.scenarios.scenario import Level, Scenario
from dr_drills.drills.script import Choice, Script, Stage, write
from dr_drills.evidence.approvals.people import operator_name
from dr_drills.evidence.approvals.pinning import pinned
from dr_drills.evidence.report.kept import kept_reports, measured
from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.load import load_cloud
from topology.planning.world import World


@dataclass(frozen=True)
class Asked:
    """What an operator says of a drill: `named` are the fields of a Choice, `plan` the digest that was approved."""

    level: Level = "full"
    named: Mapping[str, str] = field(default_factory=dict)
    approval: Path | None = None
    allow_data_loss: bool = False
    plan: str = ""
    window: str = ""
    break_glass: bool = False
    signed: tuple[Path, ...] = ()
    vouched: tuple[Path, ...] = ()


@dataclass(frozen=True)
class Planned:
    """A drill that could begin now; `digest` is what a second person approves.

    `approvers_sha256` is of the list that a supervising party signed, "" where there is none.
    """

    opened: OpenCloud
    script: Script
    steps: tuple[Foreseen, ...]
    digest: str
    approvers_sha256: str = ""

    @property
    def predicted_s(self) -> float:
        return sum(one.predicted_s for one in self.steps)

    @property
    def needs_second_person(self) -> bool:
        return any(one.needs_second_person for one in self.steps)

    def facts(self) -> dict[str, Any]:
        """Return the data of `run-began`."""
        return {
            **facts_of(self.opened.cloud, self.script, self.steps),
            "topology_sha256": self.opened.digest,
            "plan_sha256": self.digest,
            "approvers_sha256": self.approvers_sha256,
            **operator(),
        }


def declared(path: Path, name: str, level: Level | None, given: Mapping[str, str]) -> tuple[str, Level, dict[str, str]]:
    """Return scenario, level and targets; a drill of the topology gives those that the operator leaves out."""
    drills = {} if is_scenario(name) else load_cloud(path).drills
    if name not in drills:
        find(name, drills)
        return name, level or "full", dict(given)
    drill = drills[name]
    own = {"site": drill.site, "carrier": drill.carrier, "service": drill.service}
    return drill.scenario, level or drill.level, {key: value or own.get(key) or "" for key, value in given.items()}


def plan_drill(path: Path, name: str, asked: Asked, find_lab: FindLab, note: Callable[[Text], None]) -> Planned:
    """Return what a drill would do; touches nothing. Raises WrongUsage, InputInvalid, GateRefused."""
    scenario = named(name)
    _refuse_level(scenario, asked.level)
    opened = open_cloud(path, find_lab, note)
    worlds = opened.observer.look()
    machines = tuple(place.host for place in opened.fleet.places)
    stage = Stage(opened.cloud, worlds, opened.database_hosts(), Choice(**asked.named), machines)
    return planned_on(opened, worlds, write(scenario, stage, asked.level))


def planned_on(opened: OpenCloud, worlds: Mapping[str, World], script: Script) -> Planned:
    """Return what a script would do in the worlds that are seen now."""
    lately = {rule: found.seconds for rule, found in measured(kept_reports(opened.home)).items()}
    steps = foresee(script, worlds, lately)
    approvers = pinned(opened.path, opened.cloud, opened.home.folder)
    digest = plan_digest(script, [one.document() for one in steps], opened.digest, approvers)
    return Planned(opened, script, steps, digest, approvers)


def operator() -> dict[str, str]:
    """Return who runs this command, and where, as a journal says it."""
    return {"operator": operator_name(), "host": socket.gethostname()}


def _refuse_level(scenario: Scenario, level: str) -> None:
    if level not in scenario.levels:
        levels = ", ".join(scenario.levels)
        raise GateRefused(
            Text(f"{scenario.scenario} has no level {level}", f"{scenario.scenario} 没有 {level} 级别"),
            fix=Text(f"its levels: {levels}", f"可用级别：{levels}"),
        )
