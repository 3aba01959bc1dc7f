"""`govcloud app load`: load existing files into a folder or bucket, or a dump into a database."""

from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Console
from govcloud.errors import AnswerNo
from govcloud.text import Text, make_printable

if TYPE_CHECKING:
    from operations.restore.report import RestoreReport
    from playbooks.host.applications.file_import import ImportResult

PROBLEMS = {
    "conflicts": Text("another file of this name exists, and was kept", "已存在同名的其他文件，予以保留"),
    "unsupported": Text(
        "not stored: a name must be UTF-8 and below 1,024 bytes, and a file regular and at most 5 GiB",
        "未保存：名称须为 UTF-8 且少于 1,024 字节，文件须为普通文件且不超过 5 GiB",
    ),
}


def load_data(
    console: Console,
    path: Path,
    name: str,
    need: str,
    source: Path,
    approval: Path | None,
    *,
    yes: bool,
    source_roles: Sequence[str] = (),
) -> int:
    from commands.restore import finish_report, require_confirmation, show_applied_changes
    from operations.load_files import load_files
    from operations.restore.dumps import find_dump_target, load_dump, mark_load
    from operations.restore.engines import DUMP_LOADERS
    from operations.restore.service import select_application
    from playbooks.controller.deployed_cloud import open_cloud

    found: dict[str, list[str]] = {}

    def review(labels: Mapping[str, Text], findings: Mapping[str, list[str]], report: RestoreReport) -> None:
        found.update(findings)
        for kind, names in findings.items():
            console.say(Text(*(f"{text}: {make_printable(', '.join(names))}" for text in labels[kind])))
        if report.changes:
            require_confirmation(console, Text("Load the dump? (yes/no)", "载入该转储文件？（yes/no）"), yes=yes)

    with open_cloud(path, console.note) as deployed:
        application = select_application(deployed, name)
        if (database := find_dump_target(application, need, source)) is None:
            with mark_load(application, need, source):
                result = load_files(application, need, source)
            return _show_loaded_files(console, result, source)
        labels = DUMP_LOADERS[application.cloud.services[str(database.service)].kind].DUMP_FINDINGS
        report = load_dump(application, database, source, approval, partial(review, labels), source_roles)
    show_applied_changes(console, report)
    return finish_report(console, report, findings=found)


def _show_loaded_files(console: Console, result: ImportResult, source: Path) -> int:
    code = AnswerNo.exit_code if result.examples else 0
    console.print_document({"ok": not code, "exit_code": code, **vars(result)})
    for file, problem in result.examples.items():
        console.say(Text(*(f"{make_printable(file)}: {text}" for text in PROBLEMS[problem])))
    loaded, same, left = result.loaded, result.same, result.conflicts + result.unsupported
    console.say(
        Text(
            f"{loaded:,} file(s) loaded, {same:,} already there, {left:,} left out. {source} is unchanged.",
            f"已载入 {loaded:,} 个文件，{same:,} 个已存在，{left:,} 个未载入。{source} 未做改动。",
        )
    )
    return code
