"""Tests of create, read, update, delete and find against a local server, including failed calls."""

import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from typing import Any

import pytest

from stacks.engine.openstack import resource
from stacks.engine.openstack.provider import OpenStackProvider
from stacks.engine.provider import UNUSABLE_KEY, ApiRejected, CreationWindow, ResponseLost
from tests.stacks.engine.openstack.fake_site import PROJECT, FakeSite, Handler, answer, reset, slow

NETWORK = "openstack:networking/network:Network"
INSTANCE = "openstack:compute/instance:Instance"
PROJECT_TYPE = "openstack:identity/project:Project"
GRANT = "openstack:identity/roleAssignment:RoleAssignment"
KEYPAIR = "openstack:compute/keypair:Keypair"
NETS, SERVERS = "/network/v2.0/networks", "/compute/servers"
ASKED = {"name": "n", "tags": ["a"], "mtu": 1400, "valueSpecs": {"vendor": "x"}}
QUOTA, QUOTAS = "openstack:compute/quotaSetV2:QuotaSetV2", "/compute/os-quota-sets"
VOLUME_QUOTA = "openstack:blockstorage/quoteSetV3:QuoteSetV3"
METHODS = {"read": "GET", "delete": "DELETE"}
SERVER = {"name": "s", "flavorId": "f", "imageId": "i", "networks": [{"uuid": "n1"}]}


def network(id_: str = "n1", **changes: Any) -> dict[str, Any]:
    return {"id": id_, "name": "n", "tenant_id": PROJECT, "admin_state_up": True, "mtu": 1400, "tags": [], **changes}


def server(status: str, **changes: Any) -> dict[str, Any]:
    return {
        "id": "s1",
        "name": "s",
        "status": status,
        "tenant_id": PROJECT,
        "flavor": {"id": "f"},
        "image": {"id": "i"},
        "metadata": {},
        "created": "",
        "updated": "",
        "addresses": {},
        **changes,
    }


def ask_of_quota(provider: OpenStackProvider, call: str) -> object:
    inputs = {"projectId": "p1", "cores": 1}
    if call == "read":
        return provider.read(QUOTA, "p1/east", inputs, 10)
    provider.delete(QUOTA, "p1/east", inputs, {}, 10)
    return None


def shown(status: str, **changes: Any) -> Any:
    return answer(200, {"server": server(status, **changes)})


def test_create_sends_given_inputs_once_and_returns_outputs(site: FakeSite, provider: OpenStackProvider) -> None:
    """There is one POST, one PUT for the tags and no GET, because the responses supply the outputs."""
    site.on("POST", NETS, answer(201, {"network": network()}))
    site.on("PUT", f"{NETS}/n1/tags", answer(200, {"tags": ["a"]}))
    found = provider.create(NETWORK, ASKED, 10)
    assert site.requests() == [f"POST {NETS}", f"PUT {NETS}/n1/tags"]
    assert site.seen[0].body == {"network": {"name": "n", "mtu": 1400, "vendor": "x"}}
    assert found.id == found.outputs["id"] == "n1"
    assert (found.outputs["allTags"], found.outputs["tags"], found.outputs["region"]) == (["a"], ["a"], "east")
    assert found.outputs["__meta"].startswith('{"e2bfb730')


def test_create_rejected_midway_is_rolled_back(site: FakeSite, provider: OpenStackProvider) -> None:
    """A rejected create leaves nothing behind."""
    site.on("POST", NETS, answer(201, {"network": network()}))
    site.on("PUT", f"{NETS}/n1/tags", answer(400, {"NeutronError": {"message": "tag too long"}}))
    site.on("DELETE", f"{NETS}/n1", answer(204))
    with pytest.raises(ApiRejected, match=r"tag too long.*deleted"):
        provider.create(NETWORK, ASKED, 10)
    assert site.requests()[-1] == f"DELETE {NETS}/n1"


def test_create_with_failed_rollback_has_unknown_outcome(site: FakeSite, provider: OpenStackProvider) -> None:
    """The operation must then stay pending in the journal."""
    site.on("POST", NETS, answer(201, {"network": network()}))
    site.on("PUT", f"{NETS}/n1/tags", answer(400, {"message": "tag too long"}))
    site.on("DELETE", f"{NETS}/n1", answer(403, {"message": "not yours"}))
    with pytest.raises(ResponseLost, match=r"tag too long.*DELETE /networks/n1: HTTP 403"):
        provider.create(NETWORK, ASKED, 10)


