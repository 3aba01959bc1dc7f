"""Tests of the Pulumi program: what each shard registers, compared as plain data."""

import json
import os
from collections import Counter
from functools import cache
from ipaddress import IPv4Address, IPv4Network
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from govcloud.errors import InputInvalid
from stacks.program import read_shard_inputs
from stacks.shards import Shard, count_resources
from tests.stacks import small
from tests.stacks.recorder import Recording, record

GOLDEN = Path(__file__).parent.parent / "golden" / "stacks"
RENEW = "GOVCLOUD_RENEW_GOLDEN"
SECRET = "<secret>"
CONTENT = small.contents(small.cloud())["debian-12"]


@cache
def shards() -> dict[str, Shard]:
    return {shard.stack: shard for shard in small.shards()}


@cache
def recorded(stack: str) -> Recording:
    shard = shards()[stack]
    foundation = shards()[f"smallcity.{shard.site}.foundation"].typed
    return record(shard.typed, foundation)


def rows(recording: Recording) -> list[dict[str, Any]]:
    """Return a recording as a golden file holds it: sorted, without the generated password."""
    found = [
        {
            "type": entry.type,
            "name": entry.name,
            "parent": entry.parent,
            "provider": entry.provider,
            "waits": list(entry.waits),
            "inputs": {k: SECRET if k == "password" else v for k, v in entry.inputs.items()},
        }
        for entry in recording.entries
    ]
    return sorted(found, key=lambda row: (row["type"], row["name"], row["parent"]))


@pytest.mark.parametrize("stack", ["smallcity.east.foundation", "smallcity.east.data", "smallcity.far.roads"])
def test_shard_registers_its_golden_resources(stack: str) -> None:
    """To update the golden files, set GOVCLOUD_RENEW_GOLDEN=1 and review the diff."""
    golden = GOLDEN / f"{stack}.json"
    actual = json.dumps(rows(recorded(stack)), indent=1, sort_keys=True) + "\n"
    if os.environ.get(RENEW):
        golden.parent.mkdir(parents=True, exist_ok=True)
        golden.write_text(actual, encoding="utf-8")

    assert actual == golden.read_text(encoding="utf-8")


def test_recorder_detects_a_wrong_expectation() -> None:
    """The harness compares plain data, not outputs that may never resolve."""
    (project,) = recorded("smallcity.east.data").of("identity/project:Project")

    assert project.inputs["name"] == "data"
    with pytest.raises(AssertionError):
        assert project.inputs["name"] == "another"


@pytest.mark.parametrize("stack", sorted(shards()))
def test_resource_count_equals_the_registered_resources(stack: str) -> None:
    """The size checked against the shard limit is the real one."""
    assert len(recorded(stack).openstack()) == count_resources(shards()[stack].typed)


def test_foundation_does_not_depend_on_departments() -> None:
    """Flavors come from templates and services, and groups from duties."""
    recording = recorded("smallcity.east.foundation")

    assert [f.name for f in recording.of("compute/flavor:Flavor")] == [
        "smallcity-1c-1g-10d",
        "smallcity-1c-2g-20d",
        "smallcity-2c-4g-40d",
    ]
    assert [g.name for g in recording.of("identity/groupV3:GroupV3")] == [
        "smallcity-operate-provider",
        "smallcity-supervise-digital-office",
    ]


def test_foundations_of_two_clouds_share_no_name_and_no_segment() -> None:
    """Two clouds can share one OpenStack, because their names include the cloud's name."""
    other = {shard.stack: shard for shard in small.shards({**small.topology(), "cloud": "village"})}
    foundation = other["village.east.foundation"].typed
    theirs, ours = record(foundation, foundation), recorded("smallcity.east.foundation")
    types = ("compute/flavor:Flavor", "identity/groupV3:GroupV3", "networking/network:Network")

    def kept(recording: Recording, key: str) -> set[str]:
        return {str(entry.inputs[key]) for type_ in types for entry in recording.of(type_) if key in entry.inputs}

    assert kept(ours, "name") & kept(theirs, "name") == set()
    assert kept(ours, "segments") & kept(theirs, "segments") == set()
    assert kept(ours, "segments")


def test_foundation_roles_are_looked_up_by_duty() -> None:
    """Keystone's built-in roles are used, so that every service's policy knows them."""
    outputs = recorded("smallcity.east.foundation").outputs

    assert sorted(outputs["roles"]) == ["manager", "member", "reader"]
    assert sorted(outputs) == ["external", "flavors", "groups", "images", "roles", "shared_groups", "zones"]


