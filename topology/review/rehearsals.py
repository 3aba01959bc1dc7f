"""Review rules for drills on production: every scheduled drill is permitted, and windows and blackouts are valid.

They are review rules and not load-time checks, so that a mistake never keeps `recover` from loading the topology.
"""

from collections.abc import Iterator
from datetime import datetime, timedelta

from govcloud.text import Text, abbreviate_names
from topology.checks.rehearsals import (
    compute_declared_impact,
    explain_data_loss,
    explain_too_few_sites,
    is_disruptive,
    list_tested_applications,
)
from topology.derived.applications import find_application, list_applications
from topology.derived.calendars import ITERATIONS
from topology.derived.links import link_names
from topology.derived.production_faults import SCENARIO_FAULTS, find_drill_obstacle
from topology.derived.rehearsal_windows import NEVER, find_period_end, merge_periods
from topology.derived.rehearsals import describe_blackout, find_blackout, list_missing_consents, map_host_services
from topology.diagnostics.rules import Problem
from topology.language.drill_requirements import TEST_FAILOVER
from topology.language.suggestions import suggest_value
from topology.model import Cloud, Drill
from topology.model.rehearsals import DrillKind, RehearsalWindow
from topology.review.context import ReviewContext, error_rule, note_rule, warning_rule
from topology.review.drills import format_local_time, list_scheduled_drills

MIN_TIME_LEFT = timedelta(minutes=10)
"""How long a window must stay open after a drill's scheduled start, for the timer's delay and the drill itself."""
_LAB_ONLY_FIX = Text("remove the drill's schedule to keep it as a lab drill", "去掉 schedule 即可保留为实验环境演练")


def list_windows(cloud: Cloud) -> tuple[RehearsalWindow, ...]:
    return cloud.rehearsals.windows if cloud.rehearsals else ()


def _list_production_drills(cloud: Cloud) -> dict[str, Drill]:
    """Return the scheduled drills that inject faults into production; none without a `rehearsals` section."""
    return {name: one for name, one in cloud.drills.items() if cloud.rehearsals and one.schedule and is_disruptive(one)}


def describe_lab_only_schedules(cloud: Cloud) -> Iterator[Text]:
    """Yield a note if drills with faults are scheduled but the topology does not permit them on production.

    A warning would make older topologies fail with --strict.
    """
    names = [name for name, drill in cloud.drills.items() if drill.schedule and is_disruptive(drill)]
    if names and cloud.rehearsals is None:
        yield Text(
            f"without a `rehearsals` section, these scheduled drills run only in a lab: {abbreviate_names(names).en}",
            f"没有 `rehearsals` 时，以下定时演练只能在实验环境中执行：{abbreviate_names(names).zh}",
        )


