"""Review rules for drills: schedules are valid, do not overlap, and have a long enough window."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from itertools import islice, pairwise

from govcloud.text import Text
from topology.derived.calendars import MAX_EXPRESSIONS, CalendarSchedule
from topology.derived.service_kind import is_database
from topology.diagnostics.rules import Problem
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.language.time_zones import to_local_time
from topology.model import Cloud
from topology.model.values import duration
from topology.review.context import ReviewContext, warning_rule

DRILLED_LEVEL = 5
SATURDAY = 5
OFFICE_HOURS = range(9, 17)
CLIENT_VISIBLE = frozenset({"site", "active-sites", "primary-host", "direct-links"})
"""The drill targets whose failure interrupts clients."""
MIN_WINDOW_S = 120
"""Minimum window in seconds. A timer can fire a minute late, and a run outside its window is refused."""


def list_scheduled_drills(context: ReviewContext) -> Iterator[tuple[str, str, CalendarSchedule]]:
    """Yield the name, expression and evaluated schedule of each scheduled drill, up to MAX_EXPRESSIONS."""
    scheduled = ((name, drill.schedule) for name, drill in context.cloud.drills.items() if drill.schedule)
    for name, expression in islice(scheduled, MAX_EXPRESSIONS):
        if known := (context.schedules or {}).get(expression):
            yield name, expression, known


def _find_invalid_schedules(context: ReviewContext) -> Iterator[Problem]:
    for name, expression, schedule in list_scheduled_drills(context):
        if not schedule.valid:
            message = Text(
                f"{expression!r} is not a valid systemd calendar expression",
                f"{expression!r} 不是有效的 systemd 日历表达式",
            )
            fix = Text(
                'use a form such as "Sat 02:00" or "*-*-01 01:00", and test it with `systemd-analyze calendar`',
                '请写成 "Sat 02:00" 或 "*-*-01 01:00" 的形式；可用 `systemd-analyze calendar` 查看含义',
            )
            yield Problem(("drills", name, "schedule"), message, fix)


def _find_expired_schedules(context: ReviewContext) -> Iterator[Problem]:
    for name, expression, schedule in list_scheduled_drills(context):
        if schedule.valid and not schedule.times:
            message = Text(f"{expression!r} never fires again", f"{expression!r} 不会再触发")
            yield Problem(("drills", name, "schedule"), message, Text("use a future date", "请填写未来的日期"))


def _find_self_overlaps(context: ReviewContext) -> Iterator[Problem]:
    for name, _, schedule in list_scheduled_drills(context):
        window = context.cloud.drills[name].window
        shortest = min((later - earlier for earlier, later in pairwise(schedule.times)), default=timedelta.max)
        if shortest <= timedelta(seconds=window):
            every = duration(int(shortest.total_seconds()))
            message = Text(
                f"this drill starts again after {every}, but its window is {duration(window)}",
                f"每隔 {every} 开始一次，而允许持续 {duration(window)}",
            )
            yield Problem(
                ("drills", name, "schedule"), message, Text("schedule the drill less often", "请降低执行频率")
            )


def _find_overlapping_drills(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each drill that starts while another may be running, naming the first such start time."""
    runs: list[tuple[datetime, datetime, str]] = []
    for name, _, schedule in list_scheduled_drills(context):
        drill = context.cloud.drills[name]
        if drill.level != "tabletop":
            runs += ((start, start + timedelta(seconds=drill.window), name) for start in schedule.times)
    reported: set[str] = set()
    until, other = datetime.min.replace(tzinfo=UTC), ""
    for start, end, name in sorted(runs):
        if start < until and name not in {other, *reported}:
            reported.add(name)
            when = format_local_time(context.cloud, start)
            message = Text(
                f"this drill starts at {when}, while {other} may still be running",
                f"{when} 开始时，{other} 可能仍在进行",
            )
            yield Problem(
                ("drills", name, "schedule"), message, Text("reschedule one of the two drills", "请调整其中之一的时间")
            )
        until, other = max((until, other), (end, name))


def format_local_time(cloud: Cloud, time: datetime) -> str:
    """Format a time in the cloud's time zone, including the zone's name."""
    local_time = to_local_time(cloud, time)
    return f"{local_time:%Y-%m-%d %H:%M} {cloud.time_zone or local_time.tzname()}"


