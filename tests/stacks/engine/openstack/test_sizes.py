"""Tests that a size change which the site does not apply is reported as a failure."""

import pytest

from stacks.engine.openstack.provider import OpenStackProvider
from stacks.engine.provider import ApiRejected
from tests.stacks.engine.openstack.fake_site import FakeSite, answer
from tests.stacks.engine.openstack.test_resource import INSTANCE, SERVER, SERVERS, shown

VOLUME, VOLUMES = "openstack:blockstorage/volume:Volume", "/block-storage/volumes"
SMALLER = {**SERVER, "flavorId": "g"}


def test_resize_reverted_by_nova_is_refused(site: FakeSite, provider: OpenStackProvider) -> None:
    """The server runs with its old flavor, so Nova's reason is reported and nothing is confirmed."""
    site.on("GET", f"{SERVERS}/s1", shown("ACTIVE"), shown("ACTIVE", fault={"message": "Unable to resize disk down."}))
    site.on("POST", f"{SERVERS}/s1/action", answer(202))

    with pytest.raises(ApiRejected, match="Unable to resize disk down"):
        provider.update(INSTANCE, "s1", SERVER, SMALLER, ["flavorId"], 10)
    assert [seen.body for seen in site.seen if seen.method == "POST"] == [{"resize": {"flavorRef": "g"}}]


def test_resize_is_confirmed_when_the_site_requires_it(site: FakeSite, provider: OpenStackProvider) -> None:
    """A resize left by an interrupted run is confirmed too."""
    resized = {"flavor": {"id": "g"}}
    site.on("GET", f"{SERVERS}/s1", shown("VERIFY_RESIZE", **resized), shown("ACTIVE", **resized))
    site.on("POST", f"{SERVERS}/s1/action", answer(204))

    assert provider.update(INSTANCE, "s1", SERVER, SMALLER, ["flavorId"], 10)["flavorId"] == "g"
    assert [seen.body for seen in site.seen if seen.method == "POST"] == [{"confirmResize": None}]


@pytest.mark.parametrize("wanted", [400, 500])
def test_volume_never_shrinks(site: FakeSite, provider: OpenStackProvider, wanted: int) -> None:
    """A larger volume is an error; one of the desired size was extended before an interruption."""
    held = {"id": "v1", "name": "v", "size": 500, "status": "in-use", "attachments": [], "metadata": {}}
    site.on("GET", f"{VOLUMES}/v1", answer(200, {"volume": held}))

    def update() -> object:
        return provider.update(VOLUME, "v1", {"size": 300}, {"name": "v", "size": wanted}, ["size"], 10)["size"]

    if wanted < 500:
        with pytest.raises(ApiRejected, match=r"500 GB.* 400"):
            update()
    else:
        assert update() == 500
    assert {seen.method for seen in site.seen} == {"GET"}
