"""A controller that joins a cloud gets every file that a deployment reads."""

import json
from pathlib import Path
from types import SimpleNamespace

from stacks.rollout import deployed_topology
from tests.inventories import application_clouds
from tests.stacks import small
from topology.derived.program_files import read_program_files


def test_program_files_are_shared_with_the_topology(tmp_path: Path) -> None:
    """Other files next to the topology are not."""
    data = application_clouds.topology()
    data["departments"]["roads"]["applications"]["tracker"]["program"]["files"] = "tracker"
    (tmp_path / "tracker/etc").mkdir(parents=True)
    for name, content in {"city.yaml": json.dumps(data), "tracker/etc/a.conf.j2": "{{ key }}", "notes": ""}.items():
        (tmp_path / name).write_text(content)
    cloud, home = small.cloud(data), SimpleNamespace(folder=tmp_path / "home")
    workspace = SimpleNamespace(cloud=cloud, home=home, source=tmp_path / "city.yaml", folder=tmp_path)

    deployed_topology.save_deployed_topology(workspace, print)

    shared, program = home.folder / "topology", cloud.departments["roads"].applications["tracker"].program
    assert read_program_files(shared, program) == read_program_files(tmp_path, program) != ()
    assert not (shared / "notes").exists()


def test_artifact_that_links_outside_the_folder_is_omitted(tmp_path: Path) -> None:
    """A small artifact inside the folder is shared."""
    data, folder = application_clouds.topology(), tmp_path / "city"
    artifacts = [{"file": name, "sha256": "0" * 64, "to": f"/opt/tracker/{name}"} for name in ("own.jar", "far.jar")]
    data["departments"]["roads"]["applications"]["tracker"]["program"]["artifacts"] = artifacts
    folder.mkdir()
    (folder / "city.yaml").write_text(json.dumps(data))
    (folder / "own.jar").write_text("own")
    (tmp_path / "private").write_text("private")
    (folder / "far.jar").symlink_to(tmp_path / "private")

    workspace = SimpleNamespace(cloud=small.cloud(data), source=folder / "city.yaml", folder=folder)
    files, omitted = deployed_topology.collect_topology_files(workspace)

    assert (sorted(files), omitted) == (["city.yaml", "own.jar"], {"far.jar": "outside"})