def _find_office_hour_drills(context: ReviewContext) -> Iterator[Problem]:
    for name, _, schedule in list_scheduled_drills(context):
        drill = context.cloud.drills[name]
        disrupted = (
            CLIENT_VISIBLE & set(SCENARIO_REQUIREMENTS[drill.scenario].gone)
            if drill.scenario in SCENARIO_REQUIREMENTS
            else set()
        )
        times = (to_local_time(context.cloud, time) for time in schedule.times)
        busy = next((time for time in times if time.weekday() < SATURDAY and time.hour in OFFICE_HOURS), None)
        if disrupted and busy and drill.level != "tabletop":
            when = format_local_time(context.cloud, busy)
            message = Text(
                f"this drill would interrupt services during office hours, at {when}",
                f"{when} 正值工作时间，演练期间业务会中断",
            )
            fix = Text("move the drill to a night or a weekend", "请改到夜间或周末")
            yield Problem(("drills", name, "schedule"), message, fix)


def _find_short_windows(context: ReviewContext) -> Iterator[Problem]:
    for name, drill in context.cloud.drills.items():
        if drill.schedule and drill.window < MIN_WINDOW_S:
            message = Text(
                f"a window of {duration(drill.window)} may be over before the timer fires",
                f"{duration(drill.window)} 的时间窗口可能在定时器触发前就已结束",
            )
            yield Problem(
                ("drills", name, "window"),
                message,
                Text("set window to how long the drill may take, such as 1h", "请写演练允许的时长，如 1h"),
            )


def _find_non_database_targets(context: ReviewContext) -> Iterator[Problem]:
    for name, drill in context.cloud.drills.items():
        if drill.service and not is_database(context.cloud.services[drill.service]):
            message = Text(f"{drill.service} is not a database", f"{drill.service} 不是数据库")
            fix = Text("name a service of kind postgresql, or leave it out", "请填写 postgresql 类型的服务，或省略")
            yield Problem(("drills", name, "service"), message, fix)


def _find_inactive_target_sites(context: ReviewContext) -> Iterator[Problem]:
    for name, drill in context.cloud.drills.items():
        known = SCENARIO_REQUIREMENTS.get(drill.scenario)
        if known and "site" in known.gone and drill.site and drill.site not in context.active_sites:
            message = Text(
                f"{drill.scenario} requires an active site, but {drill.site} is not active",
                f"{drill.scenario} 针对生产中心，而 {drill.site} 不是",
            )
            names = ", ".join(context.active_sites)
            yield Problem(("drills", name, "site"), message, Text(f"name one of: {names}", f"请填写：{names}"))


def _find_missing_drills(context: ReviewContext) -> Iterator[Problem]:
    levels = [tier.gbt20988 for _, _, tier, _ in context.tiered_workloads]
    if max(levels, default=0) >= DRILLED_LEVEL and not context.cloud.drills:
        message = Text(
            f"GB/T 20988 level {max(levels)} is claimed, but no drill is declared",
            f"声明为 {max(levels)} 级，但没有任何演练",
        )
        yield Problem(
            ("cloud",), message, Text("add a drill, see `govcloud drill list`", "请添加演练，见 `govcloud drill list`")
        )


DRILL_REVIEWS = (
    warning_rule(
        "T601",
        "A drill's schedule is a systemd calendar expression (see `systemd-analyze calendar`).",
        "schedule 是 systemd 日历表达式（见 `systemd-analyze calendar`）。",
        _find_invalid_schedules,
    ),
    warning_rule(
        "T602",
        "A drill's schedule fires at least once in the future.",
        "演练计划须在未来至少触发一次。",
        _find_expired_schedules,
    ),
    warning_rule(
        "T603",
        "A drill's window ends before its next scheduled run.",
        "一次演练须在下一次开始之前结束。",
        _find_self_overlaps,
    ),
    warning_rule(
        "T604",
        "Drills do not overlap: together they would cause more failures than intended, "
        "and the second would fail to get the "
        "lock.",
        "一次只进行一个演练：两个同时进行会超出各自的影响范围，且后者会因锁被占用而失败。",
        _find_overlapping_drills,
    ),
    warning_rule(
        "T605",
        "A drill's window is at least 2 minutes: its timer can fire a minute late, and a late run is refused.",
        "演练的时间窗口至少 2 分钟：定时器最多迟一分钟触发，窗口之外的执行会被拒绝。",
        _find_short_windows,
    ),
    warning_rule(
        "T609",
        "Drills that interrupt clients are scheduled outside office hours.",
        "会影响用户的演练不应安排在工作时间。",
        _find_office_hour_drills,
    ),
    warning_rule(
        "T606",
        "The `service` of a drill is a database; other kinds are refused.",
        "演练针对数据库，其他服务会被拒绝。",
        _find_non_database_targets,
    ),
    warning_rule(
        "T608",
        "GB/T 20988 level 5 and above requires a tested and rehearsed disaster recovery plan.",
        "GB/T 20988 自 5 级起要求预案经过完整测试和演练。",
        _find_missing_drills,
    ),
    warning_rule(
        "T607",
        "A site-loss drill targets an active site.",
        "中心失效的演练须针对正在提供服务的中心。",
        _find_inactive_target_sites,
    ),
)
