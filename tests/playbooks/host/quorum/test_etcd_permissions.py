"""What each host of a cloud may send to etcd, with the accounts that the inventory derives."""

import base64
import json
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from inventories.derive import derive_inventory
from playbooks.host.quorum.etcd_permissions import Account, Forbidden, authorize_request
from tests.inventories import clouds

VARIABLES = derive_inventory(
    clouds.hosts(
        archive=clouds.service("postgresql", uses=["quorum"]),
        permits=clouds.service("app", uses=["citizen-db"]),
        watch=clouds.service("monitoring"),
    )
).variables
MEMBER, DR_MEMBER = "quorum-east-1", "citizen-db-far-1"
DATABASE, PROXY, MONITOR = "citizen-db-east-1", "entrance-east-1", "watch-east-1"
OWN, FOREIGN = "/service/citizen-db/leader", "/service/archive/leader"


def span(key: str, end: str = "") -> dict[str, str]:
    names = {"key": key, "range_end": end}
    return {name: base64.b64encode(text.encode()).decode() for name, text in names.items() if text}


def find_account(host: str, member: str = MEMBER) -> Account:
    entries = [entry for entry in VARIABLES[member]["etcd_accounts"] if host in entry["hosts"]]
    assert len(entries) <= 1
    return Account.from_settings(entries[0]) if entries else Account()


def is_permitted(host: str, method: str, message: Any, member: str = MEMBER) -> bool:
    try:
        authorize_request(find_account(host, member), "POST", f"/v3/{method}", json.dumps(message).encode())
    except Forbidden:
        return False
    return True


@pytest.mark.parametrize(
    ("member", "host", "key", "access"),
    [
        (MEMBER, DATABASE, OWN, "rw"),
        (MEMBER, DATABASE, "/govcloud/failover/citizen-db/votes/x", "rw"),
        (MEMBER, "citizen-db-far-1", OWN, "rw"),
        (MEMBER, "archive-west-1", FOREIGN, "rw"),
        (MEMBER, DATABASE, "/govcloud/drills/lock", "r"),
        (MEMBER, DATABASE, FOREIGN, ""),
        (MEMBER, DATABASE, "/service/citizen-db-2/leader", ""),
        (MEMBER, DATABASE, "/govcloud/failover/archive/votes/x", ""),
        (MEMBER, DATABASE, "/govcloud/drills/runs/1", ""),
        (MEMBER, PROXY, OWN, "r"),
        (MEMBER, PROXY, "/service/citizen-db/config", ""),
        (MEMBER, MONITOR, OWN, ""),
        (DR_MEMBER, DR_MEMBER, "/service/citizen-db-far/leader", "rw"),
        (DR_MEMBER, PROXY, "/service/citizen-db-far/leader", "r"),
        (DR_MEMBER, DATABASE, "/service/citizen-db-far/leader", ""),
        (DR_MEMBER, "archive-far-1", "/service/citizen-db-far/leader", ""),
    ],
)
def test_host_has_the_same_access_to_a_key_by_every_method(member: str, host: str, key: str, access: str) -> None:
    """Transactions, nested ones included, give no more access than single requests."""
    one = span(key)
    reads = [("kv/range", one), ("watch", {"create_request": one}), ("kv/txn", {"compare": [one]})]
    reads += [("kv/txn", {"failure": [{name: one}]}) for name in ("request_range", "requestRange")]
    writes = [("kv/put", one), ("kv/deleterange", one)]
    for name in ("request_put", "requestPut", "request_delete_range", "requestDeleteRange"):
        writes += [("kv/txn", {"success": [{name: one}]})]
        writes += [("kv/txn", {"failure": [{"request_txn": {"success": [{name: one}]}}]})]

    assert {is_permitted(host, *request, member) for request in reads} == {"r" in access}
    assert {is_permitted(host, *request, member) for request in writes} == {"w" in access}


def test_every_proxy_may_read_the_leases_that_it_follows() -> None:
    """That is the lease of each proxied cluster, on each member of the cluster's etcd."""
    followed = [
        (host, scope, member["name"])
        for host, variables in VARIABLES.items()
        for cluster in variables.get("haproxy_clusters", ())
        for scope, members in [(cluster["city_scope"], cluster["city_etcd"])]
        + [(standby["scope"], standby["etcd"]) for standby in cluster["dr"]]
        for member in members
    ]

    assert followed
    assert all(is_permitted(host, "kv/range", span(f"/service/{s}/leader"), member) for host, s, member in followed)


@pytest.mark.parametrize(
    "method",
    [
        *("lease/revoke", "kv/lease/revoke", "kv/compaction", "maintenance/alarm", "maintenance/snapshot"),
        *("auth/enable", "cluster/member/add", "cluster/member/remove", "lock/lock", "kv/../auth/enable"),
    ],
)
def test_administration_is_refused_to_every_account(method: str) -> None:
    """Status is open to all, and only hosts that write keys may use leases."""
    hosts = (DATABASE, PROXY, MONITOR)

    assert not any(is_permitted(host, method, {}) for host in hosts)
    assert all(is_permitted(host, "maintenance/status", {}) for host in hosts)
    assert [host for host in hosts if is_permitted(host, "lease/grant", {"TTL": 3})] == [DATABASE]


@pytest.mark.parametrize(
    "message",
    [
        [],
        {},
        {"key": None},
        {"key": 7},
        {"key": "键"},
        {"key": span(OWN)["key"] + "\n"},
        span(OWN, "\0"),
        span("/service/citizen-db/", "/service/citizen-db1"),
        {**span(OWN), "rangeEnd": span("/z")["key"]},
        {**span(OWN), "Key": span(FOREIGN)["key"]},
    ],
)
def test_malformed_or_overlong_range_is_refused(message: Any) -> None:
    """The whole of the host's own prefix is permitted."""
    assert not is_permitted(DATABASE, "kv/deleterange", message)
    assert is_permitted(DATABASE, "kv/deleterange", span("/service/citizen-db/", "/service/citizen-db0"))


@pytest.mark.parametrize("body", [b"{", b"{}{}", b"\xff", b"[" * 100_000])
def test_body_that_is_not_one_json_object_is_refused(body: bytes) -> None:
    """The body of a watch could otherwise carry several messages."""
    with pytest.raises(Forbidden):
        authorize_request(find_account(DATABASE), "POST", "/v3/watch", body)


def test_repeated_field_reaches_etcd_once() -> None:
    """The value that was checked is the one that is sent."""
    body = f'{{"key": "{span(FOREIGN)["key"]}", "key": "{span(OWN)["key"]}"}}'.encode()

    assert authorize_request(find_account(DATABASE), "POST", "/v3/kv/put", body) == json.dumps(span(OWN)).encode()


KEYS = st.tuples(st.sampled_from(["", "/", "/a", "/a/", "/a0"]), st.text("\0./0a", max_size=2)).map("".join)


@settings(derandomize=True, max_examples=300)
@given(KEYS, KEYS, KEYS)
def test_permitted_range_holds_no_foreign_key(key: str, end: str, other: str) -> None:
    """The range is judged as etcd reads it."""
    try:
        authorize_request(Account(write=(b"/a/",)), "POST", "/v3/kv/deleterange", json.dumps(span(key, end)).encode())
    except Forbidden:
        return
    is_deleted = other == key if not end else key <= other and (end == "\0" or other < end)
    assert other.startswith("/a/") or not is_deleted
