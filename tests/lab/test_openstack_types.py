"""Creating, reading, diffing, finding, updating and deleting every resource type at a real site."""

import secrets
import time
from collections.abc import Iterator
from typing import Any

import pytest
from cryptography.hazmat.primitives import serialization

from stacks.engine.openstack.provider import make_provider_factory
from stacks.engine.openstack.specs import no_creation_time
from stacks.engine.openstack.types import KINDS
from stacks.engine.provider import ApiRejected, CloudObject, CreationWindow
from tests.lab import census
from tests.lab.single_site import LAB
from tests.lab.type_cases import CASES, ResourceTypeCase
from tests.lab.type_world import SECONDS, ResourceFactory

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(600)]

ROWS = pytest.mark.parametrize("case", CASES, ids=lambda case: case.type.rsplit(":", 1)[1])
NO_UPDATE = [case for case in CASES if case.changed is None]


@pytest.fixture(scope="module")
def world(testcity: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ResourceFactory]:
    """One site of the lab; what the tests left is removed."""
    entry = testcity.cloud.sites["east"].openstack
    connection = census.connect(entry, testcity.clouds_yaml)
    provider = make_provider_factory({entry: 8})("openstack", {"cloud": entry})
    made = ResourceFactory(provider, connection, f"t-types-{secrets.token_hex(3)}", tmp_path_factory.mktemp("types"))
    yield made
    made.close()


def create(world: ResourceFactory, case: ResourceTypeCase) -> tuple[CloudObject, dict[str, Any]]:
    inputs = {**({"name": world.prefix} if _named(case) else {}), **case.inputs(world)}
    checked = world.check(case.type, inputs)
    return world.provider.create(case.type, checked, SECONDS), checked


def _named(case: ResourceTypeCase) -> bool:
    return "name" in KINDS[case.type].by_name


def seen(world: ResourceFactory, case: ResourceTypeCase, id_: str) -> Any:
    return case.see(world.see, id_)


def test_every_type_has_a_case() -> None:
    """No resource type is left untested."""
    assert sorted(case.type for case in CASES) == sorted(KINDS)


@ROWS
def test_resource_lifecycle_follows_its_inputs(world: ResourceFactory, case: ResourceTypeCase) -> None:
    """Each step from creation to deletion is verified with openstacksdk."""
    provider = world.provider
    began = time.time()
    found, inputs = create(world, case)
    try:
        assert seen(world, case, found.id) == case.made(world)
        assert provider.diff(case.type, inputs, inputs, found.outputs).changed == ()
        _read_and_found(world, case, found, inputs)
        _dated(world, case, inputs, began)
        if case.changed is not None:
            inputs, found = _changed(world, case, found, inputs)
            assert seen(world, case, found.id) == case.changed(world)
    finally:
        provider.delete(case.type, found.id, inputs, found.outputs, SECONDS)
    _gone(world, case, found, inputs)


def _read_and_found(world: ResourceFactory, case: ResourceTypeCase, found: CloudObject, inputs: dict[str, Any]) -> None:
    """Reading tells what creating told; finding finds it, unless it is known."""
    read = world.provider.read(case.type, found.id, inputs, SECONDS)
    assert read == found.outputs
    assert [item.id for item in world.provider.find(case.type, inputs, frozenset(), SECONDS)] == [found.id]
    assert world.provider.find(case.type, inputs, frozenset({found.id}), SECONDS) == []


def _dated(world: ResourceFactory, case: ResourceTypeCase, inputs: dict[str, Any], began: float) -> None:
    """Where its row says that the API tells, an object is a stranger at any time but that of its making."""
    # An interface on a port of the program's own has that port's age.
    told = KINDS[case.type].creation_time is not no_creation_time and not inputs.get("portId")
    for window, strange in ((CreationWindow(began, time.time()), False), (CreationWindow(0, 0), told)):
        (item,) = world.provider.find(case.type, inputs, frozenset(), SECONDS, window)
        assert bool(item.foreign_created_at) is strange


def _changed(
    world: ResourceFactory, case: ResourceTypeCase, found: CloudObject, inputs: dict[str, Any]
) -> tuple[dict[str, Any], CloudObject]:
    """Change in place, twice: an update is safe to repeat."""
    wanted = world.check(case.type, {**inputs, **case.changes(world)}, inputs)
    difference = world.provider.diff(case.type, inputs, wanted, found.outputs)
    rows = KINDS[case.type].by_name
    given_up = {name for name, value in case.changes(world).items() if value is None and rows[name].computed}
    assert set(difference.changed) == set(case.changes(world)) - given_up
    assert difference.replace == ()
    for _ in range(2):
        outputs = world.provider.update(case.type, found.id, inputs, wanted, difference.changed, SECONDS)
    assert world.provider.diff(case.type, wanted, wanted, outputs).changed == ()
    assert world.provider.diff(case.type, inputs, inputs, outputs).changed != ()
    return wanted, CloudObject(found.id, outputs)


def _gone(world: ResourceFactory, case: ResourceTypeCase, found: CloudObject, inputs: dict[str, Any]) -> None:
    """Gone for both clients, and deleting it again is no failure; a quota is back at its default."""
    if case.lasting:
        wanted = (case.made(world), case.changed and case.changed(world))
        assert seen(world, case, found.id) not in wanted
        return
    assert seen(world, case, found.id) is None
    assert world.provider.read(case.type, found.id, inputs, SECONDS) is None
    assert world.provider.find(case.type, inputs, frozenset(), SECONDS) == []
    world.provider.delete(case.type, found.id, inputs, found.outputs, SECONDS)


