"""What an outage is made of: each term with where its seconds come from."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from govcloud.text import Text
from topology.derived.timings import LEAST_TTL
from topology.planning.plan import TABLE
from topology.planning.rows_city import AWAIT_LEASE
from topology.planning.steps import Action, Plan


class Measured(NamedTuple):
    """The median of `n` runs, in seconds."""

    seconds: float
    n: int


Learned = Mapping[str, Measured]
"""What steps took in drills of this cloud, by the id of their rule."""


class Term(NamedTuple):
    """One part of an outage; `id` is a row of TERMS, or a rule of the planner.

    `usual_s` is what it took in drills, where `seconds` allows for more; 0: the same.
    """

    id: str
    seconds: float
    usual_s: float = 0.0

    @property
    def usual(self) -> float:
        return self.usual_s or self.seconds


class TermRow(NamedTuple):
    what: Text
    source: Text


LEASE, TAKE_OVER, COPY_GONE, NAMES = "lease", "take-over", "copy-gone", "names"
TAKE_OVER_S = AWAIT_LEASE.predicted_s - LEAST_TTL
COPY_GONE_S = 6.8
TERMS: dict[str, TermRow] = {
    LEASE: TermRow(
        Text("the lease of the lost primary runs out", "失效主库的租约到期"),
        Text("the tier's RTO: a third of it, 20 to 30 s", "等级的 RTO：取其三分之一，20 至 30 秒"),
    ),
    TAKE_OVER: TermRow(
        Text("the copy takes the lease and is promoted", "副本取得租约并提升为主库"),
        Text("measured (docs/drills.md, n=20)", "实测（docs/drills.md，20 次）"),
    ),
    COPY_GONE: TermRow(
        Text("commits wait until the lost copy is given up", "提交等待，直至放弃失效的副本"),
        Text("measured (docs/drills.md, city-partition, n=3)", "实测（docs/drills.md，city-partition，3 次）"),
    ),
    NAMES: TermRow(
        Text("entrances notice a lost server, clients forget its address", "入口发现服务器失效，客户端不再使用其地址"),
        Text("the entrance's ttl, and a look each second", "入口的 ttl，以及每秒一次的检查"),
    ),
}
_STEP_SOURCE = Text("the planner's table (docs/drills.md)", "规划表（docs/drills.md）")
_RULES = {rule.id: rule for rows in TABLE.values() for rule in rows}


def by_lease(lease_s: int) -> tuple[Term, ...]:
    """Return what it takes a cluster to replace its primary."""
    return Term(LEASE, lease_s), Term(TAKE_OVER, TAKE_OVER_S)


def by_plan(plan: Plan) -> tuple[Term, ...]:
    """Return what a plan takes until clients are served; that they are is proven by a step that delays nobody."""
    steps = (step.rule for step in plan.steps if step.rule.action is not Action.VERIFY_WRITE)
    return tuple(Term(rule.id, rule.predicted_s, rule.usual_s) for rule in steps)


def of_this_cloud(terms: tuple[Term, ...], learned: Learned) -> tuple[Term, ...]:
    """Return the terms as this cloud's own drills measured them, where there are any."""
    if [term.id for term in terms] == [LEASE, TAKE_OVER] and AWAIT_LEASE.id in learned:
        return (Term(AWAIT_LEASE.id, learned[AWAIT_LEASE.id].seconds),)
    return tuple(Term(term.id, learned[term.id].seconds) if term.id in learned else term for term in terms)


def words(term: Term, learned: Learned) -> TermRow:
    """Return what a term is and where its seconds come from."""
    row = TERMS.get(term.id) or TermRow(_RULES[term.id].reason, _STEP_SOURCE)
    if term.id not in learned:
        return row
    n = learned[term.id].n
    return TermRow(row.what, Text(f"drills of this cloud (n={n})", f"本云演练（{n} 次）"))
