"""Tests of repository-relative file paths."""

from pathlib import Path

import pytest

from topology.formats.repository import repository_relative_path


def test_path_from_a_subfolder_is_relative_to_the_git_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A pipeline may run in any folder of its checkout, and in a git worktree `.git` is a file."""
    (tmp_path / "clouds" / "north").mkdir(parents=True)
    (tmp_path / ".git").write_text("gitdir: elsewhere\n", encoding="utf-8")
    monkeypatch.chdir(tmp_path / "clouds")

    assert repository_relative_path("north/city.yaml") == "clouds/north/city.yaml"
    assert repository_relative_path("../clouds/./city.yaml") == "clouds/city.yaml"
    assert repository_relative_path(str(tmp_path / "clouds" / "city.yaml")) == "clouds/city.yaml"


def test_path_outside_a_repository_is_relative_to_the_working_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A file outside the working directory keeps its absolute path."""
    monkeypatch.chdir(tmp_path)

    assert repository_relative_path("city.yaml") == "city.yaml"
    assert repository_relative_path("/etc/city.yaml") == "/etc/city.yaml"
