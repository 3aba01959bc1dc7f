"""Counts the single and double failures that a cloud survives, per host, without enumerating every pair."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence

from topology.assess.hosts import Hosts
from topology.assess.judge import Grade
from topology.assess.parts import Effect
from topology.assess.search import Findings, Key, Pair
from topology.assess.subjects import Subject

Counts = Counter[Grade]


class Census:
    """Counts a cloud's failures by the worst grade that each causes for any graded subject.

    A failed site, link or service host can affect several subjects; an application's host affects only its owner.
    """

    def __init__(self, effects: Sequence[Effect], placed: Collection[Subject], findings: Collection[Findings]) -> None:
        self._effects = effects
        self._judged = [found for found in findings if found.subject.judged]
        self._shared: dict[Key, Grade] = dict.fromkeys(range(len(effects)), Grade.KEPT)
        self._shared |= {hosts: Grade.KEPT for one in placed for hosts in one.rests_on.values() if hosts.service}
        for found in self._judged:
            for key, judged in found.singles.items():
                if not _is_own(key):
                    self._shared[key] = max(judged.grade, self._shared[key])

    def singles(self) -> Counts:
        """Return how many single failures there are of each grade."""
        counts: Counts = Counter()
        for key, grade in self._shared.items():
            counts[grade] += self._number(key)
        for found in self._judged:
            for key in filter(_is_own, found.singles):
                counts[found.singles[key].grade] += self._number(key) * len(found.subject.members)
        return counts

    def doubles(self) -> Counts:
        """Return how many pairs of failures there are of each grade.

        A pair of failures with no subject in common has the grade of the worse of the two.
        """
        singles, counts, below = self.singles(), Counter[Grade](), 0
        for grade in Grade:
            upto = below + singles[grade]
            counts[grade] = _pairs_of(upto) - _pairs_of(below)
            below = upto
        for alone, together, number in self._worse():
            counts[alone] -= number
            counts[together] += number
        return counts

    def _worse(self) -> Iterator[tuple[Grade, Grade, int]]:
        """Yield (grade alone, grade combined, number of pairs) for pairs that are worse than either failure alone."""
        shared: dict[Pair, Grade] = {}
        for found in self._judged:
            for pair, judged in found.doubles.items():
                if any(map(_is_own, pair)):
                    alone = max(found.singles[key].grade if _is_own(key) else self._shared[key] for key in pair)
                    yield alone, max(alone, judged.grade), self._number_of(pair) * len(found.subject.members)
                else:
                    shared[pair] = max(judged.grade, shared.get(pair, Grade.KEPT))
        for pair, grade in shared.items():
            alone = max(self._shared[key] for key in pair)
            yield alone, max(alone, grade), self._number_of(pair)

    def _number(self, key: Key) -> int:
        return key.size if isinstance(key, Hosts) else len(self._effects[key].parts)

    def _number_of(self, pair: Pair) -> int:
        one, other = pair
        return _pairs_of(self._number(one)) if one == other else self._number(one) * self._number(other)


def _is_own(key: Key) -> bool:
    return isinstance(key, Hosts) and not key.service


def _pairs_of(number: int) -> int:
    return number * (number - 1) // 2
