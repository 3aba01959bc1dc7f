"""Chooses the plans that bring the lost sites back after healing, and waits until the cloud is healthy again."""

from __future__ import annotations

import re
from collections.abc import Sequence

from dr_drills.drills.environment import RunEnvironment
from dr_drills.drills.healing import detect_takeover, lift_fences
from dr_drills.drills.history import list_open_fences, may_have_promoted
from dr_drills.drills.monitor import compute_check_interval, list_platform_findings
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_errors import build_rejoin_error
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.executor import PlanRequest
from dr_drills.failover.next_steps import suggest_next_step
from topology.planning.cluster_state import ClusterSide, Tristate
from topology.planning.steps import PlanKind

REJOIN_LIMIT_S = 300.0
NON_DATABASE_FINDING = re.compile(r"S(?!0[1-5] )\d+ ")
"""Matches the findings of all status rules except those on the roles and replication of database servers."""


def choose_rejoin_plans(
    log: RunLog, resolved: ResolvedScenario, environment: RunEnvironment, *, is_cut_short: bool
) -> Sequence[PlanRequest]:
    """Return the plans to run after the faults are undone.

    These plans assume a failover. A drill that ended early runs them only if a site is still fenced.
    """
    if not is_cut_short:
        return () if _has_skipped_dr_failover(log.events, resolved, environment) else resolved.afterwards
    if not may_have_promoted(log.events):
        lift_fences(log, environment.out_of_band)
    return resolved.afterwards if list_open_fences(log.events) else ()


def _has_skipped_dr_failover(events: Sequence[Event], resolved: ResolvedScenario, environment: RunEnvironment) -> bool:
    """Return whether the drill was interrupted between its faults and never promoted the DR site as planned.

    A failback would then be blocked if the first fault has moved the primary to the other active site. The DR site is
    also a standby in the middle of a failback, which must continue. An incomplete journal may not show that failback,
    but the cloud's state does.
    """
    return (
        any(request.kind is PlanKind.CITY_FAILOVER for request in resolved.courses)
        and not any(event.kind == EventKind.STEP_INTENT for event in events)
        and not detect_takeover(events, environment.driver, resolved.lost_sites, environment.clock)
        and not any(
            state.route is ClusterSide.DR or state.following(ClusterSide.CITY) is Tristate.YES
            for state in environment.driver.observe_services().values()
        )
    )


def wait_for_rejoin(log: RunLog, resolved: ResolvedScenario, environment: RunEnvironment, began_s: float) -> None:
    """Return once the cloud is healthy. Raises if no copy of a database has advanced for REJOIN_LIMIT_S."""
    clock = environment.clock
    watches, advanced_s = environment.driver.watch_services(), clock.monotonic()
    while findings := _list_awaited_findings(resolved, environment):
        if [watch for watch in watches if watch.has_advanced()]:
            advanced_s = clock.monotonic()
        if clock.monotonic() - advanced_s > REJOIN_LIMIT_S:
            raise build_rejoin_error(findings, REJOIN_LIMIT_S, suggest_next_step(log.events))
        clock.sleep(compute_check_interval(clock.monotonic() - began_s))


def _list_awaited_findings(resolved: ResolvedScenario, environment: RunEnvironment) -> list[str]:
    """Return the `govcloud status` findings that must clear. A real recovery waits only for those it can fix."""
    findings = list_platform_findings(environment.monitor.list_findings())
    return [line for line in findings if not (resolved.scenario.is_recovery and NON_DATABASE_FINDING.match(line))]
