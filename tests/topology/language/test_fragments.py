"""Folders and files that are not one topology are told as what they are."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.topology.language.test_merge import split
from tests.topology.town import TOWN, town
from topology.load import load_cloud, read
from topology.validate import validate


def test_folder_of_two_clouds_is_said_to_hold_two(tmp_path: Path) -> None:
    """One finding for the second cloud, not one for every key that both have."""
    town(tmp_path, name="a.yaml")
    town(tmp_path, ("cloud: smalltown", "cloud: other"), name="b.yaml")

    (finding,) = read(tmp_path).findings

    assert (finding.id, finding.place.file, finding.place.line) == ("T020", str(tmp_path / "b.yaml"), 1)
    assert str(tmp_path / "a.yaml") in finding.message.en


@pytest.mark.parametrize("name", ["departments/all.yaml", "departments"])
def test_part_of_a_folder_alone_names_the_folder(name: str, tmp_path: Path) -> None:
    """What the rest defines is not called missing."""
    (finding,) = read(split(tmp_path) / name).findings

    assert finding.id == "T019"
    assert finding.fix.en.endswith(str(tmp_path))


def test_main_file_of_a_folder_alone_names_the_folder(tmp_path: Path) -> None:
    """Its departments are in a file beside it, so none of them is called missing."""
    folder = split(tmp_path)
    (main,) = (file for file in folder.glob("*.yaml") if "\ncloud:" in "\n" + file.read_text())

    (finding,) = read(main).findings

    assert finding.id == "T019"
    assert finding.fix.en == f"name the folder: {tmp_path}"

    shutil.rmtree(folder / "departments")
    assert "T019" not in {finding.id for finding in read(main).findings}


def test_part_of_a_folder_alone_keeps_its_own_mistakes(tmp_path: Path) -> None:
    """A wrong key of a department is found in its file as well."""
    path = tmp_path / "health.yaml"
    path.write_text("departments:\n  health: {quota: {vcpus: 8, ram_gb: 16, disk_gb: 100, cpus: 8}}\n")

    assert [finding.id for finding in read(path).findings] == ["T019", "T101"]


def test_linked_folder_that_is_not_read_is_told(tmp_path: Path) -> None:
    """Its departments are no part of the cloud, with or without other findings."""
    split(tmp_path)
    (tmp_path / "more").symlink_to(tmp_path / "departments", target_is_directory=True)

    checked = validate([tmp_path])

    assert [(finding.id, finding.place.file) for finding in checked.findings] == [("T021", str(tmp_path / "more"))]
    assert not checked.failed


def test_files_in_capitals_and_of_comments_join_a_folder(tmp_path: Path) -> None:
    """Windows writes .YAML; a file whose departments are all commented out says nothing."""
    split(tmp_path)
    (tmp_path / "departments" / "all.yaml").rename(tmp_path / "departments" / "ALL.YAML")
    (tmp_path / "departments" / "later.yaml").write_text("# departments:\n#   parks: {}\n")
    (tmp_path / "one").mkdir()

    assert load_cloud(tmp_path) == load_cloud(town(tmp_path / "one"))


def test_section_of_comments_is_as_if_left_out(tmp_path: Path) -> None:
    """At the top and inside a department; what must be there is still missed."""
    text = TOWN[: TOWN.index("drills:")] + "drills:\n  # weekly: {}\n"
    (tmp_path / "town.yaml").write_text(text, encoding="utf-8")

    assert load_cloud(tmp_path / "town.yaml").drills == {}
