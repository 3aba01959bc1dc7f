"""Lists and locks a cloud's runs in the state directory, and checks that an unfinished run can be resumed."""

from __future__ import annotations

import fcntl
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path
from typing import Any

from dr_drills.drills.history import is_over, open_faults
from dr_drills.drills.script import Script
from dr_drills.evidence.journal.event import Event, canonical
from dr_drills.evidence.journal.file import read_events
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.report.kept import FOLDER
from govcloud.errors import GateRefused, GovcloudError, InputInvalid, WrongUsage
from govcloud.home import Home
from govcloud.locks import hold
from govcloud.text import Text
from topology.planning.plan import TABLE

LOCK = "lock"


@dataclass(frozen=True)
class Run:
    """A run as read from its directory. `read_error` is set if its journal cannot be read."""

    name: str
    folder: Path
    events: tuple[Event, ...]
    damage: GovcloudError | None = None

    @property
    def is_open(self) -> bool:
        """Whether the run is unfinished, unreadable, or may have left a fault active."""
        return self.damage is not None or not is_over(self.events) or bool(open_faults(self.events))


def drills_folder(home: Home) -> Path:
    return home.folder / FOLDER


def new_name(scenario: str, now: datetime | None = None) -> str:
    """Return a timestamped name for a new run."""
    return f"{scenario}-{(now or datetime.now(UTC)):%Y%m%dT%H%M%SZ}"


def runs(folder: Path) -> tuple[Run, ...]:
    """Return all runs, the oldest first."""
    found = (_read(path.parent) for path in folder.glob(f"*/{JOURNAL}"))
    return tuple(sorted(found, key=lambda run: run.events[0].at if run.events else ""))


def find(folder: Path, name: str) -> Run:
    """Return the named run, or the newest unfinished run if `name` is empty. Raises WrongUsage if there is none."""
    there = runs(folder)
    if name:
        found = next((run for run in there if run.name == name), None)
    else:
        found = next((run for run in reversed(there) if run.is_open), None)
    if found is None:
        what = Text(f"unknown run: {name}", f"没有名为 {name} 的演练") if name else _NONE_OPEN
        names = ", ".join(run.name for run in there[-5:]) or "-"
        raise WrongUsage(
            what,
            code="run-not-found",
            where=str(folder),
            fix=Text(f"the latest runs are: {names}", f"最近的演练：{names}"),
        )
    return found


_NONE_OPEN = Text("all runs have ended and their faults are healed", "所有演练均已结束且故障已撤除")


@contextmanager
def alone(folder: Path, command: str) -> Iterator[None]:
    """Hold the cloud's local drill lock. Raises GateRefused, naming the holder, if it is taken."""
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    with hold(folder / LOCK, command):
        yield


def in_force_since(folder: Path, topology: Path) -> Iterator[Text]:
    """Yield one line for each run that may have active faults, with the command that heals them."""
    for run in runs(folder):
        faults = ", ".join(f"{fault.fault} {fault.kind} {fault.name}" for fault in open_faults(run.events))
        if not faults and not run.damage:
            continue
        if _is_held(run.folder / LOCK):
            yield Text(
                f"drill {run.name} is running; active faults: {faults}",
                f"演练 {run.name} 正在进行；生效中的故障：{faults}",
            )
        else:
            heal = f"govcloud drill heal {topology} {run.name}"
            yield Text(
                f"drill {run.name} was interrupted and left faults active: {faults or '?'}; undo them with: {heal}",
                f"演练 {run.name} 已中断，故障仍在生效：{faults or '?'}；撤除：{heal}",
            )


def _is_held(lock: Path) -> bool:
    """Return whether a running process holds a lock. The kernel releases the locks of dead processes."""
    try:
        with lock.open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    except OSError:
        return False
    return False


def refuse_open(folder: Path) -> None:
    """Raise GateRefused if an interrupted run has been neither resumed nor healed."""
    left = [run.name for run in runs(folder) if run.is_open]
    if left:
        raise GateRefused(
            Text(f"an earlier run is unfinished: {left[-1]}", f"有演练尚未结束：{left[-1]}"),
            code="run-unfinished",
            where=str(folder / left[-1]),
            fix=Text(
                f"govcloud drill heal TOPOLOGY {left[-1]} (or drill resume)",
                f"govcloud drill heal 拓扑文件 {left[-1]}（或 drill resume）",
            ),
        )


def script_of(run: Run) -> Script:
    """Return the resolved scenario recorded in a run's journal. Raises InputInvalid if it is missing."""
    if run.damage:
        raise run.damage
    try:
        return Script.parse(run.events[0].data["script"])
    except (IndexError, KeyError, ValueError, TypeError) as error:
        raise InputInvalid(
            Text("the journal does not contain the run's scenario", "日志中没有该演练的场景"),
            code="journal-scenario-missing",
            where=str(run.folder / JOURNAL),
        ) from error


def plan_digest(
    script: Script, steps: Sequence[Mapping[str, Any]], topology_sha256: str, approvers_sha256: str = ""
) -> str:
    """Return the hex SHA-256 of a plan. It changes with the topology, the cluster state and the planning rules.

    `steps` are the serialized predicted steps; their durations are excluded. The approvers list is included if a
    supervising party signed it.
    """
    rows = [{name: value for name, value in step.items() if name != "predicted_s"} for step in steps]
    document = {"script": script.document(), "steps": rows, "topology_sha256": topology_sha256}
    document |= {"approvers_sha256": approvers_sha256} if approvers_sha256 else {}
    return sha256(canonical(document)).hexdigest()


def refuse_stale(run: Run, topology_sha256: str, plan: str = "") -> None:
    """Raise GateRefused if a run's recorded plan is out of date or does not have the requested digest `plan`."""
    facts = run.events[0].data
    steps, approvers = facts.get("steps") or [], str(facts.get("approvers_sha256") or "")
    rules = {rule.id: (rule.timeout_s, str(rule.consent)) for rows in TABLE.values() for rule in rows}
    rows = (
        (facts.get("topology_sha256") != topology_sha256, _TOPOLOGY_CHANGED),
        (bool(plan) and facts.get("plan_sha256") != plan, _OTHER_PLAN),
        (facts.get("plan_sha256") != plan_digest(script_of(run), steps, topology_sha256, approvers), _PLAN_CHANGED),
        (any(rules.get(one["rule"]) != (one["timeout_s"], one["consent"]) for one in steps), _TABLES_CHANGED),
    )
    for stale, why in rows:
        if stale:
            raise GateRefused(
                Text(f"the plan is stale: {why.en}", f"计划已过期：{why.zh}"),
                code="plan-stale",
                where=run.name,
                fix=Text("undo its faults: govcloud drill heal", "请撤除故障：govcloud drill heal"),
            )


_TOPOLOGY_CHANGED = Text("the topology has changed since the run began", "演练开始后拓扑已变化")
_OTHER_PLAN = Text("the run's plan is not the one given with --plan", "该演练的计划与 --plan 指定的不同")
_PLAN_CHANGED = Text("the plan in the journal does not match its recorded digest", "日志中的计划与其摘要不符")
_TABLES_CHANGED = Text("the planning rules have changed since the run began", "演练开始后规划规则已变化")


def _read(folder: Path) -> Run:
    try:
        return Run(folder.name, folder, read_events(folder))
    except GovcloudError as error:
        return Run(folder.name, folder, (), error)
