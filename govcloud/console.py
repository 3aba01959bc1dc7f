"""Terminal output: language selection, JSON, tables, prompts and errors."""

from __future__ import annotations

import codecs
import errno
import json
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, tzinfo
from io import TextIOWrapper
from itertools import zip_longest
from typing import TYPE_CHECKING, Any, Protocol, TextIO
from unicodedata import category

from govcloud.errors import GovcloudError, TopologyInvalid, WrongUsage
from govcloud.text import NOTHING, Text
from govcloud.times import localize_times
from govcloud.wrapping import MAX_WIDTH, fit_columns, wrap_text

if TYPE_CHECKING:
    from rich.console import Console as RichConsole
    from rich.table import Table as RichTable

Cell = str | Text
WATCH_SECONDS = 5.0
COLUMN_GAP = 2


@dataclass(frozen=True)
class Table:
    """A table to print. A cell is a plain string or a bilingual Text. Cells wrap to fit `max_width` columns."""

    columns: tuple[Text, ...]
    rows: tuple[tuple[Cell, ...], ...]
    title: Text = NOTHING
    max_width: int | None = None


class CommandReport(Protocol):
    """The result of a command, which can be printed as JSON or as tables."""

    @property
    def exit_code(self) -> int: ...

    @property
    def messages(self) -> Sequence[GovcloudError]:
        """Return the errors to show to the user."""

    def document(self) -> dict[str, Any]:
        """Return the report as JSON values."""


def choose_language(environ: Mapping[str, str], requested: str | None = None, terminal: TextIO | None = None) -> str:
    """Return "zh" or "en": the requested language, else that of LC_ALL, LC_MESSAGES or LANG.

    Unless Chinese is requested, English is used on a terminal whose encoding cannot show Chinese.
    """
    if requested:
        return requested
    locale = next((environ[k] for k in ("LC_ALL", "LC_MESSAGES", "LANG") if environ.get(k)), "")
    return "zh" if locale.lower().startswith("zh") and _can_encode("中", terminal) else "en"


def _can_encode(text: str, stream: TextIO | None) -> bool:
    """Return whether the stream's encoding can represent the text. A stream without an encoding can."""
    try:
        text.encode(getattr(stream, "encoding", None) or "utf-8")
    except UnicodeEncodeError:
        return False
    return True


def _is_utf8(stream: TextIO) -> bool:
    """Return whether the stream writes UTF-8 or has no encoding."""
    encoding = getattr(stream, "encoding", None)
    return encoding is None or codecs.lookup(encoding).name == "utf-8"


def _escape_unencodable(error: UnicodeError) -> tuple[str, int]:
    """Codec error handler: write unencodable characters as JSON escapes, so that JSON output keeps its meaning."""
    if not isinstance(error, UnicodeEncodeError):
        raise error
    return json.dumps(error.object[error.start : error.end])[1:-1], error.end


ESCAPED = "govcloud-escaped"
codecs.register_error(ESCAPED, _escape_unencodable)


def _escape_on_error(stream: TextIO) -> TextIO:
    """Configure the stream to escape unencodable characters instead of raising, and return it."""
    if isinstance(stream, TextIOWrapper):
        stream.reconfigure(errors=ESCAPED)
    return stream


def strip_control_characters(text: str) -> str:
    """Remove control and invisible characters, so that text from an API cannot control the terminal."""
    return "".join(one for one in text if one in "\n\t" or category(one) not in {"Cc", "Cf", "Zl", "Zp"})


