"""Finds the changes that stop a data flow, or that send more data than before."""

from __future__ import annotations

from collections.abc import Iterator

from govcloud.text import Text
from topology.changes.change import Harm, TopologyChange
from topology.changes.rules import WEAKER_OBJECTIVE, WEAKER_REPLICATION, WIDER_EXPOSURE
from topology.language.model_data_flows import DataFlow


def find_changed_data_flows(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for each data flow that delivers different rows, may lag more, or newly leaves the cloud."""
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
    for name, new in after.items():
        if (name in before or "/" in new.target) and not any(_includes_rows(old, new) for old in before.values()):
            message = Text(
                f"{new.target} receives rows of {new.source} that it did not receive before",
                f"{new.target} 将收到 {new.source} 中此前未提供的行",
            )
            yield Harm(WIDER_EXPOSURE, ("data_flows", name), message)
    for name, wave in change.before.waves.items():
        kept = change.after.waves[name].databases if name in change.after.waves else {}
        for database, source in sorted(wave.databases.items() - kept.items()):
            message = Text(
                f"{database} and {source} are no longer replicated, so a cut-over cannot be rolled back",
                f"{database} 与 {source} 之间不再复制，割接将无法回退",
            )
            yield Harm(WEAKER_REPLICATION, ("waves", name), message)


def _includes_rows(flow: DataFlow, other: DataFlow) -> bool:
    """Return whether `flow` delivers every row that `other` delivers."""
    return (
        (flow.source, flow.target) == (other.source, other.target)
        and set(other.qualified_tables) <= set(flow.qualified_tables)
        and all(key in other.where and set(other.where[key]) <= set(values) for key, values in flow.where.items())
    )
