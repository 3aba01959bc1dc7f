"""The review rule for hooks, jobs, scripts and settings that delete an application's records or files."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath

from govcloud.text import Text
from topology.derived.applications import DeclaredApplication, list_applications
from topology.diagnostics.rules import Problem
from topology.review.command_lines import list_host_commands
from topology.review.commands import find_danger
from topology.review.context import FileProblem, ReviewContext, warning_rule
from topology.review.program_lines import ProgramText
from topology.review.program_scripts import list_unattended_lines
from topology.review.program_values import is_transient_name, list_folders

_TABLE = r"""(?P<table>[\w."`$%{}]{1,130})"""
_RECORD_DELETIONS = tuple(
    re.compile(pattern, re.IGNORECASE)
    for pattern in (
        rf"\b(?:delete\s+from|truncate\s+table|drop\s+table(?:\s+if\s+exists)?)\s+(?:only\s+)?{_TABLE}",
        rf"""(?:^|["';]|\s-c)\s{{0,8}}truncate\s+(?!table\b){_TABLE}""",
        rf"\balter\s+table\s+(?:if\s+exists\s+)?{_TABLE}\s+drop\s+column\b",
        r"(?<![\w:])(?P<table>[A-Z][\w:]{0,80})\b[^;\n]{0,200}?\.(?:delete_all|destroy_all)\b",
        r"\b(?P<table>\w{1,80})\.objects\b[^;\n]{0,200}?\.delete\(",
    )
)
_DATABASE_RESET = re.compile(
    r"\bdrop\s+owned\b|\bdb:(?:purge|setup|schema:load|seed:replant|truncate_all|wipe|migrate:reset|rollback)\b"
    r"|\bdb:migrate VERSION=0\b|\bmigrate[: ](?:reset|refresh)\b|\b(?:manage\.py|django-admin) (?:flush|reset_db)\b"
    r"|\bdrop_all\(|\bdropAll\b|\bdowngrade base\b|--(?:force-reset|accept-data-loss)\b|\bschema:drop\b"
    r"|\bpg_restore\b[^;|&]{0,300} (?:--clean|-c)\b",
    re.IGNORECASE,
)
_BUCKET_DELETION = re.compile(
    r"\b(?:s3 (?:rm|rb)|s3api delete-\w+|s3cmd\b[^;|&]{0,200} (?:del|rm|rb)|(?:mc|ossutil) (?:rm|rb)"
    r"|rclone (?:delete|purge))\b(?P<target>[^;|&]{0,300})"
)
_RESET_SETTING = re.compile(r"(?:ddl[_.-]?auto|hbm2ddl[_.]auto)=(?:create|create-drop|drop)|drop[_-]?first=true")
_FILE_DELETION = re.compile(
    r"(?<![\w.-])(?:rm|shred|unlink|tmpreaper|tmpwatch|truncate)\s|\s-delete\b|\bxargs\b.{0,40}\brm\b"
    r"|\b(?:rmtree|rm_rf?|rmSync|os\.remove)\b"
)
_MIRROR = re.compile(r"\brsync\b.{0,300}\s--delete")
_TMPFILES_CLEANUP = re.compile(r"(?:[rRD]!?\s+\S+|[devqQ]!?\s+(?:\S+\s+){4}~?\d\w*)")
_VARIABLE = re.compile(r"\$\{?(\w+)(?::[?-][^}]{0,100})?\}?|(?<=\()(\w+)(?=[,)])")
_ASSIGNMENT = re.compile(
    r"""(?<![\w.$-])(\w{1,80}) ?= ?["']?((?:/|\$|\{\{)[^"';&|]{0,200}?)(?:["';]|\s(?![\w.]+ ?\}|\})|$)"""
)
_FOLDER_VALUE = re.compile(r"\{\{ ?(\w+)\.path ?\}\}")


@dataclass
class _DeletionSearch:
    """Scans a script's commands in order for data deletions, tracking its variables and working directory."""

    folders: Mapping[str, str]
    variables: dict[str, str]
    directory: str = ""

    def describe_deletion(self, text: str) -> Text | None:
        """Return a warning if a script line deletes persistent records, objects or files; otherwise None."""
        for found in (found for pattern in _RECORD_DELETIONS for found in pattern.finditer(text)):
            if not is_transient_name(found["table"]):
                return Text("this command deletes records from the database", "此处会删除数据库中的记录")
        if _DATABASE_RESET.search(text):
            return Text("this command empties or replaces the database", "此处会清空或替换数据库")
        if (bucket := _BUCKET_DELETION.search(text)) and not is_transient_name(bucket["target"]):
            return Text("this command deletes objects from a bucket", "此处会删除存储桶中的对象")
        for command in re.split(r"&&|\|\||;", text):
            if folder := self._find_emptied_folder(command):
                return Text(
                    f"this command deletes files in the replicated folder {folder}, at every site",
                    f"此处会删除共享文件夹 {folder} 中的文件，且所有中心同时生效",
                )
        return None

    def record_variables(self, text: str) -> None:
        self.variables |= {name: self._expand(value)[:500] for name, value in _ASSIGNMENT.findall(text)}

    def _expand(self, text: str) -> str:
        text = _FOLDER_VALUE.sub(lambda found: self.folders.get(found[1], found[0]), text)
        return _VARIABLE.sub(lambda found: self.variables.get(found[1] or found[2], found[0]), text)

    def _find_emptied_folder(self, command: str) -> str | None:
        self.record_variables(command)
        command = re.sub("[\"']", "", self._expand(command)).strip()
        if moved := re.search(r"(?:(?<!\S)cd|\benv -C)\s+(\S+)", command):
            self.directory = posixpath.join(self.directory, moved[1])
            command = command[moved.end() :]
        words = re.split(r"[\s(),]+", command)
        if _MIRROR.search(command):
            words = words[-1:]
        elif not (_FILE_DELETION.search(command) or _TMPFILES_CLEANUP.match(command)):
            return None
        # Words such as `*.tmp` say what is deleted, wherever they are in the command.
        if any(is_transient_name(word) for word in words if word.startswith("*")):
            return None
        targets = [word for word in words if word.startswith("/") and not re.match(r"(?:/usr)?/s?bin/", word)]
        if not targets and self.directory:
            targets = [posixpath.join(self.directory, word) for word in (words[-1], *({".", "*"} & set(words)))]
        return next((one for one in self.folders.values() for path in targets if _is_affected(one, path)), None)


def _is_affected(folder: str, target: str) -> bool:
    """Return whether deleting a path removes durable files of a replicated folder."""
    path = PurePosixPath(posixpath.normpath(target.rstrip("*") or "/"))
    if path.is_relative_to(folder):
        return not is_transient_name(str(path.relative_to(folder)))
    return len(path.parts) > 1 and PurePosixPath(folder).is_relative_to(path)


def _start_search(application: DeclaredApplication, text: ProgramText | None) -> _DeletionSearch:
    """Return a data deletion scanner, initialised with the variables from the program's environment files."""
    search = _DeletionSearch(list_folders(application), {})
    for path, lines in text.files.items() if text else ():
        for line in lines if re.search(r"env(?:ironment)?$|/etc/default/|\.service", path) else ():
            search.record_variables(line.text.removeprefix("Environment="))
    return search


def _find_data_deletions(context: ReviewContext) -> Iterator[Problem | FileProblem]:
    fix = Text(
        "remove the command or setting; if the data must be deleted, "
        "list this warning under `accepted` with the reason",
        "请删除此处；确需删除这些数据时，请在 `accepted` 中注明理由",
    )
    applications = {one.path: one for one in list_applications(context.cloud)}
    for command in list_host_commands(context.cloud):
        # Rule T837 judges probes, and T838 reports the worst commands.
        if command.path[4] == "program" and not find_danger(command.text):
            application = applications[tuple(map(str, command.path[:4]))]
            text = context.program_texts.get((application.spec.program and application.spec.program.files) or "")
            if message := _start_search(application, text).describe_deletion(command.text):
                yield Problem(command.path, message, fix)
    searches: dict[tuple[str, str], _DeletionSearch] = {}
    for application, text, line in list_unattended_lines(context):
        if (key := (application.name, line.installed_as)) not in searches:
            searches[key] = _start_search(application, text)
        if (message := searches[key].describe_deletion(line.text)) and not find_danger(line.text):
            yield FileProblem((*application.path, "program", "files"), message, fix, line.place)
    message = Text(
        "with this setting, each start of the program deletes all database tables",
        "使用该设置时，每次启动都会删除所有表",
    )
    for setting in (setting for text in context.program_texts.values() for setting in text.settings):
        if _RESET_SETTING.search(f"{setting.name}={setting.value.lower()}"):
            yield FileProblem(setting.line.path, message, fix, setting.line.place)


DATA_DELETION_REVIEWS = (
    warning_rule(
        "T880",
        "Hooks, jobs and their scripts do not delete records or files: every replica copies a deletion at once.",
        "钩子、定时任务及其脚本不得删除记录或文件：删除操作会立即复制到所有副本。",
        _find_data_deletions,
    ),
)