def _find_wrong_targets(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    for name, drill in cloud.drills.items():
        used = {target for _, target in SCENARIO_FAULTS.get(drill.scenario, ())}
        used |= {"applications", "source"} if drill.scenario == TEST_FAILOVER else set()
        given = {"host": drill.host, "link": drill.link, "applications": drill.applications}
        for key in [key for key, value in {**given, "source": drill.source == "backup"}.items() if value]:
            if key not in used:
                message = Text(f"{drill.scenario} does not use `{key}`", f"{drill.scenario} 不使用 `{key}`")
                yield Problem(("drills", name, key), message, Text("remove this key", "请删除此键"))
        if drill.host and drill.host not in (hosts := map_host_services(cloud)):
            message = Text(
                f"govcloud manages no server named {drill.host}", f"govcloud 管理的服务器中没有 {drill.host}"
            )
            yield Problem(("drills", name, "host"), message, suggest_value(drill.host, hosts))
        if drill.link and drill.link not in (links := link_names(cloud)):
            message = Text(f"there is no link named {drill.link}", f"没有名为 {drill.link} 的线路")
            yield Problem(("drills", name, "link"), message, suggest_value(drill.link, links))
        for index, named in enumerate(drill.applications):
            if not ((application := find_application(cloud, named)) and application.is_managed):
                message = Text(f"there is no managed application named {named}", f"没有名为 {named} 的托管应用")
                known = [one.current_name for one in list_applications(cloud) if one.is_managed]
                yield Problem(("drills", name, "applications", index), message, suggest_value(named, known))


def _find_reversed_blackouts(context: ReviewContext) -> Iterator[Problem]:
    for index, blackout in enumerate(context.cloud.rehearsals.blackouts if context.cloud.rehearsals else ()):
        if blackout.until < blackout.start:
            message = Text(
                f"this blackout ends before it starts on {blackout.start}", f"结束日期早于开始日期 {blackout.start}"
            )
            fix = Text("write its last day as `until`", "请在 `until` 中写最后一天")
            yield Problem(("rehearsals", "blackouts", index, "until"), message, fix)


def _find_invalid_windows(context: ReviewContext) -> Iterator[Problem]:
    for index, window in enumerate(list_windows(context.cloud)):
        schedule = (context.schedules or {}).get(window.schedule)
        if schedule and not schedule.valid:
            message = Text(
                f"{window.schedule!r} is not a valid systemd calendar expression",
                f"{window.schedule!r} 不是有效的 systemd 日历表达式",
            )
            fix = Text('use a form such as "Sat 01:00"', '请写成 "Sat 01:00" 的形式')
            yield Problem(("rehearsals", "windows", index, "schedule"), message, fix)


def _find_lab_only_drills(context: ReviewContext) -> Iterator[Problem]:
    for name, drill in _list_production_drills(context.cloud).items():
        if not explain_data_loss(drill) and (
            found := find_drill_obstacle(context.cloud, drill.scenario, drill.link or "")
        ):
            fix = Text(
                f"schedule {found.alternative} instead, or remove the schedule to keep this as a lab drill",
                f"请改为定时执行 {found.alternative}，或去掉 schedule 以保留为实验环境演练",
            )
            yield Problem(("drills", name, "scenario"), found.reason, fix)


def _find_dangerous_drills(context: ReviewContext) -> Iterator[Problem]:
    for name, drill in _list_production_drills(context.cloud).items():
        if message := explain_data_loss(drill):
            fix = Text(
                "schedule test-failover or full-failback instead, or remove the schedule to keep this as a lab drill",
                "请改为定时执行 test-failover 或 full-failback，或去掉 schedule 以保留为实验环境演练",
            )
            yield Problem(("drills", name, "scenario"), message, fix)
        elif message := explain_too_few_sites(context.cloud, drill):
            yield Problem(("drills", name, "scenario"), message, _LAB_ONLY_FIX)


def _list_consent_problems(cloud: Cloud) -> Iterator[tuple[bool, Problem]]:
    """Yield (is an error, problem) for each service or application that a scheduled drill affects without opt-in."""
    tests = {name: one for name, one in cloud.drills.items() if one.schedule and one.scenario == TEST_FAILOVER}
    impact, first_drill = dict[DrillKind, set[str]](), dict[tuple[str, DrillKind], str]()
    for name, drill in (_list_production_drills(cloud) | tests).items():
        if name in tests and not list_tested_applications(cloud, drill):
            message = Text("no managed application allows a test failover", "没有托管应用许可隔离切换测试")
            fix = Text(
                "add `drills: {allow: [test-failover]}` to a managed application",
                "请为应用添加 `drills: {allow: [test-failover]}`",
            )
            yield True, Problem(("drills", name), message, fix)
        if explain_data_loss(drill) or find_drill_obstacle(cloud, drill.scenario, drill.link or ""):
            continue  # no opt-in would make it run
        for kind, names in compute_declared_impact(cloud, drill).items():
            impact.setdefault(kind, set()).update(names)
            first_drill = {(one, kind): name for one in names} | first_drill
    for missing in list_missing_consents(cloud, impact):
        permanent = cloud.current_names.reverse.translate_application(missing.name)
        is_service = missing.path[0] == "services"
        drills = abbreviate_names(
            dict.fromkeys(first_drill[missing.name if is_service else permanent, k] for k in missing.kinds)
        )
        message = Text(
            f"{missing.name} has not opted in to the scheduled drills that affect it, "
            f"so these are refused on production: {drills.en}",
            f"{missing.name} 尚未许可会影响它的定时演练，生产环境将拒绝执行：{drills.zh}",
        )
        fix = Text(
            f"once its owner agrees, write here: {missing.line}", f"征得其负责人同意后，请在此写入：{missing.line}"
        )
        path = cloud.current_names.reverse.translate_path(missing.path)
        yield is_service or "test-failover" in missing.kinds, Problem(path, message, fix)


def _find_services_without_consent(context: ReviewContext) -> Iterator[Problem]:
    return (problem for is_error, problem in _list_consent_problems(context.cloud) if is_error)


def _find_applications_without_consent(context: ReviewContext) -> Iterator[Problem]:
    return (problem for is_error, problem in _list_consent_problems(context.cloud) if not is_error)


def _list_missed_windows(context: ReviewContext) -> Iterator[tuple[str, list[datetime], bool]]:
    """Yield (drill, missed runs, whether all runs miss) for each drill scheduled outside the allowed windows."""
    windows, schedules = list_windows(context.cloud), context.schedules or {}
    if not windows or any(one.schedule not in schedules or not schedules[one.schedule].valid for one in windows):
        return
    openings = [(schedules[one.schedule].times, timedelta(seconds=one.window)) for one in windows]
    periods = merge_periods((start, start + length) for times, length in openings for start in times)
    # Only openings after now were evaluated, and only so many of them. Runs outside that span cannot be judged.
    first = context.now + max(length for _, length in openings)
    last = min((times[-1] for times, _ in openings if len(times) == ITERATIONS), default=NEVER)
    drills = _list_production_drills(context.cloud)
    for name, _, schedule in list_scheduled_drills(context):
        runs = [time for time in schedule.times if first <= time <= last] if name in drills else []
        missed = [time for time in runs if (find_period_end(periods, time) or time) < time + MIN_TIME_LEFT]
        if missed:
            yield name, missed, len(missed) == len(runs)


def list_allowed_runs(context: ReviewContext) -> dict[str, list[datetime]]:
    """Return the coming runs of each scheduled drill, without those that a blackout or a window would refuse."""
    missed = {name: set(times) for name, times, _ in _list_missed_windows(context)}
    return {
        name: [
            time
            for time in schedule.times
            if time not in missed.get(name, ()) and not _is_blacked_out(context, name, time)
        ]
        for name, _, schedule in list_scheduled_drills(context)
    }


def _is_blacked_out(context: ReviewContext, drill: str, time: datetime) -> bool:
    return context.cloud.drills[drill].level != "tabletop" and find_blackout(context.cloud, time) is not None


def _find_drills_in_blackouts(context: ReviewContext) -> Iterator[Problem]:
    for name, _, schedule in list_scheduled_drills(context):
        # Blackouts are declared about a year ahead, so a later run proves nothing.
        runs = [time for time in schedule.times if time <= context.now + timedelta(days=366)]
        is_known = 0 < len(runs) < ITERATIONS and all(_is_blacked_out(context, name, time) for time in runs)
        if is_known and (blackout := find_blackout(context.cloud, runs[0])):
            first = describe_blackout(blackout)
            message = Text(
                f"every run of this drill in the next year is refused: {first.en}",
                f"该演练未来一年的每次执行都会被拒绝：{first.zh}",
            )
            fix = Text("schedule the drill outside the blackouts", "请将演练安排在禁演期之外")
            yield Problem(("drills", name, "schedule"), message, fix)


_WINDOW_FIX = Text(
    "start the drill at least 10 minutes before the end of one of rehearsals.windows, or add a window",
    "请在 rehearsals.windows 的某个窗口内、距其结束至少 10 分钟时开始，或添加窗口",
)


def _find_drills_outside_windows(context: ReviewContext) -> Iterator[Problem]:
    message = Text(
        "this drill's schedule is always outside rehearsals.windows, or too close to a window's end",
        "该演练的时间始终不在 rehearsals.windows 之内，或距窗口结束太近",
    )
    missed = _list_missed_windows(context)
    return (Problem(("drills", name, "schedule"), message, _WINDOW_FIX) for name, _, always in missed if always)


def _find_runs_outside_windows(context: ReviewContext) -> Iterator[Problem]:
    for name, missed, always in _list_missed_windows(context):
        if not always:
            when = format_local_time(context.cloud, missed[0])
            message = Text(f"the run at {when} fits no rehearsal window", f"{when} 的演练不在允许的窗口内")
            yield Problem(("drills", name, "schedule"), message, _WINDOW_FIX)


def _find_missing_time_zone(context: ReviewContext) -> Iterator[Problem]:
    rehearsals = context.cloud.rehearsals
    if rehearsals and (rehearsals.windows or rehearsals.blackouts) and not context.cloud.time_zone:
        message = Text(
            "windows and blackouts would follow the time zone of each operator's machine",
            "时间窗口与禁演期将随各运维终端的时区而不同",
        )
        yield Problem(
            ("rehearsals",), message, Text("add `time_zone: Asia/Shanghai`", "请添加 `time_zone: Asia/Shanghai`")
        )


REHEARSAL_REVIEWS = (
    error_rule(
        "T641",
        "A drill's `host`, `link` and `applications` exist, and its scenario uses them.",
        "演练的 `host`、`link` 与 `applications` 须存在，且为其场景所使用。",
        _find_wrong_targets,
    ),
    error_rule(
        "T642", "A blackout does not end before it starts.", "禁演期的结束不得早于开始。", _find_reversed_blackouts
    ),
    error_rule(
        "T643",
        "The schedule of a rehearsal window is a systemd calendar expression.",
        "演练时间窗口的 schedule 是 systemd 日历表达式。",
        _find_invalid_windows,
    ),
    error_rule(
        "T644",
        "With `rehearsals`, a scheduled drill needs no fault that only a lab can inject.",
        "声明 `rehearsals` 后，定时演练不得需要只有实验环境才能注入的故障。",
        _find_lab_only_drills,
    ),
    error_rule(
        "T645",
        "With `rehearsals`, a scheduled drill loses no data by design and leaves `rules.min_active_sites` sites.",
        "声明 `rehearsals` 后，定时演练不得按设计丢失数据，且须保留 `rules.min_active_sites` 个生产中心。",
        _find_dangerous_drills,
    ),
    error_rule(
        "T646",
        "Every service that a scheduled production drill affects, and every workload in a test failover, has opted in.",
        "定时演练在生产环境中影响的服务，以及隔离切换测试复制的服务与应用，均须给出许可。",
        _find_services_without_consent,
    ),
    note_rule(
        "T647",
        "The applications that a scheduled drill affects on production opt in; otherwise the drill is refused. It is "
        "a note, so that a department can add an application or withdraw its consent at any time.",
        "定时演练在生产环境中影响的应用须给出许可，否则演练会被拒绝。此项只是提示，以便部门随时添加应用或撤回许可。",
        _find_applications_without_consent,
    ),
    error_rule(
        "T648",
        "A scheduled drill with faults starts in a rehearsal window, at least 10 minutes before its end.",
        "注入故障的定时演练须在允许的窗口内、距其结束至少 10 分钟时开始。",
        _find_drills_outside_windows,
    ),
    warning_rule(
        "T649",
        "Every run of a scheduled drill fits a rehearsal window; a run outside the windows is refused.",
        "定时演练的每次执行都应在允许的窗口内，否则该次执行会被拒绝。",
        _find_runs_outside_windows,
    ),
    warning_rule(
        "T650",
        "A cloud with rehearsal windows or blackouts declares its `time_zone`.",
        "声明了演练时间窗口或禁演期的云应声明 `time_zone`。",
        _find_missing_time_zone,
    ),
    warning_rule(
        "T651",
        "A scheduled drill has a run in the next year that is outside the blackouts.",
        "定时演练在未来一年内应有一次不在禁演期内的执行。",
        _find_drills_in_blackouts,
    ),
)
