"""The impact matrix of the HTML assessment: one row per single failure, one column per service."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from commands.assess.tables import Titles, label_failures
from govcloud.durations import format_duration
from govcloud.text import Text
from topology.assess.labels import abbreviate_titles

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
    title: Text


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
    titles = {one["name"]: Text(**one["label"]) for one in document["applications"]}
    columns = tuple(
        ImpactColumn(one["name"], one["tier"] or "–", tuple(one["members"]), abbreviate_titles([one["name"]], titles))
        for one in judged
    )
    tiers = [column.tier for column in columns]
    return ImpactMatrix(
        tuple((tier, tiers.count(tier)) for tier in dict.fromkeys(tiers)),
        columns,
        tuple(_build_rows(document["failures"], columns, titles)),
    )


def _build_rows(failures: Sequence[JSON], columns: Sequence[ImpactColumn], titles: Titles) -> Iterator[ImpactRow]:
    """Yield the rows of the impact matrix. Failures that affect every service in the same way share a row."""
    alike: dict[tuple[Any, ...], list[JSON]] = {}
    for failure in failures:
        part = failure["parts"][0]
        if part.get("service") == "":
            # An application's own server affects only its own column, so those with the same grade fit in one row.
            key: tuple[Any, ...] = ("own server", failure["grade"])
        else:
            kind = part["kind"]
            apart = f"{kind} {len(alike)}" if kind in _OWN_ROW_KINDS else "line" if kind in _LINK_KINDS else kind
            key = (apart, _build_cells([failure], columns))
        alike.setdefault(key, []).append(failure)
    members = {column.name: column.members for column in columns}
    for some in alike.values():
        cells = _build_cells(some, columns)
        look = max((cell.look for cell in cells), key=list(IMPACT_LABELS).index, default="calm")
        yield ImpactRow(
            label_failures([failure["parts"] for failure in some], titles),
            look,
            cells,
            tuple(_list_reasons(some, members, titles)),
        )


def _build_cells(failures: Sequence[JSON], columns: Sequence[ImpactColumn]) -> tuple[ImpactCell, ...]:
    """Return a row's cells, each with the longest outage that any of the failures causes."""
    outcomes = (one for failure in failures for one in failure["outcomes"])
    hit = {one["subject"]: one for one in sorted(outcomes, key=lambda one: one["seconds"] or 0)}
    return tuple(_build_cell(hit.get(column.name)) for column in columns)


def _build_cell(outcome: JSON | None) -> ImpactCell:
    if outcome is None or (outcome["grade"] == "kept" and not outcome["seconds"]):
        return ImpactCell("calm", IMPACT_SYMBOLS["calm"])
    look = outcome["grade"]
    return ImpactCell(look, format_duration(outcome["seconds"]) if look == "kept" else IMPACT_SYMBOLS[look])


def _list_reasons(
    failures: Sequence[JSON], members: Mapping[str, Sequence[str]], titles: Titles
) -> Iterator[tuple[Text, Text]]:
    hit: dict[Text, dict[str, None]] = {}
    for failure in failures:
        for one in failure["outcomes"]:
            if one["subject"] in members and _build_cell(one).look != "calm":
                hit.setdefault(Text(**one["why"]), {}).update(dict.fromkeys(members[one["subject"]]))
    yield from ((abbreviate_titles(list(names), titles), why) for why, names in hit.items())
