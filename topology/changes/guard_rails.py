"""Finds the topology changes that loosen the limits on drills in production, or require drills less often."""

from collections.abc import Iterator, Sequence
from datetime import UTC, date, datetime, time, timedelta

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, Workload, pair_entries
from topology.changes.rules import FEWER_DRILLS, UNKNOWN_OUTCOME, WEAKER_GUARD_RAILS
from topology.derived.calendars import ITERATIONS, evaluate_schedules
from topology.derived.rehearsal_intervals import get_rehearsal_interval_s
from topology.diagnostics.rules import Path
from topology.language.drill_requirements import TEST_FAILOVER
from topology.model import Cloud, Service, Tier
from topology.model.rehearsals import Blackout, DrillConsent, Rehearsals, RehearsalWindow
from topology.model.values import duration

MAX_WINDOW_S = 366 * 86400
"""The maximum length of a drill window in comparisons, which keeps its end date from overflowing."""


def find_weaker_guard_rails(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each loosened limit on drills in production, and each longer `rehearse_every` interval."""
    was, now = change.before.rehearsals, change.after.rehearsals
    if now and not was:
        message = Text("drills may now inject faults into production", "演练从此可以向生产环境注入故障")
        yield Harm(WEAKER_GUARD_RAILS, ("rehearsals",), message)
    elif now and was:
        yield from _find_wider_windows(change, was, now)
    # Without `rehearsals` no fault is injected, but switchovers and test failovers lose their blackouts too.
    yield from _find_shorter_blackouts(was.blackouts if was else (), now.blackouts if now else (), change.today)
    for name, old_tier, new_tier in pair_entries(change.before.tiers, change.after.tiers):
        yield from _find_longer_interval(name, ("tiers", name, "rehearse_every"), old_tier, new_tier)
    for old, new in change.workloads:
        yield from _find_wider_consent(change, old, new)
        if old.tier and new.tier and old.tier != new.tier:
            tiers = change.before.tiers[old.tier], change.after.tiers[new.tier]
            yield from _find_longer_interval(new.name, (*new.path, "tier"), *tiers)


def _find_longer_interval(name: str, path: Path, old: Tier, new: Tier) -> Iterator[Harm]:
    was, now = get_rehearsal_interval_s(old), get_rehearsal_interval_s(new)
    # If both are defaults, the GB/T 20988 level was lowered, which rule T721 reports.
    if now > was and (old.rehearse_every, new.rehearse_every) != (None, None):
        message = Text(
            f"{name} now requires a drill only every {duration(now)} instead of every {duration(was)}",
            f"{name} 的演练周期由 {duration(was)} 放宽为 {duration(now)}",
        )
        yield Harm(FEWER_DRILLS, path, message)


def _find_shorter_blackouts(old: Sequence[Blackout], new: Sequence[Blackout], today: date) -> Iterator[Harm]:
    for blackout in old:
        day = max(blackout.start, today).toordinal()
        for other in sorted(new, key=lambda one: one.start):
            if other.start.toordinal() <= day:
                day = max(day, other.until.toordinal() + 1)
        if day <= blackout.until.toordinal():
            first = date.fromordinal(day)
            message = Text(
                f"drills may run on {first}, which was in the blackout from {blackout.start} to {blackout.until}",
                f"{first} 原属 {blackout.start} 至 {blackout.until} 的禁演期，现允许演练",
            )
            yield Harm(WEAKER_GUARD_RAILS, ("rehearsals", "blackouts"), message)


def _find_wider_windows(change: TopologyChange, was: Rehearsals, now: Rehearsals) -> Iterator[Harm]:
    path = ("rehearsals", "windows")
    if was.windows and not now.windows:
        message = Text(
            "all drill windows are removed, so drills may run at any time", "所有时间窗口被移除，演练可随时执行"
        )
        yield Harm(WEAKER_GUARD_RAILS, path, message)
    is_same_zone = change.before.time_zone == change.after.time_zone
    for window in now.windows if was.windows else ():
        if is_same_zone and any(one.schedule == window.schedule and one.window >= window.window for one in was.windows):
            continue
        shown, is_within = f"'{window.schedule}' ({duration(window.window)})", _is_within(change, window, was.windows)
        if is_within is None:
            message = Text(
                f"it is unknown whether the drill window {shown} is within the earlier windows",
                f"无法确定时间窗口 {shown} 是否在原有窗口之内",
            )
            advice = Text(
                "install systemd-analyze, which evaluates schedules", "请安装用于计算时间表的 systemd-analyze"
            )
            yield Harm(UNKNOWN_OUTCOME, path, message, advice)
        elif not is_within:
            message = Text(
                f"the window {shown} permits drills at times that were forbidden before",
                f"时间窗口 {shown} 允许在原先禁止的时间演练",
            )
            yield Harm(WEAKER_GUARD_RAILS, path, message)


def _is_within(change: TopologyChange, window: RehearsalWindow, earlier: Sequence[RehearsalWindow]) -> bool | None:
    """Return whether the earlier drill windows fully cover a new window; None if systemd-analyze is not installed."""
    start = datetime.combine(change.today, time(), UTC)
    # An earlier window may already be open at the start.
    before_start = start - max(map(_get_length, earlier))
    old = evaluate_schedules((one.schedule for one in earlier), before_start, change.before.time_zone)
    new = evaluate_schedules([window.schedule], start, change.after.time_zone)
    if old is None or new is None:
        return None
    periods = sorted((opens, opens + _get_length(one)) for one in earlier for opens in old[one.schedule].times)
    # Each schedule is evaluated a fixed number of times, so nothing is known after the most frequent one ends.
    horizon = min((one.times[-1] for one in old.values() if len(one.times) == ITERATIONS), default=None)
    times = new[window.schedule].times
    for opens in [one for one in times if horizon is None or one + _get_length(window) <= horizon] or times[:1]:
        covered_until = opens
        for first, last in periods:
            if first > covered_until:
                break
            covered_until = max(covered_until, last)
        if covered_until < opens + _get_length(window):
            return False
    return True


def _get_length(window: RehearsalWindow) -> timedelta:
    return timedelta(seconds=min(window.window, MAX_WINDOW_S))


def _get_consent(workload: Workload) -> DrillConsent:
    if workload.application:
        return workload.application.spec.drills or DrillConsent()
    return (workload.spec.drills if isinstance(workload.spec, Service) else None) or DrillConsent()


def _get_stop_limit_s(cloud: Cloud, workload: Workload) -> int | None:
    limit = _get_consent(workload).stop_if_down
    return cloud.tiers[workload.tier].rto if limit is None and workload.tier else limit


def _find_wider_consent(change: TopologyChange, old: Workload, new: Workload) -> Iterator[Harm]:
    was, now, name = _get_consent(old), _get_consent(new), new.name
    # A test failover runs on an isolated copy, so it cannot disturb a client.
    if added := [kind for kind in now.allow if kind not in {*was.allow, TEST_FAILOVER}]:
        message = Text(
            f"{name} now allows these drills on production, which its department must agree to: {', '.join(added)}",
            f"{name} 新增允许在生产环境进行以下演练，须经其所属部门同意：{'、'.join(added)}",
        )
        # An application decides only for itself, but a service decides for all its users.
        rule = WEAKER_GUARD_RAILS.as_note(when=new.application is not None)
        yield Harm(rule, (*new.path, "drills", "allow"), message)
    old_s, new_s = _get_stop_limit_s(change.before, old), _get_stop_limit_s(change.after, new)
    # If both are the tier's RTO, rule T721 reports a longer one.
    is_declared = (was.stop_if_down, now.stop_if_down) != (None, None)
    if is_declared and now.allow and old_s is not None and (new_s is None or new_s > old_s):
        message = Text(
            f"a drill may keep {name} down for longer than the earlier limit of {duration(old_s)}",
            f"演练可使 {name} 中断的时间超过原先的上限 {duration(old_s)}",
        )
        rule = WEAKER_GUARD_RAILS.as_note(when=new.application is not None and not was.allow)
        yield Harm(rule, (*new.path, "drills", "stop_if_down"), message)
