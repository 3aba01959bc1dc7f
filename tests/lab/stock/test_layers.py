"""What the stock site stands on is made once, and whole."""

from __future__ import annotations

from pathlib import Path

import pytest

from lab.stock.layers import cache_key, ensure_cached


def test_folder_built_once_is_not_built_again(tmp_path: Path) -> None:
    """The second call takes what the first one made."""
    builds: list[Path] = []

    def build(draft: Path) -> None:
        builds.append(draft)
        (draft / "disk").write_text("made")

    assert ensure_cached(tmp_path / "a", build) == ensure_cached(tmp_path / "a", build) == tmp_path / "a"
    assert (tmp_path / "a/disk").read_text() == "made"
    assert len(builds) == 1


def test_folder_whose_build_broke_off_is_made_from_nothing(tmp_path: Path) -> None:
    """Nothing of the first build counts, neither as the folder nor inside the next draft."""

    def breaks(draft: Path) -> None:
        (draft / "half").write_text("")
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        ensure_cached(tmp_path / "a", breaks)
    assert not (tmp_path / "a").exists()

    assert list(ensure_cached(tmp_path / "a", lambda _: None).iterdir()) == []


def test_key_of_other_texts_is_another() -> None:
    """Texts that only differ in where one ends and the next begins are different too."""
    assert len({cache_key("ab", "c"), cache_key("a", "bc"), cache_key("abc")}) == 3
