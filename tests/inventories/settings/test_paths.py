"""The endpoints that hosts connect to: proxies, DNS answers, repositories and ping targets."""

from inventories.derive import derive_inventory
from tests.inventories import clouds


def test_app_proxies_start_with_the_local_site() -> None:
    """An application tries the proxy at its own site first."""
    actual = derive_inventory(clouds.hosts()).variables["permits-west-1"]["app_entrances"]

    assert [proxy["site"] for proxy in actual] == ["west", "east", "far"]
    assert {proxy["port"] for proxy in actual} == {5000}


def test_proxy_has_a_port_pair_for_each_database() -> None:
    """The second database's ports follow those of the first."""
    actual = derive_inventory(
        clouds.hosts(other_db=clouds.service("postgresql"), permits=clouds.service("app", uses=["other-db"]))
    ).variables

    clusters = actual["entrance-east-1"]["haproxy_clusters"]
    assert [(c["service"], c["write_port"], c["read_port"]) for c in clusters] == [
        ("citizen-db", 5000, 5001),
        ("other-db", 5002, 5003),
    ]
    assert {proxy["port"] for proxy in actual["permits-east-1"]["app_entrances"]} == {5002}


def test_dns_prefers_active_sites_to_the_dr_site() -> None:
    """The first address group has the active sites, and the second the DR site."""
    registry = clouds.hosts()
    name = derive_inventory(registry).variables["entrance-far-1"]["dns_names"][0]

    assert name["groups"] == [
        [registry.by_name["permits-east-1"].address, registry.by_name["permits-west-1"].address],
        [registry.by_name["permits-far-1"].address],
    ]


def test_package_repositories_start_with_the_local_site() -> None:
    """A host uses its own site's repository while that responds."""
    actual = derive_inventory(clouds.hosts()).variables["quorum-far-1"]["base_repositories"]

    assert [entry["url"] for entry in actual] == [f"https://packages-{site}-1" for site in ("far", "east", "west")]


def test_ping_targets_carry_the_declared_round_trips() -> None:
    """Each host pings one host at each other site."""
    actual = derive_inventory(clouds.hosts()).variables["files-west-1"]["base_targets"]

    assert [(entry["site"], entry["declared_ms"]) for entry in actual] == [("east", 2), ("far", 12)]
