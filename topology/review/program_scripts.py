"""Finds the lines of a program's files that run unattended: the scripts of its hooks, jobs, units and cron files."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from pathlib import PurePosixPath

from topology.derived.applications import DeclaredApplication, list_applications
from topology.review.context import ReviewContext
from topology.review.program_lines import ProgramLine, ProgramText

_SCHEDULED_FOLDER = re.compile(r"/etc/cron|/var/spool/cron/|/(?:etc|usr/lib)/tmpfiles\.d/")
_UNIT_COMMAND = re.compile(r"Exec\w+ ?=")
_WORD = re.compile(r"[\w.@+/-]+")


def list_unattended_lines(context: ReviewContext) -> Iterator[tuple[DeclaredApplication, ProgramText, ProgramLine]]:
    """Yield the script lines that managed applications run unattended: from hooks, jobs, systemd units and cron.

    Of several applications with the same files, commands and folders, only the first is reported.
    """
    seen: set[object] = set()
    for application in list_applications(context.cloud):
        program = application.spec.program
        if program is None or (text := context.program_texts.get(program.files or "")) is None:
            continue
        hooks = (program.hooks.install, program.hooks.migrate, *program.jobs.values())
        commands = tuple(" ".join(hook.command) for hook in hooks if hook)
        key = program.files, commands, tuple((name, need.folder) for name, need in application.spec.needs.items())
        if key not in seen:
            seen.add(key)
            yield from ((application, text, line) for line in _follow_commands(text, commands))


def _follow_commands(text: ProgramText, commands: Iterable[str]) -> Iterator[ProgramLine]:
    unit_lines = [line for line in text.statements if line.section == "Service." and _UNIT_COMMAND.match(line.text)]
    yield from unit_lines
    # The source code of the service itself deletes records whenever a user asks it to, so it is left out.
    preparations = [line.text for line in unit_lines if not re.match(r"ExecStart ?=", line.text)]
    pending = [
        *(path for path in text.files if _SCHEDULED_FOLDER.match(path)),
        *_list_named_files(text, (*commands, *preparations)),
        *(path for path in _list_named_files(text, (line.text for line in unit_lines)) if path in text.shell_scripts),
    ]
    visited: set[str] = set()
    while pending:
        if (path := pending.pop(0)) not in visited:
            visited.add(path)
            yield from text.files[path]
            named = _list_named_files(text, (line.text for line in text.files[path]))
            pending += (one for one in named if one in text.shell_scripts or one.endswith(".sql"))


def _list_named_files(text: ProgramText, commands: Iterable[str]) -> list[str]:
    """Return the program files that the given commands refer to, by absolute path or by file name."""
    words = {word for command in commands for word in _WORD.findall(command)}
    names = {PurePosixPath(word).name for word in words if not word.startswith("/")}
    return [path for path in text.files if path in words or PurePosixPath(path).name in names]
