"""The building blocks of a paper: a printable, bilingual drill document such as a plan, record or summary."""

from dataclasses import dataclass
from typing import Literal

from govcloud.text import Text

Tone = Literal["pass", "fail", "unknown", "note", "refused", "code", "plain"]


@dataclass(frozen=True)
class StyledText:
    """Text with a style, such as pass or fail. The text must be clear without it, as printing may be monochrome."""

    text: Text | str
    tone: Tone


@dataclass(frozen=True)
class BlankSpace:
    """An empty area in a printed document, `lines` high, to be filled in by hand."""

    lines: int = 1


@dataclass(frozen=True)
class TickBoxes:
    """A row of check boxes in a printed document. `ticked` is the preselected option; if None, people tick one."""

    options: tuple[Text, ...]
    ticked: Text | None = None


CellPart = Text | str | StyledText | BlankSpace | TickBoxes
PaperCell = CellPart | list[CellPart]
"""The content of a table cell. Each item of a list starts a new line."""


@dataclass(frozen=True)
class FieldTable:
    """A form-style table of (label, value) pairs in a printed document, with one or two pairs per row."""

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
    """The lines in a printed document on which each of `roles` signs and writes the date."""

    roles: tuple[Text, ...]


@dataclass(frozen=True)
class Subheading:
    """A heading inside a section of a printed document."""

    text: Text


PaperBlock = Text | StyledText | Subheading | FieldTable | GridTable | NumberedList | SignatureLines


@dataclass(frozen=True)
class PaperSection:
    """A numbered section of a printed document, or an attachment that starts on a new page."""

    title: Text
    blocks: list[PaperBlock]
    is_attachment: bool = False


@dataclass(frozen=True)
class Paper:
    """A printable drill document. `footer` appears on every page, and `notices` in boxes below the title."""

    issuer: Text
    title: Text
    footer: Text
    notices: list[StyledText]
    sections: list[PaperSection]
    is_landscape: bool = False
