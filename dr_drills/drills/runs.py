"""Lists a cloud's recorded drill runs, and checks that an unfinished run can be resumed."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

from dr_drills.drills.history import has_run_ended, is_production_run, list_unhealed_faults
from dr_drills.evidence.approvals.plan_file import hash_plan
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.file import read_events
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.report.history import DRILLS_FOLDER
from govcloud.errors import GateRefused, GovcloudError, InputInvalid, WrongUsage
from govcloud.home import StateDirectory
from govcloud.locks import try_lock
from govcloud.text import Text
from topology.derived.production_faults import find_fault_support
from topology.planning.plan import RULES_BY_PLAN_KIND

if TYPE_CHECKING:
    from dr_drills.drills.resolution import ResolvedScenario

LOCK_FILE = "lock"


@dataclass(frozen=True)
class RecordedRun:
    """One execution of a drill or recovery, as read from disk. `read_error` is set if its journal cannot be read."""

    name: str
    folder: Path
    events: tuple[Event, ...]
    read_error: GovcloudError | None = None

    @property
    def is_open(self) -> bool:
        """Whether the run is unfinished, unreadable, or may have left a fault active."""
        return self.read_error is not None or not has_run_ended(self.events) or bool(list_unhealed_faults(self.events))

    @property
    def blocks_recovery(self) -> bool:
        """Whether `recover` must wait for the run to be resumed or healed.

        A drill on production that has ended never blocks `recover`, even if a fault is not confirmed as undone. A real
        failure may have prevented that confirmation. The fault has expired, or `recover` starts the stopped server.
        """
        return self.is_open and not (is_production_run(self.events) and has_run_ended(self.events))

    @property
    def is_running(self) -> bool:
        """Whether a process on this machine is executing the run."""
        return is_lock_held(self.folder / LOCK_FILE)


def get_drills_directory(state_directory: StateDirectory) -> Path:
    return state_directory.folder / DRILLS_FOLDER


def generate_run_name(scenario: str, now: datetime | None = None) -> str:
    """Return the name for a new drill run: the scenario name followed by a UTC timestamp."""
    return f"{scenario}-{(now or datetime.now(UTC)):%Y%m%dT%H%M%SZ}"


def list_runs(*folders: Path) -> tuple[RecordedRun, ...]:
    """Return all drill and recovery runs recorded in the directories, oldest first."""
    return _sort_by_start(_read_run(path.parent) for folder in folders for path in folder.glob(f"*/{JOURNAL}"))


def list_incident_journals(folder: Path) -> tuple[RecordedRun, ...]:
    """Return the recoveries from real failures, oldest first. Of any other journal, only the first line is read."""
    found = []
    for path in folder.glob(f"*/{JOURNAL}"):
        with path.open("rb") as lines:
            if b'"incident":' in lines.readline():
                found.append(_read_run(path.parent))
    return _sort_by_start(found)


def _sort_by_start(runs: Iterable[RecordedRun]) -> tuple[RecordedRun, ...]:
    return tuple(sorted(runs, key=lambda run: run.events[0].at if run.events else ""))


def find_run(folder: Path, name: str) -> RecordedRun:
    """Return the named run, or the newest unfinished run if `name` is empty. Raises WrongUsage if there is none."""
    all_runs = list_runs(folder)
    if name:
        found = next((run for run in all_runs if run.name == name), None)
    else:
        found = next((run for run in reversed(all_runs) if run.is_open), None)
    if found is None:
        what = Text(f"unknown run: {name}", f"没有名为 {name} 的演练") if name else _NONE_OPEN
        names = ", ".join(run.name for run in all_runs[-5:]) or "-"
        raise WrongUsage(
            what,
            code="run-not-found",
            where=str(folder),
            fix=Text(f"the latest runs are: {names}", f"最近的演练：{names}"),
        )
    return found


_NONE_OPEN = Text(
    "there is no unfinished drill: all runs have ended and their faults are healed", "所有演练均已结束且故障已撤除"
)


def describe_runs_with_faults(folder: Path, topology: Path) -> Iterator[Text]:
    """Yield one line for each drill that may have active faults; for an interrupted drill, with the heal command."""
    for run in list_runs(folder):
        faults = ", ".join(f"{fault.fault} {fault.kind} {fault.name}" for fault in list_unhealed_faults(run.events))
        if not faults and not run.read_error:
            continue
        if run.is_running:
            yield Text(
                f"drill {run.name} is running; active faults: {faults}",
                f"演练 {run.name} 正在进行；生效中的故障：{faults}",
            )
        elif is_production_run(run.events):
            yield _describe_interrupted_production_drill(run, faults, topology)
        else:
            heal = f"govcloud drill heal {topology} {run.name}"
            yield Text(
                f"drill {run.name} was interrupted and left faults active: {faults or '?'}; undo them with: {heal}",
                f"演练 {run.name} 已中断，故障仍在生效：{faults or '?'}；撤除：{heal}",
            )


def _describe_interrupted_production_drill(run: RecordedRun, faults: str, topology: Path) -> Text:
    recover = f"govcloud recover {topology}"
    if all(find_fault_support(fault.fault, fault.kind).expires for fault in list_unhealed_faults(run.events)):
        return Text(
            f"drill {run.name} was interrupted or runs on another machine. Without its controller these faults expire "
            f"by themselves, but fences stay: {faults}; restore redundancy with: {recover}",
            f"演练 {run.name} 已中断，或正在另一台机器上运行。失去控制端后以下故障会自行失效，"
            f"但隔离保持不变：{faults}；恢复冗余：{recover}",
        )
    return Text(
        f"drill {run.name} was interrupted or runs on another machine, and not all of its faults expire by "
        f"themselves: {faults}; undo them with: {recover}",
        f"演练 {run.name} 已中断，或正在另一台机器上运行，且其故障并非都会自行失效：{faults}；撤除：{recover}",
    )


def is_lock_held(lock: Path) -> bool:
    """Return whether a running process holds a lock. The kernel releases the locks of dead processes."""
    try:
        with lock.open("rb") as file:
            return not try_lock(file.fileno(), shared=True)
    except OSError:
        return False


def require_no_open_run(folder: Path, *, for_recovery: bool = False) -> None:
    """Raise GateRefused if an interrupted drill has been neither resumed nor cleaned up with `drill heal`."""
    left = [run.name for run in list_runs(folder) if (run.blocks_recovery if for_recovery else run.is_open)]
    if left:
        raise GateRefused(
            Text(f"an earlier drill or recovery run is unfinished: {left[-1]}", f"有演练尚未结束：{left[-1]}"),
            code="run-unfinished",
            where=str(folder / left[-1]),
            fix=Text(
                f"govcloud drill heal TOPOLOGY {left[-1]} (or drill resume)",
                f"govcloud drill heal 拓扑文件 {left[-1]}（或 drill resume）",
            ),
        )


def read_run_scenario(run: RecordedRun) -> ResolvedScenario:
    """Return the resolved scenario recorded in a run's journal. Raises InputInvalid if it is missing."""
    from dr_drills.drills.resolution import ResolvedScenario  # noqa: PLC0415 - `status` must not load the planner

    if run.read_error:
        raise run.read_error
    try:
        return ResolvedScenario.parse(run.events[0].data["script"])
    except (IndexError, KeyError, ValueError, TypeError) as error:
        raise InputInvalid(
            Text("the journal does not contain the run's scenario", "日志中没有该演练的场景"),
            code="journal-scenario-missing",
            where=str(run.folder / JOURNAL),
        ) from error


