"""Large files on one server, with a lowered size limit and a history copy that takes as long as for gigabytes."""

import errno
import json
import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.playbooks.host.object_store import cluster as servers
from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster, run_cluster

pytestmark = [*NEEDS_STORE, pytest.mark.extended, pytest.mark.timeout(600)]
LIMIT = 48 << 20
"""More than the sockets between two servers can buffer."""
LOWER_LIMITS = f"""
import eventlet
from swift.common import constraints
from playbooks.host.object_store.history import History
constraints.MAX_FILE_SIZE = {LIMIT}
def copy_slowly(self, request, path, replaced_at, copy=History._copy_current):
    eventlet.sleep(65 if path.endswith("slow") else 0)
    copy(self, request, path, replaced_at)
History._copy_current = copy_slowly
"""
RESTORE = f"""{LOWER_LIMITS.replace('"slow"', '"restored"')}
import json, sys
from playbooks.host.calls import Channel
from playbooks.host.object_store.restore_calls import PutBackFiles
PutBackFiles(sys.argv[1], **json.loads(sys.argv[2])).run(Channel(sys.stdout.buffer))
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(servers, "SERVE", servers.SERVE.replace("server.main()", f"{LOWER_LIMITS}server.main()"))
        with run_cluster(tmp_path_factory.mktemp("store"), sites=1) as running:
            yield running


def test_a_file_above_the_limit_is_refused_before_the_history_grows(cluster: Cluster) -> None:
    """The program learns the reason from `close`, and the stored content stays."""
    name = cluster.add_account(is_folder=True)
    with cluster.mount(name, 0) as mount:
        (mount / "video").write_bytes(b"old")
        with pytest.raises(OSError, match=os.strerror(errno.EFBIG)), (mount / "video").open("ab") as file:
            file.write(bytes(LIMIT))

    assert cluster.read_at_site(0, name, "video") == b"old"
    assert cluster.list_stored(f"{name}+history", "versions") == []


def test_a_copy_and_a_restore_wait_while_the_replaced_file_enters_the_history(cluster: Cluster) -> None:
    """Their sources are open but unread for longer than Swift's default timeout. A rename is such a copy."""
    store, content = cluster.open_s3(name := cluster.add_account(is_folder=True)), os.urandom(LIMIT)
    for path in ("source", "restored"):
        store.put(path, content, use_multipart=False)
    options = json.dumps({"at": time.time(), "under": "restored", "may_overwrite": True})
    for path in ("slow", "restored"):
        store.put(path, b"replaced")

    with ThreadPoolExecutor() as pool:
        restoring = pool.submit(cluster.run_script, 0, RESTORE, name, options)
        headers = {"x-amz-copy-source": "/data/source", "content-length": "0"}
        status = cluster.open_bucket(name).upload("slow", headers, (), 300).status

    restoring.result()  # raises if the restore failed
    assert status == 200
    assert [cluster.read_at_site(0, name, path) == content for path in ("slow", "restored")] == [True, True]
