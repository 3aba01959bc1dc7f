"""Tests of hashing and checking image files."""

import os
from hashlib import sha256
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from stacks.image_files import image_hashes, require_images
from tests.stacks import small


@pytest.fixture
def image(tmp_path: Path) -> Path:
    path = tmp_path / "images" / "debian-12.raw"
    path.parent.mkdir()
    path.write_bytes(b"first")
    return path


def test_image_hash_is_the_sha256_of_the_file(tmp_path: Path, image: Path) -> None:
    """Paths are relative to the topology's folder."""
    assert image_hashes(small.cloud(), tmp_path) == {"debian-12": sha256(b"first").hexdigest()}


def test_changed_image_has_another_hash(tmp_path: Path, image: Path) -> None:
    """This holds for a file of the same name and size that was renamed into place."""
    before = image_hashes(small.cloud(), tmp_path)
    newer = tmp_path / "newer"
    newer.write_bytes(b"other")
    os.utime(newer, ns=(1, 1))
    newer.replace(image)

    assert image_hashes(small.cloud(), tmp_path) == {"debian-12": sha256(b"other").hexdigest()}
    assert before != image_hashes(small.cloud(), tmp_path)


def test_missing_image_file_is_named(tmp_path: Path) -> None:
    """The error gives the file's path."""
    contents = image_hashes(small.cloud(), tmp_path)

    assert contents == {"debian-12": ""}
    with pytest.raises(InputInvalid, match="debian-12") as refused:
        require_images(small.cloud(), contents, tmp_path)
    assert refused.value.code == "image-file-unreadable"
    assert refused.value.where == str(tmp_path / "images" / "debian-12.raw")


def test_readable_images_are_accepted(tmp_path: Path, image: Path) -> None:
    """No error is raised when every file can be read."""
    require_images(small.cloud(), image_hashes(small.cloud(), tmp_path), tmp_path)


def test_link_to_a_private_file_elsewhere_is_refused(tmp_path: Path, image: Path) -> None:
    """Uploading it would expose it to all tenants; a world-readable file is accepted."""
    folder, secret = image.parents[1] / "city", image.rename(tmp_path / "clouds.yaml")
    (folder / "images").mkdir(parents=True)
    (folder / "images" / image.name).symlink_to(secret)
    secret.chmod(0o600)
    contents = image_hashes(small.cloud(), folder)

    assert contents == {"debian-12": ""}
    with pytest.raises(InputInvalid) as caught:
        require_images(small.cloud(), contents, folder)
    assert caught.value.code == "image-file-private"
    secret.chmod(0o644)
    require_images(small.cloud(), image_hashes(small.cloud(), folder), folder)
