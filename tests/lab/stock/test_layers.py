"""The stock site's cached build layers are built once and never left incomplete."""

from pathlib import Path

import pytest

from lab.stock.layers import cache_key, ensure_cached


def test_folder_built_once_is_not_built_again(tmp_path: Path) -> None:
    """The second call reuses the result of the first."""
    builds: list[Path] = []

    def build(draft: Path) -> None:
        builds.append(draft)
        (draft / "disk").write_text("made")

    assert ensure_cached(tmp_path / "a", build) == ensure_cached(tmp_path / "a", build) == tmp_path / "a"
    assert (tmp_path / "a/disk").read_text() == "made"
    assert len(builds) == 1


def test_interrupted_build_restarts_from_scratch(tmp_path: Path) -> None:
    """Nothing from the first attempt remains in the result or in the next draft."""

    def breaks(draft: Path) -> None:
        (draft / "half").write_text("")
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        ensure_cached(tmp_path / "a", breaks)
    assert not (tmp_path / "a").exists()

    assert list(ensure_cached(tmp_path / "a", lambda _: None).iterdir()) == []


def test_different_inputs_give_different_keys() -> None:
    """Inputs that differ only in where one ends and the next begins also get different keys."""
    assert len({cache_key("ab", "c"), cache_key("a", "bc"), cache_key("abc")}) == 3
