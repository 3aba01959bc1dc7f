"""What each single failure does to each service: rows of failures, columns of services."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from commands.assess import named
from commands.durations import span
from govcloud.text import Text
from topology.assess.labels import several

JSON = Mapping[str, Any]
LOOKS = {
    "calm": Text("nobody notices", "无感"),
    "kept": Text("back by itself after so long", "历时后自行恢复"),
    "person": Text("people have to decide", "须由人决定"),
    "unknown": Text("not known", "未知"),
    "broken": Text("back, but the promise is broken", "可恢复，但违背承诺"),
    "down": Text("not served until the repair", "修复前无法服务"),
}
"""What a cell may say, the best first."""
SIGNS = {"calm": "·", "kept": "✓", "person": "!", "unknown": "?", "broken": "✗", "down": "✗"}
_ALONE = frozenset({"site", "city"})
"""Failures that always have a row of their own."""
_LINES = frozenset({"line", "duct", "carrier"})


class Column(NamedTuple):
    """A service, or applications that are placed alike."""

    name: str
    tier: str
    members: tuple[str, ...]


class Cell(NamedTuple):
    look: str
    said: str


class Row(NamedTuple):
    """Failures that do the same; `reasons` tell what, each with whom it hits."""

    name: Text
    look: str
    cells: tuple[Cell, ...]
    reasons: tuple[tuple[Text, Text], ...]


class Matrix(NamedTuple):
    """`tiers` are those of the columns with how many they are, the strictest first."""

    tiers: tuple[tuple[str, int], ...]
    columns: tuple[Column, ...]
    rows: tuple[Row, ...]


def matrix(document: JSON) -> Matrix:
    """Return the matrix of an assessment's document."""
    order = {tier: number for number, tier in enumerate(document["tiers"])}
    judged = [one for one in document["subjects"] if one["judged"]]
    judged.sort(key=lambda one: order.get(one["tier"], len(order)))
    columns = tuple(Column(one["name"], one["tier"] or "–", tuple(one["members"])) for one in judged)
    tiers = [column.tier for column in columns]
    return Matrix(
        tuple((tier, tiers.count(tier)) for tier in dict.fromkeys(tiers)),
        columns,
        tuple(_rows(document["failures"], columns)),
    )


def _rows(failures: Sequence[JSON], columns: Sequence[Column]) -> Iterator[Row]:
    """Yield the failures in their order; those that look alike share a row."""
    alike: dict[tuple[Any, ...], list[JSON]] = {}
    for failure in failures:
        hit = {one["subject"]: one for one in failure["outcomes"]}
        cells = tuple(_cell(hit.get(column.name)) for column in columns)
        kind = failure["parts"][0]["kind"]
        apart = f"{kind} {len(alike)}" if kind in _ALONE else "line" if kind in _LINES else kind
        alike.setdefault((apart, cells), []).append(failure)
    members = {column.name: column.members for column in columns}
    for (_, cells), some in alike.items():
        look = max((cell.look for cell in cells), key=list(LOOKS).index, default="calm")
        yield Row(named([failure["parts"] for failure in some]), look, cells, tuple(_reasons(some, members)))


def _cell(outcome: JSON | None) -> Cell:
    if outcome is None or (outcome["grade"] == "kept" and not outcome["seconds"]):
        return Cell("calm", SIGNS["calm"])
    look = outcome["grade"]
    return Cell(look, span(outcome["seconds"]) if look == "kept" else SIGNS[look])


def _reasons(failures: Sequence[JSON], members: Mapping[str, Sequence[str]]) -> Iterator[tuple[Text, Text]]:
    hit: dict[Text, dict[str, None]] = {}
    for failure in failures:
        for one in failure["outcomes"]:
            if one["subject"] in members and _cell(one).look != "calm":
                hit.setdefault(Text(**one["why"]), {}).update(dict.fromkeys(members[one["subject"]]))
    yield from ((several(list(names)), why) for why, names in hit.items())
