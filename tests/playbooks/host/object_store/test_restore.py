"""History and restores on a real store: what comes back, and what an application's own key cannot destroy."""

import os
import subprocess
import time
from typing import Any

import pytest
from obstore import open_writer
from obstore.exceptions import PermissionDeniedError
from obstore.store import S3Store

from govcloud.polling import wait_until
from playbooks.host.object_store.restore_calls import PutBackFiles
from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster

pytestmark = NEEDS_STORE
PART = 5 << 20
ON_SMALL_VOLUME = """
import subprocess
subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "none", "/srv"], check=True, timeout=10)
"""
SLOWLY = """
import time
from playbooks.host.object_store import restore
restore.FileRestore._copy = lambda *args, copy=restore.FileRestore._copy: (copy(*args), time.sleep(1))
"""
EXPIRE = """
import sys
from playbooks.host.object_store import client, upkeep
upkeep.expire_history(client.StoreClient(), sys.argv[1], float(sys.argv[2]))
"""


@pytest.fixture
def name(cluster: Cluster) -> str:
    return cluster.add_account()


def read_all(store: S3Store) -> dict[str, bytes]:
    return {one["path"]: bytes(store.get(one["path"]).bytes()) for one in store.list().collect()}


def restore(cluster: Cluster, name: str, at: float, under: str = "", site: int = 0) -> None:
    began = time.time()
    assert "error" not in cluster.restore(name, "put_back", site, at=at, under=under, may_overwrite=True)
    assert "error" not in cluster.restore(name, "remove_new", site, at=at, under=under, until=began)


def send(cluster: Cluster, name: str, method: str, path: str, **headers: str) -> int:
    """Send a request that is signed with the application's key, for any bucket."""
    argv = ["curl", "-s", "-o", os.devnull, "-w", "%{http_code}", "--aws-sigv4", "aws:amz:us-east-1:s3", "-X", method]
    headers = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", "content-length": "0", **headers}
    argv += [word for key, value in headers.items() for word in ("-H", f"{key.replace('_', '-')}: {value}")]
    url = cluster.get_url(0).replace("//", f"//{name}%3As3:{cluster.accounts['keys'][name]}@") + path
    return int(subprocess.run([*argv, url], capture_output=True, check=True, timeout=30).stdout)


def test_every_moment_comes_back_and_so_does_the_one_before_a_restore(cluster: Cluster, name: str) -> None:
    """The files include a multipart one, an empty one, and one whose name has the greatest length."""
    store, moments = cluster.open_s3(name), list[tuple[float, dict[str, bytes]]]()
    steps = (
        {"案卷/a +%.pdf": b"1", "gone": b"1", "empty": b"", "x" * 1024: b"1", "big": os.urandom(PART + 9)},
        {"案卷/a +%.pdf": b"2", "gone": None, "x" * 1024: b"2", "big": None, "later": b"2"},
        {"gone": b"3", "empty": b"3", "big": os.urandom(PART + 1), "later": None},
    )
    for step in steps:
        for path, content in step.items():
            store.delete(path) if content is None else store.put(path, content, chunk_size=PART)
        moments.append((time.time(), read_all(store)))

    for at, files in moments:
        restore(cluster, name, at)
        assert read_all(store) == files
        assert cluster.restore(name, "compare", at=at, under="")["changes"] == 0


def test_one_path_comes_back_in_place_or_beside(cluster: Cluster, name: str) -> None:
    """Deleting the copy of a multipart object must not damage the original."""
    store, big = cluster.open_s3(name), os.urandom(PART + 1)
    for path, content in {"a/1": b"old", "a/big": big, "ab": b"old"}.items():
        store.put(path, content, chunk_size=PART)
    at = time.time()
    for path in ("a/1", "a/big", "ab", "a/new"):
        store.put(path, b"new")
    summary = cluster.restore(name, "compare", at=at, under="a")
    assert (summary["changed"], summary["missing"], summary["new"], summary["overwrites"]) == (2, 2, 1, True)

    cluster.restore(name, "copy_beside", at=at, under="a", directory="govcloud-restored-1")
    beside = {"govcloud-restored-1/a/1": b"old", "govcloud-restored-1/a/big": big}
    assert read_all(store) == dict.fromkeys(("a/1", "a/big", "ab", "a/new"), b"new") | beside

    store.delete("govcloud-restored-1/a/big")
    restore(cluster, name, at, "a")
    assert read_all(store) == {"a/1": b"old", "a/big": big, "ab": b"new", "govcloud-restored-1/a/1": b"old"}


