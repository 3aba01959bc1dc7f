"""The name of a file as its repository has it."""

from __future__ import annotations

from pathlib import Path

import pytest

from topology.formats.repository import repository_relative_path


def test_file_named_from_a_folder_below_is_named_from_the_root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A pipeline may run anywhere in its checkout; a work tree of git has a file `.git`."""
    (tmp_path / "clouds" / "north").mkdir(parents=True)
    (tmp_path / ".git").write_text("gitdir: elsewhere\n", encoding="utf-8")
    monkeypatch.chdir(tmp_path / "clouds")

    assert repository_relative_path("north/city.yaml") == "clouds/north/city.yaml"
    assert repository_relative_path("../clouds/./city.yaml") == "clouds/city.yaml"
    assert repository_relative_path(str(tmp_path / "clouds" / "city.yaml")) == "clouds/city.yaml"


def test_file_outside_any_repository_is_named_from_here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """One that lies elsewhere keeps its whole path."""
    monkeypatch.chdir(tmp_path)

    assert repository_relative_path("city.yaml") == "city.yaml"
    assert repository_relative_path("/etc/city.yaml") == "/etc/city.yaml"
