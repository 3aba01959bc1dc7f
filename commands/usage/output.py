"""Writes the result of a `govcloud usage` command as tables, JSON, CSV and a bilingual page with bar charts."""

import csv
import io
import unicodedata
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from typing import Any, Literal, NamedTuple

from commands.pages import load_page_templates
from govcloud.console import Console, Table, strip_control_characters
from govcloud.text import Text
from topology.model import Cloud

UsageCell = Text | str | Decimal | int | None
_FORMULA_STARTS = ("=", "+", "-", "@")


class UsageTable(NamedTuple):
    """A table whose numbers are not formatted yet. None is a value that is unknown or does not apply."""

    title: Text
    columns: Sequence[Text]
    rows: Sequence[Sequence[UsageCell]]


@dataclass(frozen=True)
class UsageView:
    """The result of a `govcloud usage` command, with the content for its terminal, JSON, CSV and HTML output.

    A chart is a table with a label and up to three numbers in each row. `details` is the table of the CSV file.
    """

    title: Text
    verdict: Text
    tone: Literal["pass", "fail", "unknown"]
    exit_code: int
    summary: Sequence[Text]
    tables: Sequence[UsageTable]
    charts: Sequence[UsageTable]
    details: UsageTable
    document: Mapping[str, Any]


def format_cell(cell: UsageCell) -> Text | str:
    if isinstance(cell, Decimal | int):
        return f"{Decimal(cell):,f}"
    return cell or "-"


def publish_view(console: Console, cloud: Cloud, view: UsageView, csv_file: Path | None, page: Path | None) -> int:
    """Print a usage report, write it to the CSV file and the HTML page if they are given, and return its exit code."""
    if csv_file:
        csv_file.write_bytes(render_csv(view.details, console.lang))
    if page:
        page.write_text(render_usage_page(cloud, view, console.lang), encoding="utf-8")
    for table in (table for table in view.tables if table.rows):
        rows = tuple(tuple(map(format_cell, row)) for row in table.rows)
        console.print_table(Table(tuple(table.columns), rows, table.title))
        console.say("")
    console.say(Text(f"{view.title.en}: {view.verdict.en}", f"{view.title.zh}：{view.verdict.zh}"))
    for line in view.summary:
        console.say(line)
    for file in filter(None, (csv_file, page)):
        console.note(Text(f"created {file}", f"已生成：{file}"))
    console.print_document(
        {"ok": not view.exit_code, "exit_code": view.exit_code, "cloud": cloud.name, **view.document}
    )
    return view.exit_code


def render_csv(table: UsageTable, lang: str) -> bytes:
    """Return a table as CSV with a byte order mark, without which Excel does not read it as UTF-8."""
    output = io.StringIO()
    rows = ([_format_csv_cell(cell, lang) for cell in row] for row in (table.columns, *table.rows))
    csv.writer(output, quoting=csv.QUOTE_NONNUMERIC).writerows(rows)
    return output.getvalue().encode("utf-8-sig")


def _format_csv_cell(cell: UsageCell, lang: str) -> UsageCell:
    """Put an apostrophe before text that Excel would run as a formula.

    That includes full-width signs, and text after a semicolon, at which Excel starts a new cell in some regions.
    """
    if not isinstance(cell, Text | str):
        return cell
    parts = strip_control_characters(cell.say(lang) if isinstance(cell, Text) else cell).split(";")
    return ";".join(
        f"'{part}" if unicodedata.normalize("NFKC", part).lstrip(' \t\n"').startswith(_FORMULA_STARTS) else part
        for part in parts
    )


def render_usage_page(cloud: Cloud, view: UsageView, lang: str) -> str:
    """Return a self-contained HTML page without scripts. `lang` is the language that it opens in."""
    from dr_drills.evidence.report.page import compute_style_hash

    pages = load_page_templates()
    css = "".join(pages.get_template(name).render() for name in ("style.css", "assessment.css", "usage.css"))
    return pages.get_template("usage.html").render(
        css=css,
        style_hash=compute_style_hash(css),
        lang=lang,
        name=cloud.title.to_text(cloud.name),
        view=view,
        charts=[(chart, top) for chart in view.charts if (top := _find_largest_number(chart))],
        format_cell=format_cell,
    )


def _find_largest_number(chart: UsageTable) -> Decimal | int:
    return max((cell for row in chart.rows for cell in row if isinstance(cell, Decimal | int)), default=0)
