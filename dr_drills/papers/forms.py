"""The fields of the printed drill documents that people fill in by hand, modelled on annex A of GB/T 38645-2020."""

from dr_drills.papers.account import RunAccount
from dr_drills.papers.paper import (
    BlankSpace,
    CellPart,
    FieldTable,
    GridTable,
    PaperCell,
    PaperSection,
    SignatureLines,
    StyledText,
    TickBoxes,
)
from dr_drills.papers.participants import list_party_titles
from dr_drills.papers.wording import SERIAL_NUMBER, join_names, label_value
from govcloud.text import Text
from topology.model import Cloud

TABLETOP, HANDS_ON = Text("Tabletop", "桌面推演"), Text("Hands-on", "实操演练")
DEMONSTRATION = Text("Demonstration", "示范演练")
BREADTH = TickBoxes((Text("Comprehensive", "综合演练"), Text("Specialised", "专项演练")))
"""Tick boxes for a drill's breadth. People tick them, as the journal does not show which roles took part."""
REACH = TickBoxes(
    (
        Text("One department", "部门内部"),
        Text("One organisation", "单位内部"),
        Text("Across sectors", "跨行业"),
        Text("Across regions", "跨地区"),
    )
)
STANDARD_NOTE = StyledText(
    Text(
        "Note: govcloud generated this document, following annex A of GB/T 38645-2020. Fill in the blanks by hand.",
        "注：本文由 govcloud 参照 GB/T 38645—2020 附录 A 生成，空白栏目由有关人员填写。",
    ),
    "note",
)
SCORES = TickBoxes(tuple(Text(score, score) for score in "135"))
EVALUATION_ITEMS = {
    "feasibility": (
        Text("Feasibility of the plan", "预案可行性"),
        Text("Could the recovery plan be followed as written?", "预案能否照章执行，有无缺漏"),
    ),
    "alerting": (
        Text("Monitoring and alerts", "监控告警"),
        Text("Did the right alerts reach the people on duty in time?", "告警是否及时、准确送达值班人员"),
    ),
    "locating": (
        Text("Locating the fault", "故障定位"),
        Text("Were the cause and the impact found quickly?", "能否迅速查明故障位置和影响范围"),
    ),
    "command": (
        Text("Command", "指挥协调"),
        Text("Were decisions timely and instructions clear?", "决策是否及时，指令是否明确"),
    ),
    "handling": (
        Text("Handling", "人员处置"),
        Text("Did people know their roles and carry them out?", "参演人员是否熟悉职责、操作得当"),
    ),
    "partners": (
        Text("Work with partners", "协同联动"),
        Text("Did departments, carriers and vendors respond?", "有关部门、运营商和服务商是否及时响应"),
    ),
    "support": (
        Text("Support and fallback", "保障与回退"),
        Text("Were resources ready, and was normal service restored?", "保障是否到位，能否恢复至正常状态"),
    ),
    "objectives": (
        Text("Objectives", "目标实现"),
        Text("Did the drill achieve its purpose?", "是否达到预定的演练目的"),
    ),
    "cost": (Text("Cost", "成本效益"), Text("Was the effort in proportion to the benefit?", "投入与成效是否相称")),
}


def describe_drill_form(form: Text) -> list[CellPart]:
    """Return the boxes that classify a drill, with `form` (TABLETOP or HANDS_ON) ticked."""
    return [TickBoxes((TABLETOP, HANDS_ON, DEMONSTRATION), form), BREADTH, REACH]


def list_duty_rows(cloud: Cloud) -> list[list[tuple[Text, PaperCell]]]:
    """Return table rows that name the supervising and operating organisations; blank if the topology has none."""
    duties = (
        (Text("Supervised by", "监管单位"), list_party_titles(cloud.duties.supervise)),
        (Text("Operated by", "运营单位"), list_party_titles(cloud.duties.operate)),
    )
    return [[(label, join_names(titles) if titles else BlankSpace()) for label, titles in duties]]


def build_evaluation_form(run: str, account: RunAccount) -> PaperSection:
    """Return a drill's evaluation form, prefilled with facts from its journal. The scores are left blank."""
    columns = [
        (SERIAL_NUMBER, 7),
        (Text("Item", "评估项目"), 15),
        (Text("Question", "评估要点"), 43),
        (Text("Score", "评分"), 17),
        (Text("Remarks", "说明"), 18),
    ]
    source = Text("From the journal", "日志记载")
    references = {item: [StyledText(label_value(source, fact), "note")] for item, fact in account.references.items()}
    rows: list[list[PaperCell]] = [
        [str(number), title, [question, *references.get(item, ())], SCORES, BlankSpace(2)]
        for number, (item, (title, question)) in enumerate(EVALUATION_ITEMS.items(), 1)
    ]
    heading = FieldTable(
        [[(Text("Drill", "演练项目"), account.title), (Text("Run", "记录编号"), StyledText(run, "code"))]]
    )
    total = FieldTable(
        [[(Text("Total score", "总分"), BlankSpace()), (Text("Organisation", "评估单位"), BlankSpace())]]
    )
    note = Text("Note: tick one score for each item. 5 is the best.", "注：每项勾选一个分值，5 分为最高。")
    return PaperSection(
        Text("Drill Evaluation Form", "应急演练评估表"),
        [
            heading,
            GridTable(columns, rows, frozenset({0, 3})),
            total,
            StyledText(note, "note"),
            SignatureLines((Text("Evaluator", "评估人"), Text("Head of evaluation", "评估组组长"))),
        ],
        is_attachment=True,
    )
