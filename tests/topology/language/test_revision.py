"""Tests of checking out a topology at an earlier git revision."""

import subprocess
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from tests.topology.town import TOWN
from topology.changes.baseline import checkout_baseline

GIT_IDENTITY = ("-c", "user.name=Tester", "-c", "user.email=tester@example.org", "-c", "commit.gpgsign=false")


def git(folder: Path, *argv: str) -> None:
    subprocess.run(["git", "-C", str(folder), *GIT_IDENTITY, *argv], check=True, capture_output=True, timeout=30)


def commit_all(folder: Path) -> None:
    """Commit all files of a folder, which becomes a repository if it is none."""
    if not (folder / ".git").exists():
        git(folder, "init", "-q", "-b", "main")
    git(folder, "add", "-A")
    git(folder, "commit", "-q", "-m", "change")


@pytest.fixture
def repository(tmp_path: Path) -> Path:
    """Return a repository with a topology as a file and as a folder, both changed since the first commit."""
    folder = tmp_path / "clouds"
    (folder / "split" / "departments").mkdir(parents=True)
    git(folder, "init", "-q", "-b", "main")
    (folder / "town.yaml").write_text(TOWN, encoding="utf-8")
    (folder / "split" / "base.yaml").write_text("cloud: split\n", encoding="utf-8")
    (folder / "split" / "departments" / "卫生局.yaml").write_text("departments: {}\n", encoding="utf-8")
    git(folder, "add", "-A")
    git(folder, "commit", "-q", "-m", "first")
    (folder / "town.yaml").write_text(TOWN.replace("smalltown", "bigtown"), encoding="utf-8")
    (folder / "split" / "base.yaml").unlink()
    git(folder, "add", "-A")
    git(folder, "commit", "-q", "-m", "second")
    return folder


def test_diverged_branch_resolves_to_the_merge_base(repository: Path) -> None:
    """Later changes on main do not count as changes of the current branch."""
    git(repository, "checkout", "-q", "-b", "mine", "HEAD~1")

    with checkout_baseline(repository / "town.yaml", "main") as old:
        assert old.read_text(encoding="utf-8") == TOWN


def test_checkout_works_with_git_dir_set(repository: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Git sets GIT_DIR for the hooks of a worktree."""
    monkeypatch.setenv("GIT_DIR", str(repository / ".git"))

    with checkout_baseline(repository / "split", "HEAD~1") as old:
        assert (old / "base.yaml").is_file()


@pytest.mark.parametrize(
    ("name", "revision", "code"),
    [
        ("town.yaml", "nowhere", "git-command-failed"),
        ("town.yaml", "--output=/tmp/x", "git-command-failed"),
        ("town.yaml", "", "git-command-failed"),
    ],
)
def test_unusable_revision_is_refused_with_a_fix(repository: Path, name: str, revision: str, code: str) -> None:
    """This includes revisions that look like git options."""
    with pytest.raises(InputInvalid) as caught, checkout_baseline(repository / name, revision):
        pass
    assert caught.value.code == code
    assert caught.value.fix.en


def test_topology_outside_a_repository_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The error includes git's own message."""
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(tmp_path.parent))
    (tmp_path / "town.yaml").write_text(TOWN, encoding="utf-8")

    with (
        pytest.raises(InputInvalid, match="not a git repository") as caught,
        checkout_baseline(tmp_path / "town.yaml", "HEAD"),
    ):
        pass
    assert caught.value.code == "git-command-failed"
