"""Tests that the assessment of applications with needs agrees with a server-by-server simulation."""

from collections.abc import Iterator
from random import Random
from typing import Any

import pytest

from tests.topology.assess.random_clouds import random_cloud
from tests.topology.assess.simulator import (
    AUTOMATIC,
    DOWN,
    MANUAL,
    Cluster,
    DatabaseEnd,
    FailureHistory,
    Server,
    Simulator,
    Survivors,
)
from tests.topology.assess.test_simulator import simulate_grades
from tests.topology.protection_town import TRANSACTION
from topology.assess.assessment import assess_cloud
from topology.derived.applications import list_applications
from topology.derived.protection import list_protection
from topology.model import Cloud

SEEDS = range(20)


def add_random_applications(cloud: Cloud, seed: int) -> Cloud:
    """Return the cloud with two routed applications, of which the second may need the first."""
    random = Random(f"applications {seed}")
    applications: dict[str, Any] = {}
    for name in ("login", "permits"):
        needs = {"db": {"database": "db"}} if random.random() < 0.7 else {}
        entry: dict[str, Any] = {"template": "small", "tier": "only", "port": 443, "probe": TRANSACTION}
        entry |= {
            "data": "needs" if needs else "none",
            "count": random.choice((1, 1, 2)),
            "dr_count": random.randrange(2),
        }
        if applications and random.random() < 0.7:
            needs["sso"] = {"application": "town-login"}
        if random.random() < 0.5:
            entry["program"] = {"units": ["a.service"]}
        applications[name] = entry | {"needs": needs}
    town = {"quota": cloud.departments["town"].quota, "applications": applications}
    return Cloud.model_validate({**dict(cloud), "departments": {"town": town}})


class ApplicationSimulator(Simulator):
    """Also simulates applications that need the database and each other."""

    def __init__(self, cloud: Cloud) -> None:
        super().__init__(cloud)
        self._by_name = {one.name: one for one in list_applications(cloud)}

    def _is_relevant(self, owner: str, number: int) -> bool:
        return owner.replace("/", "-") in self._by_name or super()._is_relevant(owner, number)

    def _compute_outcomes(self, owner: str, history: FailureHistory) -> frozenset[tuple[int, bool]]:
        name = owner.replace("/", "-")
        if name not in self._by_name:
            return super()._compute_outcomes(owner, history)
        return frozenset(self._list_outcomes(name, history)) or frozenset({(DOWN, False)})

    def _list_outcomes(self, name: str, history: FailureHistory) -> Iterator[tuple[int, bool]]:
        survivors = self.survivors(history[-1])
        chain = [name, *(["town-login"] if self._by_name[name].list_needs("application") else [])]
        if not any(self._by_name[one].list_needs("database") for one in chain):
            yield AUTOMATIC if self._list_working(name, survivors, []) else DOWN, False
            return
        for state, end in self.ends("db", self.filter_history("db", history)):
            if end.survival not in {AUTOMATIC, MANUAL}:
                yield end.survival, False
                continue
            working = self._list_working(name, survivors, self._list_proxies(state, end, survivors), end.shut)
            yield (end.survival, end.lossy) if working else (DOWN, False)

    def _list_proxies(self, state: Cluster, end: DatabaseEnd, survivors: Survivors) -> list[Server]:
        assert end.primary is not None
        proxies = [
            d for d in self.servers_of("entrance") if survivors.reaches(d, end.primary) and d.site not in end.shut
        ]
        if state.primary and state.moved:
            members = [
                m for m in self.servers_of("quorum") if state.etcd_leader and survivors.reaches(m, state.etcd_leader)
            ]
            return [d for d in proxies if any(survivors.reaches(d, m) for m in members)]
        return proxies

    def _list_working(
        self, name: str, survivors: Survivors, proxies: list[Server], fenced: frozenset[str] = frozenset()
    ) -> list[Server]:
        application, dns = self._by_name[name], self.servers_of("entrance")
        owner = name if application.is_managed else name.replace("-", "/")
        servers = [one for one in self.servers_of(owner) if one in survivors.alive and survivors.alive & {*dns}]
        servers = [s for s in servers if s.site not in fenced]
        if application.list_needs("database"):
            servers = [s for s in servers if any(survivors.reaches(s, d) for d in proxies)]
        if application.list_needs("application"):
            others = self._list_working("town-login", survivors, proxies, fenced)
            servers = [s for s in servers if any(survivors.reaches(s, other) for other in others)]
            servers = [s for s in servers if application.is_managed or any(survivors.reaches(s, d) for d in dns)]
        return servers


@pytest.mark.parametrize("seed", SEEDS)
def test_assessment_of_random_applications_matches_the_simulation(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """The numbers of single and double failures per grade are equal, for a cloud whose applications work."""
    # The random clouds have no backups, which the simulator does not model.
    monkeypatch.setattr("topology.derived.protection.list_needs_without_history", lambda *_: [])
    clouds = (add_random_applications(random_cloud(seed + offset), seed) for offset in range(0, 10_000, len(SEEDS)))
    assessments = (assess_cloud(one) for one in clouds if all(found.is_pass for found in list_protection(one)))
    assessment = next(one for one in assessments if all(subject.protection is None for subject, _ in one.inoperable))
    cloud = assessment.cloud

    assert (+assessment.singles, +assessment.doubles) == simulate_grades(cloud, ApplicationSimulator)