def test_create_interrupted_midway_is_not_rolled_back(site: FakeSite, provider: OpenStackProvider) -> None:
    """Recovery will find the object."""
    site.on("POST", NETS, answer(201, {"network": network()}))
    site.on("PUT", f"{NETS}/n1/tags", reset)
    with pytest.raises(ResponseLost):
        provider.create(NETWORK, ASKED, 10)
    assert not any(request.startswith("DELETE") for request in site.requests())


def test_grant_to_just_created_group_is_retried(site: FakeSite, provider: OpenStackProvider) -> None:
    """One Keystone node may see another's new group only a moment later."""
    path = "/identity/v3/projects/p1/groups/g1/roles/r1"
    site.on("PUT", path, answer(404, {"error": {"message": "Could not find group: g1."}}), answer(204, {}))
    made = provider.create(GRANT, {"projectId": "p1", "groupId": "g1", "roleId": "r1"}, 10)
    assert made.id == "/p1/g1//r1"
    assert site.requests() == [f"PUT {path}"] * 2


def test_read_of_a_gone_object_is_none(site: FakeSite, provider: OpenStackProvider) -> None:
    """Only a 404 means that the object is gone."""
    site.on("GET", f"{NETS}/n2", answer(403, {"message": "no"}))
    assert provider.read(NETWORK, "n1", ASKED, 10) is None
    with pytest.raises(ApiRejected):
        provider.read(NETWORK, "n2", ASKED, 10)


def test_update_sends_only_what_changed(site: FakeSite, provider: OpenStackProvider) -> None:
    """A removed input is set to its empty value."""
    site.on("PUT", f"{NETS}/n1", answer(200, {"network": network(mtu=1300, description="")}))
    old = {"name": "n", "mtu": 1400, "description": "d"}
    outputs = provider.update(NETWORK, "n1", old, {"name": "n", "mtu": 1300}, ["mtu", "description"], 10)
    assert site.seen[0].body == {"network": {"mtu": 1300, "description": ""}}
    assert outputs["mtu"] == 1300


def test_delete_of_a_gone_object_succeeds(site: FakeSite, provider: OpenStackProvider) -> None:
    """An object that is already gone counts as deleted."""
    provider.delete(NETWORK, "n1", ASKED, {}, 10)
    assert site.requests() == [f"DELETE {NETS}/n1"]


@pytest.mark.slow
def test_delete_is_repeated_while_something_uses_it(site: FakeSite, provider: OpenStackProvider) -> None:
    """A server's ports are removed shortly after the server."""
    site.on("DELETE", f"{NETS}/n1", answer(409, {}), answer(409, {}), answer(204))
    provider.delete(NETWORK, "n1", ASKED, {}, 10)
    assert len(site.seen) == 3


