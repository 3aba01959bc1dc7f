"""Tests of what a site already provides: differently named roles, images and an availability zone."""

from pathlib import Path
from typing import Any

import pytest

from govcloud.errors import InputInvalid
from stacks.image_files import image_hashes, require_images
from stacks.shards import Shard, count_resources
from tests.stacks import small
from tests.stacks.recorder import Recording, record

ID = "6a0c4a1e-0f9b-4f43-9a55-0f3d6c1f7a11"
FOUNDATION = "smallcity.east.foundation"


def shards(**has: Any) -> dict[str, Shard]:
    """Return the small cloud's shards, with these settings at site east."""
    data = small.topology()
    data["sites"]["east"] |= has
    return {shard.stack: shard for shard in small.shards(data)}


def recorded(name: str, **has: Any) -> Recording:
    found = shards(**has)
    return record(found[f"smallcity.east.{name}"].typed, found["smallcity.east.foundation"].typed)


def looked_up(recording: Recording, function: str) -> list[dict[str, Any]]:
    return [asked for token, asked in recording.looked_up if token == function]


def test_roles_are_looked_up_under_the_names_of_the_site() -> None:
    """An older Keystone has no manager role, so two duties share one, which is looked up once."""
    foundation = recorded("foundation", roles={"manager": "member", "member": "_member_"})

    assert sorted(asked["name"] for asked in looked_up(foundation, "getRole")) == ["_member_", "member", "reader"]


def test_grants_use_each_site_role_once() -> None:
    """Each duty gets the site's role for it, without duplicate assignments."""
    grants = recorded("data", roles={"manager": "member"}).of("identity/roleAssignment:RoleAssignment")
    given = [(e.inputs["roleId"], e.inputs.get("groupId"), e.inputs.get("userId")) for e in grants]

    assert [grant.name for grant in grants] == [
        "data-builder-member",
        "data-use-member",
        "smallcity-operate-provider-member",
        "smallcity-supervise-digital-office-reader",
    ]
    assert len(set(given)) == len(given)


def test_image_that_the_site_has_is_not_uploaded() -> None:
    """Only a public image matches, because any tenant can give a private image the same name."""
    foundation = recorded("foundation", images={"debian-12": "Debian 12"})

    assert foundation.of("images/image:Image") == []
    assert looked_up(foundation, "getImage") == [{"name": "Debian 12", "visibility": "public", "mostRecent": True}]
    assert foundation.outputs["images"] == {"debian-12": "id of getImage Debian 12"}
    assert len(foundation.openstack()) == count_resources(shards(images={"debian-12": "x"})[FOUNDATION].typed)


def test_image_id_is_used_without_a_lookup() -> None:
    """An id identifies one image, whatever its visibility."""
    assert recorded("foundation", images={"debian-12": ID}).outputs["images"] == {"debian-12": ID}


@pytest.mark.parametrize(("sites", "needed"), [(("east", "west"), ["debian-12"]), (("east", "west", "far"), [])])
def test_image_file_is_read_only_where_some_site_lacks_the_image(
    tmp_path: Path, sites: tuple[str, ...], needed: list[str]
) -> None:
    """No image file is needed if every site provides the image."""
    data = small.topology()
    for site in sites:
        data["sites"][site]["images"] = {"debian-12": "Debian 12"}
    cloud = small.cloud(data)
    contents = image_hashes(cloud, tmp_path)

    assert list(contents) == needed
    if not needed:
        require_images(cloud, contents, tmp_path)


def test_servers_use_the_availability_zone_of_the_site() -> None:
    """Without the setting, Nova chooses the zone."""
    there, chosen = recorded("data", availability_zone="az-2"), recorded("data")
    zones = [{s.inputs.get("availabilityZone") for s in r.of("compute/instance:Instance")} for r in (there, chosen)]

    assert zones == [{"az-2"}, {None}]


def test_server_group_quota_equals_the_server_quota() -> None:
    """The default quota would reject a department's eleventh server group."""
    (quota,) = recorded("data").of("compute/quotaSetV2:QuotaSetV2")

    assert quota.inputs["serverGroups"] == quota.inputs["serverGroupMembers"] == quota.inputs["instances"] == 20


def test_service_servers_get_floating_ips_if_the_site_requires_them() -> None:
    """These addresses are added to the department's quota."""
    found = shards(access={"floating": True})["smallcity.east.data"].typed
    there, usual = recorded("data", access={"floating": True}), recorded("data")
    entrances = [{r["name"]: r.get("entrance") for r in recording.outputs["servers"]} for recording in (there, usual)]
    quotas = [r.of("networking/quotaV2:QuotaV2")[0].inputs["floatingip"] for r in (there, usual)]

    assert entrances[0] == {
        "citizen-db-east-1": "floating of citizen-db-east-1",
        "data-portal-1": None,
        "data-portal-2": None,
    }
    assert set(entrances[1].values()) == {None}
    assert quotas == [6, 5]
    assert len(there.openstack()) == count_resources(found) == len(usual.openstack()) + 2


def test_floating_access_without_an_edge_zone_is_refused() -> None:
    """There is no network to allocate the floating IPs from."""
    data = small.topology()
    del data["zones"]["edge"]
    data["templates"]["web"]["floating"] = False
    data["sites"]["east"]["access"] = {"floating": True}

    with pytest.raises(InputInvalid, match="citizen-db") as caught:
        small.shards(data)
    assert caught.value.code == "edge-zone-missing"
