"""Time and memory of a restore with very long listings. `make bench` runs this."""

import os
import subprocess
import time
from typing import Any

import pytest

from tests.playbooks.host.object_store.cluster import CALLS, NEEDS_STORE, Cluster

pytestmark = [*NEEDS_STORE, pytest.mark.bench, pytest.mark.timeout(3600)]
MEMORY_LIMIT_MIB = 300
# A million uploads would take hours, so their entries are written straight into a server's listings.
FILL_LISTINGS = """
import glob, sys
from swift.container.backend import ContainerBroker
from swift.common.utils import Timestamp
name, first, second, files = sys.argv[1], float(sys.argv[2]), float(sys.argv[3]), int(sys.argv[4])
for file in glob.glob("/srv/node/data/containers/*/*/*/*.db"):
    if name not in (broker := ContainerBroker(file)).get_info()["account"]:
        continue
    for start in range(0, files, 50_000):
        names = (f"scan-{number:07}.pdf" for number in range(start, min(files, start + 50_000)))
        if is_history := broker.account.endswith("+history"):
            names = (f"{len(one) + 5:03x}data/{one}/{Timestamp(first).internal}" for one in names)
        row = dict(created_at=Timestamp(second).internal, size=1, content_type="a/b", deleted=0, storage_policy_index=0)
        broker.merge_items([dict(row, name=one, etag=str(is_history)) for one in names])
"""


def measure(cluster: Cluster, name: str, action: str, **options: Any) -> dict[str, Any]:
    began, progress = time.monotonic(), []
    with cluster.connect().start("store", CALLS[action](name, **options), progress.append) as running:
        reply = running.wait()
        memory = os.wait4(running.process.pid, 0)[2].ru_maxrss >> 10
    print(f"{action}: {time.monotonic() - began:.0f} s, {memory} MiB, {len(progress)} lines of progress")
    assert memory < MEMORY_LIMIT_MIB
    return vars(reply)


def test_a_million_overwritten_files_are_compared(cluster: Cluster) -> None:
    """The listings are real, but the files in them are not."""
    name, now = cluster.add_account(), time.time()
    for site in range(3):
        argv = cluster.build_command(site, "-c", FILL_LISTINGS, name, str(now), str(now + 2), "1000000")
        subprocess.run(argv, check=True, timeout=600)

    assert measure(cluster, name, "compare", at=now + 1, under="")["changed"] == 1_000_000
