"""Every acknowledged version on a real store is live or in the history, whatever the clocks and other writers do."""

import time
from contextlib import ExitStack

import pytest
from obstore.exceptions import BaseError, PermissionDeniedError

from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster
from tests.playbooks.host.object_store.file_model import PART, FileModel
from tests.playbooks.host.object_store.test_restore import read_all, restore, send

pytestmark = NEEDS_STORE
# A restore's deletion leaves the parts behind, as every deletion did in release 1.0.
COLLECT = """
import sys
from playbooks.host.object_store import client, parts, replicas
store, account = client.StoreClient(), f"AUTH_{sys.argv[1]}"
store.send("DELETE", f"{account}/data/archived")
store.send("PUT", f"{account}/data+segments/expired/id/1", {"Content-Length": 2}, [b"22"])
for name in ("unfinished/id", "unfinished/id/1"):
    store.send("PUT", f"{account}/data+segments/{name}", {"Content-Length": 0}, [])
replicas.SETTLED_SECONDS = 3600
for age in (0, parts.GRACE_SECONDS, 0):
    parts.collect_parts(store, account, time.time() - age)
    print(*(row["name"].split("/")[0] for row in store.list_rows(account, "data+segments")))
    replicas.SETTLED.touch()
replicas.SETTLED.unlink()
"""
REPLICATE = """
from playbooks.host.object_store import server
from swift.obj.replicator import ObjectReplicator
server.run_daemon(ObjectReplicator, "/etc/swift/object.conf", "object-replicator", once=True)
"""
EXPIRE = """
import contextlib, sys
from playbooks.host.object_store import client, upkeep
store, read_clock, read_peers = client.StoreClient(), time.time, client.read_clocks
for days_ahead, has_peers in ((0, False), (30, True), (0, True), (30, False), (0, False)):
    time.time = lambda: read_clock() + days_ahead * 86400
    client.read_clocks = lambda nodes: read_peers(nodes if has_peers else [])
    with contextlib.suppress(client.StoreFailed):
        upkeep.expire_history(store, sys.argv[1], time.time() - 14 * 86400)
        print(days_ahead, has_peers)
"""


def list_version_sizes(cluster: Cluster, name: str) -> list[int]:
    """Return the sizes in an account's history, by name and then oldest first. A deletion has the size 0."""
    return [row["bytes"] for row in cluster.list_stored(f"{name}+history", "versions")]


def write_in_turns(cluster: Cluster, name: str) -> None:
    """Change one object through two sites, of which the second has a slow clock, and read each change back."""
    with cluster.skew_clock(1, -60):
        for site, content in ((0, b"1"), (1, b"22"), (0, None), (1, b""), (0, b"333"), (1, None)):
            store = cluster.open_s3(name, site)
            store.delete("a") if content is None else store.put("a", content)
            assert cluster.read_at_site(0, name, "a") == content


def test_a_slow_clock_loses_no_change_without_a_history(cluster: Cluster) -> None:
    """Such an upload looks up the current version only after Swift has discarded it."""
    write_in_turns(cluster, cluster.add_account(history=0))


@pytest.mark.extended
def test_a_slow_clock_loses_no_change_during_a_site_loss(cluster: Cluster) -> None:
    """Two clocks have no majority."""
    names = cluster.add_account(), cluster.add_account(is_folder=True)
    with cluster.without(2):
        for name in names:
            write_in_turns(cluster, name)
            assert list_version_sizes(cluster, name) == [1, 2, 0, 0, 3, 0]


def test_only_a_confirmed_clock_expires_history(cluster: Cluster) -> None:
    """A server that has lost its peers relies on their last confirmation."""
    store = cluster.open_s3(name := cluster.add_account())
    store.put("a", b"1")
    store.put("a", b"22")

    assert cluster.run_script(1, EXPIRE, name).splitlines() == ["0 True", "0 False"]
    assert list_version_sizes(cluster, name) == [1]


