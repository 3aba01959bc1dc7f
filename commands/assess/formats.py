"""Writes the result of `validate` and `assess` as text, JSON, SARIF, JUnit or Markdown."""

import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

from commands.assess.analysis_result import AnalysisResult
from commands.options import Format
from commands.parameters import check_extensions
from govcloud.console import Console, Table
from govcloud.text import Text


def as_json(result: AnalysisResult, _lang: str) -> str:
    return json.dumps(result.document, ensure_ascii=False, indent=2, default=str)


def as_sarif(result: AnalysisResult, lang: str) -> str:
    from topology.formats.sarif import render_sarif

    return render_sarif(result.command, result.findings, result.rules, lang)


def as_junit(result: AnalysisResult, lang: str) -> str:
    from topology.formats.junit import render_junit

    return render_junit(result.command, result.suites, result.failing_severities, lang)


def as_markdown(result: AnalysisResult, lang: str) -> str:
    from commands.assess.comment import render_comment

    return render_comment(result, lang)


FORMATS: dict[Format, Callable[[AnalysisResult, str], str]] = {
    Format.JSON: as_json,
    Format.SARIF: as_sarif,
    Format.JUNIT: as_junit,
    Format.MARKDOWN: as_markdown,
}
FORMAT_BY_EXTENSION = {".json": Format.JSON, ".sarif": Format.SARIF, ".xml": Format.JUNIT, ".md": Format.MARKDOWN}


@dataclass(frozen=True)
class OutputOptions:
    """The requested outputs: the format on stdout, additional files, and whether to write or open an HTML report."""

    stdout_format: Format = Format.TEXT
    files: tuple[Path, ...] = ()
    page: Path | None = None
    open_browser: bool = False

    def __post_init__(self) -> None:
        check_extensions(self.files, FORMAT_BY_EXTENSION)


def emit_result(console: Console, result: AnalysisResult, output: OutputOptions) -> int:
    """Write the result of `validate` or `assess` to the requested files, print it and return its exit code."""
    write_result(result, output.files, console.lang)
    output_format = Format.JSON if console.as_json else output.stdout_format
    if output_format in FORMATS:
        console.print_json_text(FORMATS[output_format](result, console.lang))
    else:
        _print_parts(console, result.terminal_output)
    for error in result.messages:
        console.note(error.say(console.lang))
    return result.exit_code


def write_result(result: AnalysisResult, files: Iterable[Path], lang: str) -> None:
    """Write the result of `validate` or `assess` to files, each in the format that its extension selects."""
    for file in files:
        file.write_text(f"{FORMATS[FORMAT_BY_EXTENSION[file.suffix]](result, lang)}\n", encoding="utf-8")


def _print_parts(console: Console, parts: Iterable[Text | Table]) -> None:
    for part in parts:
        if isinstance(part, Table):
            console.print_table(part)
        else:
            console.say(part)
