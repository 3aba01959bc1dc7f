"""The source position of each key and value of a topology."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from topology.diagnostics.findings import Place
from topology.diagnostics.rules import Path


class Mark(NamedTuple):
    """The 1-based start positions of a key and its value. For a list item, both are the item's position."""

    file: str
    key_line: int
    key_column: int
    line: int
    column: int

    @property
    def key(self) -> Place:
        return Place(self.file, self.key_line, self.key_column)

    @property
    def value(self) -> Place:
        return Place(self.file, self.line, self.column)


Marks = dict[int, dict[str | int, Mark]]


@dataclass(frozen=True)
class Places:
    """Looks up source positions by topology path. `marks` is keyed by the id() of each mapping and list in `data`."""

    file: str
    data: Any = None
    marks: Mapping[int, Mapping[str | int, Mark]] = field(default_factory=dict)

    def key(self, path: Path) -> Place:
        """Return the position of the key at `path`, or else of its nearest existing parent."""
        found, _ = self._find(path)
        return found.key if found else Place(self.file, 1, 1)

    def value(self, path: Path) -> Place:
        """Return the position of the value at `path`, or of its key if the value is a mapping or list."""
        found, node = self._find(path)
        if found is None:
            return Place(self.file, 1, 1)
        return found.key if isinstance(node, (dict, list)) else found.value

    def _find(self, path: Path) -> tuple[Mark | None, Any]:
        node, found = self.data, None
        for part in path:
            mark = self.marks.get(id(node), {}).get(part)
            if mark is None:
                # A missing entry is reported at its parent's key.
                return found, {}
            node, found = node[part], mark
        return found, node
