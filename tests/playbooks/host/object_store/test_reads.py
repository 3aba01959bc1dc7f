"""A bucket on a real store returns its current content or an error, also through a site that missed changes."""

import pytest
from obstore.exceptions import GenericError
from obstore.store import S3Store

from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster
from tests.playbooks.host.object_store.test_restore import read_all

pytestmark = NEEDS_STORE


def describe(store: S3Store) -> tuple[object, ...]:
    """Return the objects, their listed sizes, and the listed prefixes."""
    sizes = {one["path"]: one["size"] for one in store.list().collect()}
    return read_all(store), sizes, store.list_with_delimiter()["common_prefixes"]


def test_a_site_that_missed_changes_serves_none_of_the_old_state(cluster: Cluster) -> None:
    """The negative control is the site's own replica, which is also all that it uses after a DR takeover."""
    store = cluster.open_s3(name := cluster.add_account())
    for path in ("changed", "gone/a"):
        store.put(path, b"old")
    old = describe(store)
    with cluster.without(2):
        store.put("changed", b"newer")
        store.put("new/a", b"1", use_multipart=True)
        store.delete("gone/a")
    behind, alone = cluster.open_s3(name, 2), cluster.open_s3(name, 2, server="site-proxy")

    assert describe(behind) == ({"changed": b"newer", "new/a": b"1"}, {"changed": 5, "new/a": 1}, ["new"])
    assert (behind.head("changed")["size"], behind.get_range("changed", start=4, end=5)) == (5, b"r")
    with pytest.raises(FileNotFoundError):
        behind.get("gone/a")
    with cluster.without(0, 1):
        assert describe(alone) == old
        for read in (lambda: behind.get("changed"), lambda: behind.get("gone/a"), lambda: behind.list().collect()):
            with pytest.raises(GenericError, match="503"):
                read()
