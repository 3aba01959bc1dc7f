"""`govcloud app load`: load existing files into an application's folder or bucket."""

from __future__ import annotations

from pathlib import Path

from govcloud.console import Console
from govcloud.errors import AnswerNo
from govcloud.text import Text, make_printable

PROBLEMS = {
    "conflicts": Text("another file of this name exists, and was kept", "已存在同名的其他文件，予以保留"),
    "unsupported": Text(
        "not stored: a name must be UTF-8 and below 1,024 bytes, and a file regular and at most 5 GiB",
        "未保存：名称须为 UTF-8 且少于 1,024 字节，文件须为普通文件且不超过 5 GiB",
    ),
}


def load_directory(console: Console, path: Path, name: str, need: str, source: Path) -> int:
    from operations.load_files import load_files
    from operations.restore.service import open_application

    with open_application(path, name, "", console.note) as application:
        result = load_files(application, need, source)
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
