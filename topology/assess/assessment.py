"""The resilience assessment of a cloud: which failures it survives, which it does not, and why."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from govcloud.text import Text
from topology.assess.capacity import CloudCapacity, SpareCapacity
from topology.assess.components import FailureEffect, list_failure_effects
from topology.assess.counts import FailureCounter, GradeCounts
from topology.assess.grading import Grade, GradedOutcome
from topology.assess.outage_phases import MeasuredDurations
from topology.assess.search import FailureKey, FailureSearch, SubjectResults
from topology.assess.stalls import assess_stalled_primaries
from topology.assess.subjects import AssessedSubject, list_subjects
from topology.derived.protection import Protection, label_applications, list_protection
from topology.model import Cloud, SiteRole

SubjectOutcome = tuple[AssessedSubject, GradedOutcome]


@dataclass(frozen=True)
class Assessment:
    """The result of `govcloud assess`: how well each service and application is predicted to survive failures.

    It covers every failure of one component ("single") and of two at once ("double"). Results are per subject, which is
    a service or a group of identically placed applications. A grade rates an outcome against the RTO and RPO.

    - `effects` lists the possible site and link failures.
    - `findings` holds each subject's outcomes for those failures, and for failures of single hosts.
    - `inoperable` lists the subjects that do not work even without a failure. They are not analysed further.
    - `singles` and `doubles` count the failures by grade.
    - `spare_capacity` gives the capacity that is left after each site failure, by index into `effects`.
    - `city_lost` gives the outcomes when all active sites are lost.
    - `singles_if_verified` is what `singles` would be if every application were known to work as declared.
    """

    cloud: Cloud = field(repr=False)
    measured: MeasuredDurations = field(repr=False)
    effects: tuple[FailureEffect, ...]
    findings: tuple[SubjectResults, ...]
    inoperable: tuple[SubjectOutcome, ...]
    singles: GradeCounts
    doubles: GradeCounts
    spare_capacity: Mapping[int, SpareCapacity]
    city_lost: tuple[SubjectOutcome, ...]
    protection: tuple[Protection, ...] = field(repr=False)
    singles_if_verified: GradeCounts

    @cached_property
    def titles(self) -> Mapping[str, Text]:
        """The display name of each application: its title, followed by its name if the title is not unique."""
        return label_applications([one.application for one in self.protection])

    @cached_property
    def stalled_primaries(self) -> tuple[SubjectOutcome, ...]:
        """For each database, the outcome of a stalled data volume on its primary. `singles` does not count these."""
        return tuple(assess_stalled_primaries(self.cloud, (found.subject for found in self.findings)))

    @property
    def violations(self) -> tuple[tuple[FailureKey, AssessedSubject, GradedOutcome], ...]:
        """The single failures that violate a tier's RTO or RPO, each with the affected workload and its outcome."""
        return tuple(
            (key, found.subject, graded)
            for found in self.findings
            for key, graded in found.singles.items()
            if found.subject.is_graded and found.subject.tier and graded.grade >= Grade.BROKEN
        )

    def outcomes(self, key: FailureKey) -> Iterator[SubjectOutcome]:
        """Yield each service or application group that the failure `key` can affect, with its graded outcome."""
        return iter(self._outcomes_by_failure.get(key, ()))

    @cached_property
    def _outcomes_by_failure(self) -> dict[FailureKey, list[SubjectOutcome]]:
        outcomes: dict[FailureKey, list[SubjectOutcome]] = {}
        for found in self.findings:
            for key, graded in found.singles.items():
                outcomes.setdefault(key, []).append((found.subject, graded))
        return outcomes

    @property
    def shared_failures(self) -> tuple[FailureKey, ...]:
        """The site, link and service host failures: those that can affect several services or applications at once."""
        met = (key for found in self.findings for key in found.singles)
        return tuple(dict.fromkeys(key for key in met if isinstance(key, int) or key.service))

    @property
    def site_lost(self) -> dict[str, tuple[SubjectOutcome, ...]]:
        """For each active site, the outcome of losing that site for every graded service and application."""
        active = [name for name, site in self.cloud.sites.items() if site.role is SiteRole.ACTIVE]
        alone = {effect.sites: number for number, effect in enumerate(self.effects) if not effect.lines}
        return {
            site: tuple(one for one in self.outcomes(alone[frozenset({site})]) if one[0].is_graded) for site in active
        }


def assess_cloud(cloud: Cloud, measured: MeasuredDurations | None = None) -> Assessment:
    """Predict and grade the effect of every single and double failure on each service and application.

    `measured` holds the durations of recovery steps that were measured in this cloud's drills.
    """
    effects, known = list_failure_effects(cloud), measured or {}
    search = FailureSearch(cloud, effects, known)
    protection = list_protection(cloud)
    placed = list_subjects(cloud, protection)
    now = [(subject, search.grade_baseline(subject)) for subject in placed]
    subjects = tuple(subject for subject, graded in now if graded.grade < Grade.UNKNOWN)
    findings = tuple(search.grade_all_failures(subject) for subject in subjects)
    counter, capacity = FailureCounter(effects, placed, findings), CloudCapacity(cloud)
    return Assessment(
        cloud,
        known,
        effects,
        findings,
        tuple(one for one in now if one[1].grade >= Grade.UNKNOWN),
        counter.count_singles(),
        counter.count_doubles(),
        {number: capacity.compute_spare_without(effect.sites) for number, effect in enumerate(effects) if effect.sites},
        _assess_city_loss(cloud, search, subjects),
        protection,
        counter.count_singles_if_verified(),
    )


def _assess_city_loss(
    cloud: Cloud, search: FailureSearch, subjects: tuple[AssessedSubject, ...]
) -> tuple[SubjectOutcome, ...]:
    active = frozenset(name for name, site in cloud.sites.items() if site.role is SiteRole.ACTIVE)
    lost = FailureEffect(active, frozenset())
    return tuple((subject, search.grade_failure(subject, lost)) for subject in subjects if subject.is_graded)
