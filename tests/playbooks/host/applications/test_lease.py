"""The lease policy, in a seeded simulation of three hosts and a database that fails over and loses writes."""

import heapq
import itertools
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace

import pytest

from playbooks.host.applications import lease
from playbooks.host.applications.lease import Candidacy, LeasePolicy, LeaseWrite
from playbooks.host.applications.records import Record, Snapshot

CITY, DR = "10.0.0.1", "10.0.9.1"
KILL_SECONDS = lease.KILL_GRACE_SECONDS + 3
"""The longest that a program outlives its lease: the kill timers' delays, and one second for the kill itself."""


@dataclass
class Database:
    history: list[dict[str, Record]] = field(default_factory=lambda: [{}])
    epoch: int = 0
    server: str = CITY
    down_until: float = 0.0
    tokens: Iterator[int] = field(default_factory=itertools.count)

    def read(self) -> Snapshot:
        return Snapshot(f"e{self.epoch}", self.history[-1], self.server)

    def swap(self, seen: Snapshot, write: LeaseWrite) -> bool:
        now = self.read()
        if (now.epoch, now.find(write.name).token) != (seen.epoch, seen.find(write.name).token):
            return False
        self.history.append({**now.records, write.name: Record(f"t{next(self.tokens)}", now.epoch, write.value)})
        return True

    def fail_over(self, until: float, lost_writes: int = 0, server: str = "") -> None:
        self.history = self.history[: max(1, len(self.history) - lost_writes)]
        self.epoch, self.down_until, self.server = self.epoch + 1, until, server or self.server


@dataclass
class Host:
    name: str
    offset: float
    rate: float
    policy: LeasePolicy
    candidacy: Candidacy = Candidacy.AVAILABLE
    cut_until: float = 0.0
    runs_until: float = 0.0
    starts: int = 0


class Simulation:
    """Hosts whose clocks have unrelated origins and speeds. A program runs for as long as its kill may be late."""

    def __init__(self, seed: int, *, delay: float = 0.0, policy: type[LeasePolicy] = LeasePolicy) -> None:
        self.random, self.now, self.database = random.Random(seed), 0.0, Database()
        self.delay, self.policy, self.overlaps = delay, policy, 0
        self._queue: list[tuple[float, int, Callable[[], object]]] = []
        self._order = itertools.count()
        self.hosts = {
            name: Host(name, self.random.uniform(0, 1e6), self.random.uniform(0.98, 1.02), self.create_policy(name))
            for name in ("east", "west", "far")
        }
        for host in self.hosts.values():
            self.schedule(self.random.random(), lambda host=host: self._read(host))

    def create_policy(self, name: str, boot_id: str = "first") -> LeasePolicy:
        return self.policy(name, boot_id, is_dr=name == "far", dr_databases=[DR])

    def schedule(self, seconds: float, action: Callable[[], object]) -> None:
        heapq.heappush(self._queue, (self.now + seconds, next(self._order), action))

    def run(self, seconds: float) -> list[str]:
        """Let time pass, and return the hosts on which the program then runs."""
        end = self.now + seconds
        while self._queue[0][0] <= end:
            self.now, _, action = heapq.heappop(self._queue)
            action()
        self.now = end
        return [name for name, host in self.hosts.items() if host.runs_until > self.now]

    def _draw_latency(self) -> float:
        return self.random.uniform(0, 25) if self.random.random() < self.delay else self.random.uniform(0, 0.02)

    def _read(self, host: Host) -> None:
        if self.now < max(host.cut_until, self.database.down_until):
            self.schedule(0.25, lambda: self._read(host))
            return
        snapshot, policy = self.database.read(), host.policy
        self.schedule(self._draw_latency(), lambda: self._decide(host, policy, snapshot))

    def _decide(self, host: Host, policy: LeasePolicy, snapshot: Snapshot) -> None:
        candidacy = Candidacy.UNAVAILABLE if policy.is_handover_due else host.candidacy
        if candidacy is Candidacy.UNAVAILABLE and policy is host.policy:
            host.runs_until = min(host.runs_until, self.now)
        write = policy.decide(snapshot, candidacy, host.offset + host.rate * self.now)
        arrival, answer = self._draw_latency(), self._draw_latency()
        if write and policy is host.policy:
            is_answered = self.random.random() >= self.delay
            self.schedule(arrival, lambda: self._apply(host, policy, snapshot, write, answer if is_answered else None))
            # A host that gets no answer moves on, and its statement may still arrive later.
            self.schedule(1 + (arrival + answer if is_answered else 0), lambda: self._read(host))
        else:
            self.schedule(1, lambda: self._read(host))

    def _apply(self, host: Host, policy: LeasePolicy, seen: Snapshot, write: LeaseWrite, answer: float | None) -> None:
        if self.now >= self.database.down_until and self.database.swap(seen, write) and answer is not None:
            self.schedule(answer, lambda: self._confirm(host, policy, write))

    def _confirm(self, host: Host, policy: LeasePolicy, write: LeaseWrite) -> None:
        policy.confirm(write)
        deadline = (policy.deadline - host.offset) / host.rate
        if policy is host.policy and deadline > self.now:
            self.overlaps += any(other.runs_until > self.now for other in self.hosts.values() if other is not host)
            host.starts += host.runs_until - KILL_SECONDS < self.now
            host.runs_until = deadline + KILL_SECONDS

    def inject_fault(self) -> None:
        draw, host = self.random, self.random.choice(list(self.hosts.values()))
        fault = draw.choice(["cut", "failover", "restart", "candidacy", "candidacy"])
        if fault == "cut":
            host.cut_until = self.now + draw.uniform(0, 40)
        elif fault == "failover":
            lost = draw.choice([0, 1, 3, 10, 50])
            self.database.fail_over(self.now + draw.uniform(0, 6), lost, draw.choice([CITY, CITY, DR]))
        elif fault == "restart":
            # With a new boot ID this may be a clone of a host that still runs the program.
            host.policy = self.create_policy(host.name, draw.choice(["first", "second"]))
        else:
            host.candidacy = draw.choice([Candidacy.AVAILABLE, *Candidacy])


