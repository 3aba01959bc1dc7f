"""Inspects the image files that a topology names, by content rather than by file name."""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from topology.model import Cloud

QCOW2_MAGIC = b"QFI\xfb"


@dataclass(frozen=True)
class ImageFile:
    """The result of inspecting a boot image file on this machine: its readability, location and format.

    `is_readable` is whether it can be opened. `outside` is its resolved path if outside the topology's directory.
    """

    is_readable: bool
    outside: Path | None = None
    qcow2: bool = False


def inspect_image_files(cloud: Cloud, folder: Path) -> Mapping[str, ImageFile]:
    """Check each boot image's file for readability, location and format; return the results by image name.

    Images whose directory does not exist on this machine are omitted.
    """
    named = {name: image.path_in(folder) for name, image in cloud.images.items()}
    return {name: _inspect_file(path, folder) for name, path in named.items() if path and path.parent.is_dir()}


def _inspect_file(path: Path, folder: Path) -> ImageFile:
    try:
        real = path.resolve(strict=True)
        outside = None if real.is_relative_to(folder.resolve()) else real
        if not real.is_file():
            return ImageFile(is_readable=False, outside=outside)
        with real.open("rb") as stream:
            return ImageFile(is_readable=True, outside=outside, qcow2=stream.read(len(QCOW2_MAGIC)) == QCOW2_MAGIC)
    except OSError, RuntimeError:
        return ImageFile(is_readable=False)
