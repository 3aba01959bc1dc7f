"""Upgrading a cloud from Debian 12 to 13, with the next PostgreSQL and etcd, as docs/runbooks/maintenance.md describes."""

import pytest

from tests.lab.serve.deployed_city import deployed
from tests.lab.serve.year import YEAR, YearCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.year, pytest.mark.timeout(5400)]


def beside(city: YearCity) -> None:
    with city.used("the new release beside the old"):
        with city.edit() as data:
            data["images"]["debian-13"] = {"file": "images/debian-13.yaml", "release": "trixie"}
            data["departments"]["operations"] = {"quota": {"vcpus": 8, "ram_gb": 8, "disk_gb": 99}}
            services = data["services"]
            services["files-13"] = services["files"] | {
                "image": "debian-13",
                "tier": "two-sites",
                "placement": {"north": 1, "away": 1},
                "department": "operations",
            }
            services["records-17"] = services["records"] | {"image": "debian-13", "uses": ["files-13"]}
            services["records"]["uses"], services["permits"]["uses"] = ["files"], ["records", "files"]
        city.run("bundle")
        city.deploy("--no-patch")


def rehearsal(city: YearCity) -> None:
    """Twice under writes; a cut-over is cancelled as long as the new database has no rows of its own."""
    words = ("migrate", "permits", "--to", "records-17", "--json", "--yes")
    with city.used("two rehearsals"):
        first, second = (city.run(*words).document for _ in range(2))
    assert 0 < first["rows"]["public.applications"] < second["rows"]["public.applications"]
    city.run(*words, "--cut-over")
    city.run(*words, expect=4)
    new = city.primary("records-17")
    city.sql(new, "CREATE TABLE later ()")
    city.run(*words, "--cancel", expect=4)
    city.sql(new, "DROP TABLE later")
    city.run(*words, "--cancel")


def move(city: YearCity, to: str) -> None:
    with city.used(f"moved to {to}", 300):
        print(city.run("migrate", "permits", "--to", to, "--cut-over", "--yes").out)
        with city.edit() as data:
            data["services"]["permits"]["uses"] = [to, "files"]
        city.deploy("--no-patch")


def reimage(city: YearCity, *services: str) -> None:
    with city.edit() as data:
        for service in services:
            data["services"][service]["image"] = "debian-13"
    with city.used(f"Debian 13 for {', '.join(services)}"):
        city.deploy("--reimage", "--no-patch")


def test_release_upgrade_and_data_rollback_lose_nothing(tmp_path_factory: pytest.TempPathFactory) -> None:
    """No receipt is lost in either direction, and the new versions survive the loss of a site."""
    with deployed(YearCity(tmp_path_factory.mktemp("release"), YEAR)) as city:
        beside(city)
        rehearsal(city)
        move(city, "records-17")
        assert city.sql(city.primary("records-17"), "SHOW server_version").startswith("17.")
        city.run("restore", "--service", "records-17", "--rehearse")
        reimage(city, "quorum", "entrance", "permits", "packages", "watch")
        assert city.status()["things"]["etcd"]["quorum"]["versions"][0].startswith("etcd 3.5")
        city.drill("site-network-loss")
        move(city, "records")