@pytest.mark.slow
def test_delete_of_object_that_stays_in_use_is_refused(
    site: FakeSite, provider: OpenStackProvider, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It fails with the API's reason after a bounded time."""
    monkeypatch.setattr(resource, "CONFLICT_SECONDS", 1.0)
    site.on("DELETE", f"{NETS}/n1", answer(409, {"NeutronError": {"message": "one or more ports in use"}}))
    site.on("GET", "/network/v2.0/ports", answer(200, {"ports": [{"id": "p1", "name": "left", "device_owner": ""}]}))
    with pytest.raises(ApiRejected, match="ports in use") as caught:
        provider.delete(NETWORK, "n1", ASKED, {}, 30)
    assert caught.value.status == 409
    assert len(site.seen) >= 3
    assert [seen.method for seen in site.seen].count("GET") == 1
    assert caught.value.meaning.code == "network-has-ports"
    assert caught.value.meaning.what.en.endswith(": left (p1)")


def test_find_matches_the_whole_natural_key_and_skips_known_ids(site: FakeSite, provider: OpenStackProvider) -> None:
    """An API that ignores a filter must not cause a foreign object to be adopted."""
    listed = [network("n1"), network("n2"), network("n3", tenant_id="other"), network("n4", name="nn")]
    site.on("GET", NETS, answer(200, {"networks": listed}))
    found = provider.find(NETWORK, {"name": "n"}, frozenset({"n1"}), 10)
    assert [item.id for item in found] == ["n2"]
    assert site.requests() == [f"GET {NETS}?name=n&tenant_id={PROJECT}"]


@pytest.mark.parametrize("clock_ahead", [0, 7200, -7200])
@pytest.mark.parametrize(("seconds", "foreign"), [(-600, True), (-30, False), (2, False), (30, False), (600, True)])
def test_find_marks_objects_created_outside_the_window(
    site: FakeSite, provider: OpenStackProvider, seconds: int, *, foreign: bool, clock_ahead: int
) -> None:
    """The API's clock is used, with a tolerance of one minute."""
    site.clock_ahead = clock_ahead
    made = datetime.fromtimestamp(time.time() + seconds + clock_ahead, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    site.on("GET", NETS, answer(200, {"networks": [network("n1", created_at=made)]}))
    window = CreationWindow(time.time(), time.time() + 5)
    (found,) = provider.find(NETWORK, {"name": "n"}, frozenset(), 10, window)
    assert (found.id, found.foreign_created_at) == ("n1", made if foreign else "")


def test_find_does_not_wait_for_a_foreign_server(site: FakeSite, provider: OpenStackProvider) -> None:
    """The state of a server that is not ours does not matter."""
    listed = [server("BUILD", created="2001-01-01T00:00:00Z")]
    site.on("GET", f"{SERVERS}/detail", answer(200, {"servers": listed}))
    (found,) = provider.find(INSTANCE, SERVER, frozenset(), 10, CreationWindow(time.time(), time.time()))
    assert found.foreign_created_at == "2001-01-01T00:00:00Z"
    assert len(site.seen) == 1


def test_project_delete_removes_neutrons_default_group(site: FakeSite, provider: OpenStackProvider) -> None:
    """The group is removed even if the project was deleted before an interruption."""
    groups = "/network/v2.0/security-groups"
    site.on("GET", groups, answer(200, {"security_groups": [{"id": "g1"}]}))
    site.on("DELETE", f"{groups}/g1", answer(204))
    provider.delete(PROJECT_TYPE, "p1", {"name": "p"}, {}, 10)
    assert site.requests() == [
        "DELETE /identity/v3/projects/p1",
        f"GET {groups}?tenant_id=p1&name=default&fields=id",
        f"DELETE {groups}/g1",
    ]


def test_find_of_project_searches_the_default_domain(site: FakeSite, provider: OpenStackProvider) -> None:
    """A project without a domain is in the default one, even if the administrator's project is not."""
    site.domain, default, path = "admins", "5fd1", "/identity/v3/projects"
    domains = [{"id": "admins", "name": "admins"}, {"id": default, "name": "Default"}]
    site.on("GET", "/identity/v3/domains", answer(200, {"domains": domains}))
    listed = [{"id": "p1", "name": "p", "domain_id": default}, {"id": "p2", "name": "p", "domain_id": "admins"}]
    site.on("GET", path, answer(200, {"projects": listed}))
    for inputs, id_, domain in (({}, "p1", default), ({"domainId": "admins"}, "p2", "admins")):
        (found,) = provider.find(PROJECT_TYPE, {"name": "p", **inputs}, frozenset(), 10)
        assert found.id == id_
        assert site.requests()[-1] == f"GET {path}?name=p&domain_id={domain}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("policy", "expected"),
    [("anti-affinity", "group has 3"), ("soft-anti-affinity", "no hypervisor")],
)
def test_unschedulable_server_reports_the_likely_reason(
    site: FakeSite, provider: OpenStackProvider, policy: str, expected: str
) -> None:
    """The reason is anti-affinity or capacity, and the server is removed so that the next run can complete."""
    site.on("POST", SERVERS, answer(202, {"server": {"id": "s1"}}), answer(202, {"server": {"id": "s2"}}))
    site.on("GET", f"{SERVERS}/s1", shown("ERROR", fault={"message": "No valid host was found."}), answer(404))
    site.on("GET", f"{SERVERS}/s2", shown("ACTIVE", id="s2"))
    site.on("DELETE", f"{SERVERS}/s1", answer(204))
    group = {"id": "g1", "policy": policy, "members": ["a", "b", "s1"]}
    site.on("GET", "/compute/os-server-groups/g1", answer(200, {"server_group": group}))
    wanted = {**SERVER, "schedulerHints": [{"group": "g1"}]}
    with pytest.raises(ApiRejected) as caught:
        provider.create(INSTANCE, wanted, 20)
    assert caught.value.meaning is not None
    assert caught.value.meaning.code == "server-unschedulable"
    assert expected in caught.value.meaning.what.en
    assert f"DELETE {SERVERS}/s1" in site.requests()
    assert provider.create(INSTANCE, wanted, 20).id == "s2"


@pytest.mark.slow
def test_server_in_error_fails_with_its_fault_and_is_removed(site: FakeSite, provider: OpenStackProvider) -> None:
    """The error includes Nova's reason."""
    site.on("POST", SERVERS, answer(202, {"server": {"id": "s1"}}))
    failed = shown("ERROR", fault={"message": "No valid host was found."})
    site.on("GET", f"{SERVERS}/s1", shown("BUILD"), failed, answer(404))
    site.on("DELETE", f"{SERVERS}/s1", answer(204))
    with pytest.raises(ApiRejected, match="went to ERROR: No valid host was found"):
        provider.create(INSTANCE, SERVER, 20)
    assert f"DELETE {SERVERS}/s1" in site.requests()


def test_new_server_reports_the_port_it_was_given(site: FakeSite, provider: OpenStackProvider) -> None:
    """Later reads ask Nova, because the port may have been swapped."""
    mac = {"OS-EXT-IPS-MAC:mac_addr": "m"}
    active = shown("ACTIVE", addresses={"net": [{"addr": "10.0.0.5", "version": 4, **mac}]})
    site.on("POST", SERVERS, answer(202, {"server": {"id": "s1"}}))
    site.on("GET", f"{SERVERS}/s1", active)
    site.on("GET", "/network/v2.0/ports/p1", answer(200, {"port": {"network_id": "n1"}}))
    others = [{"mac_addr": "m", "net_id": "n2", "port_id": "p2"}]
    site.on("GET", f"{SERVERS}/s1/os-interface", answer(200, {"interfaceAttachments": others}))
    wanted = {**SERVER, "networks": [{"port": "p1"}]}

    (card,) = provider.create(INSTANCE, wanted, 10).outputs["networks"]
    assert (card["uuid"], card["port"], card["fixedIpV4"], card["mac"]) == ("n1", "p1", "10.0.0.5", "m")
    assert not any("os-interface" in request for request in site.requests())
    found = provider.read(INSTANCE, "s1", wanted, 10)
    assert found is not None
    assert found["networks"] == []


@pytest.mark.slow
@pytest.mark.parametrize("delay", [0, 4], ids=["between-polls", "during-a-poll"])
def test_server_build_timeout_has_unknown_outcome(site: FakeSite, provider: OpenStackProvider, delay: int) -> None:
    """The server may still become active, so it is not removed."""
    site.on("POST", SERVERS, answer(202, {"server": {"id": "s1"}}))
    site.on("GET", f"{SERVERS}/s1", slow(delay, shown("BUILD")))
    with pytest.raises(ResponseLost, match=r"timed out .* s1"):
        provider.create(INSTANCE, SERVER, 1.5)
    assert not any(request.startswith("DELETE") for request in site.requests())


@pytest.mark.slow
def test_server_polling_backs_off(site: FakeSite, provider: OpenStackProvider) -> None:
    """The intervals grow, so a slow server costs few requests."""
    site.on("POST", SERVERS, answer(202, {"server": {"id": "s1"}}))
    site.on("GET", f"{SERVERS}/s1", shown("BUILD"))
    with pytest.raises(ResponseLost):
        provider.create(INSTANCE, SERVER, 3)
    assert len([request for request in site.requests() if request.startswith("GET")]) <= 5


def test_find_counts_a_server_in_error_and_marks_it(site: FakeSite, provider: OpenStackProvider) -> None:
    """Recovery then adopts the server, and the next diff replaces it."""
    site.on(
        "GET", f"{SERVERS}/detail", answer(200, {"servers": [server("ERROR"), server("ACTIVE", name="ss", id="s2")]})
    )
    site.on("GET", f"{SERVERS}/s1", shown("ERROR", fault={"message": "No valid host"}))
    (found,) = provider.find(INSTANCE, SERVER, frozenset(), 10)
    assert (found.id, found.outputs[UNUSABLE_KEY]) == ("s1", "No valid host")


@pytest.mark.slow
def test_find_waits_for_a_server_that_is_being_built(site: FakeSite, provider: OpenStackProvider) -> None:
    """Its dependants must not be created too early."""
    site.on("GET", f"{SERVERS}/detail", answer(200, {"servers": [server("BUILD")]}))
    site.on("GET", f"{SERVERS}/s1", shown("BUILD"), shown("ACTIVE"))
    (found,) = provider.find(INSTANCE, SERVER, frozenset(), 10)
    assert found.outputs["powerState"] == "active"
    assert UNUSABLE_KEY not in found.outputs


def test_private_key_is_returned_only_at_creation(site: FakeSite, provider: OpenStackProvider) -> None:
    """A read omits the output, and a key pair found after an interruption has lost it."""
    pair = {"name": "k", "public_key": "ssh-ed25519 A", "fingerprint": "aa", "user_id": "u"}
    site.on("POST", "/compute/os-keypairs", answer(200, {"keypair": {**pair, "private_key": "PEM"}}))
    site.on("GET", "/compute/os-keypairs/k", answer(200, {"keypair": pair}))
    assert provider.create(KEYPAIR, {"name": "k"}, 10).outputs["privateKey"] == "PEM"
    read = provider.read(KEYPAIR, "k", {"name": "k"}, 10)
    assert read is not None
    assert "privateKey" not in read
    assert "private key" in provider.find(KEYPAIR, {"name": "k"}, frozenset(), 10)[0].outputs[UNUSABLE_KEY]
    given = {"name": "k", "publicKey": "ssh-ed25519 A"}
    assert UNUSABLE_KEY not in provider.find(KEYPAIR, given, frozenset(), 10)[0].outputs


@pytest.mark.slow
def test_routes_of_one_router_are_changed_one_at_a_time(site: FakeSite, provider: OpenStackProvider) -> None:
    """The API replaces the whole list, so concurrent changes would lose a route."""
    path = "/network/v2.0/routers/r1"
    routes: list[Any] = []

    def read(handler: Handler) -> None:
        slow(0.05, answer(200, {"router": {"routes": list(routes)}}))(handler)

    def write(handler: Handler) -> None:
        routes[:] = site.seen[-1].body["router"]["routes"]
        answer(200, {"router": {}})(handler)

    site.on("GET", path, read)
    site.on("PUT", path, write)

    def add(number: int) -> None:
        inputs = {"routerId": "r1", "destinationCidr": f"10.{number}.0.0/16", "nextHop": "10.0.0.9"}
        provider.create("openstack:networking/routerRoute:RouterRoute", inputs, 20)

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(add, range(6)))
    assert len(routes) == 6