@pytest.mark.parametrize("history", [0, 1 << 30])
def test_the_parts_of_a_replaced_object_are_freed(cluster: Cluster, history: int) -> None:
    """A copy of the object needs none of them."""
    store = cluster.open_s3(name := cluster.add_account(history=history))
    for content in (b"1", b"22"):
        store.put("案卷/a +%", content, use_multipart=True)
    assert [row["bytes"] for row in cluster.list_stored(name, "data+segments")] == [2]

    store.rename("案卷/a +%", "copy")

    assert (cluster.list_stored(name, "data+segments"), cluster.read_at_site(0, name, "copy")) == ([], b"22")


def test_a_full_history_leaves_a_multipart_object_whole(cluster: Cluster) -> None:
    """There is room for one of its two parts."""
    store, content = cluster.open_s3(name := cluster.add_account(history=PART - 1)), b"1" * (PART + 1)
    store.put("a", content, chunk_size=PART)

    with pytest.raises(PermissionDeniedError):
        store.put("a", b"new")
    with pytest.raises(BaseError, match="AccessDenied"):
        store.delete("a")

    assert cluster.read_at_site(0, name, "a") == content


def test_only_parts_that_nothing_needs_are_collected(cluster: Cluster) -> None:
    """Nothing goes while the servers are out of sync or the parts are young. A full history is no obstacle."""
    store = cluster.open_s3(name := cluster.add_account(history=1))
    for path in ("archived", "live"):
        store.put(path, b"1", use_multipart=True)
    before = "archived expired live unfinished unfinished"

    assert cluster.run_script(0, COLLECT, name).splitlines() == [before, before, before.replace("expired ", "")]
    assert 2 not in list_version_sizes(cluster, name)


def test_an_upload_cannot_ask_to_expire(cluster: Cluster) -> None:
    """Swift would hide the object at that time, without a trace in the history."""
    name, cases = cluster.add_account(), ({"x_delete_after": "600"}, {"x_delete_at": "9999999990"}, {})

    assert [send(cluster, name, "PUT", "/data/a", **headers) for headers in cases] == [400, 400, 200]


def test_overlapping_uploads_are_kept_but_cannot_fill_the_store(cluster: Cluster) -> None:
    """The history is full from the start, so only new names are accepted."""
    name = cluster.add_account(history=1)
    with ExitStack() as uploads:
        for site in (0, 1, 2, 0):
            uploads.enter_context(cluster.upload_slowly(name, site, "a", b"1" * 90))
    cluster.wait_for_history()

    assert list_version_sizes(cluster, name) == [90, 90, 90]
    cluster.accounts["quotas"][name] = 100
    cluster.set_history(name, 1)
    assert send(cluster, name, "PUT", "/data/new") == 403


@pytest.mark.extended
def test_versions_that_a_lone_site_missed_enter_the_history_when_it_rejoins(cluster: Cluster) -> None:
    """The site proxy has the rings of a DR takeover."""
    store = cluster.open_s3(name := cluster.add_account())
    store.put("changed", b"1")
    with cluster.without(2):
        store.put("changed", b"2")
        store.put("deleted", b"2", use_multipart=True)
    before = time.time()
    with cluster.without(0, 1):
        alone = cluster.open_s3(name, 2, server="site-proxy")
        alone.put("changed", b"3")
        alone.delete("deleted")
    after = time.time()

    cluster.run_script(2, REPLICATE)
    cluster.wait_for_history()

    for at, files in ((before, {"changed": b"2", "deleted": b"2"}), (after, {"changed": b"3"})):
        restore(cluster, name, at)
        assert read_all(store) == files


@pytest.mark.parametrize(
    ("seed", "rounds", "restores"),
    [(0, 1, 1), *(pytest.param(seed, 2, 6, marks=pytest.mark.extended) for seed in range(1, 6))],
)
def test_random_changes_can_be_restored_to_any_moment(cluster: Cluster, seed: int, rounds: int, restores: int) -> None:
    """They include wrong clocks, overlapping uploads and multipart objects. Odd seeds use a folder's account."""
    name = cluster.add_account(is_folder=bool(seed % 2))
    model = FileModel(cluster, name, seed)
    for _ in range(rounds):
        model.run_round()
    cluster.wait_for_history()

    for number, (at, files) in model.random.sample(list(enumerate(model.moments, 1)), restores):
        restore(cluster, name, at, site=model.random.randrange(3))
        is_restored = read_all(cluster.open_s3(name)) == files
        assert is_restored, f"the files differ from those after change {number}"
