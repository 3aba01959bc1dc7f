"""The impact matrix of the HTML assessment: one row per single failure, one column per service."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from commands.assess_tables import label_failures
from commands.durations import format_duration
from govcloud.text import Text
from topology.assess.labels import abbreviate_names

JSON = Mapping[str, Any]
IMPACT_LABELS = {
    "calm": Text("no impact", "无影响"),
    "kept": Text("recovers automatically in this time", "在所示时间内自动恢复"),
    "person": Text("needs a manual decision", "须人工决策"),
    "unknown": Text("unknown", "未知"),
    "broken": Text("recovers, but misses its objective", "可恢复，但未达目标"),
    "down": Text("down until repaired", "修复前无法服务"),
}
"""The legend of impact levels, from best to worst."""
IMPACT_SYMBOLS = {"calm": "·", "kept": "✓", "person": "!", "unknown": "?", "broken": "✗", "down": "✗"}
_OWN_ROW_KINDS = frozenset({"site", "city"})
"""The kinds of failure (loss of a site or of a whole city) that never share a matrix row with another failure."""
_LINK_KINDS = frozenset({"line", "duct", "carrier"})


class ImpactColumn(NamedTuple):
    """A column of the impact matrix: one service, or a group of applications that run at the same sites."""

    name: str
    tier: str
    members: tuple[str, ...]


class ImpactCell(NamedTuple):
    look: str
    said: str


class ImpactRow(NamedTuple):
    """A matrix row: failures with the same impact. `reasons` holds (affected services, explanation) pairs."""

    name: Text
    look: str
    cells: tuple[ImpactCell, ...]
    reasons: tuple[tuple[Text, Text], ...]


class ImpactMatrix(NamedTuple):
    """The impact matrix. `tiers` holds (tier, number of columns) pairs, strictest tier first."""

    tiers: tuple[tuple[str, int], ...]
    columns: tuple[ImpactColumn, ...]
    rows: tuple[ImpactRow, ...]


def build_matrix(document: JSON) -> ImpactMatrix:
    """Build the table of how each single failure affects each service, from an assessment's JSON document."""
    order = {tier: number for number, tier in enumerate(document["tiers"])}
    judged = [one for one in document["subjects"] if one["judged"]]
    judged.sort(key=lambda one: order.get(one["tier"], len(order)))
    columns = tuple(ImpactColumn(one["name"], one["tier"] or "–", tuple(one["members"])) for one in judged)
    tiers = [column.tier for column in columns]
    return ImpactMatrix(
        tuple((tier, tiers.count(tier)) for tier in dict.fromkeys(tiers)),
        columns,
        tuple(_build_rows(document["failures"], columns)),
    )


def _build_rows(failures: Sequence[JSON], columns: Sequence[ImpactColumn]) -> Iterator[ImpactRow]:
    """Yield the rows of the impact matrix. Failures that affect every service in the same way share a row."""
    alike: dict[tuple[Any, ...], list[JSON]] = {}
    for failure in failures:
        hit = {one["subject"]: one for one in failure["outcomes"]}
        cells = tuple(_build_cell(hit.get(column.name)) for column in columns)
        kind = failure["parts"][0]["kind"]
        apart = f"{kind} {len(alike)}" if kind in _OWN_ROW_KINDS else "line" if kind in _LINK_KINDS else kind
        alike.setdefault((apart, cells), []).append(failure)
    members = {column.name: column.members for column in columns}
    for (_, cells), some in alike.items():
        look = max((cell.look for cell in cells), key=list(IMPACT_LABELS).index, default="calm")
        yield ImpactRow(
            label_failures([failure["parts"] for failure in some]), look, cells, tuple(_list_reasons(some, members))
        )


def _build_cell(outcome: JSON | None) -> ImpactCell:
    if outcome is None or (outcome["grade"] == "kept" and not outcome["seconds"]):
        return ImpactCell("calm", IMPACT_SYMBOLS["calm"])
    look = outcome["grade"]
    return ImpactCell(look, format_duration(outcome["seconds"]) if look == "kept" else IMPACT_SYMBOLS[look])


def _list_reasons(failures: Sequence[JSON], members: Mapping[str, Sequence[str]]) -> Iterator[tuple[Text, Text]]:
    hit: dict[Text, dict[str, None]] = {}
    for failure in failures:
        for one in failure["outcomes"]:
            if one["subject"] in members and _build_cell(one).look != "calm":
                hit.setdefault(Text(**one["why"]), {}).update(dict.fromkeys(members[one["subject"]]))
    yield from ((abbreviate_names(list(names)), why) for why, names in hit.items())
