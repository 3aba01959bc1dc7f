"""Runs the probes of all hosts in parallel and collects each response, or the reason why there is none."""

import time
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from typing import Any

from govcloud.parallel import call_parallel
from health.probes.exporter import read_host
from health.probes.http_client import ProbeClient
from health.readings import Readings
from health.service_checks import ProbeCall, load_service_checks
from inventories.fleet import Fleet
from stacks.budget import SLOW_SECONDS

ParallelCaller = Callable[[Mapping[Any, Callable[[], Any]], float], dict[Any, Any]]
"""A function that runs calls in parallel with an overall timeout in seconds, like `call_parallel`."""


def probe_fleet(
    fleet: Fleet,
    web: ProbeClient,
    seconds: float,
    run_parallel: ParallelCaller = call_parallel,
    readers: Collection[Callable[..., Any]] = (),
    extra_calls: Iterable[ProbeCall] = (),
) -> Readings:
    """Run all probes, or only those in `readers`, in parallel; return within `seconds` even if hosts are unreachable.

    The timeouts of the individual calls are set in `web`. `extra_calls` are run in addition to the standard probes.
    """
    calls = [ProbeCall(read_host, server.name, (web, server.address)) for server in fleet.hosts]
    calls += [call for kind in load_service_checks() for call in kind.probes(fleet, web)]
    calls += extra_calls
    durations: dict[str, float] = {}
    answers = run_parallel(
        {
            (reader, key): partial(_run_timed, durations, reader, key, args)
            for reader, key, args in calls
            if not readers or reader in readers
        },
        seconds,
    )
    results: dict[Callable[..., Any], dict[Any, Any]] = {}
    for (reader, key), answer in answers.items():
        results.setdefault(reader, {})[key] = answer
    slow = {host.name: spent for host in fleet.hosts if (spent := durations.get(host.name, 0.0)) > SLOW_SECONDS}
    return Readings(results, slow)


def _run_timed[Response](
    durations: dict[str, float], reader: Callable[..., Response], key: Any, args: tuple[Any, ...]
) -> Response:
    """Run one probe and record the longest response time of its host in `durations`."""
    started = time.monotonic()
    results = reader(*args)
    host = key if isinstance(key, str) else key[0]
    durations[host] = max(durations.get(host, 0.0), time.monotonic() - started)
    return results
