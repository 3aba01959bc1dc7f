"""The plans as a diagram of states: the planner is asked, world after world, what it does next and what is so then."""

from __future__ import annotations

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
class Edge:
    """What leads from one state to another: `what` a plan, a loss or the return of what was lost, `steps` its rows."""

    before: str
    after: str
    what: str
    steps: tuple[str, ...] = ()


@dataclass(frozen=True)
class Story:
    """Sites are lost, a plan answers, they come back, another plan makes all well; `then` None: all is well already."""

    losses: tuple[str, ...]
    kind: PlanKind
    case: PlanContext
    then: PlanKind | None = None
    back_to: str = ""


STORIES = (
    Story((), PlanKind.SWITCHOVER, PlanContext((), B)),
    Story((A,), PlanKind.FAILOVER_BY_LEASE, PlanContext((A,), B), PlanKind.REPROTECT, B),
    Story((A,), PlanKind.FAILOVER, PlanContext((A,), B), PlanKind.REPROTECT, B),
    Story((A, DR), PlanKind.TAKEOVER, PlanContext((A, DR), B), PlanKind.TAKE_BACK, B),
    Story(CITY, PlanKind.CITY_FAILOVER, PlanContext(CITY, DR), PlanKind.FAILBACK, A),
    Story((), PlanKind.CITY_SWITCHOVER, PlanContext((), DR), PlanKind.FAILBACK, A),
)


def healthy() -> ClusterState:
    """Return the world in which A leads, B has every write, and the DR site follows."""
    roles = {A: NodeRole.PRIMARY, B: NodeRole.STANDBY, DR: NodeRole.STANDBY_LEADER}
    return ClusterState(
        sites={site: ObservedSite() for site in roles},
        nodes={site: ObservedNode(role) for site, role in roles.items()},
        city=CITY,
        dr=DR,
        holder=A,
        copies=frozenset({B}),
    )


def lost(world: ClusterState, *sites: str) -> ClusterState:
    """Return the world in which sites are cut off; what a person proved of them stays so."""
    return simulate_faults(world, [PlannedFault("cut", "site", site, 0.0, None) for site in sites])


def done(kind: PlanKind, world: ClusterState, case: PlanContext) -> tuple[ClusterState, tuple[str, ...]]:
    """Return the world that a plan is expected to leave, and the rows that it took; an assertion fails on a refusal."""
    made = build_plan(kind, world, case)
    assert isinstance(made, Plan), (kind, made)
    for step in made.steps:
        world = step.rule.expect(world, case, step.target)
    return world, tuple(dict.fromkeys(step.rule.id for step in made.steps))


def state(world: ClusterState) -> str:
    """Return what a world is like: who leads or led, who has every write, who follows, who is lost or stopped."""
    leader = DR if world.nodes[DR].role is NodeRole.PRIMARY else world.holder
    dark = [site for site, view in world.sites.items() if view.reached is not Tristate.YES]
    off = [site for site, view in world.sites.items() if view.off is Tristate.YES and site not in dark]
    out = {*dark, *off}
    copies = sorted(set(world.copies or ()) - out) if leader in CITY else []
    parts = [f"{leader} led" if leader in out else f"{leader} leads"]
    parts += [f"{' and '.join(copies)} synchronous"] if copies else []
    parts += ["the city follows"] if world.following(ClusterSide.CITY) is Tristate.YES else []
    parts += (
        ["DR follows"] if leader in CITY and world.following(ClusterSide.DR) is Tristate.YES and DR not in out else []
    )
    parts += [f"{' and '.join(dark)} lost"] if dark else []
    parts += [f"{' and '.join(off)} stopped"] if off else []
    return ", ".join(parts)


def edges() -> tuple[Edge, ...]:
    """Return every edge once, story after story."""
    told = (edge for story in STORIES for edge in _told(story))
    return tuple(dict.fromkeys((*told, *_stopped_for_nothing())))


def _stopped_for_nothing() -> Iterator[Edge]:
    """Yield how the city is stopped for a take-over that never comes, and started again."""
    well, case = healthy(), PlanContext(CITY, A)
    stopped = well.with_site(A, off=Tristate.YES).with_site(B, off=Tristate.YES)
    yield Edge(state(well), state(stopped), "A and B stopped")
    after, steps = done(PlanKind.RESTART, stopped, case)
    yield Edge(state(stopped), state(after), str(PlanKind.RESTART), steps)


def _told(story: Story) -> Iterator[Edge]:
    well = healthy()
    world = lost(well, *story.losses)
    if story.losses:
        yield Edge(state(well), state(world), f"{' and '.join(story.losses)} lost")
    after, steps = done(story.kind, world, story.case)
    yield Edge(state(world), state(after), str(story.kind), steps)
    if story.then:
        back = simulate_healing(after)
        if story.losses:
            yield Edge(state(after), state(back), "the lost are back")
        end, steps = done(story.then, back, replace(story.case, to=story.back_to))
        yield Edge(state(back), state(end), str(story.then), steps)


def diagram() -> str:
    """Return the edges as a state diagram of Mermaid."""
    found = edges()
    names = {text: f"s{n}" for n, text in enumerate(dict.fromkeys(s for e in found for s in (e.before, e.after)), 1)}
    lines = ["stateDiagram-v2", f"    [*] --> {names[state(healthy())]}"]
    lines += [f'    state "{text}" as {name}' for text, name in names.items()]
    # one plan can go two ways between the same states; the table below the diagram has both
    lines += dict.fromkeys(f"    {names[edge.before]} --> {names[edge.after]}: {edge.what}" for edge in found)
    return "\n".join(lines)
