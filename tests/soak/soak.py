"""The soak test: rounds of random faults under load, each followed by recovery and by the checker.

schedule.py defines the kinds of fault and their durations. A `second-failure` counts as two faults. The failover
agents' rate limit is reset before each round.

The test undoes its faults, but does not restart killed or stopped processes or powered-off hosts. A round passes if
those run again, `status` passes, and the checker passes on every database server. The test may start `recover --yes`
until the recovery timeout. An acknowledged write that survives only among saved diverged commits counts as lost. A
failed round leaves a lab that `--topology` names as it is; a replay needs the same cloud, seed and `--kind`.

Round 1 is always the worst `second-failure`: Patroni resumes in mid-cycle after the new primary has lost power. As a
negative control, it must fail without the leader guard. This loses writes, so remove the lab afterwards:

    guard=/usr/local/lib/govcloud/playbooks/host/database/patroni_guard.py
    edit="sed -i 's/LeaderGuard(daemon.ha)/pass/' $guard"
    restart="systemctl kill --kill-who=main -s KILL patroni"
    govcloud lab shell topology/quanzhou.yaml citizen-db-donghai-1 -- sh -c "$edit && $restart"
    govcloud lab shell topology/quanzhou.yaml citizen-db-anxi-1 -- sh -c "$edit && $restart"
    make soak ON=topology/quanzhou.yaml SEED=1 FAULTS=2 ARGS="--kind second-failure"
"""

import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Any

import psycopg

from govcloud.errors import OutsideFailed
from tests.soak import cluster
from tests.soak.both_sites import play_both_sites
from tests.soak.checker import find_split_brain
from tests.soak.city import LabCity
from tests.soak.cluster import NotReady, Roles, wait_for, wait_for_roles
from tests.soak.endpoints import NotAcknowledged
from tests.soak.evidence import save_evidence
from tests.soak.faults import FaultRound, survey_targets
from tests.soak.jobs import HeavyJobs
from tests.soak.load import READY_TIMEOUT_S, Load
from tests.soak.reverted_volume import play_reverted_volume
from tests.soak.schedule import (
    BOTH_SITES,
    NEW_PRIMARY,
    TENANT_ACCIDENT,
    VOLUME_REVERT,
    FaultTargets,
    PlannedFault,
    draw_round,
)
from tests.soak.second_failure import play_second_failure

LEAD_IN_S = 2.0
"""The heavy jobs run for this long before the first fault of a round."""
SELF_HEAL_S = 30.0
"""How long the cloud may take to become healthy before `recover` is run, and again after each run."""
NEEDS_OPERATOR = frozenset({"process-stop", "host-power", "site-power"})
"""Nothing repairs these by itself, so there is no point in waiting before `recover`."""
TENANT_PAUSE_LIMIT_S = 10.0


@dataclass(frozen=True)
class SoakOptions:
    """Each seed runs rounds from `first_round` on until it has injected at least `faults` faults of `kinds`."""

    seeds: Sequence[int]
    faults: int
    scale: int
    first_round: int
    kinds: Sequence[str]
    recovery_timeout_s: float
    logs: Path


@dataclass
class RoundResult:
    """What one round did and found. `transcript` has the faults with their times and the output of commands."""

    seed: int
    number: int
    kinds: list[str] = field(default_factory=list)
    is_second_failure: bool = False
    longest_gap_s: float = 0.0
    recover_runs: int = 0
    recovery_s: float = 0.0
    failovers: int = 0
    diverged_copies: list[str] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)
    transcript: list[str] = field(default_factory=list)


def wait_for_status(
    city: LabCity, timeout_s: float, transcript: list[str], after_failure: Callable[[], object] = lambda: None
) -> list[str]:
    """Poll `govcloud status` until it passes. Return what it last complained of, or nothing once it has passed."""
    deadline = time.monotonic() + timeout_s
    while (ended := city.run_govcloud("status", "--json")).code:
        after_failure()
        if time.monotonic() > deadline:
            transcript.append(ended.text)
            remarks = ended.document.get("remarks", []) if ended.out else []
            complaints = [f"{one['rule']} {one['where']}: {one['message']['en']}" for one in remarks]
            return complaints or [f"exit code {ended.code}"]
        time.sleep(2.0)
    return []


