"""Builds the report of `govcloud status`: probes all hosts and evaluates the health rules on the results."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any

from govcloud.parallel import Unknown, call_parallel
from health.findings import StatusView
from health.kinds.object_store import ObjectStoreView
from health.probes.credentials import ProbeCredentials
from health.probes.exporter import read_host
from health.probes.http_client import ProbeClient
from health.probing import probe_fleet
from health.readings import Readings
from health.service_checks import HealthRule, load_service_checks
from health.status.application_rules import APPLICATION_RULES
from health.status.applications import (
    ApplicationHealth,
    ApplicationStatusView,
    list_application_status,
    list_certificate_probes,
)
from health.status.data_flows import FLOW_RULES, list_flow_views
from health.status.failover import FAILOVER_RULES, list_failover_views
from health.status.hosts import HOSTS_RULES, list_hosts_views
from health.status.links import LINK_RULES, list_link_views
from health.status.upkeep import UPKEEP_RULES, build_host_maintenance_view
from health.verdicts import CheckResult, Verdict, combine_verdicts, exit_code_for
from inventories.fleet import Fleet, Host, HostVariables
from stacks.budget import SITE_CONNECT_TIMEOUT_S, TimeBudget
from topology.derived.links import link_names
from topology.derived.protection import Protection, list_protection
from topology.model import Cloud, Link

RULE_GROUPS = tuple(
    sorted(
        (evaluated for kind in load_service_checks() for evaluated in kind.rule_groups),
        key=lambda evaluated: evaluated.rules[0].id,
    )
)
RULES: tuple[HealthRule, ...] = (
    *(rule for evaluated in RULE_GROUPS for rule in evaluated.rules),
    *APPLICATION_RULES,
    *LINK_RULES,
    *HOSTS_RULES,
    *UPKEEP_RULES,
    *FAILOVER_RULES,
    *FLOW_RULES,
)


@dataclass(frozen=True)
class EvaluatedView:
    """A status view of one service, link or host group, together with the findings of its health rules."""

    view: StatusView
    findings: tuple[CheckResult, ...]
    warnings: tuple[CheckResult, ...] = ()

    @property
    def verdict(self) -> Verdict:
        return combine_verdicts(finding.verdict for finding in self.findings)


@dataclass(frozen=True)
class EvaluatedApplication:
    """The status of a department's application, together with the findings of its health rules."""

    view: ApplicationStatusView
    findings: tuple[CheckResult, ...] = ()

    @property
    def health(self) -> ApplicationHealth:
        return self.view.judge_health(combine_verdicts(finding.verdict for finding in self.findings))

    def document(self) -> dict[str, Any]:
        return {**self.view.document(), "status": str(self.health)}


@dataclass(frozen=True)
class HealthReport:
    """The result of `govcloud status`: the views of services, links and hosts, and the departments' applications."""

    views: tuple[EvaluatedView, ...]
    applications: tuple[EvaluatedApplication, ...] = ()
    hosts: Mapping[str, Host] = field(default_factory=dict)
    unreachable_sites: tuple[str, ...] = ()
    """The sites at which no host answered, not even by refusing the connection."""

    @property
    def findings(self) -> tuple[CheckResult, ...]:
        platform = (finding for evaluated in self.views for finding in evaluated.findings)
        return (*platform, *(finding for evaluated in self.applications for finding in evaluated.findings))

    @property
    def warnings(self) -> tuple[CheckResult, ...]:
        """What needs attention but, unlike a finding, blocks no drill, restart or recovery."""
        return tuple(warning for evaluated in self.views for warning in evaluated.warnings)

    @property
    def exit_code(self) -> int:
        """0 if everything is healthy, 1 if a rule failed, 5 if none failed but a result is unknown."""
        return exit_code_for(finding.verdict for finding in self.findings)

    def find_site(self, finding: CheckResult) -> str:
        """Return the site of a finding's host, or its `where` if that is not a host."""
        return self.hosts[finding.where].site if finding.where in self.hosts else finding.where

    def document(self) -> dict[str, Any]:
        """Return the JSON report: {kind: {name: {verdict, may_lose, versions, facts}}} and the findings."""
        things: dict[str, dict[str, Any]] = {}
        for evaluated in self.views:
            view = evaluated.view
            things.setdefault(view.kind, {})[view.name] = {
                "verdict": str(evaluated.verdict),
                "may_lose": view.may_lose,
                "versions": list(view.versions),
                "facts": view.document(),
            }
        return {
            "things": things,
            "remarks": [finding.document() for finding in self.findings],
            "warnings": [warning.document() for warning in self.warnings],
        }


