"""The parts of the pages on drills and recovery that are made from tables; `python -m tests.docs.drills` renews them."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from dr_drills.drills.scenarios.catalogue import list_scenario_names, load_named_scenario
from dr_drills.drills.scenarios.faults import FAULTS
from dr_drills.drills.scenarios.scenario import Scenario
from dr_drills.evidence.phases import PHASES
from tests.docs.by_hand import PAGE as BY_HAND
from tests.docs.by_hand import WAYS, link
from tests.docs.plans import diagram, edges
from tests.house.sources import ROOT
from topology.language.values import duration
from topology.planning.plan import RULES_BY_PLAN_KIND
from topology.planning.recovery import DIAGNOSIS_RULES
from topology.planning.steps import RequiredApproval

PAGE = ROOT / "docs" / "drills.md"
PAGES = (PAGE, ROOT / "docs" / "recover.md", BY_HAND)
PART = re.compile(r"<!-- made: (\w+) -->\n.*?<!-- /made -->", re.DOTALL)
NOTICED = {"none": "no 无感", "tier": "within the RTO 在 RTO 内", "healed": "until healed 至故障撤除"}
LOST = {"none": "none 无", "tier": "counted 逐条清点"}


def table(heads: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    """Return a Markdown table."""
    head = list(heads)
    lines = [head, ["---"] * len(head), *map(list, rows)]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def scenarios() -> str:
    heads = (
        "scenario 场景",
        "what 内容",
        "name 须指定",
        "faults 故障",
        "recovery 恢复",
        "noticed 感知",
        "rows lost 丢失",
    )
    return table(heads, (_scenario(load_named_scenario(name)) for name in list_scenario_names()))


def _scenario(one: Scenario) -> tuple[str, ...]:
    faults = [f"{f.fault} {f.target}" + (f" after {duration(f.after)}" if f.after else "") for f in one.faults]
    plans = [str(course.plan) for course in (*one.recovery.courses, *one.recovery.afterwards)]
    return (
        f"`{one.scenario}`",
        f"{one.title.en} {one.title.zh}",
        " ".join(f"`--{need}`" for need in one.needs),
        ", ".join(faults) or "none 无",
        ", then ".join(plans) or "by itself 自行恢复",
        NOTICED[one.expect.outage],
        LOST[one.expect.rows],
    )


def phases() -> str:
    told = {True: "goes on in it 继续该阶段", False: "heals 直接撤除故障"}
    return table(
        ("phase 阶段", "what 内容", "a run that died in it 在此中断的演练"),
        ((f"`{row.id}`", f"{row.title.en} {row.title.zh}", told[row.resumes]) for row in PHASES),
    )


def faults() -> str:
    return table(
        ("fault 故障", "hits 对象", "what happens 含义", "healed 撤除"),
        (
            (
                f"`{row.id}`",
                ", ".join(row.kinds),
                f"{row.meaning.en} {row.meaning.zh}",
                f"{row.healing.en} {row.healing.zh}",
            )
            for row in FAULTS
        ),
    )


def plans() -> str:
    shown = table(
        ("plan 方案", "from 起", "to 止", "steps 步骤"),
        ((e.what, e.before, e.after, " → ".join(f"`{step}`" for step in e.steps)) for e in edges() if e.steps),
    )
    return f"```mermaid\n{diagram()}\n```\n\n{shown}"


def steps() -> str:
    rules = {rule.id: rule for rows in RULES_BY_PLAN_KIND.values() for rule in rows}
    second = {RequiredApproval.SECOND_PERSON: "yes 是", RequiredApproval.START: ""}
    return table(
        ("step 步骤", "predicted 预计", "limit without progress 无进展时限", "second person 第二人", "why 原因"),
        (
            (
                f"`{r.id}`",
                f"{r.usual_s:g} to {r.predicted_s:g} s" if r.usual_s else f"{r.predicted_s:g} s",
                f"{r.timeout_s:g} s",
                second[r.consent],
                f"{r.reason.en} {r.reason.zh}",
            )
            for r in rules.values()
        ),
    )


def situations() -> str:
    return table(
        ("what is the matter 问题", "citizens 市民", "plans that may lead out 可用方案"),
        (
            (
                f"{_named(row.problem.en)} {_named(row.problem.zh)}",
                f"{row.impact.text.en} {row.impact.text.zh}",
                ", else ".join(f"`{kind}`" for kind, _ in row.candidate_plans),
            )
            for row in DIAGNOSIS_RULES
        ),
    )


def sections() -> str:
    return table(
        ("what is the matter 问题", "what to do 处置"),
        (
            (f"{_named(row.problem.en)} {_named(row.problem.zh)}", ", or ".join(map(link, WAYS[row.id])))
            for row in DIAGNOSIS_RULES
        ),
    )


def _named(matter: str) -> str:
    return matter.format(leader="A", forced="A", dr="DR", dark="B")


PARTS: dict[str, Callable[[], str]] = {
    "scenarios": scenarios,
    "phases": phases,
    "faults": faults,
    "plans": plans,
    "steps": steps,
    "situations": situations,
    "sections": sections,
}


def refreshed(text: str) -> str:
    """Return the page with its made parts as the tables are now."""
    return PART.sub(lambda match: f"<!-- made: {match[1]} -->\n{PARTS[match[1]]()}\n<!-- /made -->", text)


if __name__ == "__main__":
    for page in PAGES:
        page.write_text(refreshed(page.read_text(encoding="utf-8")), encoding="utf-8")