class Console:
    """The output of one command: results go to stdout, progress and errors to stderr."""

    def __init__(
        self,
        lang: str = "en",
        *,
        as_json: bool = False,
        debug: bool = False,
        out: TextIO | None = None,
        err: TextIO | None = None,
    ) -> None:
        self.lang, self.as_json, self.debug = lang, as_json, debug
        self.max_width: int | None = None
        self.find_time_zone: Callable[[], tzinfo | None] = lambda: UTC
        """Returns the zone in which lines and tables show times. JSON documents keep UTC."""
        self.out, self.err = _escape_on_error(out or sys.stdout), _escape_on_error(err or sys.stderr)

    def limit_width(self) -> None:
        """Wrap all later lines, tables and errors. With --json they go to a script's log, and stay whole."""
        self.max_width = None if self.as_json else MAX_WIDTH

    def say(self, text: Text | str) -> None:
        """Print one line of the result on stdout. Prints nothing with --json."""
        if not self.as_json:
            self._write(self.out, self._format(text) + "\n")

    def note(self, text: Text | str) -> None:
        """Print one line of progress or advice on stderr."""
        # If stderr is a log file on a full disk, the operation must still continue.
        with suppress(OSError):
            self._write(self.err, self._format(text) + "\n")

    def print_document(self, document: Any) -> None:
        """Print the command's JSON document. Prints nothing without --json."""
        if self.as_json:
            self.print_json_text(json.dumps(document, ensure_ascii=False, indent=2, default=str))

    def print_json_text(self, text: str) -> None:
        """Print JSON text with or without --json, such as a schema, a SARIF document or an exported state.

        If stdout is not UTF-8, the text is escaped to ASCII so that it remains valid JSON.
        """
        encodable = text if _is_utf8(self.out) else text.encode("ascii", ESCAPED).decode()
        self._write(self.out, encodable if encodable.endswith("\n") else encodable + "\n")

    def print_table(self, table: Table, stream: TextIO | None = None) -> None:
        """Print a table on the given stream, or on stdout unless --json is set."""
        if not table.rows or (self.as_json and stream is None):
            return
        target = stream or self.out
        if self._localize(table.title):
            self._write(target, self._format(table.title) + "\n")
        # Rich would exit the process if it wrote to a closed pipe itself.
        with (renderer := self.create_rich_console(target)).capture() as rendered:
            renderer.print(self.build_rich_table(table), width=table.max_width or self.max_width)
        self._write(target, rendered.get())

    def build_rich_table(self, table: Table) -> RichTable:
        """Convert a table to a Rich table in the selected language."""
        from rich.table import Table as RichTable  # noqa: PLC0415 - --help must not pay for Rich

        drawn = RichTable(box=None, pad_edge=False)
        headings, *rows = ([self._localize(cell) for cell in row] for row in (table.columns, *table.rows))
        widths: Sequence[int | None] = [None] * len(headings)
        if limit := table.max_width or self.max_width:
            columns = list(zip_longest(headings, *rows, fillvalue=""))
            widths = fit_columns(columns, limit - COLUMN_GAP * (len(columns) - 1))
        for heading, width in zip(headings, widths, strict=True):
            drawn.add_column(heading, overflow="fold", max_width=width)
        for row in rows:
            drawn.add_row(*row)
        return drawn

    def print_report(self, report: CommandReport, tables: Callable[[Any], Iterable[Table]]) -> int:
        """Print a report as JSON or as tables, and return its exit code."""
        self.print_document(report.document())
        if not self.as_json:
            for table in tables(report):
                self.print_table(table)
        for error in report.messages:
            self.note(error.say(self.lang))
        return report.exit_code

    def show_or_watch(self, show: Callable[[], int], *, watch: bool) -> int:
        """Call `show` to print a report, and return its exit code.

        With `watch`, repeat until Ctrl-C, clearing the terminal in between.
        """
        if watch and self.as_json:
            what = Text("--watch and --json cannot be used together", "--watch 与 --json 不能同时使用")
            raise WrongUsage(what, code="watch-with-json")
        code = show()
        while watch:
            time.sleep(WATCH_SECONDS)
            if self.out.isatty():
                self.create_rich_console(self.out).clear()
            code = show()
        return code

    def confirm(self, question: Text, *, expect: str = "yes") -> bool:
        """Prompt and return whether the user typed `expect`. The caller must check that stdin is a terminal."""
        self._write(self.err, f"{self._format(question)} ")
        return sys.stdin.readline().strip() == expect

    def print_error(self, error: GovcloudError) -> int:
        """Print an error and return its exit code."""
        if self.debug:
            traceback.print_exception(error, file=self.err)
        if isinstance(error, TopologyInvalid):
            for finding in error.findings:
                self.note(finding.say(self.lang))
        self.note(error.say(self.lang))
        self.print_document(build_error_document(error, self.lang))
        return error.exit_code

    def create_rich_console(self, stream: TextIO) -> RichConsole:
        """Return a Rich console: no markup from data, no colour when piped or with NO_COLOR, no wrapping when piped."""
        from rich.console import Console as RichConsole  # noqa: PLC0415 - --help must not pay for Rich

        tty = stream.isatty()
        return RichConsole(
            file=stream,
            force_terminal=tty,
            no_color=not tty or "NO_COLOR" in os.environ,
            width=None if tty else 400,
            markup=False,
            highlight=False,
            emoji=False,
        )

    def _format(self, text: Text | str) -> str:
        return wrap_text(self._localize(text), self.max_width) if self.max_width else self._localize(text)

    def _localize(self, text: Text | str) -> str:
        chosen = text if isinstance(text, str) else text.say(self.lang)
        return localize_times(strip_control_characters(chosen), self.find_time_zone)

    def _write(self, stream: TextIO, text: str) -> None:
        """Write text, and discard further output if the pipe or terminal is closed, so that the operation continues."""
        try:
            stream.write(text)
            stream.flush()
        except OSError as error:
            if error.errno not in {errno.EPIPE, errno.EIO}:
                raise
            nowhere = os.open(os.devnull, os.O_WRONLY)
            os.dup2(nowhere, stream.fileno())
            os.close(nowhere)


def build_error_document(error: GovcloudError, lang: str) -> dict[str, Any]:
    """Return the JSON document of a failed command: {ok: false, exit_code, error, findings?}."""
    document: dict[str, Any] = {
        "ok": False,
        "exit_code": error.exit_code,
        "error": error.document(lang),
    }
    if isinstance(error, TopologyInvalid):
        document["findings"] = [finding.document() for finding in error.findings]
    return document
