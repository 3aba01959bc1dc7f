"""Reduces each example topology to a lab profile: a cloud with the same sites that fits one machine.

`python -m tests.lab.examples.profiles NAME FOLDER` writes a profile, ready for `govcloud lab up`.
"""

import argparse
import json
import shutil
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml

import topology
from tests.lab.application_city import ApplicationCity, QuotingDumper, open_application_city

Document = dict[str, Any]
EXAMPLES = Path(topology.__path__[0])
VOLUME_GB = 20


def read_example(name: str) -> Document:
    """Return an example as plain data, in which no two entries share a YAML anchor."""
    folder = EXAMPLES / name
    files = sorted(folder.rglob("*.yaml")) if folder.is_dir() else [folder.with_suffix(".yaml")]
    parts = [yaml.safe_load(file.read_bytes()) for file in files]
    departments = {key: one for part in parts for key, one in part.get("departments", {}).items()}
    return json.loads(json.dumps(parts[0] | {"departments": departments}))


def list_applications(document: Document) -> Iterator[Document]:
    for department in document["departments"].values():
        yield from department.get("applications", {}).values()


def keep_departments(document: Document, *names: str) -> None:
    """Keep only these departments, with at most one server per application and site."""
    document["departments"] = {name: document["departments"][name] for name in names}
    for entry in (*document["templates"].values(), *list_applications(document)):
        entry.update({key: min(entry[key], 1) for key in ("count", "dr_count") if key in entry})


def keep_services(document: Document, placements: Mapping[str, Mapping[str, int] | None]) -> None:
    """Keep only these services, on small servers. A placement of None keeps the example's own.

    The first service gets the databases of the clusters that are left out.
    """
    document["services"] = {name: document["services"][name] for name in placements}
    for name, service in document["services"].items():
        service["placement"] = placements[name] or service["placement"]
        service.pop("flavor", None)
        if "volume_gb" in service:
            service["volume_gb"] = VOLUME_GB * (5 if service["kind"] == "object-store" else 1)
    for application in list_applications(document):
        for need in application.get("needs", {}).values():
            need.pop("size_gb", None)
            if need["database"] not in placements:
                need["database"] = next(iter(placements))


def reduce_cma(document: Document) -> None:
    keep_departments(document, "observations")
    stores = {"history": {"second": 1, "remote": 1}, "packages": {"second": 1}}
    keep_services(document, {"elements": None, "quorum": None, "entrance": None, **stores})


def reduce_hangzhou(document: Document) -> None:
    """The example's 42 clusters have 84 hosts, so here all 42 systems have their database on one of the clusters."""
    for template in document["templates"].values():
        template["count"] = 0
    for application in list_applications(document):
        application["needs"] = {"db": {"database": "documents", "connections": 2}}
    document["services"]["entrance"] = {"kind": "dns", "department": "economy-it", "zone": "extranet"}
    single = {"entrance": {"platform": 1}, "packages": {"platform": 1}}
    keep_services(document, {"documents": None, "quorum": None, "backups": None, **single})


def reduce_jinan(document: Document) -> None:
    keep_departments(document, "government-office", "development-reform", "disabled-persons")


def reduce_quanzhou_data(document: Document) -> None:
    """Four stores and two counties share a cluster. The test adds the flows, because it provides the province."""
    keep_departments(document, "aggregation", "sharing", "jinjiang", "dehua")
    for template in document["templates"].values():
        template["count"] = template["dr_count"] = 0
    single = {"topic": {"anxi": 1}, "entrance": {"anxi": 1, "changle": 1}, "packages": {"anxi": 1}}
    keep_services(document, {"shared": None, "quorum": None, "backups": None, **single})
    document["services"]["topic"]["tier"] = "copied"
    del document["external_systems"], document["data_flows"], document["drills"]["monthly-switchover"]


def reduce_zhejiang(document: Document) -> None:
    """A lab has no provider's network or image, so govcloud creates both."""
    offices = [name for name in document["departments"] if name.endswith("-government-office")]
    keep_departments(document, "province-government-services", "province-finance", *offices[:3])
    unchanged = dict.fromkeys(("cases", "payments", "quorum", "entrance", "backups"))
    keep_services(document, {**unchanged, "portal": dict.fromkeys(document["sites"], 1), "packages": {"second": 1}})
    for site in document["sites"].values():
        del site["external"], site["images"]
    document["zones"]["edge"]["cidr"] = "172.20.0.0/16"
    document["images"]["debian-12"]["file"] = "images/debian-12.yaml"


def reduce_zhoushan(document: Document) -> None:
    """The test adds the wave, because it provides the old machine room."""
    keep_departments(document, "health", "public-security", "economy-it")
    single = {name: {"base": 1} for name in ("population", "quorum", "entrance", "packages")}
    keep_services(document, {"health-db": None, "backups": None, **single})
    # No wave of the example moves this database. It serves to test `migrate`.
    document["departments"]["health"]["applications"]["duty"]["needs"] = {"db": {"database": "health-db"}}
    del document["external_systems"], document["waves"], document["demand"]
    for site in document["sites"].values():
        del site["movers"]  # none of these departments has servers to copy


REDUCTIONS = {
    "cma": reduce_cma,
    "guizhou": None,
    "hangzhou": reduce_hangzhou,
    "jinan": reduce_jinan,
    "ouhai": None,
    "quanzhou-data": reduce_quanzhou_data,
    "zhejiang": reduce_zhejiang,
    "zhoushan": reduce_zhoushan,
}
"""Guizhou and Ouhai fit a lab as they are."""


def write_profile(name: str, folder: Path) -> Path:
    """Write an example's lab profile and the image recipes into a folder, and return the topology file."""
    document, path = read_example(name), folder / f"{name}.yaml"
    if reduce := REDUCTIONS[name]:
        reduce(document)
    shutil.copytree(EXAMPLES / "images", folder / "images", dirs_exist_ok=True)
    with path.open("x", encoding="utf-8") as file:
        yaml.dump(document, file, Dumper=QuotingDumper, allow_unicode=True, sort_keys=False)
    return path


@contextmanager
def open_example(name: str, *lab_options: str) -> Iterator[ApplicationCity]:
    """Deploy an example's profile in a new lab, or open the running lab that GOVCLOUD_TEST_TOPOLOGY names."""
    with (
        tempfile.TemporaryDirectory() as folder,
        open_application_city(write_profile(name, Path(folder)), lab_options) as city,
    ):
        yield city


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=REDUCTIONS)
    parser.add_argument("folder", type=Path)
    print(write_profile(**vars(parser.parse_args())))
