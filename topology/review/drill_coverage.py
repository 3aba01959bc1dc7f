"""Review rules for the drill programme: it measures RTO and RPO, is feasible, and limits the impact on users."""

from collections.abc import Iterator
from datetime import datetime, timedelta
from itertools import pairwise

from govcloud.text import Text
from topology.diagnostics.rules import Problem
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.language.time_zones import to_local_time
from topology.model import Cloud, Drill
from topology.model.values import duration
from topology.review.context import ReviewContext, warning_rule
from topology.review.drills import (
    CLIENT_VISIBLE,
    DRILLED_LEVEL,
    MIN_WINDOW_S,
    OFFICE_HOURS,
    SATURDAY,
    list_scheduled_drills,
)

MAX_INTERVAL = timedelta(days=372)
"""The longest interval between runs of a yearly drill: a year plus a week, for dates like "first Saturday of May"."""
MIN_RECOVERY_WINDOW_S = 600
MAX_WEEKLY_OUTAGES = 3
_PRIMARY_SCENARIOS = frozenset(
    {"primary-crash", "frozen-primary", "disk-full", "disk-stall", "switchover-and-back", "full-failback"}
)
"""The drill scenarios that interrupt database writes without cutting off any host, link or site."""


def _list_targets(drill: Drill) -> set[str]:
    """Return the components that a drill disconnects or powers off; none for a tabletop drill."""
    return set() if drill.level == "tabletop" else set(SCENARIO_REQUIREMENTS[drill.scenario].gone)


def _interrupts_clients(drill: Drill) -> bool:
    return bool(_list_targets(drill) & CLIENT_VISIBLE) or (
        drill.level != "tabletop" and drill.scenario in _PRIMARY_SCENARIOS
    )


def _runs_every_year(context: ReviewContext, drill: Drill) -> bool:
    schedule = (context.schedules or {}).get(drill.schedule or "")
    # Operators start a drill without a schedule themselves, and other rules report an unchecked or invalid one.
    if schedule is None or not schedule.valid:
        return True
    times = (context.now, *schedule.times[:3])
    return len(schedule.times) > 1 and all(later - earlier <= MAX_INTERVAL for earlier, later in pairwise(times))


def _find_unverified_objectives(context: ReviewContext) -> Iterator[Problem]:
    drills = context.cloud.drills.values()
    is_needed = drills and any(one.tier.gbt20988 >= DRILLED_LEVEL for one in context.tiered_workloads)
    if is_needed and not any(_interrupts_clients(drill) and _runs_every_year(context, drill) for drill in drills):
        message = Text(
            "no drill performs a real failover at least once a year, so the RTO and RPO are never measured",
            "没有每年至少执行一次的实际切换演练，RTO 与 RPO 从未得到实测",
        )
        fix = Text(
            'schedule a site-network-loss drill (schedule: "Sat *-*-1..7 02:00"); tabletop drills do not count',
            '请为 site-network-loss 等演练设置时间，如 "Sat *-*-1..7 02:00"，且不使用 `level: tabletop`',
        )
        yield Problem(("drills",), message, fix)


def _find_windows_without_recovery(context: ReviewContext) -> Iterator[Problem]:
    for name, drill in context.cloud.drills.items():
        if _interrupts_clients(drill) and MIN_WINDOW_S <= drill.window < MIN_RECOVERY_WINDOW_S:
            message = Text(
                f"a window of {duration(drill.window)} leaves no time to fail over, fail back and verify the data",
                f"{duration(drill.window)} 不足以完成切换、回切与数据核对",
            )
            yield Problem(("drills", name, "window"), message, Text("write window: 1h", "请写 window: 1h"))


def _reaches_office_hours(cloud: Cloud, start: datetime, window_s: int) -> bool:
    """Return whether a drill's time window overlaps office hours. Only its first four days need checking."""
    offsets = (*range(0, min(window_s, 4 * 86400), 3600), max(window_s - 1, 0))
    times = (to_local_time(cloud, start + timedelta(seconds=offset)) for offset in offsets)
    return any(time.weekday() < SATURDAY and time.hour in OFFICE_HOURS for time in times)


