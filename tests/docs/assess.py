"""Renders the table in docs/how-to/check-changes.md that compares predictions with drills; `python -m tests.docs.assess` writes it."""

import re
from pathlib import Path
from typing import NamedTuple

from dr_drills.drills.forecast import DETECT_PREDICTED_S
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from tests.docs.drills import table
from tests.repository.sources import ROOT
from topology.assess.components import FailureEffect
from topology.assess.grading import GradedOutcome
from topology.assess.outage_phases import list_plan_phases
from topology.assess.search import FailureSearch
from topology.assess.subjects import list_subjects
from topology.derived.links import link_names
from topology.failure_model.failure_state import ServerSlot
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.load import load_cloud
from topology.planning.cluster_state import ClusterState, ObservedNode, ObservedSite, to_tristate
from topology.planning.plan import build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind

PAGE = ROOT / "docs/how-to/check-changes.md"
PART = re.compile(r"<!-- made: measured -->\n.*?<!-- /made -->", re.DOTALL)
FILE = Path(ROOT / "topology" / "quanzhou.yaml")
CITY, DR = ("donghai", "anxi"), "changle"
SITES = {"site": CITY[:1], "other-site": CITY[1:], "active-sites": CITY, "dr-site": (DR,)}
"""The sites that a scenario's target names refer to when the fault is injected at donghai."""
PRIMARY = "primary-host"


class Drill(NamedTuple):
    """The measured result of one scenario, starting with the primary at donghai.

    `leader` is the primary's site at the end, `quorum` whether etcd kept its quorum, and `lost` whether acknowledged
    writes were lost. `seconds` is the outage of each run, or the median of `n` runs. `as_if` lists the components that
    fail in the model, if the scenario's fault has no direct equivalent there.
    """

    leader: str
    seconds: tuple[float, ...]
    n: int = 0
    quorum: bool = True
    lost: bool = False
    as_if: tuple[str, ...] | None = None


DRILLS: dict[str, Drill] = {
    "site-network-loss-lease": Drill("anxi", (22.5,), 20),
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
    # The reports count from the first fault (18.1, 16.2, 16.2 s), but the sites failed 10 s after it.
    "both-active-lost": Drill("changle", (8.1, 6.2, 6.2), quorum=False, lost=True),
    "api-outage": Drill("donghai", (0,), as_if=()),
}
OUTSIDE = {
    "clock-step": "a process is killed and restarts",
    **dict.fromkeys(("host-network-loss", "server-stop", "service-freeze", "service-stop"), "any host may be chosen"),
    "disk-stall": "a stalled volume is predicted separately",
    "primary-crash": "a process is killed and restarts",
    **dict.fromkeys(
        ("site-network-loss", "site-network-loss-unattended"),
        "the assessment assumes lease expiry, the fallback of the failover agents",
    ),
    "slow-direct-line": "links are slow, not cut",
    "sync-lost-then-site-lost": "one site returns while another is down",
}
"""The scenarios with faults that the assessment does not predict, each with the reason."""


def predicted(scenario: str) -> GradedOutcome:
    """Return the predicted outcome for citizen-db when the scenario's fault is injected at donghai."""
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
    applied = [effects[aim] for aim in gone if aim != PRIMARY]
    lost_sites = frozenset[str]().union(*(effect.sites for effect in applied))
    cut = frozenset[str]().union(*(effect.lines for effect in applied))
    subject = next(one for one in list_subjects(cloud) if one.name == "citizen-db")
    return FailureSearch(cloud, (), {}).grade_failure(subject, FailureEffect(lost_sites, cut), hits)


def outage(scenario: str) -> tuple[float, float]:
    """Return the predicted outage in seconds: the usual value, and the value with a manual power-off check.

    If the drill runs a recovery plan, the prediction is the detection time plus the planner's estimate for that plan.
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
    """Return the table of predicted and observed results."""
    heads = ("Scenario", "Primary", "Quorum", "Writes lost", "Predicted outage (s)", "Measured outage (s)")
    return table(heads, (_row(name, drill) for name, drill in DRILLS.items()))


def _row(name: str, drill: Drill) -> tuple[str, ...]:
    judged, (usual, most) = predicted(name), outage(name)
    primary = "unchanged" if len(judged.leaders) > 1 else judged.leaders[0]
    seconds = f"{usual:.0f}" if usual == most else f"{usual:.0f}, or {most:.0f} with a manual check"
    observed_s = ", ".join(f"{one:g}" for one in drill.seconds)
    return (
        f"`{name}`",
        f"{primary}, {drill.leader}",
        f"{_yes(bool(judged.prediction.quorum))}, {_yes(drill.quorum)}",
        f"{_yes(judged.prediction.loss != 'none')}, {_yes(drill.lost)}",
        seconds,
        f"{observed_s} (n={drill.n})" if drill.n else observed_s,
    )


def _yes(fact: bool) -> str:  # noqa: FBT001 - formats a boolean
    return "yes" if fact else "no"


def refreshed(text: str) -> str:
    """Return the page with a regenerated table."""
    return PART.sub(lambda _: f"<!-- made: measured -->\n{measured()}\n<!-- /made -->", text)


if __name__ == "__main__":
    PAGE.write_text(refreshed(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