def test_without_approval_only_missing_files_come_back(cluster: Cluster, name: str) -> None:
    """A file may have changed between the comparison and the restore."""
    store = cluster.open_s3(name)
    store.put("changed", b"old")
    store.put("missing", b"old")
    at = time.time()
    store.put("changed", b"new")
    store.delete("missing")

    done = cluster.restore(name, "put_back", at=at, under="", may_overwrite=False)

    assert done.get("files") == 1, done
    assert read_all(store) == {"changed": b"new", "missing": b"old"}


def test_changes_during_a_restore_are_undone_or_counted(cluster: Cluster, name: str) -> None:
    """They happen after the first pass, while the database would be loaded. A new file stays."""
    store = cluster.open_s3(name)
    for path in ("deleted", "overwritten"):
        store.put(path, b"old")
    restore(cluster, name, at := time.time())
    store.delete("deleted")
    for path in ("overwritten", "added"):
        store.put(path, b"new")

    results = [cluster.restore(name, "reconcile", at=at, under="", may_overwrite=may) for may in (False, True, True)]

    assert [(one["files"], one["unrestored"]) for one in results] == [(1, 1), (1, 0), (0, 0)]
    assert read_all(store) == {"deleted": b"old", "overwritten": b"old", "added": b"new"}


@pytest.mark.parametrize("ends_first", [True, False])
def test_an_upload_that_spans_the_start_of_a_restore_keeps_its_parts(cluster: Cluster, name: str, ends_first) -> None:
    """It ends before or after the new files are removed. The parts of an earlier upload go with their object."""
    store, at, content = cluster.open_s3(name), time.time(), os.urandom(PART + 1)
    store.put("earlier", content, chunk_size=PART)
    writer = open_writer(store, "spanning", buffer_size=PART)
    writer.write(content)
    assert wait_until(lambda: cluster.restore(name, "compare", at=at, under="spanning")["new"] > 1, 120, 0.1)
    until = time.time()
    if ends_first:
        writer.close()

    history = cluster.restore(name, "remove_new", at=at, under="", until=until)

    if not ends_first:
        writer.close()
    assert read_all(store) == {"spanning": content}
    assert len(content) <= history["bytes"] < len(content) + PART // 2


def test_the_applications_key_cannot_reach_or_disable_the_history(cluster: Cluster, name: str) -> None:
    """It also deletes a bucket of its own, and copies over a file."""
    assert send(cluster, name, "PUT", "/own") == 200
    own, data = cluster.open_s3(name, bucket="own"), cluster.open_s3(name)
    own.put("a", b"own")
    data.put("a", b"data")
    data.put("empty", b"")
    at = time.time()

    own.delete("a")
    assert send(cluster, name, "DELETE", "/own") == 204
    send(cluster, name, "POST", "/data?versioning=", x_remove_history_location="x", x_versions_enabled="false")
    data.copy("empty", "a")
    history = f"AUTH_{name}+history"
    assert send(cluster, name, "PUT", "/data/b", x_amz_copy_source="/versions/a", x_copy_from_account=history) >= 400
    assert send(cluster, name, "DELETE", f"/v1/AUTH_{name}%2Bhistory/versions") >= 400
    restore(cluster, name, at)

    assert (read_all(own), read_all(data)) == ({"a": b"own"}, {"a": b"data", "empty": b""})


def test_a_full_history_refuses_changes_and_forgets_nothing(cluster: Cluster) -> None:
    """New files are still accepted, and a restore is exempt."""
    name = cluster.add_account(history=2500)
    store = cluster.open_s3(name)
    store.put("a", b"0" * 1000)
    at = time.time()
    store.put("a", b"1" * 1000)
    store.put("a", b"2" * 1000)

    with pytest.raises(PermissionDeniedError):
        store.put("a", b"3")
    assert send(cluster, name, "DELETE", "/data/a") == 403
    assert cluster.restore(name, "rehearse")["error"] == "history-full"
    store.put("b", b"new")
    restore(cluster, name, at)

    assert read_all(store) == {"a": b"0" * 1000}


