"""The command `govcloud init`."""

from pathlib import Path
from typing import Annotated, Final, Literal

from commands.options import Folder
from commands.parameters import build_option
from govcloud.console import Console
from govcloud.text import Text

DEFAULT_DATABASE: Final = "postgresql"
TEMPLATE_BY_DATABASE = {DEFAULT_DATABASE: "new", "mysql": "mysql"}
Database = Annotated[
    Literal["postgresql", "mysql"],
    build_option("--database", "the database engine; mysql also adds Redis", "数据库引擎；mysql 会同时添加 Redis"),
]


def init(console: Console, folder: Folder = Path(), database: Database = DEFAULT_DATABASE) -> None:
    from topology.editing.init import write_template

    written = write_template(folder, template=TEMPLATE_BY_DATABASE[database])
    for path in written:
        console.say(Text(f"created {path}", f"已生成：{path}"))
    console.print_document({"written": [str(path) for path in written]})
