"""A listing names every acknowledged object, even while a slow disk keeps Swift's databases locked."""

import fcntl
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from threading import Event, Timer

from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster

pytestmark = NEEDS_STORE


@contextmanager
def lock_listings(cluster: Cluster, seconds: float) -> Iterator[Event]:
    """Hold the lock of each bucket's database, as Swift's updater does during a commit. The event marks the release."""
    with ExitStack() as locks:
        databases, released = list(cluster.folder.glob("*/srv/node/data/containers/*/*/*/*.db")), Event()
        assert databases
        for database in databases:
            fcntl.flock(locks.enter_context(database.with_name(".lock").open("a")), fcntl.LOCK_EX)
        locks.callback(released.set)
        (timer := Timer(seconds, locks.close)).start()
        try:
            yield released
        finally:
            timer.join()


def test_a_write_is_acknowledged_only_when_it_is_listed(cluster: Cluster) -> None:
    """Swift by itself waits for one second."""
    store = cluster.open_s3(cluster.add_account())

    with lock_listings(cluster, 3) as released:
        store.put("a", b"1")
        assert released.is_set()


def test_a_restore_sees_a_file_whose_entry_is_not_yet_committed(cluster: Cluster) -> None:
    """Swift by itself answers without such entries, and the restore would leave the file in place."""
    name, at = cluster.add_account(), time.time()
    cluster.open_s3(name).put("a", b"1")

    with lock_listings(cluster, 4):
        assert cluster.restore(name, "compare", at=at, under="")["new"] == 1