def check_health(cloud: Cloud, hosts: HostVariables, keys: ProbeCredentials | None, budget: TimeBudget) -> HealthReport:
    """Check all services, links and hosts within a time budget. Without credentials, TLS probes are unknown."""
    fleet, protection = Fleet.from_variables(hosts), list_protection(cloud)
    return evaluate_health(fleet, probe_cloud(fleet, keys, budget, protection), link_names(cloud), protection)


def probe_cloud(
    fleet: Fleet, keys: ProbeCredentials | None, budget: TimeBudget, protection: Sequence[Protection]
) -> Readings:
    """Run every probe once. Unreachable hosts fail fast; slow hosts get the full response timeout."""
    with closing(ProbeClient(keys, max(budget.timeouts.values()), SITE_CONNECT_TIMEOUT_S)) as web:
        certificates = list_certificate_probes(fleet, web, protection)
        return probe_fleet(fleet, web, budget.remaining, call_parallel, (), certificates)


def evaluate_health(
    fleet: Fleet, readings: Readings, links: Mapping[str, Link], protection: Sequence[Protection] = ()
) -> HealthReport:
    """Evaluate the health rules on existing probe results, without contacting any host.

    `protection` lists the departments' applications to report on.
    """
    views = tuple(_evaluate_view(view, rules) for view, rules in _list_views_with_rules(fleet, readings, links))
    stores = [one.view for one in views if isinstance(one.view, ObjectStoreView)]
    return HealthReport(
        views,
        tuple(
            EvaluatedApplication(view, _evaluate_view(view, APPLICATION_RULES).findings)
            for view in list_application_status(fleet, readings, protection, stores)
        ),
        {host.name: host for host in fleet.hosts},
        _list_unreachable_sites(fleet, readings),
    )


def _list_unreachable_sites(fleet: Fleet, readings: Readings) -> tuple[str, ...]:
    results = ((host.site, readings.of(read_host)[host.name]) for host in fleet.hosts)
    reached = {site for site, result in results if not isinstance(result, Unknown) or result.is_refused}
    return tuple(site for site in fleet.sites if site not in reached)


def _list_views_with_rules(
    fleet: Fleet, readings: Readings, links: Mapping[str, Link]
) -> Iterator[tuple[StatusView, tuple[HealthRule, ...]]]:
    for views, rules in RULE_GROUPS:
        yield from ((view, rules) for view in views(fleet, readings))
    yield from ((view, FAILOVER_RULES) for view in list_failover_views(fleet, readings))
    yield from ((view, FLOW_RULES) for view in list_flow_views(fleet, readings))
    yield from ((view, LINK_RULES) for view in list_link_views(fleet, readings, links))
    yield from ((view, HOSTS_RULES) for view in list_hosts_views(fleet, readings))
    if (upkeep := build_host_maintenance_view(fleet, readings)).systems:
        yield upkeep, UPKEEP_RULES


def _evaluate_view(view: StatusView, rules: tuple[HealthRule, ...]) -> EvaluatedView:
    results = [
        CheckResult(rule.id, r.verdict, view.name, r.where, r.message, is_probe_failure=r.is_probe_failure)
        for rule in rules
        for r in rule.evaluate(view)
    ]
    findings = tuple(result for result in results if result.verdict is not Verdict.WARNING)
    return EvaluatedView(view, findings, tuple(result for result in results if result.verdict is Verdict.WARNING))
