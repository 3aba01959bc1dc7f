"""A lab city with two vendors' deliveries, imported from their compose files as an operator would.

Redmine uses PostgreSQL on Debian 12 hosts. MediaWiki uses MySQL and Redis on Debian 13 hosts.
"""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from hashlib import file_digest
from pathlib import Path
from typing import Any

import yaml

from tests.lab.application_city import ApplicationCity, open_application_city
from tests.lab.containers.build_images import DELIVERIES, ensure_delivery
from tests.lab.mysql_city import TOPOLOGY
from tests.lab.serve.deployed_city import DeployedCity, deployed

DEPARTMENT = "petitions"
REDMINE, WIKI = f"{DEPARTMENT}-redmine", f"{DEPARTMENT}-mediawiki"
IMPORT_OPTIONS = {
    "redmine": ("--template", "web", "--database", "records", "--volume", "files=folder"),
    "mediawiki": ("--template", "newer", "--database", "content", "--volume", "images=folder"),
}


def import_deliveries(city: DeployedCity) -> None:
    """Import both compose files, and edit nothing in the entries but their probes and one volume."""
    with city.edit() as topology:
        topology["images"]["debian-13"] = topology["images"]["debian-12"] | {
            "file": "images/debian-13.yaml",
            "release": "trixie",
        }
        templates = topology["templates"]
        for entry in (*templates.values(), *topology["services"].values()):
            entry["image"] = "debian-12"
        templates["newer"] = templates["web"] | {"image": "debian-13"}
        # A returning site saturates two cores for minutes, and drills count slow commits as an outage.
        topology["tiers"]["critical"]["rto"] = topology["tiers"]["important"]["rto"]
        topology["services"]["records"]["drills"] = {"allow": ["test-failover"]}
    for key, options in IMPORT_OPTIONS.items():
        source = ("--from", ensure_delivery(key) / "compose.yaml", "--tier", "important", "--allow-drills", "all")
        city.govcloud.run("app", "add", city.path, DEPARTMENT, key, *source, *options)
        with city.edit() as topology:
            probe = yaml.safe_load((DELIVERIES / key / "probe.yaml").read_text(encoding="utf-8"))
            # During a drill on two cores, one write can take 20 s.
            topology["departments"][DEPARTMENT]["applications"][key]["probe"] = probe | {"timeout": "40s"}
    with city.edit() as topology:
        # In the folder, its four lock files would take most of an upload's time, and lock nothing on other hosts.
        wiki = topology["departments"][DEPARTMENT]["applications"]["mediawiki"]["program"]["containers"]["wiki"]
        wiki["volumes"]["/var/lib/mediawiki/images/lockdir"] = "scratch"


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


@contextmanager
def open_container_city() -> Iterator[ApplicationCity]:
    """Open the running lab whose topology GOVCLOUD_TEST_TOPOLOGY names, or raise one and take it down afterwards."""
    if os.environ.get("GOVCLOUD_TEST_TOPOLOGY"):
        with open_application_city() as running:
            yield running
        return
    with (
        tempfile.TemporaryDirectory(prefix="govcloud-containers-", dir="/var/tmp") as name,
        deployed(DeployedCity(Path(name), TOPOLOGY), import_deliveries) as city,
    ):
        yield ApplicationCity(city.path, city.govcloud.environ, Path(name))
