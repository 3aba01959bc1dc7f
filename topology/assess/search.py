"""Enumerates the single and double failures of a subject's dependencies and grades each in its worst order."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import NamedTuple

from topology.assess.damage import Damage, Post, Store
from topology.assess.fates import Fates, Path
from topology.assess.ground import Grounds
from topology.assess.hosts import Hosts
from topology.assess.judge import Judged, worst
from topology.assess.parts import Effect
from topology.assess.shapes import Replicas, Servers, Shape
from topology.assess.subjects import Subject
from topology.assess.terms import Learned
from topology.model import Cloud

Key = int | Hosts
"""Identifies a failure: the index of a site or link effect, or a host group of which one host fails."""
Pair = tuple[Key, Key]


class _Unit(NamedTuple):
    key: Key
    effect: Effect | None = None
    post: Post | None = None


@dataclass(frozen=True)
class Findings:
    """The graded failures of one subject. `doubles` holds only the pairs that are worse than either failure alone."""

    subject: Subject
    singles: dict[Key, Judged]
    doubles: dict[Pair, Judged]


class Search:
    """Enumerates and grades the failures of one cloud's subjects."""

    def __init__(self, cloud: Cloud, effects: Sequence[Effect], learned: Learned) -> None:
        self._cloud, self._effects, self._learned = cloud, effects, learned
        self._grounds = Grounds(cloud)
        self._whole = Damage(self._grounds.after())
        self._fates = Fates(self._whole.ground)

    def now(self, subject: Subject) -> Judged:
        """Grade a subject with no failure."""
        return self._judged(subject, ())

    def findings(self, subject: Subject) -> Findings:
        """Grade every single and double failure for a subject."""
        units = [_Unit(number, effect=effect) for number, effect in enumerate(self._effects)]
        # Use the same order for every subject, so that each pair has a single key.
        units += [_Unit(hosts, post=post) for hosts, post in sorted((h, p) for p, h in subject.rests_on.items())]
        singles = {unit.key: self._judged(subject, (unit,)) for unit in units}
        doubles: dict[Pair, Judged] = {}
        twice = [(unit, unit) for unit in units if isinstance(unit.key, Hosts) and unit.key.size > 1]
        for one, other in (*combinations(units, 2), *twice):
            judged = self._judged(subject, (one, other))
            if judged.grade > max(singles[one.key].grade, singles[other.key].grade):
                doubles[one.key, other.key] = judged
        return Findings(subject, singles, doubles)

    def after(self, subject: Subject, effect: Effect, hits: Iterable[Post] = ()) -> Judged:
        """Grade an arbitrary failure, which need not be a single one. `hits` are additional failed hosts."""
        return self._judged(subject, (_Unit(0, effect=effect), *(_Unit(0, post=post) for post in hits)))

    def _judged(self, subject: Subject, units: Sequence[_Unit]) -> Judged:
        """Grade the worst outcome of the failures, over every order and every location of the primary."""
        tier = self._cloud.tiers[subject.tier] if subject.tier else None
        fates = {fate for path in self._paths(subject.shape, units) for fate in self._fates.of(subject.shape, path)}
        return worst(fates, tier, self._learned)

    def _paths(self, shape: Shape, units: Sequence[_Unit]) -> Iterator[Path]:
        end = self._damage(units)
        yield (end,)
        if len(units) > 1 and not isinstance(shape, Servers | Store | Replicas):
            # Also try the failures in sequence: a synchronous standby that was dropped in between cannot be promoted.
            yield from ((first, end) for unit in units if (first := self._damage((unit,))) not in {self._whole, end})

    def _damage(self, units: Sequence[_Unit]) -> Damage:
        ground = self._grounds.after(*(unit.effect for unit in units if unit.effect))
        return Damage(ground, tuple(sorted(unit.post for unit in units if unit.post)))
