"""Right-sizing advice for servers with 4 vCPUs and 8 GiB."""

from datetime import UTC, datetime

import pytest

from operations.usage.advice import advise_sizes
from operations.usage.readings import UsageReading, build_load_key
from operations.usage.store import LoadSample, UsageStore
from tests.operations.usage.county import APRIL, build_county, build_server

CASES = {
    "5% load": ([[0.2, 0.2]], 1024, (1, 2)),
    "75% load": ([[3, 3]], 6144, (4, 8)),
    "one busy hour": ([[0.1] * 20 + [3]], 6144, (4, 8)),
    "memory not measured": ([[0.2, 0.2]], None, (1, 8)),
    "either server can carry both loads": ([[0.6, 0.6], [0.6, 0.6]], 1024, (2, 2)),
    "one server not measured": ([[0.2, 0.2], []], 1024, None),
    "measured too briefly": ([[0.2]], 1024, None),
}


@pytest.mark.parametrize("name", CASES)
def test_advised_size_covers_the_measured_peak(store: UsageStore, name: str) -> None:
    """Each case has the vCPUs that each server used in each hour, the MiB in use, and the advised size."""
    loads, memory, expected = CASES[name]
    servers = {str(index): build_server(number=index + 1) for index in range(len(loads))}
    store.add_readings(APRIL, {"east/servers": UsageReading(APRIL, servers, {})})
    for server, used in zip(servers.items(), loads, strict=True):
        for hour in range(len(used) + 1):
            store.add_load_samples(
                {build_load_key(*server): LoadSample(APRIL + hour * 3600, sum(used[:hour]) * 3600, memory)}
            )
    cloud = build_county({"templates.large.count": len(loads)})

    advised = advise_sizes(cloud, store, datetime.fromtimestamp(APRIL + 86400, UTC), 35, 2)[0].advised

    assert (advised and (advised.vcpus, advised.ram_gb)) == expected


def test_load_from_before_a_resize_gives_no_advice(store: UsageStore) -> None:
    """One saturated vCPU does not show that four are too many."""
    store.add_readings(APRIL, {"east/servers": UsageReading(APRIL, {"a": build_server(4)}, {})})
    for seconds in (0, 3600):
        store.add_load_samples({build_load_key("a", build_server(1)): LoadSample(APRIL + seconds, seconds, None)})

    assert advise_sizes(build_county(), store, datetime.fromtimestamp(APRIL, UTC), 35, 0)[0].verdict == "unknown"
