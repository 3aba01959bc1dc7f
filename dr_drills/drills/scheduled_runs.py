"""Stores the outcome of each scheduled drill, including drills that were refused before they had a journal."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Literal

from pydantic import AwareDatetime, BaseModel, ValidationError

from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from playbooks.host.metrics import format_header, format_sample
from topology.derived.applications import find_application
from topology.language.drill_requirements import TEST_FAILOVER
from topology.language.time_zones import drill_calendars
from topology.model import Cloud, Drill

SCHEDULED_RUNS_FOLDER = "scheduled-runs"
METRIC_PREFIX = "govcloud_drill_scheduled"
ScheduledOutcome = Literal["running", "passed", "failed", "refused"]


@dataclass(frozen=True)
class Invocation:
    """The command-line arguments that identify which of the topology's declared drills a command runs.

    `window` is the value of --window, which every timer passes. `targets` holds options such as --site.
    """

    scenario: str
    level: str = ""
    targets: Mapping[str, str] = field(default_factory=dict)
    window: str = ""
    applications: tuple[str, ...] = ()
    source: str = "replica"


class ScheduledRun(BaseModel):
    """One attempt to run a scheduled drill, on the machine `controller`.

    `next_due` is the first scheduled time after `began`, or None if there is none. Attempts with the same `next_due`
    therefore belong to the same scheduled time. `code` and `message` (by language) say why it did not pass.
    """

    format: Literal[1] = 1
    drill: str
    calendar: str
    controller: str
    began: AwareDatetime
    next_due: AwareDatetime | None
    ended: AwareDatetime | None = None
    outcome: ScheduledOutcome = "running"
    code: str = ""
    message: dict[str, str] = {}


def get_drill_targets(drill: Drill) -> dict[str, str]:
    """Return the target options that a declared drill sets, such as {"site": "anxi"}."""
    targets = {name: getattr(drill, name) for name in ("site", "carrier", "service", "host", "link")}
    return {option: target for option, target in targets.items() if target}


def find_scheduled_drills(cloud: Cloud, invocation: Invocation) -> dict[str, str]:
    """Return the scheduled drills that match a command's arguments, as calendar expressions by drill name.

    Drills are matched by their arguments, because the systemd units of earlier releases do not pass the drill's name.
    The first release did not add the cloud's time zone to the calendar expression.
    """
    given = invocation.window.partition("/")[2]
    return {
        name: calendar
        for name, calendar in drill_calendars(cloud).items()
        if given in {"", calendar, cloud.drills[name].schedule}
        and _is_same_drill(cloud, cloud.drills[name], invocation)
    }


def _is_same_drill(cloud: Cloud, drill: Drill, invocation: Invocation) -> bool:
    if drill.scenario != invocation.scenario:
        return False
    if drill.scenario == TEST_FAILOVER:
        declared, given = (
            {one.name if (one := find_application(cloud, name)) else name for name in names}
            for names in (drill.applications, invocation.applications)
        )
        return declared == given and drill.source == invocation.source
    targets = {option: target for option, target in invocation.targets.items() if target}
    return drill.level == invocation.level and get_drill_targets(drill) == targets


def save_scheduled_run(home: StateDirectory, run: ScheduledRun) -> None:
    """Save the record of a scheduled drill in its own file, so that machines sharing a state backend never conflict."""
    name = f"{run.drill}.{run.began:%Y%m%dT%H%M%SZ}.{run.controller}.json"
    home.make()
    write_atomically(home.folder / SCHEDULED_RUNS_FOLDER / name, run.model_dump_json(indent=1) + "\n")


def read_scheduled_runs(home: StateDirectory) -> tuple[ScheduledRun, ...]:
    """Return the records of past scheduled drills, oldest first, skipping unreadable ones."""
    runs = []
    for path in (home.folder / SCHEDULED_RUNS_FOLDER).glob("*.json"):
        with suppress(OSError, ValidationError):
            runs.append(ScheduledRun.model_validate_json(path.read_bytes()))
    return tuple(sorted(runs, key=lambda run: run.began))


def select_last_runs(runs: tuple[ScheduledRun, ...]) -> dict[str, ScheduledRun]:
    """Return the last attempt of each scheduled drill.

    As in the alerts, a refused attempt is ignored if the drill has already run for the same scheduled time.
    """
    last: dict[str, ScheduledRun] = {}
    for run in runs:
        before = last.get(run.drill)
        if not (
            run.outcome == "refused" and before and before.outcome != "refused" and before.next_due == run.next_due
        ):
            last[run.drill] = run
    return last


def render_scheduled_metrics(run: ScheduledRun) -> str:
    """Return the Prometheus metrics for one attempt to run a scheduled drill.

    The drill's name is in the label `schedule`, because the label `drill` marks the alerts that a drill causes.
    """
    labels = {"schedule": run.drill, **run.model_dump(include={"calendar", "controller", "outcome", "code"})}
    next_due = run.next_due.timestamp() if run.next_due else "+Inf"
    metrics = (
        ("timestamp_seconds", "When a scheduled drill reached this outcome.", (run.ended or run.began).timestamp()),
        ("next_timestamp_seconds", "The first scheduled time after this attempt.", next_due),
    )
    return "".join(
        format_header(f"{METRIC_PREFIX}_{name}", about) + format_sample(f"{METRIC_PREFIX}_{name}", value, **labels)
        for name, about, value in metrics
    )
