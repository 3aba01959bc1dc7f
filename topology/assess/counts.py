"""Counts a cloud's single and double failures by grade, without enumerating every pair of hosts."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence

from topology.assess.components import FailureEffect
from topology.assess.grading import Grade
from topology.assess.search import FailureKey, FailurePair, SubjectResults
from topology.assess.subjects import AssessedSubject
from topology.failure_model.hosts import HostGroup

GradeCounts = Counter[Grade]


class FailureCounter:
    """Counts a cloud's failures by severity: the worst grade that each causes for any service or application.

    A failed site, link or service host can affect several workloads; an application's host affects only its owner.
    """

    def __init__(
        self,
        effects: Sequence[FailureEffect],
        placed: Collection[AssessedSubject],
        findings: Collection[SubjectResults],
    ) -> None:
        self._effects = effects
        self._judged = [found for found in findings if found.subject.is_graded]
        self._shared: dict[FailureKey, Grade] = dict.fromkeys(range(len(effects)), Grade.KEPT)
        self._shared |= {hosts: Grade.KEPT for one in placed for hosts in one.host_groups.values() if hosts.service}
        for found in self._judged:
            for key, graded in found.singles.items():
                if not _is_application_host(key):
                    self._shared[key] = max(graded.grade, self._shared[key])

    def count_singles(self) -> GradeCounts:
        """Return the number of single failures per grade, from "RTO and RPO met" to "service down"."""
        counts: GradeCounts = Counter()
        for key, grade in self._shared.items():
            counts[grade] += self._count_failures(key)
        for found in self._judged:
            for key in filter(_is_application_host, found.singles):
                counts[found.singles[key].grade] += self._count_failures(key) * len(found.subject.members)
        return counts

    def count_singles_if_verified(self) -> GradeCounts:
        """Return the number of single failures per grade, assuming that unverified applications recover as declared."""
        counts: GradeCounts = Counter()
        shared = dict.fromkeys(self._shared, Grade.KEPT)
        for found in self._judged:
            for key, graded in found.singles.items():
                if _is_application_host(key):
                    counts[graded.grade_if_verified] += self._count_failures(key) * len(found.subject.members)
                else:
                    shared[key] = max(graded.grade_if_verified, shared[key])
        for key, grade in shared.items():
            counts[grade] += self._count_failures(key)
        return counts

    def count_doubles(self) -> GradeCounts:
        """Return the number of double failures (pairs of failed components) per grade.

        If no service or application is exposed to both failures, the pair gets the grade of the worse failure.
        """
        singles, counts, below = self.count_singles(), Counter[Grade](), 0
        for grade in Grade:
            upto = below + singles[grade]
            counts[grade] = _count_pairs(upto) - _count_pairs(below)
            below = upto
        for alone, together, number in self._find_worse_pairs():
            counts[alone] -= number
            counts[together] += number
        return counts

    def _find_worse_pairs(self) -> Iterator[tuple[Grade, Grade, int]]:
        """Yield (grade alone, grade combined, number of pairs) for pairs that are worse than either failure alone."""
        shared: dict[FailurePair, Grade] = {}
        for found in self._judged:
            for pair, graded in found.doubles.items():
                if any(map(_is_application_host, pair)):
                    alone = max(
                        found.singles[key].grade if _is_application_host(key) else self._shared[key] for key in pair
                    )
                    yield alone, max(alone, graded.grade), self._count_pair_failures(pair) * len(found.subject.members)
                else:
                    shared[pair] = max(graded.grade, shared.get(pair, Grade.KEPT))
        for pair, grade in shared.items():
            alone = max(self._shared[key] for key in pair)
            yield alone, max(alone, grade), self._count_pair_failures(pair)

    def _count_failures(self, key: FailureKey) -> int:
        return key.size if isinstance(key, HostGroup) else len(self._effects[key].parts)

    def _count_pair_failures(self, pair: FailurePair) -> int:
        one, other = pair
        return (
            _count_pairs(self._count_failures(one))
            if one == other
            else self._count_failures(one) * self._count_failures(other)
        )


def _is_application_host(key: FailureKey) -> bool:
    return isinstance(key, HostGroup) and not key.service


def _count_pairs(number: int) -> int:
    return number * (number - 1) // 2
