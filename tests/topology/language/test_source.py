"""Tests of which files belong to a topology, and of the errors for unreadable ones."""

import errno
import os
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from topology.language import source
from topology.language.source import hash_sources, printable_path, read_sources


def read_error_message(path: Path, code: str) -> str:
    """Assert that reading `path` fails with the error code, and return the message."""
    with pytest.raises(InputInvalid) as caught:
        read_sources(path)
    assert caught.value.code == code
    assert caught.value.where
    assert caught.value.fix.zh
    return caught.value.what.en


def test_missing_path_is_reported_as_unreadable(tmp_path: Path) -> None:
    """The message includes the operating system's reason."""
    assert os.strerror(errno.ENOENT) in read_error_message(tmp_path / "none.yaml", "topology-unreadable")


def test_sources_of_folder_without_yaml_are_refused(tmp_path: Path) -> None:
    """A folder with only other files is not a topology."""
    (tmp_path / "notes.txt").write_text("cloud: x")

    assert "*.yaml" in read_error_message(tmp_path, "topology-folder-empty")


def test_sources_of_symlink_loop_are_refused(tmp_path: Path) -> None:
    """A symlink to itself is an error, not a hang."""
    (tmp_path / "loop.yaml").symlink_to("loop.yaml")

    assert os.strerror(errno.ELOOP) in read_error_message(tmp_path / "loop.yaml", "topology-unreadable")


def test_folder_symlink_to_itself_is_not_followed(tmp_path: Path) -> None:
    """Following it would recurse forever."""
    (tmp_path / "a.yaml").write_text("cloud: a")
    (tmp_path / "again").symlink_to(tmp_path, target_is_directory=True)

    assert [s.path.name for s in read_sources(tmp_path)] == ["a.yaml"]


def test_sources_of_pipe_are_refused(tmp_path: Path) -> None:
    """A named pipe would block; it is refused at once, also inside a folder."""
    os.mkfifo(tmp_path / "pipe.yaml")

    assert read_error_message(tmp_path / "pipe.yaml", "topology-not-regular-file")
    assert read_error_message(tmp_path, "topology-not-regular-file")


def test_sources_of_large_file_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A file over the limit is refused after reading one byte more than the limit."""
    monkeypatch.setattr(source, "MAX_FILE_BYTES", 1024 * 1024)
    (tmp_path / "big.yaml").write_bytes(b"#" * (1024 * 1024 + 1))

    assert "1 MiB" in read_error_message(tmp_path / "big.yaml", "topology-too-large")


def test_sources_of_many_large_files_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The total size limit applies even if each file is small enough."""
    monkeypatch.setattr(source, "MAX_TOTAL_BYTES", 1024 * 1024)
    for name in ("a.yaml", "b.yaml"):
        (tmp_path / name).write_bytes(b"#" * (600 * 1024))

    assert "1 MiB" in read_error_message(tmp_path, "topology-too-large")


def test_sources_of_too_many_files_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A folder with more files than a topology can have is refused before they are read."""
    monkeypatch.setattr(source, "MAX_FILES", 2)
    for name in "abc":
        (tmp_path / f"{name}.yaml").write_text("cloud: x")

    assert "2" in read_error_message(tmp_path, "topology-too-large").split()


def test_folder_sources_skip_non_topology_files(tmp_path: Path) -> None:
    """Ledgers, credentials, image recipes and hidden files are skipped, and the rest is sorted."""
    kept = ["cloud.yaml", "departments/b.yaml", "departments/deep/a.yml"]
    skipped = ["addresses.yaml", "x.addresses.yaml", "clouds.yaml", "secure.yaml", ".hidden.yaml", ".git/x.yaml"]
    for name in (*kept, *skipped, "images/debian-12.yaml", "readme.md"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("a: 1")

    assert [str(s.path.relative_to(tmp_path)) for s in read_sources(tmp_path)] == kept


def test_digest_depends_on_content_and_name_but_not_location(tmp_path: Path) -> None:
    """Identical topologies in different folders have the same digest."""
    for folder, name, text in (("a", "x", "1"), ("b", "x", "1"), ("c", "x", "2"), ("d", "y", "1")):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / f"{name}.yaml").write_text(text)

    a, b, c, d = (hash_sources(read_sources(tmp_path / f), tmp_path / f) for f in "abcd")

    assert a == b
    assert len({a, c, d}) == 3


def test_printable_path_escapes_unsafe_names() -> None:
    """Invalid UTF-8 and terminal control sequences are escaped."""
    name = os.fsdecode(b"\xff\x1b[31m.yaml")

    assert printable_path(Path(name)).isprintable()
    assert printable_path(Path("泉州.yaml")) == "泉州.yaml"
