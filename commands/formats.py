"""The result of `validate` and `assess`, and its output as text, JSON, SARIF, JUnit or Markdown."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.options import Format
from govcloud.console import Table, Voice
from govcloud.errors import GovcloudError, WrongUsage
from govcloud.text import Text

if TYPE_CHECKING:
    from topology.diagnostics.findings import Finding, Severity
    from topology.diagnostics.rules import Rule
    from topology.formats.junit import Suite
    from topology.review.acceptance import Acceptance


@dataclass(frozen=True)
class Answer:
    """The result of `validate` or `assess`, independent of the output format.

    A terminal shows `terminal_output`. A pull request comment shows `summary`, `changed`, and `details` collapsed.
    `suites` hold the findings of each topology; `subject` is the path that was checked.
    """

    command: str
    subject: str
    exit_code: int
    document: dict[str, Any]
    suites: tuple[Suite, ...]
    rules: Mapping[str, Rule]
    no: frozenset[Severity]
    said: tuple[Text | Table, ...]
    short: tuple[Text, ...]
    changed: tuple[Table, ...] = ()
    folded: tuple[Text | Table, ...] = ()
    accepted: tuple[Acceptance, ...] = ()
    messages: Sequence[GovcloudError] = field(default=())

    @property
    def findings(self) -> tuple[Finding, ...]:
        """All findings without duplicates, in the order of the test cases."""
        return tuple(dict.fromkeys(one for suite in self.suites for case in suite.cases for one in case.findings))


def as_json(answer: Answer, _lang: str) -> str:
    return json.dumps(answer.document, ensure_ascii=False, indent=2, default=str)


def as_sarif(answer: Answer, lang: str) -> str:
    from topology.formats.sarif import sarif

    return sarif(answer.command, answer.findings, answer.accepted, answer.rules, lang)


def as_junit(answer: Answer, lang: str) -> str:
    from topology.formats.junit import junit

    return junit(answer.command, answer.suites, answer.no, lang)


def as_markdown(answer: Answer, lang: str) -> str:
    from commands.comment import comment

    return comment(answer, lang)


FORMATS: dict[Format, Callable[[Answer, str], str]] = {
    Format.JSON: as_json,
    Format.SARIF: as_sarif,
    Format.JUNIT: as_junit,
    Format.MARKDOWN: as_markdown,
}
ENDINGS = {".json": Format.JSON, ".sarif": Format.SARIF, ".xml": Format.JUNIT, ".md": Format.MARKDOWN}


@dataclass(frozen=True)
class Wanted:
    """The requested outputs: the format on stdout, additional files, and whether to write or open an HTML report."""

    shape: Format = Format.TEXT
    files: tuple[Path, ...] = ()
    page: Path | None = None
    opened: bool = False

    def __post_init__(self) -> None:
        for file in self.files:
            if file.suffix not in ENDINGS:
                known = ", ".join(ENDINGS)
                what = Text(
                    f"unknown output file extension; use one of {known}", f"未知的输出文件后缀；请使用 {known} 之一"
                )
                raise WrongUsage(what, code="output-format-unknown", where=str(file))


def give(voice: Voice, answer: Answer, wanted: Wanted) -> int:
    """Write a result to the requested files, print it and return its exit code."""
    write(answer, wanted.files, voice.lang)
    shape = Format.JSON if voice.as_json else wanted.shape
    if shape in FORMATS:
        voice.raw(FORMATS[shape](answer, voice.lang))
    else:
        _speak(voice, answer.said)
    for error in answer.messages:
        voice.note(error.say(voice.lang))
    return answer.exit_code


def write(answer: Answer, files: Iterable[Path], lang: str) -> None:
    """Write a result to files, each in the format that its extension selects."""
    for file in files:
        file.write_text(f"{FORMATS[ENDINGS[file.suffix]](answer, lang)}\n", encoding="utf-8")


def _speak(voice: Voice, said: Iterable[Text | Table]) -> None:
    for part in said:
        if isinstance(part, Table):
            voice.table(part)
        else:
            voice.say(part)
