"""Collects what the load of a dump converted or assumed, and what prevents it."""

from __future__ import annotations

import json
from typing import NamedTuple, NoReturn

from playbooks.host.mysql.settings import ToolFailed

Findings = dict[str, list[str]]
"""The names of the objects that need attention, by the kind of finding."""
MAX_OBSTACLES, MAX_NAMES = 20, 2000


class Obstacle(NamedTuple):
    """A reason to refuse a dump. The controller has a remedy for each kind. `line` is 0 for the whole file."""

    kind: str
    line: int = 0
    name: str = ""
    detail: str = ""


class DumpReport:
    """The findings and obstacles so far. `lines` has the line that creates each table, view, routine and trigger."""

    def __init__(self) -> None:
        self.findings: Findings = {}
        self.obstacles: list[Obstacle] = []
        self.lines: dict[str, int] = {}

    def add_finding(self, kind: str, name: str) -> None:
        if name not in (names := self.findings.setdefault(kind, [])) and len(names) < MAX_NAMES:
            names.append(name[:200])

    def add_obstacle(self, kind: str, line: int = 0, name: str = "", detail: str = "") -> None:
        """Record the first obstacle of each kind for each object. Raises ToolFailed once there are enough."""
        if not (name and any((one.kind, one.name) == (kind, name) for one in self.obstacles)):
            self.obstacles.append(Obstacle(kind, line or self.lines.get(name.lower(), 0), name[:64], detail[:250]))
        if len(self.obstacles) >= MAX_OBSTACLES:
            self.refuse(Obstacle("more"))

    def refuse(self, *last: Obstacle) -> NoReturn:
        """Raise ToolFailed, whose detail is the JSON list of all obstacles."""
        raise ToolFailed("dump", json.dumps([*self.obstacles, *last]))
