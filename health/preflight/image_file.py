"""Detects the format of an image file from its first bytes."""

from pathlib import Path

import yaml

from health.preflight.facts import ImageFile

QCOW2 = b"QFI\xfb"
BOOT_SIGNATURE = b"\x55\xaa"
"""The last two bytes of the first sector of every bootable PC disk, including GPT disks."""
MAX_RECIPE_BYTES = 64 * 1024
GB = 1 << 30


def inspect_image_file(path: Path) -> ImageFile:
    """Return the format and virtual size of an image file; reads only its first bytes."""
    try:
        with path.open("rb") as file:
            head = file.read(MAX_RECIPE_BYTES + 1)
        size = path.stat().st_size
    except OSError:
        return ImageFile("missing")
    if head.startswith(QCOW2):
        return ImageFile("qcow2", _round_up_to_gb(int.from_bytes(head[24:32])))
    if head[510:512] == BOOT_SIGNATURE:
        return ImageFile("disk", _round_up_to_gb(size))
    return ImageFile("recipe" if _is_recipe(head) else "other")


def _round_up_to_gb(size: int) -> int:
    return -(-size // GB)


def _is_recipe(head: bytes) -> bool:
    """Return whether the bytes are a recipe: the YAML file from which the lab builds a base system."""
    if len(head) > MAX_RECIPE_BYTES or b"\0" in head:
        return False
    try:
        document = yaml.safe_load(head.decode())
    except yaml.YAMLError, UnicodeDecodeError:
        return False
    return isinstance(document, dict) and {"suite", "packages"} <= document.keys()
