"""Saving the diverged writes of the active sites' servers before a failback."""

from __future__ import annotations

import json
from dataclasses import dataclass, field
from typing import Any

import pytest

from dr_drills.failover.actions.diverged import save_diverged_writes
from dr_drills.failover.actions.errors import NeedsOperator
from govcloud.parallel import NoAnswer
from tests.dr_drills.city import PRIMARY, REMOTE, STANDBY
from tests.dr_drills.failover.actions.scripted import CONTEXT, LOST, step, tools
from tests.dr_drills.failover.actions.test_timelines import TEXT
from topology.planning.dr_rules import SAVE_DIVERGED


def counted(transactions: int, wal_bytes: int, *, timeline: int = 2, exact: bool = True) -> dict[str, Any]:
    history = [[1, 0], [timeline, 96]]
    return {"history": history, "fork_lsn": "0/5", "transactions": transactions, "wal_bytes": wal_bytes, "exact": exact}


@dataclass
class CountingHosts:
    counts: dict[str, Any]
    outcome: dict[str, Any] = field(default_factory=lambda: {"path": "/copy", "size_bytes": 1})
    marked: list[str] = field(default_factory=list)

    def run(self, host, argv, _seconds):
        if "mark" in argv:
            self.marked.append(host)
        if host == REMOTE:
            return TEXT.format(now=3)
        return json.dumps(self.counts[host] | (self.outcome if "save" in argv else {}))


@pytest.mark.parametrize(
    ("primary", "standby", "copied"),
    [
        (counted(0, 900), counted(0, 0), []),
        (counted(5, 900), counted(5, 800), [PRIMARY]),
        (counted(5, 900), counted(1, 100, timeline=3), [STANDBY, PRIMARY]),
        (counted(0, 900, exact=False), {}, [PRIMARY]),
    ],
    ids=["no-commit", "one-history", "two-histories", "wal-missing"],
)
def test_each_history_with_commits_is_copied_once(primary, standby, copied):
    """WAL without commits needs no copy, unless part of it is unreadable."""
    action_tools = tools()
    action_tools.hosts = CountingHosts({PRIMARY: primary, STANDBY: standby})
    save_diverged_writes(action_tools, LOST, CONTEXT, step(SAVE_DIVERGED))

    assert [copy["host"] for copy in action_tools.service_evidence.saved] == copied
    assert set(action_tools.hosts.marked) == {PRIMARY, STANDBY}


@pytest.mark.parametrize(
    ("outcome", "error"), [({"busy": True}, NoAnswer), ({"error": "full", "needed": 9, "free": 1}, NeedsOperator)]
)
def test_unfinished_copy_does_not_count_as_saved(outcome, error):
    """A busy host is polled again; one without disk space aborts the plan."""
    action_tools = tools()
    action_tools.hosts = CountingHosts({PRIMARY: counted(5, 900), STANDBY: {}}, outcome)

    with pytest.raises(error, match=PRIMARY):
        save_diverged_writes(action_tools, LOST, CONTEXT, step(SAVE_DIVERGED))
    assert action_tools.service_evidence.saved is None
    assert not action_tools.hosts.marked
