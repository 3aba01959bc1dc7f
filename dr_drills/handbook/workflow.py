"""The handbook's chapter on workflow: the commands for each task, and the drill calendar."""

from collections.abc import Iterator

from dr_drills.papers.paper import BlankSpace, GridTable, PaperBlock, PaperCell, StyledText, Subheading
from dr_drills.papers.plan_paper import list_calendar_blocks
from dr_drills.papers.year_plan import YearPlan
from govcloud.text import Text
from topology.derived.backup_policy import map_backup_policies

PROCEDURES = {
    Text("Requesting and changing resources", "资源申请与变更"): {
        "validate": Text("Enter the request in the topology and check it.", "将需求写入拓扑文件并校验。"),
        "assess": Text("Review which failures the cloud would survive.", "评估变更后可承受哪些故障。"),
        "plan": Text("Review what would be created, restarted or deleted.", "审核将新建、重启或删除的资源。"),
        "deploy": Text("Apply the change and smoke-test the services.", "实施变更并验证各项服务。"),
    },
    Text("Routine operation", "日常运维"): {
        "status": Text("Check the health of the sites and services.", "检查各中心和服务的健康状况。"),
        "drift": Text("Find changes made outside the topology.", "查找未经拓扑文件的变更。"),
        "secrets renew": Text("Renew certificates and passwords.", "更新证书和口令。"),
    },
    Text("Handling failures", "故障处置"): {
        "recover": Text("Diagnose the failure, then confirm the recovery plan.", "诊断故障，确认并执行恢复方案。"),
        "approve": Text("A second person signs a plan that can lose data.", "可能丢失数据的方案由第二人签署批准。"),
        "restore": Text("Restore a database from its backups.", "从备份恢复数据库。"),
    },
    Text("Drills", "应急演练"): {
        "drill run": Text("Run the drill and measure its effect.", "实施演练并测量影响。"),
        "report verify": Text("Verify the evidence.", "核验演练证据。"),
        "drill papers": Text("Print the plan, the record and the summary.", "打印演练计划、记录单和总结报告。"),
    },
}
"""The steps of each procedure, by govcloud command."""
_COLUMNS = [
    (Text("Step", "步骤"), 46),
    (Text("Command", "命令"), 26),
    (Text("Responsible", "责任人"), 15),
    (Text("Time limit", "办理时限"), 13),
]


def list_workflow_blocks(plan: YearPlan) -> Iterator[PaperBlock]:
    rows: list[list[PaperCell]] = []
    has_backups = any(map_backup_policies(plan.cloud).values())
    for title, steps in PROCEDURES.items():
        rows.append([title])
        usable = {name: step for name, step in steps.items() if has_backups or name != "restore"}
        rows += ([step, StyledText(f"govcloud {name}", "code"), BlankSpace(), ""] for name, step in usable.items())
    yield GridTable(_COLUMNS, rows)
    yield Subheading(Text(f"Drill calendar for {plan.year}", f"{plan.year}年度演练日程"))
    yield from list_calendar_blocks(plan)
