"""A topology as an earlier revision had it."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from tests.topology.town import TOWN
from topology.language.revision import checkout_revision

WHO = ("-c", "user.name=Tester", "-c", "user.email=tester@example.org", "-c", "commit.gpgsign=false")


def git(folder: Path, *words: str) -> None:
    subprocess.run(["git", "-C", str(folder), *WHO, *words], check=True, capture_output=True, timeout=30)


@pytest.fixture
def repository(tmp_path: Path) -> Path:
    """Return a repository with a topology as a file and as a folder, both changed since the first commit."""
    folder = tmp_path / "clouds"
    (folder / "split" / "departments").mkdir(parents=True)
    (folder / "images").mkdir()
    git(folder, "init", "-q", "-b", "main")
    (folder / "town.yaml").write_text(TOWN, encoding="utf-8")
    (folder / "town.addresses.yaml").write_text("sites: {}\n", encoding="utf-8")
    (folder / "images" / "debian.yaml").write_text("suite: bookworm\n", encoding="utf-8")
    (folder / "split" / "base.yaml").write_text("cloud: split\n", encoding="utf-8")
    (folder / "split" / "departments" / "卫生局.yaml").write_text("departments: {}\n", encoding="utf-8")
    git(folder, "add", "-A")
    git(folder, "commit", "-q", "-m", "first")
    (folder / "town.yaml").write_text(TOWN.replace("smalltown", "bigtown"), encoding="utf-8")
    (folder / "split" / "base.yaml").unlink()
    (folder / "new.yaml").write_text(TOWN, encoding="utf-8")
    git(folder, "add", "-A")
    git(folder, "commit", "-q", "-m", "second")
    return folder


def test_file_at_a_revision_is_what_it_was_with_its_neighbours(repository: Path) -> None:
    """The ledger and the image recipes belong to it; the working copy is not touched."""
    with checkout_revision(repository / "town.yaml", "HEAD~1") as old:
        assert old.read_text(encoding="utf-8") == TOWN
        assert sorted(path.name for path in old.parent.iterdir()) == ["images", "town.addresses.yaml", "town.yaml"]
    assert not old.exists()
    assert "bigtown" in (repository / "town.yaml").read_text(encoding="utf-8")


def test_folder_at_a_revision_has_all_its_files(repository: Path) -> None:
    """Names that are not ASCII, and files that were removed since."""
    with checkout_revision(repository / "split", "HEAD~1") as old:
        found = sorted(str(path.relative_to(old)) for path in old.rglob("*.yaml"))
    assert found == ["base.yaml", "departments/卫生局.yaml"]


def test_revision_of_a_branch_that_went_on_is_where_this_one_left_it(repository: Path) -> None:
    """What others have changed on main since is not what this branch changes."""
    git(repository, "checkout", "-q", "-b", "mine", "HEAD~1")

    with checkout_revision(repository / "town.yaml", "main") as old:
        assert old.read_text(encoding="utf-8") == TOWN


def test_revision_in_a_hook_is_that_of_the_same_folder(repository: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Git sets GIT_DIR for the hooks of a worktree."""
    monkeypatch.setenv("GIT_DIR", str(repository / ".git"))

    with checkout_revision(repository / "split", "HEAD~1") as old:
        assert (old / "base.yaml").is_file()


@pytest.mark.parametrize(
    ("name", "revision", "said"),
    [
        ("new.yaml", "HEAD~1", "it was not there at HEAD~1"),
        ("town.yaml", "nowhere", "no such revision"),
        ("town.yaml", "--output=/tmp/x", "no such revision"),
        ("town.yaml", "", "no such revision"),
    ],
)
def test_revision_that_does_not_help_is_refused(repository: Path, name: str, revision: str, said: str) -> None:
    """Wrong revisions, options among them, are answered with what to do."""
    with pytest.raises(InputInvalid, match=said) as caught, checkout_revision(repository / name, revision):
        pass
    assert caught.value.fix.en


def test_topology_outside_a_repository_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Git says why."""
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(tmp_path.parent))
    (tmp_path / "town.yaml").write_text(TOWN, encoding="utf-8")

    with pytest.raises(InputInvalid, match="not a git repository"), checkout_revision(tmp_path / "town.yaml", "HEAD"):
        pass
