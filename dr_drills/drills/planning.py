"""Plans a drill against the current state of a cloud: its steps and their expected durations."""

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
    """The command-line options of a drill. `targets` holds TargetSelection fields; `plan` is the approved digest."""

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
    """A drill that is planned and ready to start. `digest` identifies the plan that a second person approves.

    `approvers_sha256` is the hash of the approvers list signed by a supervising party, or "" if there is none.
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
        """Return the data of the `run-began` event."""
        return {
            **facts_of(self.opened.cloud, self.script, self.steps),
            "topology_sha256": self.opened.digest,
            "plan_sha256": self.digest,
            "approvers_sha256": self.approvers_sha256,
            **operator(),
        }


def declared(path: Path, name: str, level: Level | None, given: Mapping[str, str]) -> tuple[str, Level, dict[str, str]]:
    """Return the scenario, level and targets for a name. A drill declared in the topology supplies defaults."""
    drills = {} if is_scenario(name) else load_cloud(path).drills
    if name not in drills:
        find(name, drills)
        return name, level or "full", dict(given)
    drill = drills[name]
    own = {"site": drill.site, "carrier": drill.carrier, "service": drill.service}
    return drill.scenario, level or drill.level, {key: value or own.get(key) or "" for key, value in given.items()}


def plan_drill(path: Path, name: str, asked: Asked, find_lab: FindLab, note: Callable[[Text], None]) -> Planned:
    """Plan a drill without changing anything. Raises WrongUsage, InputInvalid, GateRefused."""
    scenario = named(name)
    _refuse_level(scenario, asked.level)
    opened = open_cloud(path, find_lab, note)
    worlds = opened.observer.look()
    machines = tuple(place.host for place in opened.fleet.places)
    stage = Stage(opened.cloud, worlds, opened.database_hosts(), Choice(**asked.named), machines)
    return planned_on(opened, worlds, write(scenario, stage, asked.level))


def planned_on(opened: OpenCloud, worlds: Mapping[str, World], script: Script) -> Planned:
    """Plan a resolved scenario against the observed cluster states."""
    lately = {rule: found.seconds for rule, found in measured(kept_reports(opened.home)).items()}
    steps = foresee(script, worlds, lately)
    approvers = pinned(opened.path, opened.cloud, opened.home.folder)
    digest = plan_digest(script, [one.document() for one in steps], opened.digest, approvers)
    return Planned(opened, script, steps, digest, approvers)


def operator() -> dict[str, str]:
    """Return the operator's name and this machine's hostname as journal fields."""
    return {"operator": operator_name(), "host": socket.gethostname()}


def _refuse_level(scenario: Scenario, level: str) -> None:
    if level not in scenario.levels:
        levels = ", ".join(scenario.levels)
        raise GateRefused(
            Text(f"{scenario.scenario} does not support level {level}", f"{scenario.scenario} 不支持 {level} 级别"),
            code="drill-level-unsupported",
            fix=Text(f"choose one of: {levels}", f"可用级别：{levels}"),
        )
