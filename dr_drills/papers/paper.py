"""The content of a printable paper, in both languages and independent of its layout."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from govcloud.text import Text

Tone = Literal["pass", "fail", "unknown", "note", "refused", "code", "plain"]


@dataclass(frozen=True)
class StyledText:
    """Text with an emphasis. The emphasis never carries meaning alone, because papers are printed in black."""

    text: Text | str
    tone: Tone


@dataclass(frozen=True)
class BlankSpace:
    """Space for people to write in, `lines` high."""

    lines: int = 1


@dataclass(frozen=True)
class TickBoxes:
    """Options with a box each. People tick them, unless the topology or the evidence decides: see `ticked`."""

    options: tuple[Text, ...]
    ticked: Text | None = None


CellPart = Text | str | StyledText | BlankSpace | TickBoxes
PaperCell = CellPart | list[CellPart]
"""The content of a table cell. Each item of a list starts a new line."""


@dataclass(frozen=True)
class FieldTable:
    """Labelled fields. A row has one or two of them."""

    rows: list[list[tuple[Text, PaperCell]]]


@dataclass(frozen=True)
class GridTable:
    """A table whose heading is repeated on every page. `columns` are titles with their width in per cent.

    A row with a single cell spans all columns, as a subheading.
    """

    columns: list[tuple[Text, int]]
    rows: list[list[PaperCell]]
    centered: frozenset[int] = frozenset()


@dataclass(frozen=True)
class NumberedList:
    items: list[Text]


@dataclass(frozen=True)
class SignatureLines:
    """A line for a signature and a date for each role."""

    roles: tuple[Text, ...]


PaperBlock = Text | StyledText | FieldTable | GridTable | NumberedList | SignatureLines


@dataclass(frozen=True)
class PaperSection:
    """A numbered section, or an attachment that starts on a new page."""

    title: Text
    blocks: list[PaperBlock]
    is_attachment: bool = False


@dataclass(frozen=True)
class Paper:
    """One document. `footer` identifies it on every page, and `notices` are shown in boxes below the title."""

    issuer: Text
    title: Text
    footer: Text
    notices: list[StyledText]
    sections: list[PaperSection]
    is_landscape: bool = False
