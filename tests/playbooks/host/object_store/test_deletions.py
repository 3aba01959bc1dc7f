"""A server of a real store that returns after more than 30 days brings no deleted object back."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster, run_cluster

pytestmark = [*NEEDS_STORE, pytest.mark.extended]
ABSENCE_SECONDS = 31 * 86400
RECORD = """
import sys
from playbooks.host.object_store import deletions
for _ in range(int(sys.argv[1])):
    deletions.SyncRecord().advance()
print(deletions.read_sync_time())
"""
REPLICATE = """
from playbooks.host.object_store import server
from swift.obj.replicator import ObjectReplicator
server.keep_undelivered_deletions()
server.run_daemon(ObjectReplicator, "/etc/swift/object.conf", "object-replicator", once=True)
"""
SET_ASIDE = """
import sys
from playbooks.host.object_store import deletions
print(deletions.set_aside_outdated_data([float(sys.argv[1])]))
"""


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    with run_cluster(tmp_path) as running:
        yield running


@pytest.mark.parametrize(
    ("is_snapshot", "is_checked", "expected"), [(False, True, None), (True, True, None), (True, False, b"1")]
)
def test_a_deleted_object_stays_deleted(
    cluster: Cluster, expected: bytes | None, *, is_snapshot: bool, is_checked: bool
) -> None:
    """The others were in sync without a snapshot, and forget the deletion. The last case is the negative control."""
    store = cluster.open_s3(name := cluster.add_account(history=0))
    for path in ("deleted", "kept"):
        store.put(path, b"1")
    for site in cluster.sites:
        cluster.run_script(site, RECORD, "1")
    with cluster.without(2):
        store.delete("deleted")

    with ExitStack() as clocks:
        for site in cluster.sites:
            clocks.enter_context(cluster.skew_clock(site, ABSENCE_SECONDS))
        times = [cluster.run_script(site, RECORD, "32" if is_snapshot else "0") for site in (0, 1)]
        if is_checked:
            assert cluster.run_script(2, SET_ASIDE, times[0]).strip() == str(is_snapshot)
        for site in (0, 2):
            cluster.run_script(site, REPLICATE)

    assert [cluster.read_at_site(site, name, "deleted") for site in cluster.sites] == [expected] * 3
    assert cluster.read_at_site(2, name, "kept") == b"1"