def test_moving_an_image_file_is_not_a_change() -> None:
    """The path differs between machines, so only the content identifies an image."""
    (image,) = recorded("smallcity.east.foundation").of("images/image:Image")

    assert (image.name, image.inputs["name"]) == (f"debian-12-{CONTENT[:12]}", "debian-12")
    assert image.inputs["localFilePath"] == "/topology/images/debian-12.raw"
    assert image.ignores == ("localFilePath",)


def test_department_reads_the_foundation_of_its_site() -> None:
    """The stack reference names organization, project and stack, as both engines require."""
    waits = {wait for entry in recorded("smallcity.far.data").entries for wait in entry.waits}

    assert [wait for wait in waits if wait.startswith("StackReference")] == [
        "StackReference organization/govcloud/smallcity.far.foundation"
    ]


def test_department_builder_acts_in_its_project_only() -> None:
    """The department's provider names no clouds.yaml entry, which would override the project."""
    (own,) = [
        e for e in recorded("smallcity.east.data").entries if e.type.startswith("pulumi:providers") and e.name == "data"
    ]

    assert own.inputs["cloud"] == ""
    assert own.inputs["tenantId"] == "id of Project data"
    assert own.inputs["userName"] == "data-builder"
    assert "userId" not in own.inputs


@pytest.mark.slow
def test_department_builder_ignores_os_cloud(monkeypatch: pytest.MonkeyPatch) -> None:
    """OS_CLOUD does not redirect a department into the administrator's project."""
    monkeypatch.setenv("OS_CLOUD", "elsewhere")
    foundation = shards()["smallcity.east.foundation"].typed
    recording = record(shards()["smallcity.east.roads"].typed, foundation)
    (own,) = [e for e in recording.entries if e.type.startswith("pulumi:providers") and e.name == "roads"]

    assert own.inputs["cloud"] == ""


def test_department_password_differs_each_run_and_is_ignored_later() -> None:
    """The first password is kept, so the engine must ignore the one that later runs generate."""
    foundation = shards()["smallcity.east.foundation"].typed
    found = [record(shards()["smallcity.east.empty"].typed, foundation).of("identity/user:User")[0] for _ in range(2)]

    assert found[0].inputs["password"] != found[1].inputs["password"]
    assert {user.ignores for user in found} == {("password",)}


def test_department_private_key_is_the_only_secret_output() -> None:
    """The key that inventories read is encrypted in the state."""
    assert recorded("smallcity.east.data").secret_outputs == {"private_key"}


def test_department_service_server_has_its_marks_and_planned_address() -> None:
    """A service's server is identified by its metadata and has its planned address."""
    recording = recorded("smallcity.west.data")
    server = next(s for s in recording.of("compute/instance:Instance") if s.name == "citizen-db-west-1")
    row = next(r for r in recording.outputs["servers"] if r["name"] == "citizen-db-west-1")
    (subnet,) = recording.of("networking/subnet:Subnet")

    assert server.inputs["metadata"] == {
        "department": "data",
        "govcloud": "govcloud smallcity.west.data",
        "govcloud_kind": "postgresql",
        "govcloud_service": "citizen-db",
        "tier": "critical",
    }
    assert IPv4Address(row["address"]) in IPv4Network(subnet.inputs["cidr"])
    assert IPv4Address(row["address"]) < IPv4Address(subnet.inputs["allocationPools"][0]["start"])


@pytest.mark.slow
def test_image_change_does_not_rebuild_servers() -> None:
    """Nova would rebuild a server for another image and lose its local disk."""
    servers = recorded("smallcity.east.data").of("compute/instance:Instance")

    assert {server.ignores for server in servers} == {("imageId", "blockDevices")}


def test_servers_of_an_application_have_anti_affinity() -> None:
    """Servers of one application never share a hypervisor."""
    recording = recorded("smallcity.east.data")
    groups = recording.of("compute/serverGroup:ServerGroup")
    portals = [s for s in recording.of("compute/instance:Instance") if s.inputs["metadata"].get("application")]

    assert [(g.name, g.inputs["policies"]) for g in groups] == [
        ("citizen-db", "anti-affinity"),
        ("data-portal", "anti-affinity"),
    ]
    assert [s.inputs["schedulerHints"] for s in portals] == [[{"group": "id of ServerGroup data-portal"}]] * 2


