"""Of two conflicting writes to a real store, one fails: through s3fs and through an S3 client."""

import os
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from itertools import compress, repeat

import pytest
from obstore.exceptions import AlreadyExistsError
from obstore.store import S3Store

from playbooks.host.folder_protocol import APPEND_HEADER, WRITER_HEADER
from tests.playbooks.host.object_store.appends import APPEND, append_together
from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster, wait_for
from tests.playbooks.host.object_store.test_restore import send

pytestmark = NEEDS_STORE


LONG_CASES = ((1, 100, "none"), (100, 1, "none"), (10, 10, "site-loss"))
PROMISE = """
import sys
from swift.common.utils import Timestamp
from playbooks.host.object_store import client, replicas
promise = {replicas.PROMISE_HEADER: Timestamp(time.time() + 1).internal}
print(replicas.find_newest(client.StoreClient()._proxy, f"AUTH_{sys.argv[1]}", "data", "a", headers=promise).is_refused)
"""


def create(store: S3Store, name: str, content: bytes) -> bool:
    """Return whether an upload with `If-None-Match: *` was acknowledged."""
    try:
        store.put(name, content, mode="create")
    except AlreadyExistsError:
        return False
    return True


@pytest.mark.parametrize(
    ("threads", "appends", "fault"),
    [(4, 3, "none"), *(pytest.param(*case, marks=pytest.mark.extended) for case in LONG_CASES)],
)
def test_simultaneous_appends_lose_none_that_was_acknowledged(
    cluster: Cluster, threads: int, appends: int, fault: str
) -> None:
    """Two sites append with fsync and close. The third site's server may be killed after the fifth line."""
    store = cluster.open_s3(name := cluster.add_account(is_folder=True))
    store.put("log", b"")

    def read_lines() -> list[str]:
        return bytes(store.get("log").bytes()).decode().split()

    with cluster.mount(name, 0) as here, cluster.mount(name, 1) as there, ThreadPoolExecutor() as pool:
        commands = [[sys.executable, "-c", APPEND, str(mount / "log")] for mount in (here, there)]
        appending = pool.submit(append_together, commands, threads, appends)
        wait_for(lambda: fault == "none" or len(read_lines()) > 4, 300)
        with cluster.without(*([] if fault == "none" else [2])):
            acknowledged, lines = appending.result(), read_lines()
    print(f"{len(acknowledged)} of {2 * threads * appends} acknowledged, {len(lines)} stored")

    assert len(acknowledged) >= threads * appends // 2
    assert acknowledged - set(lines) == set()
    assert len(set(lines)) == len(lines)
    assert all(re.fullmatch(r"host\d-\d+-\d+", line) for line in lines)


@pytest.mark.parametrize("history", [0, 1 << 30])
def test_one_of_several_exclusive_uploads_succeeds(cluster: Cluster, history: int) -> None:
    """The object then has the content of that one."""
    name = cluster.add_account(history=history)
    stores, contents = [cluster.open_s3(name, site) for site in cluster.sites], [b"", b"1", b"22"]
    with ThreadPoolExecutor() as pool:
        for path in map(str, range(10)):
            winners = list(compress(contents, pool.map(create, stores, repeat(path), contents)))

            assert winners == [bytes(stores[0].get(path).bytes())]


def test_a_crashed_writer_blocks_a_name_only_briefly(cluster: Cluster) -> None:
    """It holds the promises of all replicas, for a time in the future."""
    store = cluster.open_s3(name := cluster.add_account())

    assert cluster.run_script(1, PROMISE, name).strip() == "False"
    assert create(store, "a", b"1")  # it gives up after 8 s


def test_a_deletion_can_depend_on_the_content(cluster: Cluster) -> None:
    """An upload cannot, and says so instead of ignoring the condition."""
    store = cluster.open_s3(name := cluster.add_account())
    old, new = (str(store.put("a", content)["e_tag"]) for content in (b"1", b"2"))
    requests = (("PUT", new), ("DELETE", old), ("DELETE", new))

    assert [send(cluster, name, method, "/data/a", if_match=etag) for method, etag in requests] == [501, 412, 204]


def test_a_rename_does_not_delete_what_another_host_has_just_written(cluster: Cluster) -> None:
    """These are the requests of s3fs, with the other host's write between them."""
    store = cluster.open_s3(name := cluster.add_account(is_folder=True))
    store.put("log", b"1")
    assert send(cluster, name, "PUT", "/data/old", x_amz_copy_source="/data/log", x_govcloud_writer="here") == 200
    store.put("log", b"12")

    assert send(cluster, name, "DELETE", "/data/log", x_govcloud_writer="here") == 403
    assert store.get("log").bytes() == b"12"


def test_a_close_does_not_undo_another_hosts_deletion(cluster: Cluster) -> None:
    """The name can be used again at once."""
    store = cluster.open_s3(name := cluster.add_account(is_folder=True))
    store.put("log", b"1\n")
    with cluster.mount(name, 0) as here:
        late = os.open(here / "log", os.O_WRONLY | os.O_APPEND)
        os.write(late, b"late\n")
        store.delete("log")
        with pytest.raises(PermissionError):
            os.close(late)
        (here / "log").write_text("new\n")

    assert store.get("log").bytes() == b"new\n"


def test_an_append_must_keep_the_stored_content(cluster: Cluster) -> None:
    """This holds even for the host that wrote last, whose local copy s3fs may have damaged."""
    bucket = cluster.open_bucket(cluster.add_account(is_folder=True))

    def append(content: bytes) -> int:
        headers = {"content-length": str(len(content)), WRITER_HEADER: "here", APPEND_HEADER: "true"}
        return bucket.upload("log", headers, [content], 60).status

    assert [append(content) for content in (b"12", b"1\x003", b"1", b"123")] == [200, 403, 403, 200]


def test_setting_a_date_does_not_hide_another_hosts_write(cluster: Cluster) -> None:
    """It copies the file onto itself, which must not make this host the file's last writer."""
    name = cluster.add_account(is_folder=True)
    with cluster.mount(name, 0) as here, cluster.mount(name, 1) as there:
        (here / "log").write_text("1\n")
        late = os.open(here / "log", os.O_RDWR | os.O_APPEND)
        os.read(late, 2)  # otherwise the write itself fails, because it cannot download the old content
        (there / "log").write_text("2\n")
        os.utime(late, (0, 0))
        os.write(late, b"late\n")
        with pytest.raises(PermissionError):
            os.close(late)

        assert (there / "log").read_text() == "2\n"
