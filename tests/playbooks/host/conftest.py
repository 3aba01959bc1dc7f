"""A small file system for the tests that fill a volume or cut its power."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest


@pytest.fixture
def small_volume(tmp_path: Path) -> Iterator[Path]:
    """Mount the 32 MB ext4 image `volume.img`. Its journal is committed only when a program asks for that."""
    if os.geteuid() != 0:
        pytest.skip("needs root, as on a host")
    folder, image = tmp_path / "volume", tmp_path / "volume.img"
    folder.mkdir()
    subprocess.run(["mkfs.ext4", "-q", "-m0", image, "32M"], check=True, timeout=120)
    subprocess.run(["mount", "-o", "loop,commit=600,noauto_da_alloc", image, folder], check=True, timeout=120)
    yield folder
    subprocess.run(["umount", "--lazy", folder], check=True, timeout=120)
