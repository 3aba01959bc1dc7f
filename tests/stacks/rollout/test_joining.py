"""A controller that joins a cloud gets every file that a deployment reads."""

from __future__ import annotations

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from stacks.rollout import joining
from tests.inventories import application_clouds
from tests.stacks import small
from topology.derived.program_files import read_program_files


def test_program_files_are_shared_with_the_topology(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Other files next to the topology are not."""
    data = application_clouds.topology()
    data["departments"]["roads"]["applications"]["tracker"]["program"]["files"] = "tracker"
    (tmp_path / "tracker/etc").mkdir(parents=True)
    for name, content in {"city.yaml": json.dumps(data), "tracker/etc/a.conf.j2": "{{ key }}", "notes": ""}.items():
        (tmp_path / name).write_text(content)
    cloud, home = small.cloud(data), SimpleNamespace(folder=tmp_path / "home")
    monkeypatch.setattr(joining, "backend_url", lambda _: "shared")

    joining.share_topology(SimpleNamespace(cloud=cloud, home=home, source=tmp_path / "city.yaml", folder=tmp_path))

    shared, program = home.folder / joining.TOPOLOGY_FOLDER, cloud.departments["roads"].applications["tracker"].program
    assert read_program_files(shared, program) == read_program_files(tmp_path, program) != ()
    assert not (shared / "notes").exists()
