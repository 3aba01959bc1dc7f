"""`govcloud handbook`: write a cloud's management handbook as printable pages."""

from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import typer

from commands import options as o
from commands.drill.papers_command import Offline, PaperFolder, PapersResult
from commands.help.command_help import CommandHelp
from commands.registration import command
from govcloud.console import Console
from govcloud.text import Text

commands = typer.Typer()
HELP = CommandHelp(
    Text(
        "Write a printable handbook from the topology and the drill evidence. In Chinese and English: workflow, "
        "supervision, duties, performance figures, technical rules and security measures.",
        "根据拓扑文件和演练证据生成管理手册（中英文，可打印）。包括工作流程、监管机制、职责分工、绩效指标、技术规范和安全措施。",
    ),
    ("govcloud handbook topology/hangzhou.yaml", "govcloud handbook topology/hangzhou.yaml --output papers --offline"),
)


@dataclass(frozen=True)
class HandbookResult(PapersResult):
    """The result of `govcloud handbook`. As for `drill papers`, the exit code reflects the evidence's integrity."""

    files: dict[str, str]

    def document(self) -> dict[str, Any]:
        runs = [
            {"run": one.name, "result": one.result, "evidence": one.verification.state} for one in self.written.runs
        ]
        return {"ok": not self.exit_code, "exit_code": self.exit_code, "files": self.files, "runs": runs}


@command(commands, "handbook", about=HELP)
def write_handbook(
    console: Console, path: o.Topology, *, to: PaperFolder = Path("papers"), offline: Offline = False
) -> int:
    from dr_drills.handbook.book import build_handbook
    from dr_drills.papers.writing import WrittenPapers, write_paper
    from playbooks.controller.deployed_cloud import open_cloud
    from topology.language.read_once import freeze_inputs

    with freeze_inputs():  # The design review must be that of the topology whose digest is printed.
        paper, runs = build_handbook(open_cloud(path, console.note), datetime.now(UTC), is_offline=offline)
    files = write_paper(paper, to, "handbook", console.find_time_zone())
    for file in files.values():
        console.say(Text(f"created {file}", f"已生成：{file}"))
    return console.print_report(HandbookResult(WrittenPapers(None, {}, runs, {}), files), lambda _: ())