def restore_health(city: LabCity, played: FaultRound, result: RoundResult, timeout_s: float) -> None:
    """Wait for a healthy `status`, with no help but `govcloud recover --yes`. Raises NotReady."""
    deadline = time.monotonic() + timeout_s
    patience_s = 0.0 if NEEDS_OPERATOR.intersection(result.kinds) else SELF_HEAL_S

    def review() -> None:
        result.diverged_copies += cluster.review_diverged_copies(city)

    while complaints := wait_for_status(city, patience_s, result.transcript, review):
        if time.monotonic() > deadline:
            raise NotReady(f"unhealthy after {result.recover_runs} runs of recover: {'; '.join(complaints)}")
        result.transcript.append(city.run_govcloud("recover", "--yes", timeout_s=timeout_s + 600).text)
        result.recover_runs += 1
        patience_s = SELF_HEAL_S
    review()
    wait_for(lambda: require_repaired(city, played), SELF_HEAL_S)


def require_repaired(city: LabCity, played: FaultRound) -> None:
    """Do not take `status` at its word: what the round has stopped must run again."""
    for host in played.stopped_hosts:
        cluster.require(not city.injector.is_off(host), f"status is healthy although {host} is off")
    for host, unit in played.broken_units:
        state = city.run_on(host, "systemctl", "show", "--property=ActiveState", "--value", unit).strip()
        cluster.require(state == "active", f"status is healthy although {unit} on {host} is {state}")


def verify_all_servers(load: Load) -> list[str]:
    """Check every server, because a replica that was rewound or re-created may be the next primary."""
    load.wait_until_flowing()
    expected = load.checker.list_acknowledgements()
    cluster.wait_for_replay(load.city, READY_TIMEOUT_S)
    results = [
        wait_for(lambda one=server: load.checker.verify(one, expected), READY_TIMEOUT_S) for server in load.city.servers
    ]
    return list(dict.fromkeys(violation for result in results for violation in result.violations))


def verify_acknowledging_server(load: Load) -> list[str]:
    """Check what can be checked in a cloud that stays unhealthy, because a lost write is the graver finding."""
    try:
        return list(load.checker.verify(load.city.proxies[0]).violations)
    except (psycopg.Error, NotAcknowledged) as error:
        return [f"lost writes could not be counted: {error}", *find_split_brain(load.checker.list_acknowledgements())]


def run_round(
    load: Load, jobs: HeavyJobs, faults: Sequence[PlannedFault], result: RoundResult, timeout_s: float
) -> None:
    city = load.city
    try:
        before: Roles = wait_for_roles(city, READY_TIMEOUT_S)
        # Rounds follow each other faster than real failures, and a blocked agent would go untested.
        cluster.reset_handover_limit(city)
        played = FaultRound(city, before)
        result.transcript = played.log
        result.is_second_failure = faults[-1].targets == (NEW_PRIMARY,)
        with jobs.running():
            time.sleep(LEAD_IN_S)
            started_at = time.monotonic()
            if result.is_second_failure:
                play_second_failure(load, played, before, faults)
            elif faults[0].kind == VOLUME_REVERT:
                play_reverted_volume(load, played, before, faults[0])
            elif faults[0].kind == BOTH_SITES:
                result.failures += play_both_sites(load, played, before, faults[0])
            else:
                played.play(faults)
        result.kinds, healed_at = [fault.kind for fault in played.injected], time.monotonic()
        has_split_brain = bool(find_split_brain(load.checker.list_acknowledgements()))
        cluster.require(not has_split_brain, "recovery was not tried, because it would overwrite one of the histories")
        restore_health(city, played, result, timeout_s)
        result.recovery_s = round(time.monotonic() - healed_at, 1)
        result.failovers = wait_for_roles(city, READY_TIMEOUT_S).timeline - before.timeline
        result.failures += verify_all_servers(load)
        result.longest_gap_s = round(load.checker.measure_longest_gap(started_at, time.monotonic()), 1)
        if TENANT_ACCIDENT in result.kinds and result.longest_gap_s > TENANT_PAUSE_LIMIT_S:
            result.failures.append(f"another tenant's accident paused writes for {result.longest_gap_s} s")
    except (NotReady, OutsideFailed) as error:
        result.failures += [*verify_acknowledging_server(load), str(error)]


