"""Predicts the steps and timeline of a drill before it runs. Has no side effects."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from dr_drills.drills.resolution import PlannedFault, ResolvedScenario
from dr_drills.evidence.phases import PHASE_BY_ACTION
from dr_drills.failover.executor import PlanRequest
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, Tristate
from topology.planning.plan import build_plan, find_rule_index
from topology.planning.steps import PlanRefusal, PlanStep, RequiredApproval

DETECT_PREDICTED_S = 1.0


@dataclass(frozen=True)
class PredictedStep:
    """One step that a drill is expected to run, with its expected duration.

    `refused` is set if the step's precondition would not be met in the cluster state predicted for that point.
    """

    service: str
    phase: str
    step: PlanStep
    predicted_s: float
    refused: PlanRefusal | None = None

    @property
    def needs_second_person(self) -> bool:
        return self.step.rule.consent is RequiredApproval.SECOND_PERSON

    def document(self) -> dict[str, Any]:
        """Return the step as JSON values for `run-began`, the first event of the drill's journal."""
        rule = self.step.rule
        return {
            "id": f"{self.service}/{self.step.id}",
            "service": self.service,
            "phase": self.phase,
            "rule": rule.id,
            "target": self.step.target,
            "predicted_s": self.predicted_s,
            "timeout_s": rule.timeout_s,
            "consent": str(rule.consent),
            "reason": rule.reason._asdict(),
            "refused": str(self.refused.answer) if self.refused else None,
        }


def predict_steps(
    resolved: ResolvedScenario, states: Mapping[str, ClusterState], learned: Mapping[str, float] | None = None
) -> tuple[PredictedStep, ...]:
    """Return the steps that a drill is expected to run, in order.

    `learned` maps planning rule IDs to the seconds that earlier drills measured; these override the default durations.
    """
    hit = {service: simulate_faults(states[service], resolved.faults) for service in resolved.services}
    during, remaining = _simulate_plans(resolved.courses, hit, "", learned or {})
    after, _ = _simulate_plans(
        resolved.afterwards,
        {name: simulate_healing(state) for name, state in remaining.items()},
        "rejoin",
        learned or {},
    )
    return (*during, *after)


def simulate_faults(state: ClusterState, faults: Iterable[PlannedFault]) -> ClusterState:
    """Return the cluster state that is expected once the site faults are active and detected."""
    for fault in faults:
        if fault.kind == "site" and fault.lasts_s is None and fault.fault in {"cut", "power"}:
            state = replace(state.with_site(fault.name, reached=Tristate.NO), writes=Tristate.UNKNOWN)
            unreachable = ObservedNode(NodeRole.UNKNOWN, Tristate.UNKNOWN, Tristate.UNKNOWN)
            state = replace(state, nodes={**state.nodes, fault.name: unreachable})
    gone = {name for name, site in state.sites.items() if site.reached is Tristate.NO}
    if len(gone & {*state.city, state.dr}) > 1:
        state = replace(state, quorum=Tristate.NO)
    return state


def simulate_healing(state: ClusterState) -> ClusterState:
    """Return the cluster state that is expected once every site is reachable again."""
    for name in state.sites:
        state = state.with_site(name, reached=Tristate.YES)
    return replace(state, quorum=Tristate.YES)


def _simulate_plans(
    requests: Iterable[PlanRequest], before: Mapping[str, ClusterState], phase: str, learned: Mapping[str, float]
) -> tuple[list[PredictedStep], dict[str, ClusterState]]:
    """Simulate the requested plans; return all services' steps in execution order and the resulting cluster states."""
    found, states, services = list[PredictedStep](), dict(before), list(before)
    for request in requests:
        steps: list[PredictedStep] = []
        for service in tuple(services):
            planned = build_plan(request.kind, states[service], request.case)
            if isinstance(planned, PlanRefusal):
                steps.append(_predict_step(service, planned.step, phase, learned, planned))
                services.remove(service)
                continue
            for step in planned.steps:
                steps.append(_predict_step(service, step, phase, learned, None))
                states[service] = step.rule.expect(states[service], request.case, step.target)
        found += sorted(steps, key=lambda one: find_rule_index(request.kind, one.step))
    return found, states


def _predict_step(
    service: str, step: PlanStep, phase: str, learned: Mapping[str, float], refused: PlanRefusal | None
) -> PredictedStep:
    rule = step.rule
    return PredictedStep(
        service, phase or PHASE_BY_ACTION[rule.action], step, learned.get(rule.id, rule.predicted_s), refused
    )


def predict_timeline(
    predicted: Iterable[PredictedStep], resolved: ResolvedScenario
) -> Iterator[tuple[str, float, float, str]]:
    """Yield (phase, start, duration, label) for each entry of a drill's predicted timeline. Times are in seconds."""
    at = max((fault.after_s for fault in resolved.faults), default=0.0)
    for fault in sorted(resolved.faults, key=lambda fault: fault.after_s):
        yield "inject", fault.after_s, 0.0, fault.id
    if resolved.faults and resolved.courses:
        yield "detect", at, DETECT_PREDICTED_S, ""
        at += DETECT_PREDICTED_S
    held = False
    for one in predicted:
        if one.phase == "rejoin" and not held:
            held = True
            yield "hold", at, resolved.hold_s, ""
            at += resolved.hold_s
            yield "heal", at, 0.0, ""
        yield one.phase, at, one.predicted_s, f"{one.service}/{one.step.id}"
        at += one.predicted_s
    if not held:
        yield "hold", at, resolved.hold_s, ""
        yield "heal", at + resolved.hold_s, 0.0, ""
