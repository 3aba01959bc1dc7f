"""Derives the state diagram of the recovery plans by running the planner on simulated failures."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from dr_drills.drills.forecast import simulate_faults, simulate_healing
from dr_drills.drills.resolution import PlannedFault
from topology.planning.cluster_state import ClusterSide, ClusterState, NodeRole, ObservedNode, ObservedSite, Tristate
from topology.planning.plan import build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind

A, B, DR = "A", "B", "DR"
CITY = (A, B)


@dataclass(frozen=True)
class StateTransition:
    """An edge of the diagram. `label` names a plan, a failure or the return of lost sites; only plans have `steps`."""

    before: str
    after: str
    label: str
    steps: tuple[str, ...] = ()


@dataclass(frozen=True)
class RecoverySequence:
    """A path through the diagram: sites are lost, `plan` runs, the sites return, and `rejoin_plan` runs, if any."""

    lost_sites: tuple[str, ...]
    plan: PlanKind
    context: PlanContext
    rejoin_plan: PlanKind | None = None
    final_primary: str = ""


SEQUENCES = (
    RecoverySequence((), PlanKind.SWITCHOVER, PlanContext((), B)),
    RecoverySequence((A,), PlanKind.FAILOVER_BY_LEASE, PlanContext((A,), B), PlanKind.REPROTECT, B),
    RecoverySequence((A,), PlanKind.FAILOVER, PlanContext((A,), B), PlanKind.REPROTECT, B),
    RecoverySequence((A, DR), PlanKind.TAKEOVER, PlanContext((A, DR), B), PlanKind.TAKE_BACK, B),
    RecoverySequence(CITY, PlanKind.CITY_FAILOVER, PlanContext(CITY, DR), PlanKind.FAILBACK, A),
    RecoverySequence((), PlanKind.CITY_SWITCHOVER, PlanContext((), DR), PlanKind.FAILBACK, A),
)


def build_healthy_state() -> ClusterState:
    """Return the state in which A is the primary, B the synchronous standby, and the DR site is replicating."""
    roles = {A: NodeRole.PRIMARY, B: NodeRole.STANDBY, DR: NodeRole.STANDBY_LEADER}
    return ClusterState(
        sites={site: ObservedSite() for site in roles},
        nodes={site: ObservedNode(role) for site, role in roles.items()},
        city=CITY,
        dr=DR,
        holder=A,
        copies=frozenset({B}),
    )


def simulate_plan(kind: PlanKind, state: ClusterState, context: PlanContext) -> tuple[ClusterState, tuple[str, ...]]:
    """Return the expected state after a plan, and the ids of its steps. The plan must not be refused."""
    plan = build_plan(kind, state, context)
    assert isinstance(plan, Plan), (kind, plan)
    for step in plan.steps:
        state = step.rule.expect(state, context, step.target)
    return state, tuple(dict.fromkeys(step.rule.id for step in plan.steps))


def describe_state(state: ClusterState) -> str:
    """Return a state's label: the primary, the standbys, and the sites that are lost or stopped."""
    primary = DR if state.nodes[DR].role is NodeRole.PRIMARY else state.holder
    lost = [name for name, site in state.sites.items() if site.reached is not Tristate.YES]
    stopped = [name for name, site in state.sites.items() if site.off is Tristate.YES and name not in lost]
    down = {*lost, *stopped}
    synchronous = sorted(set(state.copies or ()) - down) if primary in CITY else []
    dr_replicates = primary in CITY and state.following(ClusterSide.DR) is Tristate.YES and DR not in down
    parts = [f"{primary} was primary" if primary in down else f"{primary} primary"]
    parts += [f"{' and '.join(synchronous)} synchronous"] if synchronous else []
    parts += ["A and B replicating"] if state.following(ClusterSide.CITY) is Tristate.YES else []
    parts += ["DR replicating"] if dr_replicates else []
    parts += [f"{' and '.join(lost)} lost"] if lost else []
    parts += [f"{' and '.join(stopped)} stopped"] if stopped else []
    return ", ".join(parts)


def list_transitions() -> tuple[StateTransition, ...]:
    """Return every transition once, in the order of SEQUENCES."""
    transitions = (edge for sequence in SEQUENCES for edge in _simulate_sequence(sequence))
    return tuple(
        dict.fromkeys(
            (
                *transitions,
                *_simulate_abandoned_takeover(),
                *_simulate_forced_failover(),
                *_simulate_forced_failback(),
                *_simulate_serving_alone(),
            )
        )
    )


