"""Finds out, before a host is erased, whether the package bundle is too old for the host's new image."""

import mmap
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from pathlib import Path

from govcloud.text import Text
from health.preflight.image_file import inspect_image_file
from playbooks.controller.bundle.stanzas import Stanza
from playbooks.controller.bundle.versions import is_newer, newest_by_name, read_bundle_index

_INSTALLED = re.compile(
    rb"Package: ([a-z0-9+.-]+)\n(?:[A-Za-z]+: yes\n)*Status: install ok installed\n"
    rb"(?:[A-Za-z-]+: [ -~\x80-\xff]*\n){0,12}?Version: ([!-~]+)\n"
)
_EXACT_DEPENDENCY = re.compile(r"(?:^|, )([a-z0-9+.-]+)(?::any)? \(= ([^)]+)\)(?=,|$)")


def explain_stale_bundle(
    bundle: Path, release: str, image: Path | None, read_upload_time: Callable[[], datetime]
) -> Text | None:
    """Return why a host with this image might not be able to install from the bundle, or None.

    The packages of a raw image file are compared with the bundle's. Any other image must be older than the bundle.
    """
    kind = inspect_image_file(image).kind if image else "missing"
    if kind == "recipe":  # the lab builds this image itself, and it has no packages or date to compare
        return None
    if image and kind == "disk" and (installed := read_image_packages(image)):
        return next(_list_conflicts(read_bundle_index(bundle, release), installed), None)
    made = image.stat().st_mtime if image and kind != "missing" else read_upload_time().timestamp()
    if made > (bundle / "bundle.json").stat().st_mtime:
        return Text("the package bundle is older than the new image", "软件包目录比新镜像旧")
    return None


def read_image_packages(image: Path) -> dict[str, str]:
    """Return the versions of the packages in a raw disk image, by name.

    dpkg's status file is found by its text, because mounting the image would need root. Its older copies are found too.
    """
    versions: dict[str, str] = {}
    with image.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as disk:
        for name, version in ((name.decode(), version.decode()) for name, version in _INSTALLED.findall(disk)):
            if name not in versions or is_newer(version, versions[name]):
                versions[name] = version
    return versions


def _list_conflicts(offered: Iterable[Stanza], installed: Mapping[str, str]) -> Iterator[Text]:
    """Yield the packages that need exactly an older version of an installed package. apt does not downgrade."""
    for package in newest_by_name(offered).values():
        for name, needed in _EXACT_DEPENDENCY.findall(package.field("Depends")):
            if package.name not in installed and name in installed and is_newer(installed[name], needed):
                yield Text(
                    f"the bundle's {package.name} needs {name} {needed}, but the new image has {installed[name]}",
                    f"软件包目录中的 {package.name} 需要 {name} {needed}，而新镜像中的版本为 {installed[name]}",
                )
