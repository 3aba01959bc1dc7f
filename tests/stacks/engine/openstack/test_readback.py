"""Tests of changes that a site accepts and then does not apply, or applies in its own way."""

from collections.abc import Callable
from typing import Any

import pytest

from stacks.engine.openstack.provider import OpenStackProvider
from stacks.engine.provider import ApiRejected
from tests.stacks.engine.openstack.fake_site import PROJECT, FakeSite, Handler, Reply, answer
from tests.stacks.engine.openstack.test_resource import INSTANCE, SERVER, SERVERS, shown
from tests.stacks.engine.openstack.test_sizes import SMALLER, VOLUME, VOLUMES

NOVA_QUOTA, NOVA_QUOTAS = "openstack:compute/quotaSetV2:QuotaSetV2", "/compute/os-quota-sets/p"
USER, RULES = "openstack:identity/user:User", "/network/v2.0/security-group-rules"
NO_BACKEND = "extend volume:Could not find any available weighted backend."


@pytest.fixture(autouse=True)
def _short_wait_for_reasons(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("stacks.engine.openstack.types.failure_reasons._REASON_WAIT_S", 0.01)


def refuse(call: Callable[[], object], code: str = "change-not-applied") -> str:
    """Return the message of the error with this code that `call` must raise."""
    with pytest.raises(ApiRejected) as caught:
        call()
    assert caught.value.meaning is not None
    assert caught.value.meaning.code == code
    return caught.value.meaning.say("en")


def list_writes(site: FakeSite) -> list[tuple[str, str, Any]]:
    return [(seen.method, seen.path, seen.body or None) for seen in site.seen if seen.method != "GET"]


def volume(**changes: Any) -> Reply:
    usual = {"id": "v1", "name": "v", "size": 100, "status": "in-use", "volume_type": "hdd", "attachments": []}
    return answer(200, {"volume": {**usual, "availability_zone": "nova", **changes}})


def messages(*texts: str) -> Reply:
    listed = [{"id": t, "user_message": t, "resource_uuid": "v1", "created_at": str(n)} for n, t in enumerate(texts)]
    return answer(200, {"messages": listed[::-1]})


def answer_failed_action(site: FakeSite, action: str, details: str) -> None:
    path = f"{SERVERS}/s1/os-instance-actions"
    listed = [{"action": action, "request_id": "new"}, {"action": action, "request_id": "old"}]
    site.on("GET", path, answer(200, {"instanceActions": listed}))
    events = [{"event": "conductor", "result": "Error", "details": details}, {"event": "api", "result": "Success"}]
    site.on("GET", f"{path}/new", answer(200, {"instanceAction": {"events": events}}))


@pytest.mark.parametrize("change", [{"size": 200}, {"volumeType": "ssd"}])
def test_volume_change_without_effect_fails_with_cinders_reason(
    site: FakeSite, provider: OpenStackProvider, change: dict[str, Any]
) -> None:
    """Cinder answers 202, restores the former status and writes a user message a moment later."""
    site.on("GET", f"{VOLUMES}/v1", volume())
    site.on("POST", f"{VOLUMES}/v1/action", answer(202))
    site.on("GET", "/block-storage/messages", messages("earlier"), messages("earlier"), messages("earlier", NO_BACKEND))

    assert NO_BACKEND in refuse(lambda: provider.update(VOLUME, "v1", {}, change, list(change), 20))


@pytest.mark.parametrize(
    ("change", "result"),
    [
        ({"size": 200}, {"size": 200}),
        ({"size": 201}, {"size": 208}),
        ({"volumeType": "ssd"}, {"volume_type": "ssd"}),
        ({"volumeType": "t1"}, {"volume_type": "ssd"}),
    ],
)
def test_applied_volume_change_succeeds_in_every_form(
    site: FakeSite, provider: OpenStackProvider, change: dict[str, Any], result: dict[str, Any]
) -> None:
    """A backend may round the size up, a type may be given by id, and a site may forbid reading messages."""
    site.on("GET", f"{VOLUMES}/v1", volume(), volume(**result))
    site.on("POST", f"{VOLUMES}/v1/action", answer(202))
    site.on("GET", "/block-storage/messages", answer(403))
    site.on("GET", "/block-storage/types/t1", answer(200, {"volume_type": {"id": "t1", "name": "ssd"}}))

    assert provider.update(VOLUME, "v1", {}, change, list(change), 20)["size"] == result.get("size", 100)
    assert len(list_writes(site)) == 1


def test_new_volume_in_another_zone_is_deleted_again(site: FakeSite, provider: OpenStackProvider) -> None:
    """With `allow_availability_zone_fallback`, Cinder silently uses its default zone."""
    site.on("POST", VOLUMES, volume(status="creating"))
    site.on("GET", f"{VOLUMES}/v1", volume(status="available"), volume(status="available"), answer(404))
    site.on("DELETE", f"{VOLUMES}/v1", answer(202))
    wanted = {"name": "v", "size": 100}
    assert provider.create(VOLUME, {**wanted, "availabilityZone": "nova"}, 20).id == "v1"

    refuse(lambda: provider.create(VOLUME, {**wanted, "availabilityZone": "hall-2"}, 20))

    _, request, deletion = list_writes(site)
    assert (request[2]["volume"]["availability_zone"], deletion[0]) == ("hall-2", "DELETE")


def test_attachment_that_nova_gives_up_fails_at_once(site: FakeSite, provider: OpenStackProvider) -> None:
    """The volume becomes available again and the attachment disappears."""
    attachment = {"id": "v1", "volumeId": "v1", "serverId": "s1"}
    site.on("POST", f"{SERVERS}/s1/os-volume_attachments", answer(200, {"volumeAttachment": attachment}))
    site.on("GET", f"{VOLUMES}/v1", volume(status="available"))
    answer_failed_action(site, "attach_volume", "VolumeDeviceNotFound")
    type_, inputs = "openstack:compute/volumeAttach:VolumeAttach", {"instanceId": "s1", "volumeId": "v1"}

    assert "VolumeDeviceNotFound" in refuse(lambda: provider.create(type_, inputs, 20))


@pytest.mark.parametrize(
    ("type_", "path", "key", "name"),
    [
        (NOVA_QUOTA, NOVA_QUOTAS, "quota_set", "cores"),
        ("openstack:blockstorage/quoteSetV3:QuoteSetV3", "/block-storage/os-quota-sets/p", "quota_set", "gigabytes"),
        ("openstack:networking/quotaV2:QuotaV2", "/network/v2.0/quotas/p", "quota", "port"),
    ],
)
def test_quota_counts_only_if_the_service_reports_it(
    site: FakeSite, provider: OpenStackProvider, type_: str, path: str, key: str, name: str
) -> None:
    """A number may come as text, and a service may omit a quota that it lacks. -1 is not the requested limit."""
    site.on("PUT", path, *(answer(200, {key: quota}) for quota in ({name: 64}, {name: "64"}, {}, {name: -1})))
    site.on("GET", "/identity/v3/registered_limits", answer(200, {"registered_limits": []}))
    inputs = {"projectId": "p", name: 64}
    for _ in range(3):
        provider.create(type_, inputs, 20)
    assert len(site.seen) == 3

    assert name in refuse(lambda: provider.update(type_, "p/east", {}, inputs, [name], 20))


@pytest.mark.parametrize("is_enforced", [True, False])
def test_unified_limits_are_written_to_keystone(
    site: FakeSite, provider: OpenStackProvider, *, is_enforced: bool
) -> None:
    """Nova drops the request. Its limit on server groups is the same for all projects, and so is no drift."""
    before = {"cores": 20, "ram": 512, "server_groups": 10}
    after = {**before, "cores": 64, "ram": 1024} if is_enforced else before
    cores, ram = (
        {"service_id": "n", "region_id": "east", "resource_name": f"class:{n}"} for n in ("VCPU", "MEMORY_MB")
    )
    site.on("PUT", NOVA_QUOTAS, answer(200, {"quota_set": before}))
    site.on("GET", NOVA_QUOTAS, answer(200, {"quota_set": after}))
    registered = [cores, ram, {**cores, "region_id": "west"}, {**cores, "service_id": "glance"}]
    site.on("GET", "/identity/v3/registered_limits", answer(200, {"registered_limits": registered}))
    site.on("GET", "/identity/v3/services", answer(200, {"services": [{"id": "n"}]}))
    site.on("GET", "/identity/v3/limits", answer(200, {"limits": [{**ram, "id": "l1", "project_id": "p"}]}))
    site.on("POST", "/identity/v3/limits", answer(201))
    site.on("PATCH", "/identity/v3/limits/l1", answer(200))
    inputs = {"projectId": "p", "cores": 64, "ram": 1024, "serverGroups": 30}

    if is_enforced:
        for outputs in (provider.create(NOVA_QUOTA, inputs, 20).outputs, provider.read(NOVA_QUOTA, "p", inputs, 20)):
            assert outputs is not None
            assert provider.diff(NOVA_QUOTA, inputs, inputs, outputs).changed == ()
    else:
        refuse(lambda: provider.create(NOVA_QUOTA, inputs, 20))
    assert list_writes(site)[1:] == [
        ("POST", "/identity/v3/limits", {"limits": [{**cores, "project_id": "p", "resource_limit": 64}]}),
        ("PATCH", "/identity/v3/limits/l1", {"limit": {"resource_limit": 1024}}),
    ]


def test_flavor_with_other_sizes_is_refused(site: FakeSite, provider: OpenStackProvider) -> None:
    """So is a server that runs with another flavor."""
    sizes, type_ = {"name": "m", "vcpus": 2, "ram": 4096, "disk": 20}, "openstack:compute/flavor:Flavor"
    site.on("POST", "/compute/flavors", answer(200, {"flavor": {**sizes, "id": "f"}}))
    site.on("POST", SERVERS, shown("BUILD"))
    site.on("GET", f"{SERVERS}/s1", shown("ACTIVE"))

    assert provider.create(type_, sizes, 20).id == "f"
    refuse(lambda: provider.create(type_, {**sizes, "disk": 40}, 20))
    refuse(lambda: provider.create(INSTANCE, SMALLER, 20))


@pytest.mark.parametrize(("action", "key"), [("resize", "flavorId"), ("rebuild", "imageId")])
def test_server_change_without_a_host_fails_with_novas_reason(
    site: FakeSite, provider: OpenStackProvider, action: str, key: str
) -> None:
    """The server stays ACTIVE without a fault; the reason is in the events of the newest action."""
    site.on("GET", f"{SERVERS}/s1", shown("ACTIVE"))
    site.on("POST", f"{SERVERS}/s1/action", answer(202))
    answer_failed_action(site, action, "No valid host was found. ")

    assert "No valid host" in refuse(lambda: provider.update(INSTANCE, "s1", SERVER, {**SERVER, key: "g"}, [key], 20))


def test_soft_deleted_server_is_deleted_for_good(site: FakeSite, provider: OpenStackProvider) -> None:
    """It would keep its port and its quota, which its replacement needs."""
    site.on("DELETE", f"{SERVERS}/s1", answer(204))
    deleting = shown("SOFT_DELETED", **{"OS-EXT-STS:task_state": "deleting"})
    site.on("GET", f"{SERVERS}/s1", shown("SOFT_DELETED"), deleting, answer(404))
    site.on("POST", f"{SERVERS}/s1/action", answer(202))

    provider.delete(INSTANCE, "s1", SERVER, {}, 20)

    assert [body for *_, body in list_writes(site)] == [None, {"forceDelete": None}]
    assert site.requests().count(f"GET {SERVERS}/s1") == 3


def test_server_that_someone_else_soft_deleted_is_kept(site: FakeSite, provider: OpenStackProvider) -> None:
    """It can still be restored, so the error names it instead."""
    site.on("POST", SERVERS, answer(409, {"conflictingRequest": {"message": "Port p1 is still in use."}}))
    site.on("GET", "/network/v2.0/ports/p1", answer(200, {"port": {"device_id": "s1"}}))
    site.on("GET", f"{SERVERS}/s1", shown("SOFT_DELETED"))

    refuse(lambda: provider.create(INSTANCE, {**SERVER, "networks": [{"port": "p1"}]}, 20), "server-soft-deleted")
    assert len(list_writes(site)) == 1


@pytest.mark.parametrize("is_stock", [True, False])
def test_new_security_group_gets_the_stock_rules_at_every_site(
    site: FakeSite, provider: OpenStackProvider, *, is_stock: bool
) -> None:
    """The other site's templates open SSH and allow only HTTPS out. A stock site costs no extra request."""
    egress = {"direction": "egress", "ethertype": "IPv4", "protocol": None, "remote_ip_prefix": None}
    stock = [{**egress, "id": "4"}, {**egress, "id": "6", "ethertype": "IPv6"}]
    own = [{**egress, "id": "https", "protocol": "tcp"}, {**egress, "id": "ssh", "direction": "ingress"}]
    group = {"id": "g", "name": "g", "tags": [], "security_group_rules": stock if is_stock else own}
    site.on("POST", "/network/v2.0/security-groups", answer(201, {"security_group": group}))
    site.on("POST", RULES, answer(201))

    provider.create("openstack:networking/secGroup:SecGroup", {"name": "g"}, 20)

    rule = {"security_group_rule": {"security_group_id": "g", "direction": "egress", "ethertype": "IPv4"}}
    repairs = [("DELETE", f"{RULES}/https", None), ("DELETE", f"{RULES}/ssh", None), ("POST", RULES, rule)]
    assert list_writes(site)[1:] == ([] if is_stock else repairs)


def test_service_account_is_exempt_from_the_inactivity_rule(site: FakeSite, provider: OpenStackProvider) -> None:
    """An account that an earlier release created is updated in place, once."""
    inputs = {"name": "builder", "ignorePasswordExpiry": True}
    options = {"ignore_password_expiry": True, "ignore_user_inactivity": True}
    reply = answer(200, {"user": {"id": "u", "name": "builder", "options": options}})
    site.on("POST", "/identity/v3/users", reply)
    site.on("PATCH", "/identity/v3/users/u", reply)

    earlier = provider.diff(USER, inputs, inputs, inputs)
    updated, created = (
        provider.update(USER, "u", inputs, inputs, earlier.changed, 20),
        provider.create(USER, inputs, 20),
    )

    assert earlier.replace == ()
    assert [body["user"]["options"] for *_, body in list_writes(site)] == [options, options]
    assert not any(provider.diff(USER, inputs, inputs, outputs).changed for outputs in (updated, created.outputs))


@pytest.mark.parametrize("option", ["ignore_user_inactivity", "ignore_password_expiry"])
def test_service_account_is_created_once_on_a_keystone_without_that_rule(
    site: FakeSite, provider: OpenStackProvider, option: str
) -> None:
    """The refusal is that of Keystone 16 (Train). One of another option is no reason to try again."""
    inputs = {"name": "builder", "ignorePasswordExpiry": True}
    message = f"Invalid input for field 'options': Additional properties are not allowed ('{option}' was unexpected)"

    def create(handler: Handler) -> None:
        user = site.seen[-1].body["user"]
        refusal = answer(400, {"error": {"message": message}})
        (refusal if option in user["options"] else answer(201, {"user": {"id": "u", **user}}))(handler)

    site.on("POST", "/identity/v3/users", create)

    if option == "ignore_user_inactivity":
        assert not provider.diff(USER, inputs, inputs, provider.create(USER, inputs, 20).outputs).changed
    else:
        with pytest.raises(ApiRejected):
            provider.create(USER, inputs, 20)
        assert len([path for _, path, _ in list_writes(site) if path.endswith("/users")]) == 1


def test_image_with_clones_is_hidden_and_deleted_with_the_next_one(site: FakeSite, provider: OpenStackProvider) -> None:
    kind, images, inputs = "openstack:images/image:Image", "/image/v2/images", {"properties": {"govcloud": "ours"}}
    hidden = {"id": "old", "owner": PROJECT, "tags": ["govcloud-retired"], "govcloud": "ours"}
    foreign = [
        hidden | {"id": "a", "govcloud": "theirs"},
        hidden | {"id": "b", "owner": "x"},
        hidden | {"id": "c", "tags": []},
    ]
    site.on("GET", images, answer(200, {"images": [hidden, *foreign]}))
    site.on("DELETE", f"{images}/old", answer(409, {"message": "in use"}), answer(204))
    site.on("PATCH", f"{images}/old", answer(200, hidden))
    site.on("DELETE", f"{images}/new", answer(204))

    provider.delete(kind, "old", inputs, {}, 20)
    provider.delete(kind, "new", inputs, {}, 20)

    writes = [(method, path.removeprefix(images), body) for method, path, body in list_writes(site) if images in path]
    assert [one[:2] for one in writes] == [
        ("DELETE", "/old"),
        ("PATCH", "/old"),
        ("DELETE", "/new"),
        ("DELETE", "/old"),
    ]
    assert {one["path"]: one["value"] for one in writes[1][2]} == {"/os_hidden": True, "/tags": hidden["tags"]}


@pytest.mark.parametrize(("status", "deletions"), [("deleting", []), ("available", [f"{VOLUMES}/v1"])])
def test_server_is_deleted_with_its_root_volume_but_not_its_data(
    site: FakeSite, provider: OpenStackProvider, status: str, deletions: list[str]
) -> None:
    """Nova reports success even if Cinder did not delete the root volume."""
    attached = [{"id": "v1", "delete_on_termination": True}, {"id": "data", "delete_on_termination": False}]
    server = {**SERVER, "status": "ACTIVE", "os-extended-volumes:volumes_attached": attached}
    site.on("GET", f"{SERVERS}/s1", answer(200, {"server": server}), answer(404))
    site.on("DELETE", f"{SERVERS}/s1", answer(204))
    site.on("GET", f"{VOLUMES}/v1", volume(status=status), volume(status="deleting"), answer(404))
    site.on("DELETE", f"{VOLUMES}/v1", answer(202))

    provider.delete(INSTANCE, "s1", {"blockDevices": [{"deleteOnTermination": True}]}, {}, 20)

    assert [path for _, path, _ in list_writes(site)] == [f"{SERVERS}/s1", *deletions]
    assert site.requests().count(f"GET {VOLUMES}/v1") == 3


def test_failed_step_of_a_resize_is_named_on_train(site: FakeSite, provider: OpenStackProvider) -> None:
    """Train refuses the microversion that has the details."""
    path, events = f"{SERVERS}/s1/os-instance-actions", [{"event": "cold_migrate", "result": "Error"}]

    def answer_as_train(handler: Handler) -> None:
        is_known = site.seen[-1].headers["openstack-api-version"] <= "compute 2.79"
        (answer(200, {"instanceAction": {"events": events}}) if is_known else answer(406))(handler)

    site.on("GET", f"{SERVERS}/s1", shown("ACTIVE"))
    site.on("POST", f"{SERVERS}/s1/action", answer(202))
    site.on("GET", path, answer(200, {"instanceActions": [{"action": "resize", "request_id": "new"}]}))
    site.on("GET", f"{path}/new", answer_as_train)

    resized = {**SERVER, "flavorId": "g"}
    assert "cold_migrate failed" in refuse(lambda: provider.update(INSTANCE, "s1", SERVER, resized, ["flavorId"], 20))
