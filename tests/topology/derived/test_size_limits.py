"""Every database, bucket and folder has a size limit, whether or not it declares one."""

from tests.topology.derived.test_history import build_cloud
from topology.derived.applications import list_needs_of_service
from topology.derived.size_limits import compute_size_limit_gb


def test_the_default_is_a_share_of_the_service_that_other_accounts_do_not_change() -> None:
    """The store has 200 GiB."""
    needs = {"a": {"bucket": "files"}, "b": {"bucket": "files"}, "c": {"bucket": "files", "size_gb": 150}}
    cloud = build_cloud(needs | {"db": {"database": "citizen-db"}})
    database = cloud.services["citizen-db"]

    def list_limits(service: str) -> list[int]:
        return [compute_size_limit_gb(cloud, need) for need in list_needs_of_service(cloud, service)]

    assert list_limits("files") == [50, 50, 150]
    assert list_limits("citizen-db") == [(database.volume_gb or database.flavor.disk_gb) // 2]
