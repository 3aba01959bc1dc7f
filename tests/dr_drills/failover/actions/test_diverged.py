"""Saving the diverged writes of the active sites' servers before a failback."""

from dataclasses import dataclass, field, replace
from typing import Any

import pytest

from dr_drills.failover.actions.diverged import save_diverged_writes
from dr_drills.failover.actions.errors import NeedsOperator
from dr_drills.failover.actions.servers import WIPE_SCRIPT
from govcloud.parallel import NoAnswer
from govcloud.text import NOTHING
from playbooks.controller.calls import CallFailed
from playbooks.host.database.patroni_diverged_calls import BUSY, NO_SPACE, NOT_SAVED, Divergence, MarkSaved
from tests.dr_drills.city import PRIMARY, REMOTE, STANDBY
from tests.dr_drills.failover.actions.fakes import FakePower
from tests.dr_drills.failover.actions.scripted import CONTEXT, LOST, step, tools
from tests.dr_drills.failover.actions.test_timelines import TEXT
from topology.planning.city_rules import SAVE_LOST
from topology.planning.cluster_state import Tristate
from topology.planning.dr_rules import SAVE_DIVERGED
from topology.planning.steps import PlanContext


def counted(transactions: int, wal_bytes: int, *, timeline: int = 2, exact: bool = True, **more: Any) -> Divergence:
    return replace(Divergence([[1, 0], [timeline, 96]], "0/5", wal_bytes, transactions, exact), **more)


@dataclass
class CountingHosts:
    """A host without a count is unreachable. A save fails with the cause `failure`, if there is one."""

    counts: dict[str, Divergence | None]
    failure: str = ""
    marked: list[str] = field(default_factory=list)
    wiped: list[str] = field(default_factory=list)

    def run(self, host, argv, _seconds):
        assert host == REMOTE
        return TEXT.format(now=3)

    def call(self, host, call, _seconds):
        if host not in self.counts:
            raise NoAnswer(NOTHING, code="host-command-failed")
        if isinstance(call, MarkSaved):
            return self.marked.append(host)
        if call.saves and self.failure:
            raise CallFailed(host, self.failure, "9 1")
        return replace(self.counts[host], path="/copy", size_bytes=1) if call.saves else self.counts[host]


@pytest.mark.parametrize(
    ("primary", "standby", "copied"),
    [
        (counted(0, 900), counted(0, 0), []),
        (counted(5, 900), counted(5, 800), [PRIMARY]),
        (counted(5, 900), counted(1, 100, timeline=3), [STANDBY, PRIMARY]),
        (counted(0, 900, exact=False), None, [PRIMARY]),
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
    ("outcome", "error"), [(BUSY, NoAnswer), (NO_SPACE, NeedsOperator), (NOT_SAVED, NeedsOperator)]
)
def test_unfinished_copy_does_not_count_as_saved(outcome, error):
    """A busy host is polled again; one without disk space aborts the plan."""
    action_tools = tools()
    action_tools.hosts = CountingHosts({PRIMARY: counted(5, 900), STANDBY: None}, outcome)

    with pytest.raises(error, match=PRIMARY):
        save_diverged_writes(action_tools, LOST, CONTEXT, step(SAVE_DIVERGED))
    assert action_tools.service_evidence.saved is None
    assert not action_tools.hosts.marked


class ReturningHosts(CountingHosts):
    """The survivor is on timeline 2."""

    def run(self, host, argv, _seconds):
        if WIPE_SCRIPT in argv:
            self.wiped.append(host)
        if host == STANDBY:
            return "abc  -" if "hash" in argv else "## 00000002.history\n1 0/60\nLatest checkpoint's TimeLineID: 2"
        return ""


def save_lost(hosts, power=None):
    action_tools = tools()
    action_tools.hosts, action_tools.power = hosts, power
    state, context = LOST.with_site("changle", off=Tristate.YES), PlanContext(("donghai", "changle"), "anxi")
    save_diverged_writes(action_tools, state, context, step(SAVE_LOST, "donghai"))
    return [copy["host"] for copy in action_tools.service_evidence.saved]


TAIL = {"end": 996, "file": "segment", "length": 996}


@pytest.mark.parametrize(
    ("active", "remote", "copied"),
    [
        (counted(5, 900, timeline=3), counted(4, 800, timeline=3), [PRIMARY]),
        (None, counted(4, 800, timeline=3), [REMOTE]),
        (counted(0, 90, timeline=3), None, []),
        (counted(5, 900, tail=TAIL | {"sha256": "abc"}), None, []),
        (counted(5, 900, tail=TAIL | {"sha256": "def"}), None, [PRIMARY]),
    ],
    ids=["diverged", "only-at-dr", "no-commit", "standby-of-the-survivor", "promoted-at-the-same-position"],
)
def test_take_back_copies_what_the_survivor_lacks(active, remote, copied):
    """Both lost sites are compared with the survivor."""
    assert save_lost(ReturningHosts({PRIMARY: active, REMOTE: remote})) == copied


def test_take_back_powers_on_a_server_to_read_its_data():
    """The takeover may have powered it off."""
    power = FakePower(is_off=True)

    with pytest.raises(NoAnswer):
        save_lost(ReturningHosts({REMOTE: None}), power)
    assert not power.is_off


@pytest.mark.parametrize(
    ("later", "wiped"),
    [([], []), ([[2, 96]], []), ([[3, 200]], []), ([[2, 200]], [PRIMARY]), ([[2, 200], [3, 300]], [PRIMARY])],
)
def test_take_back_wipes_only_a_conflicting_timeline_and_only_once_it_is_saved(later, wiped):
    """The survivor's timeline 2 begins at position 96."""
    counts = {PRIMARY: counted(5, 900, history=[[1, 0], *later]), REMOTE: None}
    saving, saved = ReturningHosts(counts, BUSY), ReturningHosts(counts)

    with pytest.raises(NoAnswer):
        save_lost(saving)
    assert save_lost(saved) == [PRIMARY]
    assert (saving.wiped, saved.wiped) == ([], wiped)