def run_with_faults(seed: int, policy: type[LeasePolicy] = LeasePolicy) -> Simulation:
    simulation = Simulation(seed, delay=0.03, policy=policy)
    for _ in range(100):
        simulation.run(simulation.random.expovariate(1 / 5))
        simulation.inject_fault()
    return simulation


def start_calm_cloud(seed: int) -> tuple[Simulation, str]:
    simulation = Simulation(seed)
    [holder] = simulation.run(25)
    return simulation, holder


def test_program_never_runs_twice_and_runs_again_after_the_faults() -> None:
    """Cut hosts, restarts, lost answers, delayed statements, clock drift and lost writes never give two instances."""
    starts = 0
    for seed in range(150):
        simulation = run_with_faults(seed)
        simulation.delay = 0
        for host in simulation.hosts.values():
            host.candidacy = Candidacy.AVAILABLE

        assert len(simulation.run(120)) == 1, seed
        assert simulation.overlaps == 0, seed
        starts += sum(host.starts for host in simulation.hosts.values())
    assert starts > 1000


class EpochBlindPolicy(LeasePolicy):
    """Trusts a record that was written before a failover."""

    def decide(self, snapshot: Snapshot, candidacy: Candidacy, now: float) -> LeaseWrite | None:
        records = {name: replace(record, epoch="") for name, record in snapshot.records.items()}
        return super().decide(Snapshot("", records, snapshot.server), candidacy, now)


def test_simulation_finds_a_policy_that_ignores_failovers() -> None:
    """This is a negative control."""
    assert any(run_with_faults(seed, EpochBlindPolicy).overlaps for seed in range(150))


def test_simulation_finds_a_takeover_inside_the_kill_margin(monkeypatch: pytest.MonkeyPatch) -> None:
    """This is a negative control."""
    monkeypatch.setattr(lease, "TAKEOVER_SECONDS", lease.HOLD_SECONDS + 1)

    assert any(run_with_faults(seed).overlaps for seed in range(150))


@pytest.mark.parametrize(("outage", "starts"), [(3, 1), (5, 1), (8, 1), (12, 2)])
def test_short_database_failover_neither_moves_nor_restarts_the_instance(outage: float, starts: int) -> None:
    """Only an outage that outlasts the lease restarts it."""
    for seed in range(20):
        simulation, _ = start_calm_cloud(seed)
        simulation.database.fail_over(simulation.now + outage)

        assert len(simulation.run(60)) == 1
        assert sum(host.starts for host in simulation.hosts.values()) == starts


def test_lost_holder_is_replaced_at_the_other_active_site() -> None:
    """The DR host does not take the lease while the primary is in the city and a host there can."""
    for seed in range(20):
        simulation, holder = start_calm_cloud(seed)
        simulation.hosts[holder].cut_until = float("inf")

        assert simulation.run(18) == sorted({"east", "west"} - {holder})


def test_released_lease_is_taken_at_once() -> None:
    """A clean release needs no waiting time."""
    simulation, holder = start_calm_cloud(1)
    simulation.hosts[holder].candidacy = Candidacy.UNAVAILABLE

    assert simulation.run(2.5) == sorted({"east", "west"} - {holder})


@pytest.mark.parametrize(("candidacy", "expected"), [(Candidacy.AVAILABLE, "east"), (Candidacy.FAILED_BEFORE, "far")])
def test_instance_follows_the_primary_to_the_dr_site_and_back(candidacy: Candidacy, expected: str) -> None:
    """After a failback it returns, but not to a host on which the program has failed."""
    simulation, _ = start_calm_cloud(2)
    simulation.hosts["east"].cut_until, simulation.hosts["west"].cut_until = simulation.now + 100, float("inf")
    simulation.database.fail_over(simulation.now + 30, 5, DR)
    assert simulation.run(150) == ["far"]

    simulation.hosts["east"].candidacy = candidacy
    simulation.database.fail_over(simulation.now + 3, 0, CITY)

    assert simulation.run(20) == [expected]
    assert simulation.overlaps == 0
