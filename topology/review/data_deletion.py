"""The review rule for hooks and jobs that empty a table or a replicated folder.

Names say nothing about the value of data, so only the statement and the application's declared `needs` count.
"""

import re
from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import DeclaredApplication, list_applications
from topology.diagnostics.review_rule import FileProblem
from topology.diagnostics.rules import Problem
from topology.review.command_lines import list_program_commands
from topology.review.context import ReviewContext, warning_rule

_SQL_COMMENT = re.compile(r"('[^'\n]*')|--[^\n]*|/\*.{0,2000}?\*/", re.DOTALL)
TABLE_DELETION = re.compile(
    r"""\bdropdb\b|\bdrop\s+(?:table|schema|database|owned|column)\b|(?:^|["';]|\s-c)[ \t]{0,8}truncate\s+["\w]"""
    r"|\bdelete\s+from\b(?!(?:(?!-- |delete\s)[^;]){0,2000}\bwhere\b)",
    re.IGNORECASE | re.MULTILINE,
)
_FIX = Text(
    "delete only what has expired; if all of it must go, list this warning under `accepted` with the reason",
    "请只删除已过期的数据；确需全部删除时，请在 `accepted` 中注明理由",
)


def strip_sql_comments(sql: str) -> str:
    return _SQL_COMMENT.sub(lambda found: found[1] or " ", sql)


def _list_deletions(application: DeclaredApplication, text: str) -> Iterator[tuple[int, Text]]:
    """Yield the offset and the description of each statement that deletes an application's data wholesale."""
    if application.list_needs("database"):
        message = Text("this command drops or empties a table or database", "此处会删除或清空表或数据库")
        yield from ((found.start(), message) for found in TABLE_DELETION.finditer(text))
    for key, need in application.spec.needs.items():
        if need.folder:
            folder = rf"""["']?(?:{re.escape(need.folder)}|\{{\{{ ?{key}\.path ?\}}\}})["'/*]*(?![^\s;])"""
            pattern = rf"\brm (?:-\S+ ){{0,4}}{folder}|\bfind {folder}(?!.* -i?(?:name|path) ).* (?:-delete|rm)\b"
            message = Text(
                f"this command deletes files in the replicated folder {need.folder}, at every site",
                f"此处会删除共享文件夹 {need.folder} 中的文件，且所有中心同时生效",
            )
            yield from ((found.start(), message) for found in re.finditer(pattern, text))


def _find_data_deletions(context: ReviewContext) -> Iterator[Problem | FileProblem]:
    for application in list_applications(context.cloud):
        program = application.spec.program
        text = context.program_texts.get((program and program.files) or "")
        commands = list(list_program_commands(application))
        for command in commands:
            messages = dict.fromkeys(message for _, message in _list_deletions(application, command.text))
            yield from (Problem(command.path, message, _FIX) for message in messages)
        for lines in text.list_scripts(" ".join(one.text for one in commands)) if text else ():
            script = "\n".join(line.text for line in lines)
            for offset, message in _list_deletions(application, script):
                place = lines[script.count("\n", 0, offset)].place
                yield FileProblem((*application.path, "program", "files"), message, _FIX, place)


DATA_DELETION_REVIEWS = (
    warning_rule(
        "T880",
        "Hooks, jobs and their scripts empty no table or replicated folder: every replica copies a deletion at once.",
        "钩子、定时任务及其脚本不得清空表或共享文件夹：删除操作会立即复制到所有副本。",
        _find_data_deletions,
    ),
)
