"""What the files of a cloud's images hold, so that a changed file is seen under an unchanged name."""

from __future__ import annotations

import hashlib
import stat
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.model import Cloud


def image_contents(cloud: Cloud, folder: Path) -> dict[str, str]:
    """Return the SHA-256 of each image's file, looked up below the topology's folder; "" where none may be uploaded.

    Images that every site has already are left out: their file, if there is one, is not uploaded.
    """
    uploaded = {name for site in cloud.sites.values() for name in cloud.images.keys() - site.images.keys()}
    files = {name: image.path_in(folder) for name, image in cloud.images.items() if name in uploaded}
    return {name: "" if _is_private(file, folder) else _content(file.resolve()) for name, file in files.items() if file}


def require_images(cloud: Cloud, contents: Mapping[str, str], folder: Path) -> None:
    """Raise InputInvalid when an image's file cannot be read: nobody could tell whether it has changed."""
    for name, content in contents.items():
        file = cloud.images[name].path_in(folder)
        if file and _is_private(file, folder):
            raise InputInvalid(
                Text(
                    f"image {name} is a link to {file.resolve()}, which not everybody may read; every tenant could",
                    f"镜像 {name} 链接到 {file.resolve()}，该文件并非人人可读，上传后所有租户均可读取",
                ),
                where=str(file),
                fix=Text(
                    "copy the image here, or chmod o+r what it leads to", "请将镜像复制到此处，或对目标执行 chmod o+r"
                ),
            )
        if not content:
            raise InputInvalid(
                Text(f"the file of image {name} cannot be read", f"无法读取镜像 {name} 的文件"),
                where=str(cloud.images[name].path_in(folder)),
                fix=Text("put it there, or correct images.*.file", "请放置该文件，或修改 images.*.file"),
            )


def _is_private(file: Path, folder: Path) -> bool:
    """Tell whether a link leads out of the topology's folder to what is not for everybody: an image is."""
    try:
        real = file.resolve()
        return not real.is_relative_to(folder.resolve()) and not real.stat().st_mode & stat.S_IROTH
    except (OSError, RuntimeError):
        return False


def _content(path: Path) -> str:
    try:
        there = path.stat()
        return _hashed(path, there.st_size, there.st_mtime_ns)
    except OSError:
        return ""


@lru_cache
def _hashed(path: Path, _size: int, _changed: int) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
