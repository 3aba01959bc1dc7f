"""Builds the report of `govcloud status`: probes all hosts and evaluates the health rules on the results."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from health.kind import Rule, kinds
from health.probes.fleet import Fleet, Variables
from health.probes.trust import Keys
from health.probes.web import Web
from health.status.failover import FAILOVER_RULES, list_failover_views
from health.status.lines import HOSTS_RULES, LINE_RULES, hosts_views, line_views
from health.status.readings import Readings, read_all
from health.status.upkeep import UPKEEP_RULES, upkeep_of
from health.status.view import View
from health.verdicts import Row, Verdict, exit_code, worst
from stacks.budget import REACH_SECONDS, Budget
from topology.derived.links import link_names
from topology.model import Cloud, Link

SUBJECTS = tuple(sorted((one for kind in kinds() for one in kind.subjects), key=lambda one: one.rules[0].id))
RULES: tuple[Rule, ...] = (
    *(rule for one in SUBJECTS for rule in one.rules),
    *LINE_RULES,
    *HOSTS_RULES,
    *UPKEEP_RULES,
    *FAILOVER_RULES,
)


@dataclass(frozen=True)
class Seen:
    """A status view of one service, link or host group, together with the findings of its health rules."""

    view: View
    remarks: tuple[Row, ...]

    @property
    def verdict(self) -> Verdict:
        return worst(row.verdict for row in self.remarks)


@dataclass(frozen=True)
class HealthReport:
    """The result of `govcloud status`: all evaluated views, services first, then links and hosts."""

    seen: tuple[Seen, ...]

    @property
    def remarks(self) -> tuple[Row, ...]:
        return tuple(row for one in self.seen for row in one.remarks)

    @property
    def exit_code(self) -> int:
        """0 if everything is healthy, 1 if a rule failed, 5 if none failed but a result is unknown."""
        return exit_code(row.verdict for row in self.remarks)

    def document(self) -> dict[str, Any]:
        """Return the JSON report: {kind: {name: {verdict, may_lose, versions, facts}}} and the findings."""
        things: dict[str, dict[str, Any]] = {}
        for one in self.seen:
            view = one.view
            things.setdefault(view.kind, {})[view.name] = {
                "verdict": str(one.verdict),
                "may_lose": view.may_lose,
                "versions": list(view.versions),
                "facts": view.document(),
            }
        return {"things": things, "remarks": [row.document() for row in self.remarks]}


def health_of(cloud: Cloud, hosts: Variables, keys: Keys | None, budget: Budget) -> HealthReport:
    """Check all services, links and hosts within a time budget. Without credentials, TLS probes are unknown.

    The connect timeout is short so that unreachable hosts fail fast; slow hosts get the full response timeout.
    """
    fleet = Fleet.of(hosts)
    web = Web(keys, max(budget.answers.values()), REACH_SECONDS)
    return assess(fleet, read_all(fleet, web, budget.left), link_names(cloud))


def assess(fleet: Fleet, readings: Readings, links: Mapping[str, Link]) -> HealthReport:
    """Evaluate the health rules on existing probe results, without contacting any host."""
    return HealthReport(tuple(_seen(view, rules) for view, rules in _views(fleet, readings, links)))


def _views(fleet: Fleet, readings: Readings, links: Mapping[str, Link]) -> Iterator[tuple[View, tuple[Rule, ...]]]:
    for views, rules in SUBJECTS:
        yield from ((view, rules) for view in views(fleet, readings))
    yield from ((view, FAILOVER_RULES) for view in list_failover_views(fleet, readings))
    yield from ((view, LINE_RULES) for view in line_views(fleet, readings, links))
    yield from ((view, HOSTS_RULES) for view in hosts_views(readings))
    if (upkeep := upkeep_of(fleet, readings)).systems:
        yield upkeep, UPKEEP_RULES


def _seen(view: View, rules: tuple[Rule, ...]) -> Seen:
    rows = (Row(rule.id, r.verdict, view.name, r.where, r.message) for rule in rules for r in rule.judge(view))
    return Seen(view, tuple(rows))
