"""The unattended failover benchmark: how long a client outside the sites cannot write after the primary is lost.

The outage starts just before the fault, and `find_service_restored` finds its end. The p95 uses the nearest-rank
method. A run fails if it exceeds `--p95-limit` with the failover agents, or if a failover or rejoin does not finish.

Between trials, the old primary must become the synchronous standby, and the agents' rate limit is reset. If the rejoin
takes longer than REJOIN_TIMEOUT_S, the benchmark runs `recover` and reports that. The mode `lease` stops the failover
agents, but not the stall watch.
"""

import math
import random
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from statistics import median
from typing import Any

from tests.soak import cluster
from tests.soak.city import LabCity
from tests.soak.cluster import NotReady, Roles, wait_for, wait_for_roles
from tests.soak.load import Load
from tests.soak.writers import Acknowledgement

FAULTS = {"site-cut": "cut", "host-power": "power", "disk-stall": "disk-stall"}
"""Each fault with its name in the lab."""
DEFAULT_FAULTS = ("site-cut", "host-power")
STALL_LIMIT_S = 15.0
"""For every trial in both modes, because the stall watch does not need the failover agents."""
MODES = ("fast", "lease")
FAILOVER_TIMEOUT_S = 120.0
REJOIN_TIMEOUT_S = 120.0
HOLD_S = 2.0
LONGEST_GAP_S = 1.5
"""Service counts as restored from the first write after which no gap is longer than this for `HOLD_S`."""
JITTER_S = 2.0
"""A random delay before each fault, so that faults do not always fall in the same phase of a polling loop."""


@dataclass(frozen=True)
class Trial:
    """One failover. `outage_s` starts before the fault is injected, so it includes `injection_s`."""

    fault: str
    mode: str
    site: str
    outage_s: float
    injection_s: float
    rejoin_s: float
    tps_before: float
    by_agent: bool
    needed_recover: bool
    lost: int
    violations: tuple[str, ...]

    def describe(self) -> str:
        return (
            f"{self.fault} at {self.site}, {self.mode}: outage {self.outage_s:.2f} s "
            f"(by {'a handover' if self.by_agent else 'the lease'}), {self.lost} lost, {self.tps_before:.0f} tps before, "
            f"standby back after {self.rejoin_s:.0f} s{' and `recover`' if self.needed_recover else ''}"
            + "".join(f"\n  VIOLATION: {one}" for one in self.violations)
        )


def find_service_restored(acknowledgements: Sequence[Acknowledgement], old_timeline: int) -> float:
    """Return when a new primary began to acknowledge writes steadily. Raises NotReady if none has yet."""
    start = previous = -math.inf
    for moment in (one.received_at for one in acknowledgements if one.timeline > old_timeline):
        if moment - previous > LONGEST_GAP_S:
            start = moment
        if moment - start >= HOLD_S:
            return start
        previous = moment
    raise NotReady("no new primary acknowledges writes steadily")


@contextmanager
def lose_primary(city: LabCity, roles: Roles, fault: str) -> Iterator[None]:
    """Cut the primary's site, power off its host or stall its volume for the length of the block."""
    place = ("site", roles.primary.site) if fault == "site-cut" else ("host", roles.primary.name)
    target = (FAULTS[fault], *place)
    try:
        city.injector.inject(*target)
        yield
    finally:
        city.injector.heal(*target)


def wait_for_failover(load: Load, before: Roles) -> float:
    """Return the moment at which the measuring client was served again. Raises NotReady."""
    client = load.checker.client
    try:
        return wait_for(
            lambda: find_service_restored(client.acknowledgements, before.timeline), FAILOVER_TIMEOUT_S, pause_s=0.2
        )
    except NotReady as error:
        raise NotReady(f"{error}; the client's last error is {client.last_error}") from error


def wait_for_standby(city: LabCity) -> tuple[Roles, bool]:
    """Return the roles once a synchronous standby is back, and whether that took `govcloud recover`."""
    try:
        return wait_for_roles(city, REJOIN_TIMEOUT_S), False
    except NotReady as error:
        print(f"No synchronous standby {error}. Running `govcloud recover`.", flush=True)
        city.run_govcloud("recover", "--yes")
        return wait_for_roles(city, REJOIN_TIMEOUT_S), True