def run_seed(load: Load, jobs: HeavyJobs, targets: FaultTargets, seed: int, options: SoakOptions) -> list[RoundResult]:
    """Run the rounds of one seed. The first failure ends them and leaves the city as it is."""
    results: list[RoundResult] = []
    numbers = count(options.first_round)
    while sum(len(one.kinds) for one in results) < options.faults:
        result, started_epoch = RoundResult(seed, next(numbers)), time.time()
        results.append(result)
        faults = draw_round(seed, result.number, targets, options.kinds)
        print(f"seed {seed} round {result.number}: {'; '.join(fault.describe() for fault in faults)}")
        run_round(load, jobs, faults, result, options.recovery_timeout_s)
        if result.failures:
            folder = options.logs / f"seed-{seed}-round-{result.number}-{time.strftime('%Y%m%dT%H%M%S')}"
            save_evidence(load, folder, started_epoch - 30, [*result.failures, *result.transcript])
            print(f"  Logs are in {folder}. To replay this round alone, repeat the command with:")
            print(f"  --seed {seed} --first-round {result.number} --faults 1")
            break
        helped = f"recover ran {result.recover_runs} times" if result.recover_runs else "by itself"
        print(
            f"  healthy after {result.recovery_s:.0f} s ({helped}), {result.failovers} failovers, "
            f"writes paused for up to {result.longest_gap_s} s, checks passed"
        )
    return results


def run_soak(load: Load, options: SoakOptions, jobs_kind: type[HeavyJobs] = HeavyJobs) -> dict[str, Any]:
    city = load.city
    if TENANT_ACCIDENT in options.kinds and city.other_tenant is None:
        return {"failures": [f"no application has a database in {city.scope}: leave {TENANT_ACCIDENT} out of --kind"]}
    if complaints := wait_for_status(city, READY_TIMEOUT_S, []):
        return {"failures": [f"the city is unhealthy before the first fault: {'; '.join(complaints)}"]}
    targets = survey_targets(city, wait_for_roles(city, READY_TIMEOUT_S))
    rounds: list[RoundResult] = []
    with jobs_kind(city, options.scale) as jobs:
        failures = jobs.run_each_once()
        for seed in options.seeds:
            rounds += run_seed(load, jobs, targets, seed, options)
            if rounds and rounds[-1].failures:
                failures += [f"seed {seed} round {rounds[-1].number}: {one}" for one in rounds[-1].failures]
                break
    kinds = Counter(kind for one in rounds for kind in one.kinds)
    return {
        "rounds": len(rounds),
        "faults": kinds.total(),
        "faults_by_kind": dict(kinds),
        "second_failures": sum(one.is_second_failure for one in rounds),
        "failovers": sum(one.failovers for one in rounds),
        "diverged_copies": [copy for one in rounds for copy in one.diverged_copies],
        "rounds_with_recover": sum(bool(one.recover_runs) for one in rounds),
        "longest_recovery_s": max((one.recovery_s for one in rounds), default=0.0),
        "acknowledged": len(load.checker.list_acknowledgements()),
        "jobs_completed": dict(jobs.completed),
        "jobs_interrupted": dict(jobs.interrupted),
        "failures": failures,
    }
