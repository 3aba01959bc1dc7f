"""The table of docs/assess.md that holds predictions against drills; `python -m tests.docs.assess` brings it up to date."""

from __future__ import annotations

import re
from pathlib import Path
from typing import NamedTuple

from dr_drills.drills.forecast import DETECT_PREDICTED_S
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from tests.docs.drills import table
from tests.house.sources import ROOT
from topology.assess.components import FailureEffect
from topology.assess.failure_state import ServerSlot
from topology.assess.grading import GradedOutcome
from topology.assess.outage_phases import list_plan_phases
from topology.assess.search import FailureSearch
from topology.assess.subjects import list_subjects
from topology.derived.links import link_names
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.load import load_cloud
from topology.planning.cluster_state import ClusterState, ObservedNode, ObservedSite, to_tristate
from topology.planning.plan import build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind

PAGE = ROOT / "docs" / "assess.md"
PART = re.compile(r"<!-- made: measured -->\n.*?<!-- /made -->", re.DOTALL)
FILE = Path(ROOT / "topology" / "quanzhou.yaml")
CITY, DR = ("donghai", "anxi"), "changle"
SITES = {"site": CITY[:1], "other-site": CITY[1:], "active-sites": CITY, "dr-site": (DR,)}
"""What the words of scenarios mean when donghai is struck."""
PRIMARY = "primary-host"


class Drill(NamedTuple):
    """What drills of one scenario showed (docs/drills.md), the primary at donghai.

    `leader` is who led at the end, `quorum` whether the city's store kept a majority, `lost` whether acknowledged rows
    were. `seconds` without service are those of each run, or the median of `n`. `as_if`: what is gone in the model,
    where the scenario breaks something else.
    """

    leader: str
    seconds: tuple[float, ...]
    n: int = 0
    quorum: bool = True
    lost: bool = False
    as_if: tuple[str, ...] | None = None


DRILLS: dict[str, Drill] = {
    "site-network-loss": Drill("anxi", (22.5,), 20),
    "site-network-loss-fast": Drill("anxi", (3.9,), 10),
    "site-power-loss": Drill("anxi", (30.4,)),
    "host-crash": Drill("anxi", (22.3, 19.6)),
    "frozen-primary": Drill("anxi", (24.6, 22.2), as_if=(PRIMARY,)),
    "disk-full": Drill("anxi", (14.4, 31.5), as_if=(PRIMARY,)),
    "city-partition": Drill("donghai", (6.1, 8.8, 6.8)),
    "one-line-cut": Drill("donghai", (0,), 4),
    "carrier-loss": Drill("donghai", (0,), 3),
    "dr-isolated": Drill("donghai", (0,), 9),
    "survivor-alone": Drill("anxi", (12.3,), quorum=False),
    # outages count from the first fault, and the sites went dark 10 s after it: 18.1, 16.2, 16.2 s
    "both-active-lost": Drill("changle", (8.1, 6.2, 6.2), quorum=False, lost=True),
    "api-outage": Drill("donghai", (0,), as_if=()),
}
OUTSIDE = {
    "clock-step": "a process is killed and comes back",
    "primary-crash": "a process is killed and comes back",
    "site-network-loss-unattended": "the assessment counts the lease, which the failover agents fall back to",
    "slow-direct-line": "lines are slow, not cut",
    "sync-lost-then-site-lost": "a site comes back while another is gone",
}
"""Scenarios that are no loss of parts; those without any fault are left out."""


def predicted(scenario: str) -> GradedOutcome:
    """Return what the assessment says of the citizens' database in a scenario that strikes donghai."""
    cloud = load_cloud(FILE)
    lines = {name: frozenset(line.between) for name, line in link_names(cloud).items()}
    active = frozenset({"donghai", "anxi"})
    effects = {
        "site": FailureEffect(frozenset({"donghai"}), frozenset()),
        "dr-site": FailureEffect(frozenset({"changle"}), frozenset()),
        "active-sites": FailureEffect(active, frozenset()),
        "link": FailureEffect(frozenset(), frozenset({"donghai-anxi-unicom"})),
        "carrier": FailureEffect(frozenset(), frozenset(n for n in lines if n.endswith("telecom"))),
        "direct-links": FailureEffect(frozenset(), frozenset(n for n, ends in lines.items() if ends == active)),
        "dr-links": FailureEffect(frozenset(), frozenset(n for n, ends in lines.items() if ends != active)),
    }
    known = DRILLS[scenario].as_if
    gone = SCENARIO_REQUIREMENTS[scenario].gone if known is None else known
    hits = [ServerSlot("database", "donghai")] if PRIMARY in gone else []
    struck = [effects[aim] for aim in gone if aim != PRIMARY]
    dark = frozenset[str]().union(*(effect.sites for effect in struck))
    cut = frozenset[str]().union(*(effect.lines for effect in struck))
    subject = next(one for one in list_subjects(cloud) if one.name == "citizen-db")
    return FailureSearch(cloud, (), {}).grade_failure(subject, FailureEffect(dark, cut), hits)


def outage(scenario: str) -> tuple[float, float]:
    """Return the usual seconds without service, and those if somebody has to go and look.

    Where the drill acts, they are the planner's for its plan, after the second in which the drill notices the fault.
    """
    recovery = load_named_scenario(scenario).recovery
    if recovery.by != "plan":
        judged = predicted(scenario)
        return judged.usual or 0, judged.seconds or 0
    course = recovery.courses[0]
    lost = tuple(site for aim in course.lost for site in SITES[aim])
    world = ClusterState(
        sites={site: ObservedSite(reached=to_tristate(site not in lost)) for site in (*CITY, DR)},
        nodes={site: ObservedNode() for site in (*CITY, DR)},
        city=CITY,
        dr=DR,
        holder=CITY[0],
        copies=frozenset(CITY[1:]),
        quorum=to_tristate(len(lost) < len(CITY)),
    )
    made = build_plan(PlanKind(course.plan), world, PlanContext(lost, *SITES[course.to]))
    assert isinstance(made, Plan)
    steps = list_plan_phases(made)
    return DETECT_PREDICTED_S + sum(term.usual for term in steps), DETECT_PREDICTED_S + sum(
        one.seconds for one in steps
    )


def measured() -> str:
    """Return the table: what was said, and what was seen."""
    heads = ("scenario", "leads: said, seen", "majority", "rows lost", "seconds: said", "seen")
    return table(heads, (_row(name, drill) for name, drill in DRILLS.items()))


def _row(name: str, drill: Drill) -> tuple[str, ...]:
    judged, (usual, most) = predicted(name), outage(name)
    said = "whoever led" if len(judged.leaders) > 1 else judged.leaders[0]
    seconds = f"{usual:.0f}" if usual == most else f"{usual:.0f}; {most:.0f} if somebody has to look"
    seen_s = ", ".join(f"{one:g}" for one in drill.seconds)
    return (
        f"`{name}`",
        f"{said}, {drill.leader}",
        f"{_yes(bool(judged.fate.quorum))}, {_yes(drill.quorum)}",
        f"{_yes(judged.fate.loss != 'none')}, {_yes(drill.lost)}",
        seconds,
        f"{seen_s} (n={drill.n})" if drill.n else seen_s,
    )


def _yes(fact: bool) -> str:  # noqa: FBT001 - a word for a fact
    return "yes" if fact else "no"


def refreshed(text: str) -> str:
    """Return the page with its table as the assessment is now."""
    return PART.sub(lambda _: f"<!-- made: measured -->\n{measured()}\n<!-- /made -->", text)


if __name__ == "__main__":
    PAGE.write_text(refreshed(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
