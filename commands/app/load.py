"""`govcloud app load`: load existing files into a folder or bucket, or a dump into a MySQL database."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from govcloud.console import Console
from govcloud.errors import AnswerNo
from govcloud.text import Text, make_printable

if TYPE_CHECKING:
    from operations.restore.report import RestoreReport

PROBLEMS = {
    "conflicts": Text("another file of this name exists, and was kept", "已存在同名的其他文件，予以保留"),
    "unsupported": Text(
        "not stored: a name must be UTF-8 and below 1,024 bytes, and a file regular and at most 5 GiB",
        "未保存：名称须为 UTF-8 且少于 1,024 字节，文件须为普通文件且不超过 5 GiB",
    ),
}
FINDINGS = {
    "engine": Text(
        "converted to InnoDB, because only that engine is replicated", "已转换为 InnoDB，因为只有该引擎会被复制"
    ),
    "key": Text("given an invisible primary key, which replication needs", "将添加复制所需的不可见主键"),
    "definer": Text("definers replaced by the application's account", "定义者已替换为应用的账户"),
    "charset": Text("kept in a character set other than utf8mb4", "保留 utf8mb4 以外的字符集"),
    "collation": Text(
        "MariaDB's collations replaced by MySQL's nearest", "MariaDB 的排序规则已替换为 MySQL 中最接近的"
    ),
    "encoding": Text("the file is read in the encoding that it declares", "按文件声明的编码读取"),
    "event": Text("events not loaded; declare them as the program's jobs", "事件不会载入；请将其声明为程序的定时任务"),
}


def load_data(
    console: Console, path: Path, name: str, need: str, source: Path, approval: Path | None, *, yes: bool
) -> int:
    from commands.restore import finish_report, require_confirmation, show_applied_changes
    from operations.load_files import load_files
    from operations.restore.mysql_dumps import find_mysql_need, load_dump
    from operations.restore.service import open_application

    found: dict[str, list[str]] = {}

    def review(findings: Mapping[str, list[str]], report: RestoreReport) -> None:
        found.update(findings)
        for kind, names in findings.items():
            console.say(Text(*(f"{text}: {make_printable(', '.join(names))}" for text in FINDINGS[kind])))
        if report.changes:
            require_confirmation(console, Text("Load the dump? (yes/no)", "载入该转储文件？（yes/no）"), yes=yes)

    with open_application(path, name, "", console.note) as application:
        if (database := find_mysql_need(application, need)) is None:
            return _show_loaded_files(console, load_files(application, need, source), source)
        report = load_dump(application, database, source, approval, review)
    show_applied_changes(console, report)
    return finish_report(console, report, findings=found)


def _show_loaded_files(console: Console, result: Mapping[str, Any], source: Path) -> int:
    code = AnswerNo.exit_code if result["examples"] else 0
    console.print_document({"ok": not code, "exit_code": code, **result})
    for file, problem in result["examples"].items():
        console.say(Text(*(f"{make_printable(file)}: {text}" for text in PROBLEMS[problem])))
    loaded, same, left = result["loaded"], result["same"], result["conflicts"] + result["unsupported"]
    console.say(
        Text(
            f"{loaded:,} file(s) loaded, {same:,} already there, {left:,} left out. {source} is unchanged.",
            f"已载入 {loaded:,} 个文件，{same:,} 个已存在，{left:,} 个未载入。{source} 未做改动。",
        )
    )
    return code
