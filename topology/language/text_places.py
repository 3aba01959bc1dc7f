"""Source positions in a topology together with the raw text of its files, including comments."""

from bisect import bisect
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from topology.diagnostics.findings import Place
from topology.diagnostics.rules import Path
from topology.language.positions import Places

_ENTRY_DEPTH = 2


@dataclass(frozen=True)
class TextPlaces(Places):
    """The source positions of a topology, and the text of each of its files by name."""

    texts: Mapping[str, str] = field(default_factory=dict)

    def find_entry_before(self, place: Place) -> Path:
        """Return the path of the last entry, such as `sites.east`, that starts before a position; else the first."""
        index = bisect(self._entries, place, key=lambda entry: entry[0])
        return self._entries[max(index - 1, 0)][1]

    @cached_property
    def _entries(self) -> list[tuple[Place, Path]]:
        return sorted(self._list_entries(self.data, ()), key=lambda entry: entry[0])

    def _list_entries(self, node: Any, path: Path) -> Iterator[tuple[Place, Path]]:
        for key, mark in self.marks.get(id(node), {}).items() if len(path) < _ENTRY_DEPTH else ():
            yield mark.key, (*path, key)
            yield from self._list_entries(node[key], (*path, key))
