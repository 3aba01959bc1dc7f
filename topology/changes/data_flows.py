"""Finds the changes that stop a data flow, or that send more data than before."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange, pair_entries
from topology.changes.rules import WEAKER_OBJECTIVE, WEAKER_REPLICATION, WIDER_EXPOSURE
from topology.derived.applications import list_applications
from topology.derived.calendars import is_less_frequent
from topology.model.data_flows import DataFlow, Wave


def find_changed_data_flows(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each data flow that delivers different rows, may lag more, or newly leaves a department."""
    before, after = change.before.data_flows, change.after.data_flows
    for name, old in before.items():
        if not any(_includes_rows(new, old) for new in after.values()):
            message = Text(
                f"{old.target} no longer receives all the rows of the data flow {name}",
                f"{old.target} 将不再收到数据流 {name} 的全部行",
            )
            yield Harm(WEAKER_REPLICATION, ("data_flows", name), message)
        if name in after and after[name].max_lag > old.max_lag:
            message = Text(f"the data flow {name} may lag more than before", f"数据流 {name} 允许的延迟变大")
            yield Harm(WEAKER_OBJECTIVE, ("data_flows", name, "max_lag"), message)
    applications = list_applications(change.after) if after else ()
    owners = {need.storage_name: one.department for one in applications for need in one.list_needs("database")}
    for name, new in after.items():
        is_shared = new.source in owners and owners[new.source] != owners.get(new.target)
        if (name in before or is_shared) and not any(_includes_rows(old, new) for old in before.values()):
            message = Text(
                f"{new.target} receives rows of {new.source} that it did not receive before",
                f"{new.target} 将收到 {new.source} 中此前未提供的行",
            )
            yield Harm(WIDER_EXPOSURE, ("data_flows", name), message)
    yield from _find_other_servers(change)
    yield from _find_changed_waves(change)


def _find_other_servers(change: TopologyChange) -> Iterator[Harm]:
    for name, old, new in pair_entries(change.before.external_systems, change.after.external_systems):
        was, now = old.postgresql, new.postgresql
        if was and now and (now.port != was.port or set(now.hosts) - set(was.hosts)):
            message = Text(
                f"rows for or from {name} are exchanged with another database server than before",
                f"与 {name} 之间的数据将改为同另一台数据库服务器交换",
            )
            yield Harm(WIDER_EXPOSURE, ("external_systems", name, "postgresql"), message)


def _find_changed_waves(change: TopologyChange) -> Iterator[Harm]:
    for name, old, new in pair_entries(change.before.waves, change.after.waves):
        if new.max_downtime > old.max_downtime or _has_wider_window(old, new):
            message = Text(
                f"the wave {name} allows a longer downtime or a wider cut-over window",
                f"迁移批次 {name} 允许的停机时间变长或割接窗口变宽",
            )
            yield Harm(WEAKER_OBJECTIVE, ("waves", name), message)
    for name, wave in change.before.waves.items():
        successor = change.after.waves.get(name)
        kept = successor.databases if successor and successor.to == wave.to else {}
        for database, source in sorted(wave.databases.items() - kept.items()):
            message = Text(
                f"{database} and {source} are no longer replicated, so a cut-over cannot be rolled back",
                f"{database} 与 {source} 之间不再复制，割接将无法回退",
            )
            yield Harm(WEAKER_REPLICATION, ("waves", name), message)


def _has_wider_window(old: Wave, new: Wave) -> bool:
    """Return whether the cut-over window is longer or opens more often. An unknown frequency counts as more often."""
    if not old.schedule:
        return False
    return not new.schedule or new.window > old.window or is_less_frequent(new.schedule, old.schedule) is not False


def _includes_rows(flow: DataFlow, other: DataFlow) -> bool:
    """Return whether `flow` delivers every row that `other` delivers."""
    return (
        (flow.source, flow.target) == (other.source, other.target)
        and set(other.qualified_tables) <= set(flow.qualified_tables)
        and all(key in other.where and set(other.where[key]) <= set(values) for key, values in flow.where.items())
    )
