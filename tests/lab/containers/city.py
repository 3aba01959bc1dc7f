"""A lab city with a vendor's delivery, imported from its compose file as an operator would.

Redmine uses PostgreSQL on Debian 12 hosts. MediaWiki uses MySQL and Redis on Debian 13 hosts. Each has its own lab,
because the idle hosts of both would saturate two cores.
"""

import shutil
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from hashlib import file_digest
from typing import Any

import yaml

from tests.lab.application_city import ApplicationCity, open_application_city
from tests.lab.containers.build_images import DELIVERIES, ensure_delivery
from tests.lab.mysql_city import TOPOLOGY
from tests.lab.serve.deployed_city import DeployedCity

DEPARTMENT = "petitions"


@dataclass(frozen=True)
class Delivery:
    """`volume` becomes a folder. The lab leaves out the `unused_services` of its topology."""

    key: str
    container: str
    template: str
    database: str
    volume: str
    unused_services: tuple[str, ...]

    @property
    def name(self) -> str:
        return f"{DEPARTMENT}-{self.key}"


REDMINE = Delivery("redmine", "web", "web", "records", "files", ("content", "caches"))
WIKI = Delivery("mediawiki", "wiki", "newer", "content", "images", ("records", "quorum"))


def import_delivery(city: DeployedCity, delivery: Delivery) -> None:
    """Import the compose file, and edit nothing in the entry but its probe, its time to start and one volume."""
    with city.edit() as topology:
        for service in delivery.unused_services:
            del topology["services"][service]
        del topology["drills"], topology["departments"][DEPARTMENT]["applications"]
        templates = topology["templates"]
        if delivery is WIKI:
            topology["images"]["debian-13"] = topology["images"]["debian-12"] | {
                "file": "images/debian-13.yaml",
                "release": "trixie",
            }
            for entry in (*templates.values(), *topology["services"].values()):
                entry["image"] = "debian-12"
            templates["newer"] = templates["web"] | {"image": "debian-13"}
        # A returning site saturates two cores for minutes, and drills count slow commits as an outage.
        topology["tiers"]["critical"]["rto"] = topology["tiers"]["important"]["rto"]
        topology["services"][delivery.database]["drills"] = {"allow": ["test-failover"]}
    city.govcloud.run(
        *("app", "add", city.path, DEPARTMENT, delivery.key, "--from", ensure_delivery(delivery.key) / "compose.yaml"),
        *("--tier", "important", "--allow-drills", "all", "--template", delivery.template),
        *("--database", delivery.database, "--volume", f"{delivery.volume}=folder"),
    )
    with city.edit() as topology:
        entry = topology["departments"][DEPARTMENT]["applications"][delivery.key]
        probe = yaml.safe_load((DELIVERIES / delivery.key / "probe.yaml").read_text(encoding="utf-8"))
        # On two cores, one write can take 20 s during a drill, and three instances can take minutes to start.
        entry["probe"], entry["program"]["start_timeout"] = probe | {"timeout": "40s"}, "10m"
        if delivery is WIKI:
            # In the folder, its four lock files would take most of an upload's time, and lock nothing on other hosts.
            entry["program"]["containers"]["wiki"]["volumes"]["/var/lib/mediawiki/images/lockdir"] = "scratch"


def replace_image(city: ApplicationCity, key: str, version: str) -> None:
    """Put another version of a delivery's archive in place of the imported one, and bundle it."""
    archive = ensure_delivery(key, version) / f"{key}.tar"
    with archive.open("rb") as file:
        checksum = file_digest(file, "sha256").hexdigest()
    with edit_application(city, key) as entry:
        for container in entry["program"]["containers"].values():
            container["image"]["sha256"] = checksum
        shutil.copyfile(archive, city.path.parent / container["image"]["file"])
    city.run("bundle")


@contextmanager
def edit_application(city: ApplicationCity, key: str) -> Iterator[dict[str, Any]]:
    with city.edit_applications(DEPARTMENT) as applications:
        yield applications[key]


def open_container_city(delivery: Delivery) -> AbstractContextManager[ApplicationCity]:
    return open_application_city(TOPOLOGY, edit=partial(import_delivery, delivery=delivery))
