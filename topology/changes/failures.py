"""Finds the single failures whose outcome for a service or application is worse after a topology change."""

from __future__ import annotations

from collections.abc import Iterator

from govcloud.text import Text
from topology.assess.comparison import TopologyComparison
from topology.assess.grading import Grade
from topology.assess.labels import abbreviate_titles, label_component
from topology.changes.change import Harm
from topology.changes.rules import UNKNOWN_OUTCOME, WORSE_FAILURE

_SEE_ASSESS = Text("`govcloud assess --base` gives the details", "详情见 `govcloud assess --base`")


def find_worse_failures(comparison: TopologyComparison) -> Iterator[Harm]:
    """Yield a warning for each failure whose outcome a topology change makes worse.

    The warning is attached to the tier, because one failure can affect many services and applications.
    """
    titles = comparison.after.assessment.titles
    if comparison.newly_inoperable:
        names = abbreviate_titles(comparison.newly_inoperable, titles)
        message = Text(f"{names.en} would not work even without a failure", f"{names.zh} 在没有故障时也将无法工作")
        yield Harm(WORSE_FAILURE, ("services",), message, _SEE_ASSESS)
    for one in sorted(comparison.worse, key=lambda one: -(one.regression or 0)):
        names, part, path = abbreviate_titles(one.names, titles), label_component(one.part), ("tiers", one.tier)
        if one.regression in {Grade.BROKEN, Grade.DOWN}:
            message = Text(
                f"the loss of {part.en} would violate the objectives of {names.en}",
                f"{part.zh} 失效时，{names.zh} 将无法达到目标",
            )
            yield Harm(WORSE_FAILURE, path, message, _SEE_ASSESS)
        elif one.regression is Grade.UNKNOWN:
            message = Text(
                f"it is unknown whether the loss of {part.en} would violate the objectives of {names.en}",
                f"无法确定 {part.zh} 失效时 {names.zh} 能否达到目标",
            )
            yield Harm(UNKNOWN_OUTCOME, path, message, _SEE_ASSESS)
    for _, after, grade in comparison.protection_changes:
        if grade is not Grade.KEPT:
            title = after.application.title
            message = Text(f"{title.en}: {after.reason.en}", f"{title.zh}：{after.reason.zh}")
            rule = UNKNOWN_OUTCOME if grade is Grade.UNKNOWN else WORSE_FAILURE
            yield Harm(rule, after.application.path, message, after.fix)