def test_block_storage_quota_succeeds_without_cinder(site: FakeSite, provider: OpenStackProvider) -> None:
    """Without Cinder no storage can be used, so the limits hold; a missing Nova is an error."""
    del site.services["block-storage"], site.services["compute"]
    inputs = {"projectId": "p1", "volumes": 5}
    made = provider.create(VOLUME_QUOTA, inputs, 10)
    seen = provider.read(VOLUME_QUOTA, made.id, inputs, 10)
    provider.delete(VOLUME_QUOTA, made.id, inputs, made.outputs, 10)

    assert (made.id, made.outputs["volumes"], seen) == ("p1/east", 5, made.outputs)
    assert site.requests() == []
    with pytest.raises(ApiRejected, match="compute"):
        provider.create(QUOTA, {"projectId": "p1", "cores": 1}, 10)


@pytest.mark.parametrize("call", ["read", "delete"])
def test_quota_of_deleted_project_is_gone(site: FakeSite, provider: OpenStackProvider, call: str) -> None:
    """For an unknown project, Nova returns 400 where other services return 404."""
    site.on(METHODS[call], f"{QUOTAS}/p1", answer(400, {"badRequest": {"message": "not a valid project"}}))
    assert not ask_of_quota(provider, call)
    assert site.requests()[-1] == "GET /identity/v3/projects/p1"


@pytest.mark.parametrize("call", ["read", "delete"])
def test_quota_rejected_for_another_reason_is_an_error(site: FakeSite, provider: OpenStackProvider, call: str) -> None:
    """The project exists, so the rejection is raised."""
    site.on(METHODS[call], f"{QUOTAS}/p1", answer(400, {"badRequest": {"message": "something else"}}))
    site.on("GET", "/identity/v3/projects/p1", answer(200, {"project": {"id": "p1"}}))
    with pytest.raises(ApiRejected, match="something else"):
        ask_of_quota(provider, call)
