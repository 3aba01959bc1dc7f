"""Decides whether a drill may start, by checking opt-ins, windows, blackouts, capacity, data loss and `drill stop`."""

from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime, timedelta

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.guards.capacity import list_degraded_applications, list_shortages, list_stale_replicas
from dr_drills.drills.guards.stop_switch import open_stop_switch
from dr_drills.drills.planning import PlannedRun
from dr_drills.drills.resolution import PlannedFault
from govcloud.errors import GateRefused
from govcloud.polling import poll
from govcloud.text import MAX_CHOICES, Text, abbreviate_names
from health.status.report import check_health
from stacks.budget import uniform_budget
from topology.derived.applications import list_applications
from topology.derived.rehearsal_windows import NEVER, find_period_end, list_open_periods
from topology.derived.rehearsals import (
    DrillImpact,
    add_dependents,
    classify_fault,
    describe_blackout,
    find_blackout,
    find_next_blackout_start,
    list_missing_consents,
    list_target_services,
    list_test_failover_subjects,
)
from topology.model import Cloud
from topology.model.rehearsals import DrillKind
from topology.planning.steps import StepAction
from topology.review.drills import format_local_time

RESERVE_S = 330.0
"""The time allowed beyond a drill's predicted steps: for the baseline, and for the healed servers to rejoin."""
HEALTH_TIMEOUT_S = 5.0
REPLICA_SYNC_WAIT_S = 5.0
"""How long to keep polling for a standby to be in sync. Under load, one observation is not enough."""
_LONGEST_RUN = timedelta(days=7)


def require_permitted(planned: PlannedRun, *, production: bool, now: datetime | None = None) -> datetime | None:
    """Check that a drill may start now. Raises GateRefused for the first failed check.

    In a lab only the stop switch applies. For faults on production, returns the deadline for undoing them, if any: the
    end of the drill window or the start of a blackout.
    """
    if not production:
        open_stop_switch(planned.tools).require_not_set(production=False)
        return None
    now, cloud = now or datetime.now(UTC), planned.deployed.cloud
    if refusal := next(_iter_refusals(planned, now), None):
        raise refusal
    if not planned.resolved.faults:
        return None
    ends = (_find_window(cloud, now)[0], find_next_blackout_start(cloud, now, now + _LONGEST_RUN))
    return min((end for end in ends if end and end != NEVER), default=None)


def list_refusals(planned: PlannedRun, now: datetime | None = None) -> list[GateRefused]:
    """Return every reason for which a drill would be refused on production now."""
    return list(_iter_refusals(planned, now or datetime.now(UTC)))


def require_test_failover_permitted(
    tools: FailoverTools, applications: Sequence[str], *, production: bool, now: datetime | None = None
) -> None:
    """Raise GateRefused if an isolated test failover may not start.

    Drill windows do not apply, because the test does not affect production clients.
    """
    if production:
        cloud, now = tools.deployed.cloud, now or datetime.now(UTC)
        impact: DrillImpact = {"test-failover": list_test_failover_subjects(cloud, applications)}
        for refusal in (*_check_consents(cloud, impact), *_check_blackouts(cloud, now, now)):
            raise refusal
    open_stop_switch(tools).require_not_set(production=production)


def estimate_duration(planned: PlannedRun) -> timedelta:
    """Return how long a drill should be expected to take, until the cloud has its full redundancy again."""
    faults_s = max((fault.after_s + (fault.lasts_s or 0.0) for fault in planned.resolved.faults), default=0.0)
    return timedelta(seconds=faults_s + planned.predicted_s + planned.resolved.hold_s + RESERVE_S)


def compute_impact(planned: PlannedRun) -> DrillImpact:
    """Return the services and applications that a drill affects, directly or as dependents, by kind of failure."""
    cloud, direct = planned.deployed.cloud, dict[DrillKind, set[str]]()
    for fault in _list_disruptions(planned):
        names = direct.setdefault(classify_fault(fault.fault, fault.kind), set())
        names |= list_target_services(cloud, fault.kind, fault.name) | {one.service for one in planned.steps}
    return add_dependents(cloud, direct)


def _list_disruptions(planned: PlannedRun) -> list[PlannedFault]:
    """Return a drill's faults, and each fence as one more: it cuts off a whole site, whatever the fault was."""
    fenced = (one.step.target for one in planned.steps if one.step.rule.action is StepAction.FENCE)
    return [*planned.resolved.faults, *(PlannedFault("cut", "site", site, 0.0, None) for site in fenced)]


def _iter_refusals(planned: PlannedRun, now: datetime) -> Iterator[GateRefused]:
    """Yield each reason to refuse a drill. Offline checks come first; the stop switch is read last, to be current."""
    cloud, end = planned.deployed.cloud, now + estimate_duration(planned)
    yield from _check_data_loss(planned)
    yield from _check_blackouts(cloud, now, end)
    if _list_disruptions(planned):
        impact = compute_impact(planned)
        yield from _check_enabled(cloud)
        yield from _check_consents(cloud, impact)
        yield from _check_window(cloud, now, end)
        yield from _check_capacity(planned, {name for names in impact.values() for name in names})
    if refusal := open_stop_switch(planned.tools).find_refusal(production=True):
        yield refusal


