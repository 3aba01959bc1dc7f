"""Files that are in a folder before it is mounted, and the mount options of each s3fs version."""

from __future__ import annotations

import os
import pwd
from pathlib import Path

import pytest

from playbooks.host.applications import folders
from playbooks.host.applications.files import write_file
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.applications.settings import Need


def seal_and_import(path: Path, stored: dict[str, bytes]) -> None:
    """Seal a folder, give it the content that a mount would show, and import its earlier files."""
    try:
        folders.seal_mount_point(path)
        assert (list(path.iterdir()), path.stat().st_mode & 0o222) == ([], 0)
    finally:
        folders.unseal_mount_point(path)
        path.chmod(0o755)
    for name, content in stored.items():
        write_file(path / name, content)
    folders.import_local_files(path)


def test_local_files_move_into_the_mounted_folder(tmp_path: Path) -> None:
    """A file that another host has already copied is no conflict."""
    write_file(tmp_path / "files/2030/a", b"local")
    write_file(tmp_path / "files/same", b"same")

    seal_and_import(tmp_path / "files", {"same": b"same"})

    assert (tmp_path / "files/2030/a").read_bytes() == b"local"
    assert [path.name for path in tmp_path.iterdir()] == ["files"]


def test_conflicting_local_file_is_kept_and_reported(tmp_path: Path) -> None:
    """Neither version is lost."""
    write_file(tmp_path / "files/a", b"local")

    with pytest.raises(InstallFailed, match="before-mount"):
        seal_and_import(tmp_path / "files", {"a": b"stored"})

    assert [(tmp_path / name / "a").read_bytes() for name in ("files", "files.before-mount")] == [b"stored", b"local"]


@pytest.mark.parametrize(("version", "is_passed"), [((1, 90), False), ((1, 95), True)])
def test_negative_cache_is_off_in_both_debian_releases(version: tuple[int, int], *, is_passed: bool) -> None:
    """s3fs 1.90 has it off and refuses the option; 1.95 has it on by default."""
    command = folders.build_mount_command(Need("a", "folder", 18080, path="/srv/a"), pwd.getpwuid(os.getuid()), version)

    assert ("disable_noobj_cache" in command[-1].split(",")) == is_passed
