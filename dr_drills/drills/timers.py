"""Renders a systemd service and timer for each scheduled drill of a topology. Has no side effects."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from dr_drills.drills.scenarios.scenario import Scenario
from topology.language.time_zones import drill_calendars
from topology.model import Cloud, Drill
from topology.planning.plan import RULES_BY_PLAN_KIND
from topology.planning.steps import RequiredApproval

UNIT_HEADER = "# Written by `govcloud drill schedule`; change the topology, not this file.\n"


@dataclass(frozen=True)
class UnitEnvironment:
    """The program, user, working directory and environment variables of a generated systemd service.

    Without these settings, systemd would run the command as root in /.
    """

    program: Path
    user: str
    folder: Path
    environ: Mapping[str, str]


def needs_approval(drill: Drill, scenario: Scenario) -> bool:
    """Return whether a drill has a step that can lose data and therefore needs a second person's approval."""
    courses = (*scenario.recovery.courses, *scenario.recovery.afterwards)
    rules = (rule for course in courses for rule in RULES_BY_PLAN_KIND[course.plan])
    return drill.level != "tabletop" and any(rule.consent is RequiredApproval.SECOND_PERSON for rule in rules)


def render_drill_units(
    cloud: Cloud, topology: Path, caller: UnitEnvironment, approvals: Mapping[str, Path]
) -> dict[str, str]:
    """Return the systemd service and timer files of the scheduled drills, by file name.

    `approvals` has a directory for each drill that needs an approval. A drill missed while the machine was off starts
    late (Persistent=), but refuses to run outside its time window. If several machines have the timer, the drill lock
    lets only one of them run the drill.
    """
    found: dict[str, str] = {}
    for name, calendar in drill_calendars(cloud).items():
        unit, drill = f"govcloud-drill-{cloud.name}-{name}", cloud.drills[name]
        line = [*build_drill_arguments(drill, topology, approvals.get(name)), "--window", f"{drill.window}/{calendar}"]
        found[f"{unit}.service"] = render_service_unit(f"drill {name} of {cloud.name}", line, caller)
        found[f"{unit}.timer"] = render_timer_unit(f"drill {name} of {cloud.name}", calendar)
    return found


def build_drill_arguments(drill: Drill, topology: Path, approvals: Path | None) -> list[str]:
    """Return the command arguments of a scheduled drill. --allow-data-loss has no effect without a signed approval."""
    line = ["drill", "run", str(topology), drill.scenario, "--level", drill.level]
    line += ["--site", drill.site] if drill.site else []
    line += ["--carrier", drill.carrier] if drill.carrier else []
    line += ["--service", drill.service] if drill.service else []
    line += ["--approval", str(approvals), "--allow-data-loss"] if approvals else []
    return line


def render_service_unit(title: str, arguments: list[str], caller: UnitEnvironment, note: str = UNIT_HEADER) -> str:
    variables = (shlex.quote(f"{name}={value}") for name, value in caller.environ.items())
    # systemd expands $ in a command line, even inside quotes.
    command = shlex.join([str(caller.program), *arguments]).replace("$", "$$")
    return _escape_specifiers(
        f"{note}[Unit]\nDescription=govcloud {title}\nAfter=network-online.target\nWants=network-online.target\n\n"
        f"[Service]\nType=oneshot\nUser={caller.user}\nWorkingDirectory=-{caller.folder}\n"
        + "".join(f"Environment={one}\n" for one in variables)
        + f"ExecStart={command}\nKillSignal=SIGINT\nTimeoutStopSec=10min\n"
    )


def render_timer_unit(title: str, calendar: str, note: str = UNIT_HEADER) -> str:
    return (
        f"{note}[Unit]\nDescription=govcloud {title}\n\n"
        f"[Timer]\nOnCalendar={calendar}\nPersistent=true\nAccuracySec=1min\n\n[Install]\nWantedBy=timers.target\n"
    )


def _escape_specifiers(text: str) -> str:
    """Escape %, which systemd expands as a specifier everywhere in a unit file."""
    return text.replace("%", "%%")