@pytest.mark.parametrize("case", NO_UPDATE, ids=lambda case: case.type.rsplit(":", 1)[1])
def test_type_without_update_is_replaced_for_every_change(case: ResourceTypeCase) -> None:
    """A type without an update case can update in place only the properties that affect its deletion."""
    kind = KINDS[case.type]
    assert {row.name for row in kind.properties if not row.force_new} <= {"device"}


def test_deleting_a_project_deletes_its_default_security_group(world: ResourceFactory) -> None:
    """Neutron creates a `default` group for each project and never deletes it by itself."""
    found = world.make("openstack:identity/project:Project", name=world.name("grouped"))
    # Listing a project's groups is what makes Neutron make the default one.
    assert [group.name for group in world.see.network.security_groups(project_id=found.id)] == ["default"]
    world.provider.delete("openstack:identity/project:Project", found.id, {}, {}, SECONDS)
    raw = world.see.network.get("/security-groups", params={"fields": ["id", "project_id"]}).json()["security_groups"]
    assert found.id not in {group["project_id"] for group in raw}


def test_server_is_resized_in_place(world: ResourceFactory) -> None:
    """A run that was interrupted between resize and confirm is completed too."""
    type_ = "openstack:compute/instance:Instance"
    small, large = world.flavors
    inputs = {"flavorId": small, "imageId": world.image, "networks": [{"uuid": world.network}] if world.subnet else []}
    checked = world.check(type_, {**inputs, "name": world.name("resized")})
    found = world.provider.create(type_, checked, SECONDS)
    try:
        wanted = {**checked, "flavorId": large}
        assert world.provider.diff(type_, checked, wanted, found.outputs).replace == ()
        world.see.compute.resize_server(found.id, large)
        outputs = world.provider.update(type_, found.id, checked, wanted, ["flavorId"], SECONDS)
        server = world.see.compute.get_server(found.id)
        assert (server.status, server.flavor["original_name"]) == ("ACTIVE", world.name("large"))
        assert outputs["flavorId"] == large
    finally:
        world.provider.delete(type_, found.id, checked, found.outputs, SECONDS)


def test_unschedulable_server_fails_with_novas_reason(world: ResourceFactory) -> None:
    """The failed server is deleted."""
    type_ = "openstack:compute/instance:Instance"
    huge = world.make("openstack:compute/flavor:Flavor", name=world.name("huge"), ram=2**30, vcpus=1, disk=1)
    inputs = {
        "flavorId": huge.id,
        "imageId": world.image,
        "networks": [{"uuid": world.network}] if world.subnet else [],
    }
    checked = world.check(type_, {**inputs, "name": world.name("impossible")})
    with pytest.raises(ApiRejected, match=r"(?i)no valid host|quota"):
        world.provider.create(type_, checked, SECONDS)
    assert list(world.see.compute.servers(name=world.name("impossible"))) == []


def test_name_taken_is_refused_with_the_apis_message(world: ResourceFactory) -> None:
    """Another owner's project with the same name is neither changed nor adopted."""
    theirs = world.see.identity.create_project(name=world.name("theirs"), description="theirs")
    try:
        checked = world.check("openstack:identity/project:Project", {"name": world.name("theirs")})
        with pytest.raises(ApiRejected) as caught:
            world.provider.create("openstack:identity/project:Project", checked, SECONDS)
        assert caught.value.status == 409
        assert world.see.identity.get_project(theirs.id).description == "theirs"
    finally:
        world.see.identity.delete_project(theirs.id)


def test_manual_change_is_detected_and_reverted(world: ResourceFactory) -> None:
    """Read, diff and update together repair drift."""
    type_ = "openstack:networking/network:Network"
    checked = world.check(type_, {"name": world.name("drift"), "description": "ours", "tags": ["a"]})
    found = world.provider.create(type_, checked, SECONDS)
    try:
        world.see.network.update_network(found.id, description="by hand")
        read = world.provider.read(type_, found.id, checked, SECONDS) or {}
        difference = world.provider.diff(type_, checked, checked, read)
        assert difference.changed == ("description",)
        world.provider.update(type_, found.id, checked, checked, difference.changed, SECONDS)
        assert world.see.network.get_network(found.id).description == "ours"
    finally:
        world.provider.delete(type_, found.id, checked, found.outputs, SECONDS)


def test_private_key_made_by_nova_belongs_to_its_public_key(world: ResourceFactory) -> None:
    """Only the create response contains the private key."""
    found = world.make("openstack:compute/keypair:Keypair", name=world.name("made"))
    private = serialization.load_pem_private_key(found.outputs["privateKey"].encode(), password=None)
    public = private.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    assert found.outputs["publicKey"].startswith(public.decode())


def test_create_makes_no_redundant_api_calls(world: ResourceFactory) -> None:
    """The outputs come from the create response, without another read."""
    role = _case("role:").type
    world.provider.find(role, world.check(role, {"name": world.name("nobody")}), frozenset(), SECONDS)  # logs in
    for case, calls in ((_case("groupV3"), 1), (_case("role:"), 1), (_case("secGroupRule"), 1), (_case("router:"), 2)):
        case.inputs(world)
        before = world.provider.calls
        found, inputs = create(world, case)
        assert world.provider.calls - before == calls, case.type
        world.provider.delete(case.type, found.id, inputs, found.outputs, SECONDS)


def _case(part: str) -> ResourceTypeCase:
    return next(case for case in CASES if part in case.type)