def test_growing_an_application_leaves_its_servers_unchanged() -> None:
    """Adding a server, an ingress rule and floating IPs changes no existing server."""
    data = small.topology()
    data["templates"]["office"] |= {"count": 2, "floating": True, "openings": [{"port": 443, "source": "any"}]}
    grown = {shard.stack: shard for shard in small.shards(data)}
    after = record(grown["smallcity.east.roads"].typed, grown["smallcity.east.foundation"].typed)
    (before,) = recorded("smallcity.east.roads").of("compute/instance:Instance")

    assert after.of("compute/instance:Instance")[0].inputs == before.inputs


def test_floating_ip_description_names_its_server() -> None:
    """The server's name is the only natural key that a floating IP can have."""
    addresses = recorded("smallcity.east.data").of("networking/floatingIp:FloatingIp")

    descriptions = [a.inputs["description"] for a in addresses]
    assert descriptions == [f"govcloud smallcity.east.data {server}" for server in ("data-portal-1", "data-portal-2")]
    assert {a.inputs["pool"] for a in addresses} == {"smallcity-edge"}


def test_department_differs_between_sites_only_in_site_values() -> None:
    """Names, quotas, roles and groups are the same at both active sites."""
    east, west = (recorded(f"smallcity.{site}.data") for site in ("east", "west"))
    facts = {"cidr", "gatewayIp", "allocationPools", "fixedIps", "password"}

    def plain(recording: Recording, site: str) -> list[str]:
        kept = [(e.type, e.name, {k: v for k, v in e.inputs.items() if k not in facts}) for e in recording.openstack()]
        lines = (json.dumps(row, sort_keys=True) for row in kept)
        return sorted(row.replace(f"db-{site}-", "db-").replace(f"smallcity.{site}.", "") for row in lines)

    assert plain(east, "east") == plain(west, "west")


def test_subnets_of_a_cloud_do_not_overlap() -> None:
    """No two subnets of the whole cloud overlap."""
    subnets = [s for stack in shards() for s in recorded(stack).of("networking/subnet:Subnet")]
    cidrs = sorted(IPv4Network(subnet.inputs["cidr"]) for subnet in subnets)

    assert len(cidrs) == 3 * 3 + 3 * 2
    assert [a for a, b in pairwise(cidrs) if a.overlaps(b)] == []


def test_names_are_unique_and_fit_openstack_limits() -> None:
    """Names are unique per type and stack, and server names are valid host names."""
    for stack in shards():
        names = Counter((e.type, e.inputs["name"]) for e in recorded(stack).openstack() if "name" in e.inputs)
        assert [name for name, count in names.items() if count > 1] == []
        assert [name for _, name in names if len(name) > 64] == []
        assert [s.name for s in recorded(stack).of("compute/instance:Instance") if len(s.name) > 63] == []


def test_titles_are_not_sent_to_openstack() -> None:
    """No title from the topology appears in any resource's inputs."""
    texts = [json.dumps(row, ensure_ascii=False) for stack in shards() for row in rows(recorded(stack))]

    assert [text for text in texts if "市" in text or "Bureau" in text] == []


def test_program_preview_registers_the_same_resources() -> None:
    """A preview, in which ids are unknown, reaches every resource."""
    shard = shards()["smallcity.east.data"]
    foundation = shards()["smallcity.east.foundation"].typed
    previewed = record(shard.typed, foundation, preview=True)

    assert sorted((e.type, e.name) for e in previewed.entries) == sorted(
        (e.type, e.name) for e in recorded("smallcity.east.data").entries
    )


def test_unknown_shard_is_refused_by_name() -> None:
    """A department that is not placed at the site is an error."""
    cloud, addresses = small.planned()

    with pytest.raises(InputInvalid, match=r"smallcity .* empty .* west") as caught:
        read_shard_inputs(cloud, addresses, "west", "empty", {})
    assert caught.value.code == "shard-not-found"


def test_inputs_read_for_a_shard_equal_the_planned_ones() -> None:
    """`pulumi up` builds the same inputs as the plan."""
    cloud, addresses = small.planned()

    assert [read_shard_inputs(cloud, addresses, s.site, s.name, small.contents(cloud)) for s in shards().values()] == [
        s.typed for s in shards().values()
    ]
