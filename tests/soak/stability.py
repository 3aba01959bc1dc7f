"""The false alarm test: packet loss, saturated processors and busy disks must not cause a failover.

A run fails if the timeline or the lease holder changes.
"""

import os
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from threading import Event
from typing import Any

import psutil

from lab import cut
from tests.soak import cluster
from tests.soak.city import LabCity
from tests.soak.load import READY_TIMEOUT_S, Load

LEAST_CPU_PERCENT = 95.0
BURST_MIB = 128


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


@contextmanager
def load_volumes(city: LabCity, mib_per_s: float) -> Iterator[dict[str, int]]:
    """Rewrite and flush one file on each database and backup volume, in bursts. Yields the MiB written, by host."""
    hosts = (*city.database_hosts, *map(city.find_host, city.backup_hosts))
    folders = {host.name: host._variables["disk_path"] for host in hosts if "disk_path" in host._variables}
    written, stopping = dict.fromkeys(folders, 0), Event()

    def keep_writing(host: str) -> None:
        file, due_at = f"{folders[host]}/govcloud-soak-load", 0.0
        try:
            while not stopping.wait(max(0.0, due_at - time.monotonic())):
                due_at = time.monotonic() + BURST_MIB / mib_per_s
                city.run_on(
                    host, "dd", "if=/dev/zero", f"of={file}", "bs=1M", f"count={BURST_MIB}", "conv=notrunc,fsync"
                )
                written[host] += BURST_MIB
        finally:
            city.run_on(host, "rm", "-f", file)

    with ThreadPoolExecutor(len(hosts)) as pool:
        writers = [pool.submit(keep_writing, host) for host in folders]
        try:
            yield written
        finally:
            stopping.set()
    for writer in writers:
        writer.result()


def run_stability(load: Load, minutes: float, loss: float, disk_mib_per_s: float) -> dict[str, Any]:
    """Keep the load running under packet loss, CPU and disk load. The run fails on any failover or handover."""
    city, client = load.city, load.checker.client
    cluster.control_agents(city, "start")
    cluster.reset_handover_limit(city)  # an agent that has reached its limit could not raise a false alarm
    before = cluster.wait_for_roles(city, READY_TIMEOUT_S)
    last_handover = cluster.read_last_handover(city)
    with drop_packets(city, loss), load_volumes(city, disk_mib_per_s) as written, saturate_processors(minutes * 60):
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
    failures = list(result.violations)
    if after.timeline != before.timeline:
        failures.append(f"the timeline changed from {before.timeline} to {after.timeline}")
    if cluster.read_last_handover(city) > last_handover:  # even one that led to no promotion
        failures.append("the lease was handed over: see `govcloud drill history`")
    if not written.get(before.primary.name):
        failures.append(f"{before.primary.name} had no disk load: its service needs `volume_gb`")
    if cpu_percent < LEAST_CPU_PERCENT:
        failures.append(f"the processors were only {cpu_percent} % busy")
    if not tps:
        failures.append(f"pgbench committed nothing: {load.pgbench.last_error}")
    return {
        "minutes": round((ended_at - started_at) / 60, 1),
        "loss": loss,
        "cpu_percent": cpu_percent,
        "disk_mib_per_s": {host: round(mib / (ended_at - started_at), 1) for host, mib in written.items()},
        "agent_hosts": cluster.find_agent_hosts(city),
        "failovers": after.timeline - before.timeline,
        "tps": round(tps, 1),
        "pgbench_restarts": load.pgbench.restarts,
        "longest_gap_s": round(load.checker.measure_longest_gap(started_at, ended_at), 2),
        "acknowledged": result.acknowledged,
        "lost": result.lost,
        "failures": failures,
    }
