"""Checks that price lists are in order, that the owners form a tree, and that approvers exist."""

from collections.abc import Iterator
from itertools import pairwise

from govcloud.text import Text
from topology.derived.prices import list_owner_chain, list_price_days
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.language.suggestions import suggest_value
from topology.model import Cloud


def _find_unordered_prices(cloud: Cloud) -> Iterator[Problem]:
    for index, (earlier, day) in enumerate(pairwise(list_price_days(cloud)), 1):
        if day <= earlier:
            message = Text(
                f"{day} is not after the previous price list's {earlier}", f"{day} 不晚于上一价目表的 {earlier}"
            )
            fix = Text("write one price list per day, oldest first", "每个日期只写一份价目表，并按先后排列")
            yield Problem(("billing", "prices", index, "since"), message, fix)


def _find_owner_cycles(cloud: Cloud) -> Iterator[Problem]:
    for name, owner in cloud.owners.items():
        if name in list_owner_chain(cloud, owner.owner):
            message = Text(f"{name} is among its own owners", f"{name} 是自身的上级")
            fix = Text("remove `owner` from the highest owner", "请删除最上级单位的 `owner`")
            yield Problem(("owners", name, "owner"), message, fix)


def _find_unknown_approvers(cloud: Cloud) -> Iterator[Problem]:
    for name, request in cloud.demand.items():
        for index, party in enumerate(request.approved_by):
            if party not in cloud.duties.supervise:
                message = Text(f"{party} is not a party in duties.supervise", f"{party} 不是 duties.supervise 中的单位")
                yield Problem(
                    ("demand", name, "approved_by", index), message, suggest_value(party, cloud.duties.supervise)
                )


BILLING_CHECKS = (
    TopologyCheck(
        ValidationRule(
            "T414", Text("Price lists have different days, oldest first.", "价目表的日期各不相同，且按先后排列。")
        ),
        _find_unordered_prices,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule("T415", Text("The hierarchy of owners has no cycle.", "主管单位不得是自身的上级。")),
        _find_owner_cycles,
    ),
    TopologyCheck(
        ValidationRule(
            "T416", Text("Only supervising parties approve a demand request.", "资源申请只能由监管单位批准。")
        ),
        _find_unknown_approvers,
        needs_all=True,
    ),
)
