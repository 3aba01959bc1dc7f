"""Parses the files of managed applications into lines and settings, for the review rules that search them."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from govcloud.errors import InputInvalid
from topology.derived.applications import list_applications
from topology.derived.program_files import ProgramFile, read_program_files
from topology.diagnostics.findings import Place
from topology.language.source import printable_path
from topology.model import Cloud

MAX_STATEMENT_LENGTH = 2000
"""The longest line that is reviewed; a longer line is taken for generated content, such as minified JavaScript."""
_SOURCE_SUFFIXES = frozenset({
    ".py", ".rb", ".js", ".ts", ".php", ".java", ".go", ".lua", ".pl", ".sh", ".sql", ".html", ".css", ".erb", ".vue",
})  # fmt: skip
_DOCUMENT_SUFFIXES = frozenset({".md", ".rst", ".example", ".sample"})
_SETTING = re.compile(
    r"""(?<![\w.])(?P<key>[A-Za-z_][\w.-]{0,80})"""
    r"""(?=(?P<separator>["']\ value=|["']?\ {0,40}(?:=>|[:=>])\ {0,8}|\ {1,40})"""
    r"""(?:"(?P<double>[^"]{0,500})"|'(?P<single>[^']{0,500})'|(?P<bare>[^\s"'<][^\s<]{0,500})))"""
)
_PHP_DEFINITION = re.compile(r"""\bdefine\( ?["'](\w{1,80})["'],""")
_INI_SECTION = re.compile(r"\[([\w. -]{1,80})\]")
_PARENT_KEY = re.compile(r"""["']?([\w.-]{1,80})["']? ?: ?\{?""")


class ProgramLine(NamedTuple):
    """One line of a program's file. `path` is the `program.files` key of the first application that uses the file.

    `section` has the INI section or the YAML and JSON keys that enclose the line, each followed by a dot.
    """

    path: tuple[str, ...]
    installed_as: str
    place: Place
    text: str
    section: str = ""
    is_template: bool = False

    @property
    def is_comment(self) -> bool:
        return self.text.startswith(("#", "//", ";", "-- ", "/*", "* ", "<!--", "{#"))

    @property
    def suffix(self) -> str:
        return PurePosixPath(self.installed_as).suffix


class ProgramSetting(NamedTuple):
    """A `key = value` setting in a program's file, in any common syntax.

    `name` is the key prefixed with its section, in lower case. `is_assignment` is false if only a space separates key
    and value, which occurs in command lines but also in prose.
    """

    line: ProgramLine
    key: str
    name: str
    value: str
    is_assignment: bool


@dataclass(frozen=True)
class ProgramText:
    """The lines of all text files in one managed application's program folder, prepared for review rules."""

    lines: tuple[ProgramLine, ...] = ()

    @cached_property
    def statements(self) -> tuple[ProgramLine, ...]:
        """The lines of the program's files, without empty lines, comments and documentation."""
        lines = (one for one in self.lines if 0 < len(one.text) <= MAX_STATEMENT_LENGTH and not one.is_comment)
        return tuple(one for one in lines if one.suffix not in _DOCUMENT_SUFFIXES)

    @cached_property
    def files(self) -> Mapping[str, list[ProgramLine]]:
        """The non-comment lines of each program file, by the file's path on the host."""
        files: dict[str, list[ProgramLine]] = {}
        for line in self.statements:
            files.setdefault(line.installed_as, []).append(line)
        return files

    @cached_property
    def settings(self) -> tuple[ProgramSetting, ...]:
        return tuple(setting for line in self.statements for setting in _parse_settings(line))

    def list_scripts(self, command: str) -> list[list[ProgramLine]]:
        """Return the lines of each file that a command names by its absolute path, directly or through such a file."""
        found: dict[str, list[ProgramLine]] = {}
        pending = [command]
        while pending:
            for path in re.findall(r"/[\w.@+/-]+", pending.pop()):
                if path in self.files and path not in found:
                    found[path] = self.files[path]
                    pending += (line.text for line in found[path])
        return list(found.values())

    def is_source_code(self, line: ProgramLine) -> bool:
        """Return whether a line is in a programming language, where an unquoted word is a variable and not a value."""
        return line.suffix in _SOURCE_SUFFIXES or line.installed_as in self._scripts

    @cached_property
    def _scripts(self) -> frozenset[str]:
        return frozenset(one.installed_as for one in self.lines if one.place.line == 1 and one.text.startswith("#!"))


def read_program_texts(cloud: Cloud, folder: Path) -> dict[str, ProgramText]:
    """Return the text of each program folder, by its `program.files`. A shared folder is read once."""
    texts: dict[str, ProgramText] = {}
    for application in list_applications(cloud):
        program = application.spec.program
        if program is None or program.files is None or program.files in texts:
            continue
        try:
            files = read_program_files(folder, program)
        except InputInvalid:
            files = ()  # rule T398 reports an unreadable folder as an error
        path, lines = (*application.path, "program", "files"), list[ProgramLine]()
        for file in files:
            lines += list_file_lines(file, path, printable_path(folder / program.files / file.source_name))
        texts[program.files] = ProgramText(tuple(lines))
    return texts


def list_file_lines(file: ProgramFile, path: tuple[str, ...], source: str) -> Iterator[ProgramLine]:
    """Yield the lines of a program's file, unless it is binary. `source` is the file's name in messages."""
    lines = [] if b"\0" in file.content else file.content.decode(errors="replace").split("\n")
    for number, (text, section) in enumerate(_locate_in_sections(lines), 1):
        yield ProgramLine(path, file.path, Place(source, number, 1), text, section, file.is_template)


def _locate_in_sections(lines: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield each line of a configuration file, unindented, with its enclosing INI section or YAML and JSON keys."""
    parents: list[tuple[int, str]] = []
    for line in lines:
        text, indent = line.strip(), len(line) - len(line.lstrip())
        while text and not text.startswith(("#", "{%")) and parents and parents[-1][0] >= indent:
            parents.pop()
        if header := _INI_SECTION.fullmatch(text):
            parents = [(-1, header[1])]
        yield text, "".join(f"{key}." for _, key in parents)
        if parent := _PARENT_KEY.fullmatch(text):
            parents.append((indent, parent[1]))


def _parse_settings(line: ProgramLine) -> Iterator[ProgramSetting]:
    for found in _SETTING.finditer(_PHP_DEFINITION.sub(r"\1 =", line.text)):
        value = found["double"] or found["single"] or (found["bare"] or "").rstrip(",;\"'")
        key = found["key"]
        if found["separator"].strip("\"' ") == ">" and "</" not in line.text:
            continue  # a shell redirection, not the content of an XML element
        yield ProgramSetting(line, key, f"{line.section}{key}".lower(), value, not found["separator"].isspace())
