"""Tests of finding the same cloud at the base revision after its files were renamed, moved, split or linked."""

from pathlib import Path

import pytest

from tests.topology.language.test_revision import commit_all, git
from tests.topology.town import TOWN
from topology.changes.baseline import checkout_baseline
from topology.language.revision import BaseUnavailable
from topology.load import load_cloud

WITHOUT_SCHOOLS = TOWN.replace("  schools: {quota: *quota}\n", "")
SCHOOLS = "departments:\n  schools: {quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}}\n"
OTHER = WITHOUT_SCHOOLS.replace("smalltown", "bigtown")
RENAMED = WITHOUT_SCHOOLS.replace("smalltown", "newtown")
FOLDER = {"town/cloud.yaml": WITHOUT_SCHOOLS, "town/departments/学校.yaml": SCHOOLS}
Files = dict[str, str | Path]
"""The content of each file, or the target of a symbolic link."""


def prepare_change(folder: Path, before: Files, after: Files) -> None:
    """Commit `before` next to another cloud and a file of another tool, and replace it with `after`."""
    write_files(folder, {"big.yaml": OTHER, "vars.yaml": "cloud: aws\n", **before})
    commit_all(folder)
    git(folder, "rm", "-q", "vars.yaml", *before)
    write_files(folder, after)


def write_files(folder: Path, files: Files) -> None:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, Path):
            (folder / name).symlink_to(content)
        else:
            (folder / name).write_text(content, encoding="utf-8")


@pytest.mark.parametrize(
    ("before", "after", "given"),
    [
        pytest.param({"a.yaml": TOWN}, {"x/b.yaml": WITHOUT_SCHOOLS}, "x/b.yaml", id="moved"),
        pytest.param({"a.yaml": TOWN}, {"b.yaml": RENAMED}, "b.yaml", id="file and cloud renamed"),
        pytest.param({"a.yaml": TOWN}, {"a.yaml": OTHER}, "a.yaml", id="overwritten"),
        pytest.param({"a.yaml": TOWN}, {"a.yaml": TOWN, "b.yaml": WITHOUT_SCHOOLS}, "b.yaml", id="copied"),
        pytest.param({"a.yaml": TOWN}, FOLDER, "town", id="split"),
        pytest.param(FOLDER, {"a.yaml": WITHOUT_SCHOOLS}, "a.yaml", id="joined"),
        pytest.param(FOLDER, {"x/y/cloud.yaml": WITHOUT_SCHOOLS}, "x/y", id="folder moved"),
        pytest.param(FOLDER, {"town/cloud.yaml": WITHOUT_SCHOOLS}, "town", id="part deleted"),
        pytest.param(
            {"a.yaml": TOWN}, {"b.yaml": WITHOUT_SCHOOLS, "a.yaml": Path("b.yaml")}, "a.yaml", id="now a link"
        ),
        pytest.param(
            {"x/a.yaml": TOWN, "y/now.yaml": Path("../x/a.yaml")},
            {"x/b.yaml": WITHOUT_SCHOOLS, "y/now.yaml": Path("../x/b.yaml")},
            "y/now.yaml",
            id="link retargeted",
        ),
        pytest.param(
            {**FOLDER, "now": Path("town")},
            {"v2/c.yaml": WITHOUT_SCHOOLS, "now": Path("v2")},
            "now",
            id="linked folder",
        ),
        pytest.param(
            {"town/cloud.yaml": WITHOUT_SCHOOLS, "s.yaml": SCHOOLS, "town/s.yaml": Path("../s.yaml")},
            {"town/cloud.yaml": WITHOUT_SCHOOLS},
            "town",
            id="linked part deleted",
        ),
    ],
)
def test_same_cloud_is_found_whole(before: Files, after: Files, given: str, tmp_path: Path) -> None:
    """Only the base has the department `schools`, so finding it shows that its deletion would be seen."""
    prepare_change(tmp_path, before, after)

    with checkout_baseline(tmp_path / given, "HEAD") as copy:
        assert copy is not None
        cloud = load_cloud(copy)

    assert (cloud.name, "schools" in cloud.departments, copy.exists()) == ("smalltown", True, False)


def test_moved_file_comes_with_its_ledger_and_images(tmp_path: Path) -> None:
    """Other files of the repository are not copied."""
    before: Files = {"a.yaml": TOWN, "a.addresses.yaml": "sites: {}\n", "images/debian-12.raw": "image"}
    prepare_change(tmp_path, before, {"x/b.yaml": TOWN})

    with checkout_baseline(tmp_path / "x/b.yaml", "HEAD") as copy:
        assert copy is not None
        assert sorted(path.name for path in copy.parent.iterdir()) == ["a.addresses.yaml", "a.yaml", "images"]


def test_new_cloud_has_no_baseline(tmp_path: Path) -> None:
    """Neither a moved cloud of another name nor a deleted file of another tool is taken for it."""
    prepare_change(tmp_path, {"a.yaml": TOWN}, {"moved.yaml": TOWN, "new.yaml": RENAMED})

    with checkout_baseline(tmp_path / "new.yaml", "HEAD") as copy:
        assert copy is None


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param({"a.yaml": TOWN, "b.yaml": TOWN}, {"c.yaml": TOWN}, id="ambiguous"),
        pytest.param({"c.yaml": Path("../outside.yaml")}, {"c.yaml": TOWN}, id="link out of the repository"),
        pytest.param({"c.yaml": Path("c.yaml")}, {"c.yaml": TOWN}, id="circular link"),
        pytest.param({}, {"c.yaml": TOWN, ".gitignore": "c.yaml\n"}, id="ignored"),
    ],
)
def test_unknowable_base_is_not_a_new_cloud(before: Files, after: Files, tmp_path: Path) -> None:
    """A new cloud would pass."""
    prepare_change(tmp_path, before, after)

    with pytest.raises(BaseUnavailable), checkout_baseline(tmp_path / "c.yaml", "HEAD"):
        pass
