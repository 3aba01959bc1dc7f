"""Destroying the cloud and ending the protection leave the original resources as they were.

GOVCLOUD_TEST_ESTATE may name the folder of a running estate, which is of no further use afterwards.
"""

from collections.abc import Iterator

import pytest

from stacks.recovery_points.storage import SNAPSHOT_PREFIX, build_storage_name
from tests.lab.serve.deployed_city import DEPLOY_SECONDS
from tests.lab.whole_servers.estate import DEPARTMENT, LAB_MARKS, SOURCE, TARGET, TIMEOUT_S, Estate, open_estate

pytestmark = [*LAB_MARKS, pytest.mark.extended, pytest.mark.last, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def estate() -> Iterator[Estate]:
    with open_estate() as built:
        yield built


def list_own(estate: Estate, site: str) -> set[str]:
    """Return the names of our servers, security groups, volumes and snapshots in the account's own project."""
    cloud = estate.city.connect(site)
    groups = cloud.network.security_groups(project_id=cloud.current_project_id)
    rows = (*cloud.compute.servers(), *groups, *cloud.block_storage.volumes(), *cloud.block_storage.snapshots())
    return {row.name for row in rows if "govcloud-" in (row.name or "")}


def test_original_resources_are_unchanged_after_destroy(estate: Estate) -> None:
    city, guest, original = estate.city, estate.registry, estate.describe_resources()

    def run(*command: str, expect: int = 0) -> dict:
        return city.govcloud.run(*command, "--json", expect=expect, limit=DEPLOY_SECONDS).document

    with city.edit() as data:
        estate.add_to_topology(data)
    run("deploy", city.path, "--yes")
    run("protect", "run", city.path, "--application", "health-registry")
    run("drift", city.path)
    assert estate.describe_resources() == original

    # The Ceph reader keeps such a snapshot between two copies.
    admin, name = city.connect(SOURCE), SNAPSHOT_PREFIX + build_storage_name(city.cloud.name, guest.id, "copy")
    snapshot = admin.block_storage.create_snapshot(name=name, volume_id=guest.volumes[1], is_forced=True)
    admin.block_storage.wait_for_status(snapshot, "available", interval=0.5, wait=TIMEOUT_S)
    # A real estate has an external network of its own. This one borrows the cloud's, which is about to be deleted.
    (router,) = admin.network.routers(project_id=estate.project)
    admin.network.update_router(router, external_gateway_info={})
    original, at_target = estate.describe_resources(), list_own(estate, TARGET)
    assert {name, f"govcloud-mover.{city.cloud.name}.{DEPARTMENT}"} <= list_own(estate, SOURCE)

    run("destroy", city.path, "--yes")

    assert estate.describe_resources() == original
    assert list_own(estate, SOURCE) == set()
    assert list_own(estate, TARGET) == {one for one in at_target if one.endswith(("-point", "-warm"))} != set()

    with city.edit() as data:
        for application in data["departments"][DEPARTMENT]["applications"].values():
            del application["protect"]
    leftovers = run("protect", "status", city.path)["leftovers"]["storage"]
    assert (guest.id, TARGET, True) in [(one["server"], one["site"], one["has_points"]) for one in leftovers]
    run("protect", "remove", city.path, expect=4)
    assert list_own(estate, TARGET)
    run("protect", "remove", city.path, "--yes")

    assert list_own(estate, TARGET) == set()
    assert estate.describe_resources() == original