def _simulate_abandoned_takeover() -> Iterator[StateTransition]:
    """Yield the transitions in which the active sites are stopped for a takeover and then restarted instead."""
    healthy = build_healthy_state()
    stopped = healthy.with_site(A, off=Tristate.YES).with_site(B, off=Tristate.YES)
    yield _build_transition(healthy, stopped, "A and B stopped")
    restarted, steps = simulate_plan(PlanKind.RESTART, stopped, PlanContext(CITY, A))
    yield _build_transition(stopped, restarted, str(PlanKind.RESTART), steps)


def _simulate_forced_failover() -> Iterator[StateTransition]:
    """Yield the transitions in which the primary is lost while its standby is not synchronous."""
    healthy = build_healthy_state()
    failed = simulate_faults(healthy, [PlannedFault("cut", "site", A, 0.0, None)])
    failed = replace(failed, copies=frozenset(), outdated=frozenset({B}))
    yield _build_transition(healthy, failed, "B falls behind, then A lost")
    promoted, steps = simulate_plan(PlanKind.FORCED_FAILOVER, failed, PlanContext((A,), B))
    yield _build_transition(failed, promoted, str(PlanKind.FORCED_FAILOVER), steps)


def _simulate_forced_failback() -> Iterator[StateTransition]:
    """Yield the transitions in which the DR site is lost after a switchover to it."""
    moved, _ = simulate_plan(PlanKind.CITY_SWITCHOVER, build_healthy_state(), PlanContext((), DR))
    failed = moved.with_site(DR, reached=Tristate.NO)
    yield _build_transition(moved, failed, "DR lost")
    promoted, steps = simulate_plan(PlanKind.FORCED_FAILBACK, failed, PlanContext((DR,), A))
    yield _build_transition(failed, promoted, str(PlanKind.FORCED_FAILBACK), steps)
    yield _build_transition(promoted, healed := simulate_healing(promoted), "lost sites return")
    final, steps = simulate_plan(PlanKind.FINISH_FAILBACK, healed, PlanContext((), A))
    yield _build_transition(healed, final, str(PlanKind.FINISH_FAILBACK), steps)
    yield _build_transition(final, build_healthy_state(), "B catches up")


def _simulate_serving_alone() -> Iterator[StateTransition]:
    """Yield the transitions in which a strict primary loses its standby, and stops waiting for the DR site."""
    healthy = replace(build_healthy_state(), needs_partner=True)
    failed = replace(healthy.with_site(B, reached=Tristate.NO), copies=frozenset())
    yield _build_transition(healthy, failed, "B lost")
    alone, steps = simulate_plan(PlanKind.SERVE_ALONE, failed, PlanContext((), A))
    yield _build_transition(failed, alone, str(PlanKind.SERVE_ALONE), steps)
    yield _build_transition(alone, healthy, "lost sites return")


def _simulate_sequence(sequence: RecoverySequence) -> Iterator[StateTransition]:
    healthy = build_healthy_state()
    failed = simulate_faults(healthy, [PlannedFault("cut", "site", site, 0.0, None) for site in sequence.lost_sites])
    if sequence.lost_sites:
        yield _build_transition(healthy, failed, f"{' and '.join(sequence.lost_sites)} lost")
    recovered, steps = simulate_plan(sequence.plan, failed, sequence.context)
    yield _build_transition(failed, recovered, str(sequence.plan), steps)
    if sequence.rejoin_plan:
        healed = simulate_healing(recovered)
        if sequence.lost_sites:
            yield _build_transition(recovered, healed, "lost sites return")
        final, steps = simulate_plan(sequence.rejoin_plan, healed, replace(sequence.context, to=sequence.final_primary))
        yield _build_transition(healed, final, str(sequence.rejoin_plan), steps)


def _build_transition(
    before: ClusterState, after: ClusterState, label: str, steps: tuple[str, ...] = ()
) -> StateTransition:
    return StateTransition(describe_state(before), describe_state(after), label, steps)


def render_diagram() -> str:
    """Return the transitions as a Mermaid state diagram."""
    edges = list_transitions()
    states = dict.fromkeys(state for edge in edges for state in (edge.before, edge.after))
    ids = {state: f"s{number}" for number, state in enumerate(states, 1)}
    lines = ["stateDiagram-v2", f"    [*] --> {ids[describe_state(build_healthy_state())]}"]
    lines += [f'    state "{state}" as {state_id}' for state, state_id in ids.items()]
    # A plan can connect the same two states with different steps. The diagram shows one edge; the table shows both.
    lines += dict.fromkeys(f"    {ids[edge.before]} --> {ids[edge.after]}: {edge.label}" for edge in edges)
    return "\n".join(lines)
