"""The description of a lab's sites and links that its daemons read."""

from pathlib import Path

from lab.layout import resolve_layout
from lab.network import build_wiring
from lab.site import plan_sites
from lab.wan.wiring import Wiring
from tests.lab.conftest import read_city

IFNAMSIZ = 15
LONGEST = 31


def city_wiring() -> Wiring:
    cloud, place = read_city(), resolve_layout("testcity", {})
    return build_wiring(cloud, place, plan_sites(cloud, place, 3, {}))


def test_wiring_survives_a_file_round_trip() -> None:
    """Every daemon reads the same wiring that was written."""
    wiring = city_wiring()

    assert Wiring.parse(wiring.to_json()) == wiring


def test_wiring_has_the_topologys_sites_and_links() -> None:
    """Each site is a node with a workstation and an API address, and each link keeps its name."""
    wiring = city_wiring()

    assert list(wiring.nodes) == ["east", "west", "far"]
    assert list(wiring.links) == ["east-west-one", "east-far-two", "west-far-two"]
    assert len({prefix for node in wiring.nodes.values() for prefix in node.static_prefixes}) == 2 * len(wiring.nodes)


def test_wiring_names_of_the_longest_topology_fit_the_kernel() -> None:
    """Device names have at most 15 characters and socket paths at most 107, for any topology."""
    cloud = read_city()
    names = dict(zip(cloud.sites, ("a" * LONGEST, "b" * LONGEST, "c" * LONGEST), strict=True))
    links = [
        link.model_copy(update={"between": tuple(names[end] for end in link.between), "carrier": "d" * LONGEST})
        for link in cloud.links
    ]
    long = cloud.model_copy(
        update={"cloud": "e" * LONGEST, "sites": {names[n]: s for n, s in cloud.sites.items()}, "links": tuple(links)}
    )
    place = resolve_layout(long.name, {})
    wiring = build_wiring(long, place, plan_sites(long, place, 511, {}))

    assert all(len(line.device) <= IFNAMSIZ for line in wiring.links.values())
    assert all(len(str(wiring.socket_path(name))) <= 107 for name in wiring.links)
    assert len({line.device for line in wiring.links.values()}) == len(wiring.links)
    assert all(len(Path(wiring.lock_path(name)).name) <= 255 for name in wiring.links)
