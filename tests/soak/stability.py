"""The false alarm test: packet loss and saturated processors must not cause a failover."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from itertools import pairwise
from typing import Any

import psutil

from lab import cut
from tests.soak import cluster
from tests.soak.city import LabCity
from tests.soak.load import READY_TIMEOUT_S, Load

LEAST_CPU_PERCENT = 95.0


@contextmanager
def saturate_processors(seconds: float) -> Iterator[None]:
    """Run a busy loop for each processor. Each ends by itself, also when the harness is killed."""
    argv = ["timeout", str(seconds + 60), "sh", "-c", "while :; do :; done"]
    with ExitStack() as stack:
        for _ in os.sched_getaffinity(0):
            stack.callback(stack.enter_context(subprocess.Popen(argv)).terminate)
        yield


@contextmanager
def drop_packets(city: LabCity, loss: float) -> Iterator[None]:
    """Drop a share of the packets on every link between the sites."""
    links = cut.NetworkTargets(links=tuple(cut.load_wiring(city.place).links))
    try:
        cut.slow_targets(city.cloud, city.place, links, cut.LinkDegradation(loss=loss))
        yield
    finally:
        cut.heal_targets(city.cloud, city.place, links)


def run_stability(load: Load, minutes: float, loss: float) -> dict[str, Any]:
    """Keep the load running under packet loss and CPU saturation. The run fails if the timeline changes."""
    city, client = load.city, load.checker.client
    cluster.control_agents(city, "start")
    cluster.reset_handover_limit(city)  # an agent that has reached its limit could not raise a false alarm
    before = cluster.wait_for_roles(city, READY_TIMEOUT_S)
    with drop_packets(city, loss), saturate_processors(minutes * 60):
        started_at = time.monotonic()
        psutil.cpu_percent()
        while (left_s := started_at + minutes * 60 - time.monotonic()) > 0:
            time.sleep(min(left_s, 60.0))
            timeline = client.acknowledgements[-1].timeline
            elapsed_s, tps = time.monotonic() - started_at, load.pgbench.measure_tps(started_at)
            print(f"{elapsed_s:5.0f} s: timeline {timeline}, {tps:.0f} tps", flush=True)
            if timeline != before.timeline:
                break
        cpu_percent, ended_at = psutil.cpu_percent(), time.monotonic()
    after = cluster.wait_for_roles(city, READY_TIMEOUT_S)
    result = load.verify_primary(after)
    moments = sorted(one.received_at for one in load.checker.list_acknowledgements())
    moments = [started_at, *(moment for moment in moments if started_at < moment < ended_at), ended_at]
    failures = list(result.violations)
    if after.timeline != before.timeline:
        failures.append(f"the timeline changed from {before.timeline} to {after.timeline}")
    if cpu_percent < LEAST_CPU_PERCENT:
        failures.append(f"the processors were only {cpu_percent} % busy")
    if not tps:
        failures.append(f"pgbench committed nothing: {load.pgbench.last_error}")
    return {
        "minutes": round((ended_at - started_at) / 60, 1),
        "loss": loss,
        "cpu_percent": cpu_percent,
        "agent_hosts": cluster.find_agent_hosts(city),
        "failovers": after.timeline - before.timeline,
        "tps": round(tps, 1),
        "pgbench_restarts": load.pgbench.restarts,
        "longest_gap_s": round(max(later - earlier for earlier, later in pairwise(moments)), 2),
        "acknowledged": result.acknowledged,
        "lost": result.lost,
        "failures": failures,
    }
