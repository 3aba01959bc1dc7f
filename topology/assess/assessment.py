"""The resilience assessment of a cloud: which failures it survives, which it does not, and why."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from topology.assess.capacity import Capacity, Room
from topology.assess.counts import Census, Counts
from topology.assess.judge import Grade, Judged
from topology.assess.parts import Effect, effects_of
from topology.assess.search import Findings, Key, Search
from topology.assess.subjects import Subject, subjects_of
from topology.assess.terms import Learned
from topology.model import Cloud, SiteRole

Outcome = tuple[Subject, Judged]


@dataclass(frozen=True)
class Assessment:
    """The graded outcome of every single and double failure for every service and application of a cloud.

    `effects` lists the site and link failures; `findings` also covers failures of single hosts.
    `inoperable` lists subjects that do not work even without a failure; they are excluded from the failure analysis.
    `rooms` gives the spare capacity after each site failure, by index into `effects`.
    `city_lost` gives the outcomes when all active sites are lost.
    """

    cloud: Cloud = field(repr=False)
    learned: Learned = field(repr=False)
    effects: tuple[Effect, ...]
    findings: tuple[Findings, ...]
    unwell: tuple[Outcome, ...]
    singles: Counts
    doubles: Counts
    rooms: Mapping[int, Room]
    city_lost: tuple[Outcome, ...]

    @property
    def broken(self) -> tuple[tuple[Key, Subject, Judged], ...]:
        """The single failures that violate a tier's objectives, each with the affected subject and its outcome."""
        return tuple(
            (key, found.subject, judged)
            for found in self.findings
            for key, judged in found.singles.items()
            if found.subject.judged and found.subject.tier and judged.grade >= Grade.BROKEN
        )

    def outcomes(self, key: Key) -> Iterator[Outcome]:
        """Yield the outcome of a single failure for each subject that is exposed to it."""
        return ((found.subject, found.singles[key]) for found in self.findings if key in found.singles)

    @property
    def shared(self) -> tuple[Key, ...]:
        """The single failures that can affect several subjects, which excludes those of an application's own hosts."""
        met = (key for found in self.findings for key in found.singles)
        return tuple(dict.fromkeys(key for key in met if isinstance(key, int) or key.service))

    @property
    def site_lost(self) -> dict[str, tuple[Outcome, ...]]:
        """The outcomes for all graded subjects when one active site is lost, by site."""
        active = [name for name, site in self.cloud.sites.items() if site.role is SiteRole.ACTIVE]
        alone = {effect.sites: number for number, effect in enumerate(self.effects) if not effect.lines}
        return {site: tuple(one for one in self.outcomes(alone[frozenset({site})]) if one[0].judged) for site in active}


def assess(cloud: Cloud, learned: Learned | None = None) -> Assessment:
    """Grade every single and double failure. `learned` holds step durations measured in this cloud's drills."""
    effects, known = effects_of(cloud), learned or {}
    search = Search(cloud, effects, known)
    placed = subjects_of(cloud)
    now = [(subject, search.now(subject)) for subject in placed]
    subjects = tuple(subject for subject, judged in now if judged.grade < Grade.UNKNOWN)
    findings = tuple(search.findings(subject) for subject in subjects)
    census, capacity = Census(effects, placed, findings), Capacity(cloud)
    return Assessment(
        cloud,
        known,
        effects,
        findings,
        tuple(one for one in now if one[1].grade >= Grade.UNKNOWN),
        census.singles(),
        census.doubles(),
        {number: capacity.without(effect.sites) for number, effect in enumerate(effects) if effect.sites},
        _city_lost(cloud, search, subjects),
    )


def _city_lost(cloud: Cloud, search: Search, subjects: tuple[Subject, ...]) -> tuple[Outcome, ...]:
    active = frozenset(name for name, site in cloud.sites.items() if site.role is SiteRole.ACTIVE)
    lost = Effect(active, frozenset())
    return tuple((subject, search.after(subject, lost)) for subject in subjects if subject.judged)
