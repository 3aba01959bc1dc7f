"""Assembles a cloud's management handbook from its topology and its drill evidence."""

from collections.abc import Iterator, Sequence
from datetime import datetime

from dr_drills.drills.scheduled_runs import read_scheduled_runs
from dr_drills.handbook.duties import list_duty_blocks
from dr_drills.handbook.performance import list_performance_blocks
from dr_drills.handbook.security import list_security_blocks
from dr_drills.handbook.supervision import list_supervision_blocks
from dr_drills.handbook.technical_rules import list_technical_blocks
from dr_drills.handbook.workflow import list_workflow_blocks
from dr_drills.papers.paper import FieldTable, Paper, PaperSection, SignatureLines, StyledText
from dr_drills.papers.plan_paper import build_basics_table
from dr_drills.papers.runs import StoredRun
from dr_drills.papers.wording import join_names, label_value
from dr_drills.papers.writing import load_stored_runs
from dr_drills.papers.year_plan import build_year_plan
from govcloud.text import Text
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.assess.assessment import assess_cloud
from topology.formats.assessment_report import AssessmentReport
from topology.language.time_zones import to_local_time
from topology.validate import validate

_SOURCES = Text(
    "This handbook is generated from the topology and the drill evidence. The topology describes the design, and does "
    "not show that it is deployed. Fill in the blanks by hand.",
    "本手册根据拓扑文件和演练证据生成。拓扑文件描述的是设计，不代表已经部署。空白栏目由有关人员填写。",
)
_SIGNERS = (Text("Prepared by", "编制人"), Text("Reviewed by", "审核人"), Text("Approved by", "批准人"))


def build_handbook(
    deployed: DeployedCloud, now: datetime, *, is_offline: bool = False
) -> tuple[Paper, list[StoredRun]]:
    """Return a cloud's handbook, and the runs that it is based on."""
    cloud = deployed.cloud
    runs, today = load_stored_runs(deployed, is_offline=is_offline), to_local_time(cloud, now).date()
    attempts = read_scheduled_runs(deployed.home)
    plan = build_year_plan(cloud, today.year, runs, attempts, now)
    # Unlike `govcloud assess`, this uses no durations from drill reports, because those reports are not verified.
    report = AssessmentReport(assess_cloud(cloud))
    digest = (Text("Topology SHA-256", "拓扑摘要"), StyledText(deployed.digest, "code"))
    basics = FieldTable([*build_basics_table(plan).rows, [digest]])
    sections = [
        PaperSection(Text("Workflow", "工作流程"), list(list_workflow_blocks(plan))),
        PaperSection(
            Text("Supervision", "监管机制"), list(list_supervision_blocks(plan, validate([deployed.path], today=today)))
        ),
        PaperSection(Text("Duties", "职责分工"), list(list_duty_blocks(cloud))),
        PaperSection(Text("Performance figures", "绩效指标"), list(list_performance_blocks(plan, runs, report))),
        PaperSection(Text("Technical rules", "技术规范"), list(list_technical_blocks(report))),
        PaperSection(Text("Security measures", "安全措施"), list(list_security_blocks(report))),
        PaperSection(Text("Approval", "审批表"), [basics, SignatureLines(_SIGNERS)], is_attachment=True),
    ]
    title = Text("Management Handbook", "管理手册")
    footer = Text(f"{cloud.name} · handbook · {today}", f"{cloud.name} · 管理手册 · {today}")
    issuer = cloud.title.to_text(cloud.name)
    return Paper(issuer, title, footer, list(_list_notices(runs)), sections, is_landscape=True), runs


def _list_notices(runs: Sequence[StoredRun]) -> Iterator[StyledText]:
    yield StyledText(_SOURCES, "plain")
    if invalid := [run.name for run in runs if run.result == "invalid"]:
        label = Text(
            "The figures leave out these runs, because their evidence was modified or is unreadable",
            "以下执行记录的证据已被改动或无法读取，未计入各项指标",
        )
        yield StyledText(label_value(label, join_names(invalid)), "fail")