def run_trial(load: Load, fault: str, mode: str) -> Trial:
    """Lose the current primary once. The next trial therefore hits the other site."""
    city = load.city
    # Before every trial, because a host that was powered off starts its agent at boot.
    cluster.control_agents(city, "start" if mode == "fast" else "stop")
    cluster.reset_handover_limit(city)
    last_handover = cluster.read_last_handover(city)
    load.wait_until_flowing()
    loaded_at = time.monotonic()
    time.sleep(2.0 + random.uniform(0.0, JITTER_S))
    before = wait_for_roles(city, REJOIN_TIMEOUT_S)
    tps, fault_at = load.pgbench.measure_tps(loaded_at), time.monotonic()
    with lose_primary(city, before, fault):
        injected_at = time.monotonic()
        restored_at = wait_for_failover(load, before)
    healed_at = time.monotonic()
    after, needed_recover = wait_for_standby(city)
    rejoin_s = time.monotonic() - healed_at
    result = load.verify_primary(after)
    return Trial(
        fault=fault,
        mode=mode,
        site=before.primary.site,
        outage_s=round(restored_at - fault_at, 3),
        injection_s=round(injected_at - fault_at, 3),
        rejoin_s=round(rejoin_s, 1),
        tps_before=round(tps, 1),
        by_agent=cluster.read_last_handover(city) > last_handover,
        needed_recover=needed_recover,
        lost=result.lost,
        violations=result.violations,
    )


def summarize(trials: Sequence[Trial]) -> dict[str, Any]:
    """Return the statistics of one series. p95 is the nearest rank: with 20 trials, the second slowest."""
    outages = sorted(trial.outage_s for trial in trials)
    return {
        "fault": trials[0].fault,
        "mode": trials[0].mode,
        "n": len(trials),
        "median_s": round(median(outages), 3),
        "p95_s": outages[math.ceil(0.95 * len(outages)) - 1],
        "max_s": outages[-1],
        "by_agent": sum(trial.by_agent for trial in trials),
        "lost": max(trial.lost for trial in trials),  # each trial checks all writes since the start
    }


def list_missed_limits(series: dict[str, Any], p95_limit_s: float) -> list[str]:
    if series["fault"] == "disk-stall":
        statistic, limit_s = "max", STALL_LIMIT_S
    else:
        statistic, limit_s = "p95", p95_limit_s if series["mode"] == "fast" else math.inf
    outage_s = series[f"{statistic}_s"]
    missed = f"the {statistic} of {series['fault']} is {outage_s} s, above the limit of {limit_s} s"
    return [missed] if outage_s > limit_s else []


def run_benchmark(load: Load, faults: Sequence[str], counts: dict[str, int], p95_limit_s: float) -> dict[str, Any]:
    """Run `counts[mode]` trials for each fault and mode. A trial that does not finish ends the run."""
    if counts.get("fast") and not cluster.find_agent_hosts(load.city):
        return {"failures": [f"no host has {cluster.AGENT_UNIT}: set `failover: fast` on the tier and deploy"]}
    trials: list[Trial] = []
    failures: list[str] = []
    try:
        for fault, mode in ((fault, mode) for fault in faults for mode, n in counts.items() for _ in range(n)):
            trials.append(run_trial(load, fault, mode))
            print(f"{len(trials):3} {trials[-1].describe()}", flush=True)
    except NotReady as error:
        failures.append(f"trial {len(trials) + 1} did not finish: {error}")
    finally:
        cluster.control_agents(load.city, "start")
    keys = dict.fromkeys((trial.fault, trial.mode) for trial in trials)
    series = [summarize([trial for trial in trials if (trial.fault, trial.mode) == key]) for key in keys]
    for one in series:
        line = "{fault}, {mode}: n={n}, median {median_s:.2f} s, p95 {p95_s:.2f} s, max {max_s:.2f} s, {lost} lost"
        print(line.format(**one))
        failures += list_missed_limits(one, p95_limit_s)
    failures += dict.fromkeys(violation for trial in trials for violation in trial.violations)
    return {
        "series": series,
        "trials": [asdict(trial) for trial in trials],
        "acknowledged": len(load.checker.list_acknowledgements()),
        "failures": failures,
    }
