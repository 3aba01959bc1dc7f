"""Detects a failure during a drill and decides whether the recovery plan may start.

The decision is made by two observers (probes in different locations), by the Patroni cluster itself, or by a person.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from dr_drills.drills.history import find_outage_start_s
from dr_drills.drills.monitor import SiteObservers
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.detection.site_loss import ObserverReport, is_site_lost
from dr_drills.time_source import TimeSource
from dr_drills.workloads.waiting import ClientWaiter
from govcloud.errors import GateRefused
from govcloud.text import Text
from topology.derived.timings import REQUIRED_OBSERVERS
from topology.planning.cluster_state import Tristate
from topology.planning.steps import PlanKind

DETECT_TIMEOUT_S = 30.0
POLL_INTERVAL_S = 0.05


@dataclass(frozen=True)
class DecisionPolicy:
    """The rule for who decides that a recovery plan may start.

    With `needs_observers`, probes in two different locations must first confirm that the site is unreachable.
    """

    id: str
    needs_observers: bool
    reason: Text


TWO_OBSERVERS = DecisionPolicy(
    "two-observers",
    needs_observers=True,
    reason=Text(
        "a single observer may itself be cut off, so two observers in different locations must find the site "
        "unreachable, and none may reach it",
        "单个观察点可能自身断网：须有两处观察点同时无法访问该中心，且没有任何观察点能访问",
    ),
)
BY_CLUSTER = DecisionPolicy(
    "by-cluster",
    needs_observers=False,
    reason=Text(
        "Patroni fails over by itself once its leader lease in etcd expires, so no observer has to confirm the loss",
        "etcd 中的主库租约到期后由 Patroni 自行切换，无须观察点确认",
    ),
)
BY_PERSON = DecisionPolicy(
    "by-person",
    needs_observers=False,
    reason=Text(
        "the operator started this plan without confirmation by observers; service may pause for a few seconds, "
        "and fencing prevents data loss",
        "由人员决定，不论观察结果：可能中断数秒，但隔离保证不丢数据",
    ),
)
DECISION_POLICIES: Mapping[PlanKind, DecisionPolicy] = {
    **dict.fromkeys(PlanKind, BY_PERSON),
    PlanKind.FAILOVER: TWO_OBSERVERS,
    PlanKind.FAILOVER_BY_LEASE: BY_CLUSTER,
}


REACHABILITY_LABELS = {
    Tristate.YES: Text("reaches", "可访问"),
    Tristate.NO: Text("cannot reach", "无法访问"),
    Tristate.UNKNOWN: Text("has no result for", "无法判断"),
}


def choose_decision_policy(resolved: ResolvedScenario) -> DecisionPolicy | None:
    """Return the strictest decision policy among a drill's plans, or None if it has no plans."""
    policies = [DECISION_POLICIES[request.kind] for request in resolved.courses]
    if resolved.scenario.recovery.decided == "person":
        policies = [BY_PERSON for _ in policies]
    return next((policy for policy in (TWO_OBSERVERS, BY_PERSON, BY_CLUSTER) if policy in policies), None)


def list_sites_to_confirm(resolved: ResolvedScenario) -> tuple[str, ...]:
    """Return the sites that observers must confirm as unreachable before the drill continues."""
    requests = (request for request in resolved.courses if DECISION_POLICIES[request.kind].needs_observers)
    return tuple(dict.fromkeys(site for request in requests for site in request.case.lost))


def is_loss_confirmed(events: Sequence[Event]) -> bool:
    """Return whether the journal shows that the observers have already confirmed the site loss.

    A resumed drill relies on this record: it may have fenced the site, so probing the site again would prove nothing.
    """
    return any(e.kind == EventKind.GATE and e.row == TWO_OBSERVERS.id and e.data.get("passed") for e in events)


def are_all_sites_lost(reports: Mapping[str, Sequence[ObserverReport]]) -> bool:
    """Return whether the observers confirm the loss of every site in `reports`; False if `reports` is empty."""
    return bool(reports) and all(is_site_lost(site_reports) is Tristate.YES for site_reports in reports.values())


