"""Generates the tables in the drill and recovery pages; `python -m tests.docs.drills` updates the pages."""

import re
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from dr_drills.drills.scenarios.catalogue import list_scenario_names, load_named_scenario
from dr_drills.drills.scenarios.faults import FAULTS
from dr_drills.drills.scenarios.scenario import Scenario
from dr_drills.evidence.phases import PHASES
from govcloud.text import Text
from tests.docs import by_hand
from tests.docs.plans import list_transitions, render_diagram
from tests.repository.sources import ROOT
from topology.model.values import duration
from topology.planning.plan import RULES_BY_PLAN_KIND
from topology.planning.recovery import DIAGNOSIS_RULES, DiagnosisRule
from topology.planning.steps import RequiredApproval

if TYPE_CHECKING:
    from pathlib import Path

DOCS = ROOT / "docs"
REFERENCE_PAGE = DOCS / "reference/drills.md"
PAGES = (REFERENCE_PAGE, DOCS / "runbooks/recover.md", DOCS / "zh" / "recover.md", by_hand.PAGE, by_hand.CHINESE_PAGE)
GENERATED_PART = re.compile(r"<!-- made: (\w+) -->\n.*?<!-- /made -->", re.DOTALL)
ALLOWED_OUTAGE = {"none": "none", "tier": "within the RTO", "healed": "until the faults are healed"}
ALLOWED_DATA_LOSS = {"none": "none", "tier": "within the RPO"}
SITUATION = Text("Situation", "情况")


def table(heads: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    """Return a Markdown table."""
    head = list(heads)
    lines = [head, ["---"] * len(head), *map(list, rows)]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def render_scenarios() -> str:
    return table(
        ("Scenario", "Description", "Required option", "Faults", "Recovery", "Allowed outage", "Allowed data loss"),
        (_build_scenario_row(load_named_scenario(name)) for name in list_scenario_names()),
    )


def _build_scenario_row(scenario: Scenario) -> tuple[str, ...]:
    faults = [
        f"`{fault.fault}` {fault.target}" + (f" after {duration(fault.after)}" if fault.after else "")
        for fault in scenario.faults
    ]
    plans = [f"`{entry.plan}`" for entry in (*scenario.recovery.courses, *scenario.recovery.afterwards)]
    recovery = ", then ".join(plans) or "automatic"
    return (
        f"`{scenario.scenario}`",
        scenario.title.en,
        " ".join(f"`--{option}`" for option in scenario.needs),
        ", ".join(faults) or "none",
        f"automatic; without fast failover, {recovery}" if scenario.recovery.by == "tier" else recovery,
        ALLOWED_OUTAGE[scenario.expect.outage],
        ALLOWED_DATA_LOSS[scenario.expect.rows],
    )


def render_phases() -> str:
    return table(
        ("Phase", "What `drill resume` does if the run was interrupted here"),
        ((f"`{phase.id}`", "Continues this phase" if phase.resumes else "Heals the faults") for phase in PHASES),
    )


def render_faults() -> str:
    return table(
        ("Fault", "Applies to", "Effect", "Healing"),
        (
            (f"`{fault.id}`", ", ".join(fault.kinds), _capitalize(fault.meaning.en), _capitalize(fault.healing.en))
            for fault in FAULTS
        ),
    )


def render_plans() -> str:
    rows = (
        (f"`{edge.label}`", edge.before, edge.after, " → ".join(f"`{step}`" for step in edge.steps))
        for edge in list_transitions()
        if edge.steps
    )
    return f"```mermaid\n{render_diagram()}\n```\n\n{table(('Plan', 'State before', 'State after', 'Steps'), rows)}"


def render_steps() -> str:
    rules = {rule.id: rule for plan_rules in RULES_BY_PLAN_KIND.values() for rule in plan_rules}
    return table(
        ("Step", "Predicted duration", "Timeout without progress", "Needs a second person", "Reason"),
        (
            (
                f"`{rule.id}`",
                f"{rule.usual_s:g} to {rule.predicted_s:g} s" if rule.usual_s else f"{rule.predicted_s:g} s",
                f"{rule.timeout_s:g} s",
                "yes" if rule.consent is RequiredApproval.SECOND_PERSON else "",
                _capitalize(rule.reason.en),
            )
            for rule in rules.values()
        ),
    )


def render_situations(page: Path) -> str:
    heads = (
        SITUATION,
        Text("Impact on clients", "业务影响"),
        Text("Plans, in order of preference", "可用方案（按优先顺序）"),
    )
    separator, no_plan = _translate(Text(", ", "、"), page), _translate(Text("none", "无"), page)
    return table(
        (_translate(head, page) for head in heads),
        (
            (
                _describe_problem(rule, page),
                _capitalize(_translate(rule.impact.text, page)),
                separator.join(f"`{kind}`" for kind, _ in rule.candidate_plans) or no_plan,
            )
            for rule in DIAGNOSIS_RULES
        ),
    )


def render_sections(page: Path) -> str:
    separator = _translate(Text(", or ", "，或"), page)
    return table(
        (_translate(SITUATION, page), _translate(Text("Go to", "参见"), page)),
        (
            (
                _describe_problem(rule, page),
                separator.join(by_hand.link_section(name, page) for name in by_hand.SECTIONS_BY_DIAGNOSIS[rule.id]),
            )
            for rule in DIAGNOSIS_RULES
        ),
    )


def _describe_problem(rule: DiagnosisRule, page: Path) -> str:
    return _capitalize(_translate(rule.problem, page).format(leader="A", forced="A", dr="DR", sites="B"))


def _translate(text: Text, page: Path) -> str:
    return text.zh if page.parent.name == "zh" else text.en


def _capitalize(text: str) -> str:
    return text if text.startswith(("etcd", "pg_")) else text[:1].upper() + text[1:]


RENDERERS: dict[str, Callable[[Path], str]] = {
    "scenarios": lambda _: render_scenarios(),
    "phases": lambda _: render_phases(),
    "faults": lambda _: render_faults(),
    "plans": lambda _: render_plans(),
    "steps": lambda _: render_steps(),
    "situations": render_situations,
    "sections": render_sections,
}
"""The renderer of each generated part. It is given the page, because parts that also appear in docs/zh are translated."""


def regenerate(text: str, page: Path) -> str:
    """Return the text of `page` with its generated parts brought up to date."""
    return GENERATED_PART.sub(
        lambda match: f"<!-- made: {match[1]} -->\n{RENDERERS[match[1]](page)}\n<!-- /made -->", text
    )


if __name__ == "__main__":
    for path in PAGES:
        path.write_text(regenerate(path.read_text(encoding="utf-8"), path), encoding="utf-8")
