"""Generates small random clouds, one per seed."""

from itertools import combinations
from random import Random
from typing import Any

from topology.derived.distances import round_trips
from topology.model import Cloud

SITES = ("a", "b", "c", "d")


def random_cloud(seed: int) -> Cloud:
    """Return a cloud whose etcd members can all reach each other, as deployment requires."""
    random = Random(f"cloud {seed}")
    while True:
        cloud = Cloud.model_validate(_topology(random))
        etcd_sites = [site for site, count in cloud.services["quorum"].placement.items() if count]
        routes = round_trips(cloud)
        if all(one == other or frozenset({one, other}) in routes for one in etcd_sites for other in etcd_sites):
            return cloud


def _topology(random: Random) -> dict[str, Any]:
    sites = SITES[: random.choice((1, 2, 3, 3, 3, 4))]
    dr = {site for site in sites[1:] if random.random() < 0.35}
    tier = {"rto": "9999d", "rpo": random.choice(("0s", "1h")), "gbt20988": 5, "strict": random.random() < 0.3}
    flavor = {"vcpus": 1, "ram_gb": 1, "disk_gb": 10}
    return {
        "cloud": "random",
        "sites": {site: _site(random, site, dr) for site in sites},
        "links": [_link(random, sites) for _ in range(random.randrange(1, 7))] if len(sites) > 1 else [],
        "zones": {"extranet": {"cidr": "10.64.0.0/12"}},
        "tiers": {"only": tier},
        "templates": {"small": {"flavor": flavor, "zone": "extranet"}},
        "services": _services(random, sites, dr),
        "departments": {"town": {"quota": flavor, "applications": _applications(random)}},
    }


def _site(random: Random, name: str, dr: set[str]) -> dict[str, Any]:
    capacity = {"vcpus": 64, "ram_gb": 64, "disk_tb": 1}
    power = random.sample(("east", "west", "north"), random.randrange(3))
    role = "dr" if name in dr else "active"
    return {"role": role, "city": random.choice("xy"), "openstack": name, "power": power, "capacity": capacity}


def _link(random: Random, sites: tuple[str, ...]) -> dict[str, Any]:
    return {
        "between": random.sample(sites, 2),
        "kind": "leased",
        "latency_ms": random.choice((1, 5)),
        "bandwidth_mbps": 100,
        "carrier": random.choice(("telecom", "mobile")),
        "duct": random.choice(("d1", "d2", None)),
        "transit": random.random() < 0.4,
    }


def _services(random: Random, sites: tuple[str, ...], dr: set[str]) -> dict[str, Any]:
    def random_placement(*counts: int) -> dict[str, int]:
        return {site: random.choice(counts) for site in sites}

    database = {site: random.choice((0, 1, 1, 2)) for site in sites}
    if not any(count for site, count in database.items() if site not in dr):
        database[sites[0]] = 1
    quorum = random_placement(0, 1, 1, 2)
    if not any(quorum.values()):
        quorum[sites[0]] = 1
    common = {"department": "town", "tier": "only"}
    return {
        "db": {"kind": "postgresql", "placement": database, "sync": random.choice(("none", "city", "city")), **common},
        "quorum": {"kind": "etcd", "placement": quorum, **common},
        "entrance": {"kind": "dns", "placement": random_placement(0, 1, 1), **common},
        "portal": {"kind": "app", "placement": random_placement(0, 1, 2), **common},
        "packages": {"kind": "repository", "placement": random_placement(0, 1), **common},
    }


def _applications(random: Random) -> dict[str, Any]:
    names = ("one", "two", "three")[: random.randrange(4)]
    shapes = {name: {"count": random.randrange(3), "dr_count": random.randrange(2)} for name in names}
    return {name: {"template": "small", "tier": "only", **shape} for name, shape in shapes.items()}


NAME_BY_KIND = {"postgresql": "db", "etcd": "quorum", "dns": "entrance", "app": "portal", "object-store": "files"}
DEPENDENCIES = {"postgresql": ("etcd", "object-store"), "app": ("postgresql", "dns"), "dns": ("postgresql",)}


def random_city(seed: int) -> dict[str, Any]:
    """Return a mostly valid topology with up to three services of each kind."""
    random = Random(f"city {seed}")
    data = _topology(random)
    sites = tuple(data["sites"])
    data["tiers"]["only"] |= {"rto": random.choice(("9999d", "60s", "60s", "24s")), "strict": random.random() < 0.1}
    data["tiers"]["only"]["rpo"] = "1h"  # few random placements could keep an RPO of 0
    data["images"] = {"debian-12": {"file": "images/debian-12.raw"}}
    large_quota = {"vcpus": 900, "ram_gb": 900, "disk_gb": 9000, "servers": 900, "security_group_rules": 9000}
    data["departments"] = {name: {"quota": large_quota} for name in ("town", "port", "roads")}
    if random.random() < 0.2:
        data["departments"]["port"]["sites"] = [random.choice(sites)]
    if random.random() < 0.8:
        pairs = combinations(sites, 2)
        data["links"] = [{**_link(random, sites), "between": pair, "latency_ms": 5} for pair in pairs]
    elif random.random() < 0.5:
        data["links"] = [{**link, "latency_ms": 1000, "transit": True} for link in data["links"]]
    data["services"] |= _more_services(random, sites)
    for service in data["services"].values():
        if not any(service["placement"].values()):
            service["placement"] = {sites[0]: 1}
        if random.random() < 0.7:
            service["sync"] = "none"
        service["department"] = random.choice(("town", "port", "roads"))
        if random.random() < 0.95:
            service["uses"] = _uses(random, data["services"], service["kind"])
    return data


def _more_services(random: Random, sites: tuple[str, ...]) -> dict[str, Any]:
    return {
        f"{stem}-{number}": {"kind": kind, "placement": {site: random.choice((0, 1, 1, 1, 2)) for site in sites}}
        for kind, stem in NAME_BY_KIND.items()
        for number in range(random.choice((0, 0, 1, 2)))
    }


def _uses(random: Random, services: dict[str, Any], kind: str) -> list[str]:
    candidates = [
        [name for name, one in services.items() if one["kind"] == need] for need in DEPENDENCIES.get(kind, ())
    ]
    return [random.choice(names) for names in candidates if names]