def serialize_observer_reports(reports: Mapping[str, Sequence[ObserverReport]]) -> list[dict[str, Any]]:
    """Return the observers' reports as JSON values."""
    return [{"site": site, **report.document()} for site, site_reports in reports.items() for report in site_reports]


def build_unconfirmed_error(reports: Mapping[str, Sequence[ObserverReport]], waited_s: float) -> GateRefused:
    en = "; ".join(
        f"{report.where}: {REACHABILITY_LABELS[report.sees].en} {site}"
        for site, site_reports in reports.items()
        for report in site_reports
    )
    zh = "；".join(
        f"{report.where}：{REACHABILITY_LABELS[report.sees].zh} {site}"
        for site, site_reports in reports.items()
        for report in site_reports
    )
    return GateRefused(
        Text(
            f"site loss was not confirmed by {REQUIRED_OBSERVERS} observers in different locations "
            f"within {waited_s:.0f} s ({en or 'no observers'})",
            f"{waited_s:.0f} 秒内没有 {REQUIRED_OBSERVERS} 处观察点同时确认该中心不可达（{zh or '无观察点'}）",
        ),
        code="site-loss-unconfirmed",
        where=", ".join(reports),
        fix=Text(
            "nothing was changed; wait for the lease to expire, or set `recovery.decided: person` in the scenario",
            "未执行任何操作；可等待租约到期，或在场景中设置 `recovery.decided: person` 由人员决定",
        ),
    )


class FailoverDecider:
    """Decides whether a drill's recovery plans may start, and records the decision in the journal.

    `operator` is the name of the person who runs the drill.
    """

    def __init__(self, resolved: ResolvedScenario, log: RunLog, clock: TimeSource, operator: str) -> None:
        self._resolved, self._log, self._clock, self._operator = resolved, log, clock, operator
        self._decision = choose_decision_policy(resolved)

    @property
    def sites_to_confirm(self) -> tuple[str, ...]:
        """The sites that observers must confirm as unreachable; empty if not required or already confirmed."""
        observed = (
            self._decision is not None and self._decision.needs_observers and not is_loss_confirmed(self._log.events)
        )
        return list_sites_to_confirm(self._resolved) if observed else ()

    def decide(self, waiter: ClientWaiter, observers: SiteObservers) -> None:
        """Wait until the failure is detected and the recovery plans may start.

        Raises GateRefused if the observers do not confirm the site loss.
        """
        if sites := self.sites_to_confirm:
            self._wait_for_observers(sites, observers)
            return
        if self._resolved.faults and self._resolved.scenario.expect.outage != "none":
            with self._log.phase("detect"):
                waiter.wait_for_outage(DETECT_TIMEOUT_S)
        if self._decision is not None and not self._decision.needs_observers:
            self._record_decision(self._decision, passed=True, who=self._operator)

    def _wait_for_observers(self, sites: Sequence[str], observers: SiteObservers) -> None:
        began = self._clock.monotonic()
        with self._log.phase("detect"):
            while not (is_lost := are_all_sites_lost(reports := {site: observers.get_reports(site) for site in sites})):
                if self._clock.monotonic() - began > DETECT_TIMEOUT_S:
                    break
                self._clock.sleep(POLL_INTERVAL_S)
        since_fault = self._clock.monotonic() - (find_outage_start_s(self._log.events) or began)
        facts = {
            "sites": list(sites),
            "seconds": round(since_fault, 3),
            "observers": serialize_observer_reports(reports),
        }
        self._record_decision(TWO_OBSERVERS, passed=is_lost, **facts)
        if not is_lost:
            raise build_unconfirmed_error(reports, DETECT_TIMEOUT_S)

    def _record_decision(self, decision: DecisionPolicy, *, passed: bool, **facts: Any) -> None:
        with self._log.phase("decide"):
            self._log.write(EventKind.GATE, decision.id, passed=passed, reason=decision.reason._asdict(), **facts)
