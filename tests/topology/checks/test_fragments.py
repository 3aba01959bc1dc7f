"""Tests of files and folders that hold only part of a topology, or more than one."""

import shutil
from pathlib import Path

import pytest

from tests.topology.language.test_merge import write_split_town
from tests.topology.town import TOWN, write_town
from topology.load import load_cloud, read
from topology.validate import validate


def test_folder_with_two_clouds_yields_one_finding(tmp_path: Path) -> None:
    """The second cloud is reported once, not once per duplicate key."""
    write_town(tmp_path, name="a.yaml")
    write_town(tmp_path, ("cloud: smalltown", "cloud: other"), name="b.yaml")

    (finding,) = read(tmp_path).findings

    assert (finding.id, finding.place.file, finding.place.line) == ("T020", str(tmp_path / "b.yaml"), 1)
    assert str(tmp_path / "a.yaml") in finding.message.en


@pytest.mark.parametrize("name", ["departments/all.yaml", "departments"])
def test_fragment_read_alone_suggests_its_folder(name: str, tmp_path: Path) -> None:
    """Sections that other files define are not reported as missing."""
    (finding,) = read(write_split_town(tmp_path) / name).findings

    assert finding.id == "T019"
    assert finding.fix.en.endswith(str(tmp_path))


def test_main_file_read_alone_suggests_its_folder(tmp_path: Path) -> None:
    """Departments that another file defines are not reported as missing."""
    folder = write_split_town(tmp_path)
    (main,) = (file for file in folder.glob("*.yaml") if "\ncloud:" in "\n" + file.read_text())

    (finding,) = read(main).findings

    assert finding.id == "T019"
    assert finding.fix.en.endswith(f": {tmp_path}")

    shutil.rmtree(folder / "departments")
    assert "T019" not in {finding.id for finding in read(main).findings}


def test_fragment_read_alone_reports_its_own_errors(tmp_path: Path) -> None:
    """An unknown key in the fragment is still reported."""
    path = tmp_path / "health.yaml"
    path.write_text("departments:\n  health: {quota: {vcpus: 8, ram_gb: 16, disk_gb: 100, cpus: 8}}\n")

    assert [finding.id for finding in read(path).findings] == ["T019", "T101"]


def test_symlinked_folder_is_reported_as_skipped(tmp_path: Path) -> None:
    """The finding does not fail validation."""
    write_split_town(tmp_path)
    (tmp_path / "more").symlink_to(tmp_path / "departments", target_is_directory=True)

    checked = validate([tmp_path])

    assert [(finding.id, finding.place.file) for finding in checked.findings] == [("T021", str(tmp_path / "more"))]
    assert not checked.failed


def test_folder_accepts_uppercase_and_comment_only_files(tmp_path: Path) -> None:
    """Windows may write .YAML, and a file with only comments is ignored."""
    write_split_town(tmp_path)
    (tmp_path / "departments" / "all.yaml").rename(tmp_path / "departments" / "ALL.YAML")
    (tmp_path / "departments" / "later.yaml").write_text("# departments:\n#   parks: {}\n")
    (tmp_path / "one").mkdir()

    assert load_cloud(tmp_path) == load_cloud(write_town(tmp_path / "one"))


def test_section_with_only_comments_counts_as_absent(tmp_path: Path) -> None:
    """An optional section whose entries are all commented out gets its default."""
    text = TOWN[: TOWN.index("drills:")] + "drills:\n  # weekly: {}\n"
    (tmp_path / "town.yaml").write_text(text, encoding="utf-8")

    assert load_cloud(tmp_path / "town.yaml").drills == {}
