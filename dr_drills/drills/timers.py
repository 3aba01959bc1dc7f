"""Renders a systemd service and timer for each scheduled drill of a topology. Has no side effects."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from dr_drills.drills.scenarios.scenario import Scenario
from dr_drills.drills.scheduled_runs import get_drill_targets
from topology.derived.applications import list_applications
from topology.language.drill_requirements import TEST_FAILOVER
from topology.language.time_zones import drill_calendars
from topology.model import Cloud, Drill
from topology.planning.plan import RULES_BY_PLAN_KIND
from topology.planning.steps import PlanKind, RequiredApproval, StepAction

_HEADER_END = "; change the topology, not this file.\n"
"""Identifies a drill's unit, whichever release wrote it."""
UNIT_HEADER = f"# Written by `govcloud timers`{_HEADER_END}"
DRILL_TIMEOUT = "12h"
"""When systemd stops a drill that hangs. A timer does not fire while its service runs, so there must be a limit."""
EXPIRY_CALENDAR = "*:0/15"
_ONCE = ("Type=oneshot", "KillMode=mixed")
"""Only govcloud gets the signal, because it needs its SSH connections to undo the faults."""
_DAEMON = ("Type=exec", "Restart=always", "RestartSec=10s", "SuccessExitStatus=130", "KillMode=control-group")
"""With `mixed`, systemd would kill the process that ends servers' pauses as soon as govcloud has exited."""
_PLAIN_WORD = re.compile(r"[\w@%+=:,./-]+", re.ASCII)
_NEEDS_ESCAPE = re.compile(r"[\\'\x00-\x1f\x7f]")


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
    rules = [rule for course in courses for rule in RULES_BY_PLAN_KIND[course.plan]]
    if any(course.plan is PlanKind.CITY_SWITCHOVER for course in courses):
        # A switchover leaves no diverged timeline, so the failback that follows it skips the rebuild.
        rules = [rule for rule in rules if rule.action is not StepAction.REBUILD_CITY]
    return drill.level != "tabletop" and any(rule.consent is RequiredApproval.SECOND_PERSON for rule in rules)


def render_drill_units(
    cloud: Cloud, topology: Path, caller: UnitEnvironment, approvals: Mapping[str, Path]
) -> dict[str, str]:
    """Return the systemd service and timer files of the scheduled drills, by file name.

    `approvals` has a directory for each drill that needs an approval. A drill missed while the machine was off starts
    late (Persistent=), but refuses to run outside its time window. If several machines have the timer, the drill lock
    lets only one of them run the drill. A cloud with test failovers also gets a timer that removes the expired ones.
    """
    jobs = {}
    for name, calendar in drill_calendars(cloud).items():
        drill = cloud.drills[name]
        line = [*build_drill_arguments(drill, topology, approvals.get(name)), "--window", f"{drill.window}/{calendar}"]
        jobs[f"govcloud-drill-{cloud.name}-{name}"] = (f"drill {name} of {cloud.name}", line, calendar)
    if _has_test_failovers(cloud):
        line = ["drill", "remove-test-failover", str(topology), "--expired"]
        title = f"removal of the expired test failovers of {cloud.name}"
        jobs[f"govcloud-test-failover-expiry-{cloud.name}"] = (title, line, EXPIRY_CALENDAR)
    found: dict[str, str] = {}
    for unit, (title, line, calendar) in jobs.items():
        found[f"{unit}.service"] = render_service_unit(title, line, caller, timeout=DRILL_TIMEOUT)
        found[f"{unit}.timer"] = render_timer_unit(title, calendar)
    return found


def is_drill_unit_of(cloud: Cloud, text: str) -> bool:
    """Return whether a systemd unit belongs to a drill of this cloud, judging by the unit file's text.

    The file name is not enough, because the names of two clouds' units can look alike.
    """
    return _HEADER_END in text and bool(re.search(rf"^Description=.* of {cloud.name}$", text, re.MULTILINE))


def _has_test_failovers(cloud: Cloud) -> bool:
    consents = (one.spec.drills for one in list_applications(cloud))
    return any(drill.scenario == TEST_FAILOVER for drill in cloud.drills.values()) or any(
        consent and TEST_FAILOVER in consent.allow for consent in consents
    )


def build_drill_arguments(drill: Drill, topology: Path, approvals: Path | None) -> list[str]:
    """Return the command arguments of a scheduled drill. --allow-data-loss has no effect without a signed approval."""
    if drill.scenario == TEST_FAILOVER:
        applications = (word for name in drill.applications for word in ("--application", name))
        return ["drill", TEST_FAILOVER, str(topology), *applications, "--source", drill.source]
    line = ["drill", "run", str(topology), drill.scenario, "--level", drill.level]
    line += [word for option, target in get_drill_targets(drill).items() for word in (f"--{option}", target)]
    line += ["--approval", str(approvals), "--allow-data-loss"] if approvals else []
    return line


def render_service_unit(
    title: str,
    arguments: list[str],
    caller: UnitEnvironment,
    note: str = UNIT_HEADER,
    *,
    timeout: str = "infinity",
    is_daemon: bool = False,
) -> str:
    """Return a service that runs govcloud as the caller's account: once and for at most `timeout`, or as a daemon."""
    # The default place for decrypted keys and SSH control sockets would be /dev/shm, where systemd-logind deletes an
    # account's files when it logs out. The name is short, because the path of a socket is limited to 107 bytes.
    runtime = f"govcloud-{sha256(title.encode()).hexdigest()[:8]}"
    variables = {**caller.environ, "XDG_RUNTIME_DIR": f"/run/{runtime}"}
    # systemd expands $ in the arguments of a command, even inside quotes.
    command = (_quote(str(caller.program)), *(_quote(word).replace("$", "$$") for word in arguments))
    service = (
        *(_DAEMON if is_daemon else _ONCE),
        f"User={caller.user}",
        f"WorkingDirectory=-{caller.folder}",
        f"RuntimeDirectory={runtime}",
        "RuntimeDirectoryMode=0700",
        *(f"Environment={_quote(f'{name}={value}')}" for name, value in variables.items()),
        f"ExecStart={' '.join(command)}",
        f"TimeoutStartSec={timeout}",
        "KillSignal=SIGINT",
        "TimeoutStopSec=10min",
    )
    return _escape_specifiers(
        f"{note}[Unit]\nDescription=govcloud {title}\n"
        "After=network-online.target remote-fs.target\nWants=network-online.target\n\n[Service]\n"
        + "".join(f"{line}\n" for line in service)
        + "\n[Install]\nWantedBy=multi-user.target\n" * is_daemon
    )


def render_timer_unit(title: str, calendar: str, note: str = UNIT_HEADER) -> str:
    return (
        f"{note}[Unit]\nDescription=govcloud {title}\n\n"
        f"[Timer]\nOnCalendar={calendar}\nPersistent=true\nAccuracySec=1s\n\n[Install]\nWantedBy=timers.target\n"
    )


def _quote(word: str) -> str:
    """Quote a word for systemd, which unlike a shell interprets backslashes inside single quotes."""
    if _PLAIN_WORD.fullmatch(word):
        return word
    escaped = _NEEDS_ESCAPE.sub(lambda found: f"\\x{ord(found[0]):02x}", word)
    return f"'{escaped}'"


def _escape_specifiers(text: str) -> str:
    """Escape %, which systemd expands as a specifier everywhere in a unit file."""
    return text.replace("%", "%%")
