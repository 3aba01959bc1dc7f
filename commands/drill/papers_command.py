"""`govcloud drill papers`: write the yearly drill plan, and the record and summary of each run, as printable pages."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from commands import options as o
from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from commands.parameters import build_option
from commands.registration import LANG, command
from govcloud.console import Console, Table
from govcloud.errors import AnswerNo, GovcloudError, OutsideFailed, WrongUsage
from govcloud.text import Text

if TYPE_CHECKING:
    from dr_drills.papers.writing import WrittenPapers

FIRST_YEAR, LAST_YEAR = 2000, 2198
"""The allowed range of `--year`. systemd evaluates calendar expressions only until 2199."""

commands = typer.Typer()
HELP = CommandHelp(
    Text(
        "Write the yearly drill plan, and each run's record and summary. Pages are printable, in Chinese and English "
        "(based on annex A of GB/T 38645-2020).",
        "生成年度演练计划以及每次执行的记录单和总结报告。中英文，可打印，参照 GB/T 38645—2020 附录 A。",
    ),
    (
        f"govcloud drill papers {EXAMPLE_TOPOLOGY}",
        f"govcloud drill papers {EXAMPLE_TOPOLOGY} --year 2027 --plan-only",
        f"govcloud drill papers {EXAMPLE_TOPOLOGY} --run latest --output papers",
    ),
)


def _build_option(name: str, about: Text, metavar: str | None = None, **limits: Any) -> Any:
    return typer.Option(name, metavar=metavar, help=about.say(LANG), **limits)


Year = Annotated[
    int | None,
    _build_option(
        "--year",
        Text("the year of the plan and the runs (default: this year)", "计划和执行记录所属的年度（默认为本年度）"),
        "YEAR",
        min=FIRST_YEAR,
        max=LAST_YEAR,
    ),
]
RunNames = Annotated[
    list[str] | None,
    _build_option(
        "--run",
        Text(
            "write only this run's record and summary: a run ID, or `latest` (repeatable)",
            "仅生成该次执行的材料：记录编号或 `latest`，可重复",
        ),
        "RUN",
    ),
]
PlanOnly = Annotated[bool, _build_option("--plan-only", Text("write only the yearly plan", "仅生成年度计划"))]
PaperFolder = Annotated[Path, build_option("--output", "output directory", "写入的目录", "DIR")]
Offline = Annotated[
    bool,
    _build_option(
        "--offline",
        Text(
            "do not verify the evidence against etcd or any archive; no run is then shown as passed",
            "不与 etcd 和任何存档核对证据；此时任何执行都不会显示为通过",
        ),
    ),
]


@dataclass(frozen=True)
class PapersResult:
    """The result of `drill papers`. Its exit code reflects the integrity of the evidence, not the drills' verdicts."""

    written: WrittenPapers

    @property
    def exit_code(self) -> int:
        return next((error.exit_code for error in self.messages), 0)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        errors: list[GovcloudError] = []
        if invalid := self._format_run_names("invalid"):
            what = Text(
                "the evidence was modified or is unreadable, so the drill documents state no result",
                "证据已被改动或无法读取，材料中不出具结论",
            )
            fix = Text("restore the run's directory from a backup", "请从备份恢复该次执行的目录")
            errors.append(AnswerNo(what, code="evidence-modified", where=invalid, fix=fix))
        if unconfirmed := self._format_run_names("unconfirmed"):
            what = Text(
                "cannot verify that the evidence is complete, so the drill documents do not show a pass",
                "无法确认证据是否完整，材料中不显示为通过",
            )
            fix = Text(
                "run this command without --offline on a machine that reaches the cloud's etcd, the state backend or "
                "the supervisor's archive; the drill documents give the exact reason",
                "请在能访问该云的 etcd、状态后端或监管方存档的机器上执行，且不加 --offline；具体原因见材料",
            )
            errors.append(OutsideFailed(what, code="evidence-unverifiable", where=unconfirmed, fix=fix))
        return tuple(errors)

    def document(self) -> dict[str, Any]:
        return {"ok": not self.exit_code, "exit_code": self.exit_code, **self.written.document()}

    def _format_run_names(self, state: str) -> str:
        names = [run.name for run in self.written.runs if run.verification.state == state]
        return ", ".join(names)


@command(commands, "papers", about=HELP)
def write_drill_papers(
    console: Console,
    path: o.Topology,
    *,
    year: Year = None,
    run: RunNames = None,
    plan_only: PlanOnly = False,
    to: PaperFolder = Path("papers"),
    offline: Offline = False,
) -> int:
    from dr_drills.papers.writing import PaperRequest, write_papers
    from playbooks.controller.deployed_cloud import open_cloud

    if run and (year or plan_only):
        raise WrongUsage(
            Text("--run cannot be combined with --year or --plan-only", "--run 不能与 --year 或 --plan-only 同时使用"),
            code="command-line-invalid",
            fix=Text("select either a year or single runs", "请按年度或按单次执行选择其一"),
        )
    request = PaperRequest(to, year, run or (), plan_only, offline)
    written = write_papers(open_cloud(path, console.note), request, datetime.now(UTC))
    if plan := written.plan:
        file, permitted = written.plan_files[console.lang], sum(item.permitted_count for item in plan.items)
        total, overdue = sum(len(item.starts) for item in plan.items), sum(one.is_overdue for one in plan.coverage)
        console.say(
            Text(
                f"plan for {plan.year}: {file}\n  scheduled starts: {total}, of which production permits {permitted}; "
                f"overdue databases and applications: {overdue}",
                f"{plan.year}年度计划：{file}\n  共排期 {total} 次，其中 {permitted} 次可在生产环境执行；"
                f"已逾期的数据库和应用 {overdue} 个",
            )
        )
    if written.run_files:
        console.say(Text(f"records and summaries: {to}/RUN/", f"记录单和总结报告：{to}/记录编号/"))
    return console.print_report(PapersResult(written), _list_run_tables)


def _list_run_tables(result: PapersResult) -> Iterator[Table]:
    from dr_drills.papers.account import ENVIRONMENTS
    from dr_drills.papers.verification import RESULT_LABELS

    yield Table(
        (Text("run", "记录编号"), Text("environment", "环境"), Text("result", "结果")),
        tuple(
            (run.name, ENVIRONMENTS[run.account.environment] if run.account else "-", RESULT_LABELS[run.result].text)
            for run in result.written.runs
        ),
    )