def _check_data_loss(planned: PlannedRun) -> Iterator[GateRefused]:
    scenario = planned.resolved.scenario
    forces_quorum = any(one.step.rule.action is StepAction.FORCE_STORE for one in planned.steps)
    if scenario.expect.rows != "none" or planned.needs_second_person or forces_quorum:
        yield GateRefused(
            Text(
                "this drill can lose acknowledged writes or forces a new etcd quorum, so it never runs on production",
                "该演练可能丢失已确认的写入，或会强制重建 etcd 多数派，因此不得在生产环境执行",
            ),
            code="drill-loses-data",
            where=scenario.scenario,
            fix=Text(
                "run it in a lab; on production, test the DR site with `govcloud drill test-failover` or full-failback",
                "请在实验环境中执行；在生产环境可用 `govcloud drill test-failover` 或 full-failback 检验灾备中心",
            ),
        )


def _check_enabled(cloud: Cloud) -> Iterator[GateRefused]:
    if cloud.rehearsals is None:
        yield GateRefused(
            Text(
                "this cloud is not a lab, and its topology does not permit faults",
                "该云不是实验环境，且其拓扑未允许注入故障",
            ),
            code="rehearsals-not-enabled",
            where=cloud.name,
            fix=Text(
                "add `rehearsals` to the topology (docs/how-to/production-drills.md), or run the drill in a lab",
                "请在拓扑中添加 `rehearsals`（见 docs/zh/production-drills.md），或在实验环境中执行该演练",
            ),
        )


def _check_consents(cloud: Cloud, impact: DrillImpact) -> Iterator[GateRefused]:
    if missing := list_missing_consents(cloud, impact):
        names = abbreviate_names((one.name for one in missing), MAX_CHOICES)
        lines = "".join(f"\n     {one.instruction}" for one in missing[:MAX_CHOICES])
        yield GateRefused(
            Text(
                f"this drill would affect services or applications that have not opted in to it: {names.en}",
                f"该演练会影响尚未许可此类演练的服务或应用：{names.zh}",
            ),
            code="drill-not-opted-in",
            where=cloud.name,
            fix=Text(
                f"once their owners agree, write in the topology:{lines}",
                f"征得其负责人同意后，请在拓扑中写入：{lines}",
            ),
        )


def _check_blackouts(cloud: Cloud, start: datetime, end: datetime) -> Iterator[GateRefused]:
    if blackout := find_blackout(cloud, start, end):
        yield GateRefused(
            describe_blackout(blackout),
            code="drill-blackout",
            where="rehearsals.blackouts",
            fix=Text(f"run the drill after {blackout.until}", f"请在 {blackout.until} 之后执行演练"),
        )


def _find_window(cloud: Cloud, now: datetime) -> tuple[datetime | None, datetime | None]:
    """Return when the window that is open now ends, and when the next one opens. Each is None if there is none."""
    if not (cloud.rehearsals and cloud.rehearsals.windows):
        return NEVER, None
    periods = list_open_periods(cloud, [now])
    return find_period_end(periods, now), next((start for start, _ in periods if start > now), None)


def _check_window(cloud: Cloud, now: datetime, end: datetime) -> Iterator[GateRefused]:
    closes, opens = _find_window(cloud, now)
    if closes and end <= closes:
        return
    fix = Text(
        "there is no future window; add one to rehearsals.windows", "今后没有演练窗口；请在 rehearsals.windows 中添加"
    )
    if opens:
        when = format_local_time(cloud, opens)
        fix = Text(f"the next window opens at {when}", f"下一个窗口于 {when} 开启")
    if closes is None:
        what = Text("no rehearsal window is open", "当前不在允许演练的时间窗口内")
        yield GateRefused(what, code="rehearsal-window-closed", where="rehearsals.windows", fix=fix)
        return
    until, last = format_local_time(cloud, end), format_local_time(cloud, closes)
    what = Text(
        f"the drill may take until {until}, but its window closes at {last}",
        f"演练可能持续到 {until}，而窗口于 {last} 关闭",
    )
    yield GateRefused(what, code="rehearsal-window-too-short", where="rehearsals.windows", fix=fix)


def _check_capacity(planned: PlannedRun, affected: Collection[str]) -> Iterator[GateRefused]:
    tools, cloud = planned.tools, planned.deployed.cloud
    if shortages := list(list_shortages(cloud, _list_disruptions(planned))):
        yield GateRefused(
            _add_details(
                Text("not enough capacity would remain during this drill's faults", "该演练的故障发生后，剩余资源不足"),
                shortages,
            ),
            code="drill-capacity-short",
            where=planned.resolved.scenario.scenario,
            fix=Text(
                "add servers or capacity (see `govcloud assess`), choose another target, or run the drill in a lab",
                "请增加服务器或容量（见 `govcloud assess`）、另选目标，或在实验环境中执行该演练",
            ),
        )
    for _ in poll(REPLICA_SYNC_WAIT_S, 1.0):
        if not (problems := list(list_stale_replicas(cloud, tools.observer.observe_all(), affected))):
            break
    if any(one.name in affected for one in list_applications(cloud)):
        budget = uniform_budget(cloud.sites, HEALTH_TIMEOUT_S)
        findings = check_health(cloud, tools.deployed.inventory.inventory.variables, tools.credentials, budget).findings
        problems += list_degraded_applications(cloud, findings, affected)
    if problems:
        yield GateRefused(
            _add_details(
                Text("the surviving replicas are not ready to take over", "其余副本尚未做好接管准备"), problems
            ),
            code="drill-survivors-not-ready",
            where=cloud.name,
            fix=Text(
                "see `govcloud status`, and try again when it is healthy", "请查看 `govcloud status`，恢复健康后重试"
            ),
        )


def _add_details(summary: Text, details: Sequence[Text]) -> Text:
    return Text(
        f"{summary.en}: {'; '.join(one.en for one in details)}", f"{summary.zh}：{'；'.join(one.zh for one in details)}"
    )
