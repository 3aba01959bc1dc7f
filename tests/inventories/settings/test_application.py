"""The variables of a managed application's hosts, and how its files get into them."""

from base64 import b64decode
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from inventories.derive import derive_inventory
from inventories.loading import load_program_folders
from tests.inventories import clouds
from tests.playbooks.host.applications.hosts import build_topology

HOST = "roads-desk-west-1"


def derive_variables(folder: Path) -> dict[str, Any]:
    registry = clouds.hosts(build_topology(program={"units": ["desk.service"], "files": "desk"}))
    return dict(derive_inventory(replace(registry, programs=load_program_folders(registry.cloud, folder))).variables)


def test_local_ports_lead_to_the_own_site_first() -> None:
    """A bucket and a folder in the same store share a port, and the DR site comes last."""
    inventory = derive_inventory(clouds.hosts(build_topology()))

    upstreams = inventory.variables[HOST]["application_upstreams"]

    assert {one["name"]: one["port"] for one in upstreams} == {
        "citizen-db": 15432,
        "files": 18080,
        "roads-login": 18443,
    }
    assert {tuple(server["site"] for server in one["servers"]) for one in upstreams} == {("west", "east", "far")}
    assert HOST in inventory.groups["runs_application"]


def test_changed_file_changes_only_its_applications_hosts(tmp_path: Path) -> None:
    """The content arrives byte for byte."""
    file = tmp_path / "desk/etc/desk.conf.j2"
    file.parent.mkdir(parents=True)
    file.write_bytes(b"old")
    before = derive_variables(tmp_path)
    file.write_bytes(b"{{ db.host }}\xff")

    after = derive_variables(tmp_path)

    assert {host for host in after if after[host] != before[host]} == {
        f"roads-desk-{site}-1" for site in ("east", "west", "far")
    }
    assert b64decode(after[HOST]["application_program"]["files"][0]["base64"]) == file.read_bytes()


def test_missing_folder_is_recorded_and_not_raised(tmp_path: Path) -> None:
    """The hosts must not take it for a program without files."""
    variables = derive_variables(tmp_path)

    assert str(tmp_path / "desk") in variables[HOST]["application_program"]["files_error"]
    assert not variables["roads-login-west-1"]["application_program"]["files_error"]


@pytest.mark.parametrize(
    ("zone", "schedule", "expected"),
    [
        (None, "03:00", "03:00 UTC"),
        ("Asia/Shanghai", "03:00", "03:00 Asia/Shanghai"),
        ("Asia/Shanghai", "03:00 UTC", "03:00 UTC"),
    ],
)
def test_job_schedule_always_has_a_time_zone(zone: str | None, schedule: str, expected: str) -> None:
    """Hosts with different local zones would otherwise run the job at different times."""
    program = {"units": ["desk.service"], "jobs": {"prune": {"command": ["true"], "schedule": schedule}}}

    variables = derive_inventory(clouds.hosts(build_topology(program=program) | {"time_zone": zone})).variables

    assert variables[HOST]["application_program"]["jobs"]["prune"]["schedule"] == expected