def _find_disruptive_schedules(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    for name, _, schedule in list_scheduled_drills(context):
        drill, path = cloud.drills[name], ("drills", name, "schedule")
        disconnects = bool(_list_targets(drill) & CLIENT_VISIBLE)
        if not _interrupts_clients(drill) or (
            disconnects and any(_reaches_office_hours(cloud, one, 0) for one in schedule.times)
        ):
            continue  # rule T609 reports those that disconnect something and start in office hours
        spans = (last - first for first, last in zip(schedule.times, schedule.times[MAX_WEEKLY_OUTAGES:], strict=False))
        if any(_reaches_office_hours(cloud, start, drill.window) for start in schedule.times):
            message = Text(
                "this drill interrupts clients, and its window includes office hours",
                "该演练会中断业务，而其时间窗口包含工作时间",
            )
            fix = Text(
                "start the drill at night or on a weekend, or shorten its window",
                "请改到夜间或周末开始，或缩短时间窗口",
            )
            yield Problem(path, message, fix)
        elif disconnects and any(span < timedelta(days=6, hours=12) for span in spans):
            message = Text(
                f"this drill causes an outage more than {MAX_WEEKLY_OUTAGES} times a week",
                f"该演练每周造成 {MAX_WEEKLY_OUTAGES} 次以上的中断",
            )
            yield Problem(path, message, Text("run the drill weekly or monthly", "请改为每周或每月一次"))


def _explain_impossible_drill(context: ReviewContext, drill: Drill) -> Text | None:
    cloud, targets = context.cloud, _list_targets(drill)
    if targets & {"dr-links", "dr-site"} and len(context.active_sites) == len(cloud.sites):
        return Text("this drill needs a DR site, but the cloud has none", "该演练需要灾备中心，而本云没有")
    if targets & {"site", "direct-links"} and len(context.active_sites) == 1:
        return Text("this drill needs a second active site to take over", "该演练需要第二个生产中心来接替")
    if "carrier" in targets and len({link.carrier for link in cloud.links}) == 1:
        return Text(
            "this drill would cut every link, since all have one carrier",
            "所有线路属于同一运营商，该演练会将其全部切断",
        )
    service = cloud.services.get(drill.service or "")
    if service and _interrupts_clients(drill) and sum(service.placement.values()) == 1:
        return Text(f"{drill.service} has no standby that could take over", f"{drill.service} 没有可接替的备库")
    return None


def _find_impossible_drills(context: ReviewContext) -> Iterator[Problem]:
    fix = Text(
        "choose another scenario from `govcloud drill list`, or add the missing redundancy",
        "请从 `govcloud drill list` 中另选场景，或补足所缺的冗余",
    )
    for name, drill in context.cloud.drills.items():
        if message := _explain_impossible_drill(context, drill):
            yield Problem(("drills", name, "scenario"), message, fix)


DRILL_COVERAGE_REVIEWS = (
    warning_rule(
        "T871",
        "From GB/T 20988 level 5, a real failover is drilled every year; a tabletop drill measures nothing.",
        "GB/T 20988 5 级及以上须每年进行实际切换演练；桌面推演不能实测任何指标。",
        _find_unverified_objectives,
    ),
    warning_rule(
        "T872",
        "A drill that interrupts clients has a window of at least 10 minutes, to restore what it changed.",
        "会中断业务的演练，其时间窗口至少 10 分钟，以便恢复原状。",
        _find_windows_without_recovery,
    ),
    warning_rule(
        "T873",
        "A drill that interrupts clients ends before office hours, and does not cause an outage every day.",
        "会中断业务的演练须在工作时间之前结束，且不应每天造成中断。",
        _find_disruptive_schedules,
    ),
    warning_rule(
        "T874",
        "The cloud has the redundancy that a drill exercises; otherwise the drill is refused or is a real outage.",
        "云须具备演练所检验的冗余；否则演练会被拒绝，或成为真实的中断。",
        _find_impossible_drills,
    ),
)
