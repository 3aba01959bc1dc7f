"""The impact matrix of the HTML assessment: one row per single failure, one column per service."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from commands.assess import named
from commands.durations import span
from govcloud.text import Text
from topology.assess.labels import several

JSON = Mapping[str, Any]
LOOKS = {
    "calm": Text("no impact", "无影响"),
    "kept": Text("recovers automatically in this time", "在所示时间内自动恢复"),
    "person": Text("needs a manual decision", "须人工决策"),
    "unknown": Text("unknown", "未知"),
    "broken": Text("recovers, but misses its objective", "可恢复，但未达目标"),
    "down": Text("down until repaired", "修复前无法服务"),
}
"""The legend of impact levels, from best to worst."""
SIGNS = {"calm": "·", "kept": "✓", "person": "!", "unknown": "?", "broken": "✗", "down": "✗"}
_ALONE = frozenset({"site", "city"})
"""Failures that always have a row of their own."""
_LINES = frozenset({"line", "duct", "carrier"})


class Column(NamedTuple):
    """A matrix column: one service, or a group of applications with the same placement."""

    name: str
    tier: str
    members: tuple[str, ...]


class Cell(NamedTuple):
    look: str
    said: str


class Row(NamedTuple):
    """A matrix row: failures with the same impact. `reasons` holds (affected services, explanation) pairs."""

    name: Text
    look: str
    cells: tuple[Cell, ...]
    reasons: tuple[tuple[Text, Text], ...]


class Matrix(NamedTuple):
    """The impact matrix. `tiers` holds (tier, number of columns) pairs, strictest tier first."""

    tiers: tuple[tuple[str, int], ...]
    columns: tuple[Column, ...]
    rows: tuple[Row, ...]


def matrix(document: JSON) -> Matrix:
    """Build the impact matrix from an assessment's JSON document."""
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
    """Yield the rows in the order of the failures, merging failures with the same impact."""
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
