"""Unencrypted keys are stored only on tmpfs, readable only by their owner."""

import os
from pathlib import Path

import pytest

from govcloud.errors import GateRefused
from inventories.runtime import create_runtime_dir, file_system_type, write_private

SHM = Path("/dev/shm")


@pytest.fixture
def memory() -> Path:
    """Return a temporary directory on tmpfs."""
    if file_system_type(SHM) != "tmpfs":
        pytest.skip("no tmpfs at /dev/shm")
    folder = SHM / f"govcloud-test-{os.getpid()}"
    folder.mkdir()
    return folder


def test_runtime_directory_is_private_and_on_tmpfs(memory: Path) -> None:
    """It has mode 0700 and is below the first candidate that is on tmpfs."""
    try:
        folder = create_runtime_dir("city", {"XDG_RUNTIME_DIR": str(memory)})

        assert folder == memory / f"govcloud-{os.getuid()}" / "city"
        assert folder.stat().st_mode & 0o777 == 0o700
        assert folder.parent.stat().st_mode & 0o777 == 0o700
    finally:
        for path in (folder, folder.parent, memory):
            path.rmdir()


def test_runtime_directory_on_a_disk_is_refused(tmp_path: Path) -> None:
    """Nothing is created there."""
    if file_system_type(tmp_path) in {"tmpfs", "ramfs"}:
        pytest.skip("the tests' own folder is in memory")

    with pytest.raises(GateRefused) as caught:
        create_runtime_dir("city", {}, (tmp_path,))
    assert caught.value.code == "tmpfs-unavailable"
    assert list(tmp_path.iterdir()) == []


def test_runtime_directory_readable_by_others_is_refused(memory: Path) -> None:
    """Another user who created the directory first must not be able to read the keys."""
    ours = memory / f"govcloud-{os.getuid()}"
    ours.mkdir(mode=0o755)
    ours.chmod(0o755)
    try:
        with pytest.raises(GateRefused) as caught:
            create_runtime_dir("city", {}, (memory,))
        assert caught.value.code == "runtime-directory-insecure"
    finally:
        ours.rmdir()
        memory.rmdir()


def test_write_private_ignores_the_umask(tmp_path: Path) -> None:
    """The file has mode 0600, and no temporary file remains."""
    before = os.umask(0)
    try:
        write_private(tmp_path / "key", "text")
    finally:
        os.umask(before)

    assert (tmp_path / "key").stat().st_mode & 0o777 == 0o600
    assert [path.name for path in tmp_path.iterdir()] == ["key"]
