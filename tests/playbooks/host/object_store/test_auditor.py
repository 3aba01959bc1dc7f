"""The audit of checksums on a real store."""

import pytest

from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster

pytestmark = [*NEEDS_STORE, pytest.mark.extended]
AUDIT = """
from playbooks.host.object_store import auditor, server
began = int(time.time()) - 1
assert auditor.read_audit_time() == 0
server.run_daemon(server.DAEMONS["object"]["auditor"], "/etc/swift/object.conf", "object-auditor", once=True)
assert auditor.read_audit_time() >= began
"""


def test_an_audit_withdraws_a_damaged_file_and_records_its_time(cluster: Cluster) -> None:
    """The damage keeps the file's length."""
    cluster.open_s3(cluster.add_account()).put("a", b"good")
    (file,) = cluster.folder.glob("0/srv/node/data/objects/*/*/*/*.data")
    file.write_bytes(b"evil")

    cluster.run_script(0, AUDIT)

    assert not file.exists()
