"""The help texts of the commands under `govcloud usage`."""

from __future__ import annotations

from commands.help.command_help import CommandHelp
from govcloud.text import Text

_EXAMPLE = "topology/jinan.yaml"
USAGE_GROUP_HELP = CommandHelp(
    Text(
        "Record and bill what the departments use, and plan sizes and capacity.",
        "记录各部门的用量并计费，规划规格与容量。",
    ),
    (f"govcloud usage report {_EXAMPLE}",),
)
USAGE_COMMAND_HELP = {
    "usage record": CommandHelp(
        Text("Take one reading of usage and load. It does not lock the cloud.", "采集一次用量与负载；不会锁定该云。"),
        (f"govcloud usage record {_EXAMPLE}",),
    ),
    "usage report": CommandHelp(
        Text(
            "Show the usage, cost, budgets and savings of a month or a year.",
            "显示某月或某年的用量、费用、预算与节省额。",
        ),
        (f"govcloud usage report {_EXAMPLE} --output bill.csv --output bill.html",),
    ),
    "usage plan": CommandHelp(
        Text("Check a year's demand requests against the sites' capacity.", "对照各中心的容量检查年度需求计划。"),
        ("govcloud usage plan topology/zhoushan.yaml --year 2027",),
    ),
    "usage advise": CommandHelp(
        Text("Find servers that are larger than their measured load needs.", "根据实测负载找出规格过大的服务器。"),
        (f"govcloud usage advise {_EXAMPLE} --output smaller.patch",),
    ),
}
