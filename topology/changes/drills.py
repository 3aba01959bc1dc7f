"""Finds the drills that a change removes, schedules less often, or makes less thorough."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange
from topology.changes.rules import FEWER_DRILLS, UNKNOWN_OUTCOME
from topology.derived.calendars import is_less_frequent
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.model import Drill

LEVELS = ("tabletop", "functional", "full")


def find_fewer_drills(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each drill that a topology change removes, runs less often or makes less thorough.

    Changing a drill's name, time of day, weekday or target is allowed.
    """
    before, after = change.before.drills, change.after.drills
    added = {name: drill for name, drill in after.items() if name not in before}
    for name, old in before.items():
        candidates = {name: after[name]} if name in after else {}
        fitting = [key for key, new in (candidates | added).items() if _covers_scenario(new, old)]
        if not fitting:
            message = Text(
                f"the drill {name} of the scenario {old.scenario} is removed",
                f"场景 {old.scenario} 的演练 {name} 被取消",
            )
            yield Harm(FEWER_DRILLS, ("drills", name), message)
            continue
        successor = max(fitting, key=lambda key: (key == name, after[key] == old))
        added.pop(successor, None)
        yield from _compare_drills(successor, old, after[successor])


def _covers_scenario(new: Drill, old: Drill) -> bool:
    """Return whether the new drill has the old drill's scenario, or takes down at least the same components."""
    was, now = (set(SCENARIO_REQUIREMENTS[drill.scenario].gone) for drill in (old, new))
    return old.scenario == new.scenario or (bool(was) and was <= now)


def _compare_drills(name: str, old: Drill, new: Drill) -> Iterator[Harm]:
    if LEVELS.index(new.level) < LEVELS.index(old.level):
        message = Text(
            f"the drill {name} is reduced from {old.level} to {new.level}",
            f"演练 {name} 由 {old.level} 降为 {new.level}",
        )
        yield Harm(FEWER_DRILLS, ("drills", name, "level"), message)
    if (old.source, new.source) == ("backup", "replica"):
        message = Text(f"the drill {name} no longer tests the backups", f"演练 {name} 不再检验备份")
        yield Harm(FEWER_DRILLS, ("drills", name, "source"), message)
    if new.applications and (not old.applications or len(new.applications) < len(old.applications)):
        message = Text(f"the drill {name} tests fewer applications", f"演练 {name} 检验的应用减少")
        yield Harm(FEWER_DRILLS, ("drills", name, "applications"), message)
    path, was, now = ("drills", name, "schedule"), old.schedule, new.schedule
    if was is None:
        return
    if now is None:
        yield Harm(FEWER_DRILLS, path, Text(f"the drill {name} is no longer scheduled", f"演练 {name} 不再定期执行"))
    elif (is_rarer := is_less_frequent(was, now)) is None:
        message = Text(
            f"it is unknown whether the drill {name} runs as often on the schedule '{now}' as on '{was}'",
            f"无法确定演练 {name} 按“{now}”执行是否与按“{was}”一样频繁",
        )
        advice = Text("install systemd-analyze, which evaluates schedules", "请安装用于计算时间表的 systemd-analyze")
        yield Harm(UNKNOWN_OUTCOME, path, message, advice)
    elif is_rarer:
        message = Text(
            f"the drill {name} runs less often: '{now}' instead of '{was}'",
            f"演练 {name} 的频率降低：由“{was}”改为“{now}”",
        )
        yield Harm(FEWER_DRILLS, path, message)