def test_a_time_without_complete_history_is_refused(cluster: Cluster) -> None:
    """That is one before the account existed, before history was turned on again, or whose versions have expired."""
    before, name = time.time(), cluster.add_account()
    store = cluster.open_s3(name)

    def compare(at: float) -> Any:
        return cluster.restore(name, "compare", at=at, under="").get("error")

    store.put("a", b"1")
    first = time.time()
    store.put("a", b"22")
    second = time.time()
    store.put("a", b"333")
    assert (compare(before), compare(first)) == ("time-not-covered", None)

    subprocess.run(cluster.build_command(1, "-c", EXPIRE, name, str(second)), check=True, timeout=60)
    assert (compare(first), cluster.restore(name, "describe")["bytes"]) == ("time-not-covered", 2)
    restore(cluster, name, second)
    assert read_all(store) == {"a": b"22"}

    cluster.set_history(name, 0)
    assert compare(second) == "no-history"
    cluster.set_history(name, 1 << 20)
    assert (compare(second), compare(time.time())) == ("time-not-covered", None)


def test_a_site_that_missed_the_damage_restores_correctly(cluster: Cluster, name: str) -> None:
    """Its listing still shows the old files as live."""
    store = cluster.open_s3(name)
    store.put("changed", b"old")
    store.put("deleted", b"old")
    at = time.time()
    with cluster.without(2):
        store.put("changed", b"new")
        store.delete("deleted")

    with cluster.without(0):
        restore(cluster, name, at, site=2)

    assert [cluster.read_at_site(1, name, path) for path in ("changed", "deleted")] == [b"old", b"old"]


def test_a_restore_stops_when_its_reader_is_gone_and_can_be_repeated(cluster: Cluster, name: str) -> None:
    """No file is left half written."""
    store, files = cluster.open_s3(name), {f"{number}": os.urandom(2000) for number in range(40)}
    for path, content in files.items():
        store.put(path, content)
    options = {"at": time.time(), "under": "", "may_overwrite": True}
    store.delete(list(files))
    shown = []
    with cluster.connect(0, SLOWLY).start("store", PutBackFiles(name, **options), shown.append):
        assert wait_until(lambda: bool(shown), 60, 0.05)
    partial = read_all(store)
    assert partial.items() < files.items()

    cluster.restore(name, "put_back", **options)

    assert read_all(store) == files


def test_a_restore_that_does_not_fit_changes_nothing(cluster: Cluster, name: str) -> None:
    """The space is measured on a small file system here."""
    store = cluster.open_s3(name)
    store.put("a", os.urandom(2 << 20))
    at = time.time()
    store.put("a", b"new")

    answer = cluster.restore(name, "put_back", prelude=ON_SMALL_VOLUME, at=at, under="", may_overwrite=True)

    assert (answer["error"], read_all(store)) == ("no-space", {"a": b"new"})


def test_the_pass_after_the_database_swap_needs_space_only_for_what_it_copies(cluster: Cluster, name: str) -> None:
    """A new file and an overwritten one are each larger than the volume."""
    store = cluster.open_s3(name)
    for path in ("deleted", "overwritten"):
        store.put(path, b"old")
    at = time.time()
    store.delete("deleted")
    for path in ("added", "overwritten"):
        store.put(path, bytes(2 << 20))

    def reconcile(*, may_overwrite: bool) -> Any:
        return cluster.restore(name, "reconcile", prelude=ON_SMALL_VOLUME, at=at, under="", may_overwrite=may_overwrite)

    assert reconcile(may_overwrite=True)["error"] == "no-space"
    assert reconcile(may_overwrite=False)["files"] == 1


def test_the_restore_test_finds_a_version_that_one_site_lacks(cluster: Cluster, name: str) -> None:
    """It passes at the other sites, and leaves nothing that the application sees."""
    store = cluster.open_s3(name)
    store.put("a", b"old")
    with cluster.without(2):
        store.put("a", b"new")
    script = "from playbooks.host.object_store import restore; restore.SETTLE_SECONDS = 0"

    def rehearse(site: int) -> tuple[int, int]:
        result = cluster.restore(name, "rehearse", site, script)
        return result["same"], result["changed"]

    assert (rehearse(0), rehearse(2)) == ((2, 0), (0, 2))
    assert read_all(store) == {"a": b"new"}


def test_a_bucket_is_usable_at_once_at_a_site_that_just_missed_it(cluster: Cluster, name: str) -> None:
    """The servers remember only the buckets that exist."""
    there = cluster.open_s3(name, 1, "own")
    with pytest.raises(FileNotFoundError):
        there.put("a", b"a")
    assert send(cluster, name, "PUT", "/own") == 200

    there.put("a", b"a")

    assert read_all(there) == {"a": b"a"}