def build_plan_content(
    resolved: ResolvedScenario,
    steps: Sequence[Mapping[str, Any]],
    topology_sha256: str,
    approvers_sha256: str = "",
    stated_loss: Mapping[str, Any] | None = None,
) -> dict[str, Any]:
    """Return what a plan's digest covers. It changes with the topology, the cluster state and the planning rules.

    `steps` are the serialized predicted steps; their durations are left out. The list of approvers is covered if a
    supervising organization signed that list, and the possible loss if `recover` stated it to an approver.
    """
    rows = [{name: value for name, value in step.items() if name != "predicted_s"} for step in steps]
    optional = {"approvers_sha256": approvers_sha256, "stated_loss": stated_loss}
    content = {"script": resolved.document(), "steps": rows, "topology_sha256": topology_sha256}
    return content | {name: value for name, value in optional.items() if value}


def require_current_plan(run: RecordedRun, topology_sha256: str, plan: str = "") -> None:
    """Raise GateRefused if the plan in a drill's journal is out of date, or its hash differs from `plan` (--plan)."""
    facts = run.events[0].data
    steps, approvers = facts.get("steps") or [], str(facts.get("approvers_sha256") or "")
    content = build_plan_content(read_run_scenario(run), steps, topology_sha256, approvers, facts.get("stated_loss"))
    rules = {rule.id: (rule.timeout_s, str(rule.consent)) for rows in RULES_BY_PLAN_KIND.values() for rule in rows}
    rows = (
        (facts.get("topology_sha256") != topology_sha256, _TOPOLOGY_CHANGED),
        (bool(plan) and facts.get("plan_sha256") != plan, _OTHER_PLAN),
        (facts.get("plan_sha256") != hash_plan(content), _PLAN_CHANGED),
        (any(rules.get(step["rule"]) != (step["timeout_s"], step["consent"]) for step in steps), _RULES_CHANGED),
    )
    for stale, why in rows:
        if stale:
            raise GateRefused(
                Text(f"the plan is stale: {why.en}", f"计划已过期：{why.zh}"),
                code="plan-stale",
                where=run.name,
                fix=Text("undo the drill's injected faults: govcloud drill heal", "请撤除故障：govcloud drill heal"),
            )


_TOPOLOGY_CHANGED = Text("the topology has changed since the run began", "演练开始后拓扑已变化")
_OTHER_PLAN = Text("the run's plan is not the one given with --plan", "该演练的计划与 --plan 指定的不同")
_PLAN_CHANGED = Text("the plan in the journal does not match its recorded digest", "日志中的计划与其摘要不符")
_RULES_CHANGED = Text("the planning rules have changed since the run began", "演练开始后规划规则已变化")


def _read_run(folder: Path) -> RecordedRun:
    try:
        return RecordedRun(folder.name, folder, read_events(folder))
    except GovcloudError as error:
        return RecordedRun(folder.name, folder, (), error)
