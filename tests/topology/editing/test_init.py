"""Tests of creating a new topology from the template."""

import re
import shlex
from pathlib import Path

import pytest
import yaml

import cli
from commands.registration import run_cli
from govcloud.errors import InputInvalid, OutsideFailed
from topology.checks.rehearsals import list_production_refusals
from topology.editing.application_folder import read_application_folder
from topology.editing.init import write_template
from topology.load import load_cloud, read
from topology.validate import validate

NO_WEBHOOK = "T591"
"""The note that asks for the one thing that a starter cannot know: where to send its alerts."""


def test_new_topology_has_no_findings(tmp_path: Path) -> None:
    """The template is valid both as a file and as a folder."""
    topology, recipe, _ = write_template(tmp_path / "mycity")

    assert read(topology).findings == ()
    assert load_cloud(topology.parent).name == "mycity"
    assert recipe == tmp_path / "mycity" / "images" / "debian-13.yaml"


@pytest.mark.parametrize("template", ["new", "mysql", "quickstart"])
def test_new_topology_runs_debian_13_from_a_recipe_that_is_written(tmp_path: Path, template: str) -> None:
    """The hosts of its managed application do too."""
    cloud = load_cloud(write_template(tmp_path, "harbour", template)[0])

    assert {cloud.release_of(name) for name in cloud.services} == {"trixie"}
    assert [yaml.safe_load((tmp_path / one.file).read_bytes())["suite"] for one in cloud.images.values()] == ["trixie"]


def test_new_topology_takes_a_given_name(tmp_path: Path) -> None:
    """The name is used for both the cloud and the file."""
    topology, *_ = write_template(tmp_path, "harbour")

    assert topology.name == "harbour.yaml"
    assert load_cloud(topology).name == "harbour"
    assert "@" not in topology.read_text(encoding="utf-8")


def test_invalid_folder_name_falls_back_to_the_default_name(tmp_path: Path) -> None:
    """The folder's name is used only if it is a valid cloud name."""
    (topology, *_) = write_template(tmp_path / "My City!")

    assert topology.name == "mycity.yaml"


@pytest.mark.parametrize("name", ["Harbour", "../x", "a b", "", "x" * 32, "{{ x }}", "a\n"])
def test_new_topology_with_invalid_name_is_refused(tmp_path: Path, name: str) -> None:
    """Nothing is written if the name is invalid."""
    with pytest.raises(InputInvalid) as caught:
        write_template(tmp_path / "new", name)

    assert caught.value.code == "cloud-name-invalid"
    assert list(tmp_path.iterdir()) == []


def test_new_topology_never_overwrites(tmp_path: Path) -> None:
    """A second run is refused and leaves the file unchanged."""
    topology, *_ = write_template(tmp_path, "harbour")
    topology.write_text("mine")

    with pytest.raises(InputInvalid) as caught:
        write_template(tmp_path, "harbour")

    assert topology.read_text() == "mine"
    assert caught.value.code == "topology-already-exists"
    assert str(topology) in caught.value.say("en")


def test_new_topology_keeps_an_existing_image_recipe(tmp_path: Path) -> None:
    """The user's own recipe is not overwritten."""
    (tmp_path / "images").mkdir()
    (tmp_path / "images" / "debian-13.yaml").write_text("mine")

    assert write_template(tmp_path, "harbour") == [tmp_path / "harbour.yaml", tmp_path / "apps/domains"]
    assert (tmp_path / "images" / "debian-13.yaml").read_text() == "mine"


def test_new_topology_below_a_regular_file_fails(tmp_path: Path) -> None:
    """The error names the path that could not be created."""
    (tmp_path / "file").write_text("x")

    with pytest.raises(OutsideFailed) as caught:
        write_template(tmp_path / "file" / "new", "harbour")

    assert caught.value.code == "topology-write-failed"
    assert "file" in caught.value.where


def test_new_topology_has_a_protected_application(tmp_path: Path) -> None:
    """Its entry agrees with the example whose files it uses."""
    topology, *_ = write_template(tmp_path)
    checked, example = validate([topology], strict=True), read_application_folder(Path("powerdns")).spec

    (spec,) = (one.application.spec for _, one in checked.protection if one.is_pass)
    assert ([one.id for one in checked.findings], checked.failed) == ([NO_WEBHOOK], False)
    assert spec.program
    assert (spec.probe, spec.program.model_copy(update={"files": "files"})) == (example.probe, example.program)


def test_new_topology_keeps_an_existing_program_folder(tmp_path: Path) -> None:
    """The example's files go into another folder."""
    (mine := tmp_path / "apps/domains").mkdir(parents=True)

    topology, *_ = write_template(tmp_path, "harbour")

    assert list(mine.iterdir()) == []
    assert not validate([topology], strict=True).failed


@pytest.mark.slow
def test_mysql_starter_takes_the_examples_without_an_edit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys
) -> None:
    """The command in its comment works, and production would run its drill with the applications."""
    monkeypatch.chdir(tmp_path)
    assert run_cli(cli.app, ["init", ".", "--database", "mysql"]) == 0
    (path,) = tmp_path.glob("*.yaml")
    (command,) = (line for line in path.read_text(encoding="utf-8").splitlines() if "govcloud app add" in line)
    assert [one.id for one in validate([path], strict=True).findings] == [NO_WEBHOOK]

    for line in (command, command.replace("mediawiki", "wordpress").replace(" wiki ", " site ")):
        assert run_cli(cli.app, shlex.split(line)[2:]) == 0

    checked, cloud = validate([path], strict=True), load_cloud(path)
    assert [one.id for one in checked.findings] == [NO_WEBHOOK]
    assert [one.is_pass for _, one in checked.protection] == [True, True]
    run_cli(cli.app, ["assess", str(path)])
    assert re.findall("(?:not survived|outcome unknown): (.*)", capsys.readouterr().out) == ["city home-city"]
    assert not cloud.of_kind("postgresql")
    assert cloud.of_kind("etcd"), "drills on production need it for their stop switch"
    assert [list(list_production_refusals(cloud, drill)) for drill in cloud.drills.values()] == [[]]
