"""Predicts the steps and timeline of a drill before it runs. Has no side effects."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from dr_drills.drills.script import Move, PlannedFault, Script
from dr_drills.evidence.phases import PHASE_OF
from topology.planning.plan import plan, position
from topology.planning.steps import Consent, Refusal, Step
from topology.planning.world import NodeView, Role, Seen, World

DETECT_PREDICTED_S = 1.0


@dataclass(frozen=True)
class Foreseen:
    """One predicted plan step. `refused` is set if its guard would not be met in the state predicted for that point."""

    service: str
    phase: str
    step: Step
    predicted_s: float
    refused: Refusal | None = None

    @property
    def needs_second_person(self) -> bool:
        return self.step.rule.consent is Consent.SECOND_PERSON

    def document(self) -> dict[str, Any]:
        """Return the step as JSON values for the `run-began` event."""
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


def foresee(
    script: Script, worlds: Mapping[str, World], learned: Mapping[str, float] | None = None
) -> tuple[Foreseen, ...]:
    """Return the predicted steps in order. `learned` holds measured seconds by rule, which override the defaults."""
    hit = {service: struck(worlds[service], script.faults) for service in script.services}
    during, left = _walk(script.courses, hit, "", learned or {})
    after, _ = _walk(script.afterwards, {name: mended(world) for name, world in left.items()}, "rejoin", learned or {})
    return (*during, *after)


def struck(world: World, faults: Iterable[PlannedFault]) -> World:
    """Return the cluster state that is expected once the site faults are active and detected."""
    for fault in faults:
        if fault.kind == "site" and fault.lasts_s is None and fault.fault in {"cut", "power"}:
            world = replace(world.with_site(fault.name, reached=Seen.NO), writes=Seen.UNKNOWN)
            dark = NodeView(Role.UNKNOWN, Seen.UNKNOWN, Seen.UNKNOWN)
            world = replace(world, nodes={**world.nodes, fault.name: dark})
    gone = {name for name, site in world.sites.items() if site.reached is Seen.NO}
    if len(gone & {*world.city, world.dr}) > 1:
        world = replace(world, quorum=Seen.NO)
    return world


def mended(world: World) -> World:
    """Return the cluster state that is expected once every site is reachable again."""
    for name in world.sites:
        world = world.with_site(name, reached=Seen.YES)
    return replace(world, quorum=Seen.YES)


def _walk(
    moves: Iterable[Move], before: Mapping[str, World], phase: str, learned: Mapping[str, float]
) -> tuple[list[Foreseen], dict[str, World]]:
    """Return the steps of all services in execution order, and the cluster states after them."""
    found, worlds, services = list[Foreseen](), dict(before), list(before)
    for move in moves:
        steps: list[Foreseen] = []
        for service in tuple(services):
            planned = plan(move.kind, worlds[service], move.case)
            if isinstance(planned, Refusal):
                steps.append(_foreseen(service, planned.step, phase, learned, planned))
                services.remove(service)
                continue
            for step in planned.steps:
                steps.append(_foreseen(service, step, phase, learned, None))
                worlds[service] = step.rule.expect(worlds[service], move.case, step.target)
        found += sorted(steps, key=lambda one: position(move.kind, one.step))
    return found, worlds


def _foreseen(service: str, step: Step, phase: str, learned: Mapping[str, float], refused: Refusal | None) -> Foreseen:
    rule = step.rule
    return Foreseen(service, phase or PHASE_OF[rule.action], step, learned.get(rule.id, rule.predicted_s), refused)


def timeline(foreseen: Iterable[Foreseen], script: Script) -> Iterator[tuple[str, float, float, str]]:
    """Yield (phase, start, duration, label) for the predicted run, in seconds from the first fault."""
    at = max((fault.after_s for fault in script.faults), default=0.0)
    for fault in sorted(script.faults, key=lambda fault: fault.after_s):
        yield "inject", fault.after_s, 0.0, fault.id
    if script.faults and script.courses:
        yield "detect", at, DETECT_PREDICTED_S, ""
        at += DETECT_PREDICTED_S
    held = False
    for one in foreseen:
        if one.phase == "rejoin" and not held:
            held = True
            yield "hold", at, script.hold_s, ""
            at += script.hold_s
            yield "heal", at, 0.0, ""
        yield one.phase, at, one.predicted_s, f"{one.service}/{one.step.id}"
        at += one.predicted_s
    if not held:
        yield "hold", at, script.hold_s, ""
        yield "heal", at + script.hold_s, 0.0, ""
