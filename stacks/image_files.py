"""Hashes a cloud's image files, so that changed content is detected even if the file name is the same."""

import hashlib
import stat
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.model import Cloud


def image_hashes(cloud: Cloud, folder: Path) -> dict[str, str]:
    """Return the SHA-256 of each image file, by image name.

    The hash is "" if the file is unreadable, or is private: outside the topology's folder and not world-readable.

    Images that every site already provides are omitted, because they are never uploaded.
    """
    uploaded = {name for site in cloud.sites.values() for name in cloud.images.keys() - site.images.keys()}
    files = {name: image.path_in(folder) for name, image in cloud.images.items() if name in uploaded}
    return {
        name: "" if _is_private(file, folder) else _file_hash(file.resolve()) for name, file in files.items() if file
    }


def require_images(cloud: Cloud, contents: Mapping[str, str], folder: Path) -> None:
    """Raise InputInvalid if an image file is unreadable, or is outside the topology's folder and not world-readable."""
    for name, content in contents.items():
        file = cloud.images[name].path_in(folder)
        if file and _is_private(file, folder):
            raise InputInvalid(
                Text(
                    f"image {name} links to {file.resolve()}, which is not world-readable; uploading it would expose"
                    " it to every tenant",
                    f"镜像 {name} 链接到 {file.resolve()}，该文件并非人人可读，上传后所有租户均可读取",
                ),
                code="image-file-private",
                where=str(file),
                fix=Text(
                    "copy the image into the topology's folder, or run chmod o+r on the link target",
                    "请将镜像复制到此处，或对目标执行 chmod o+r",
                ),
            )
        if not content:
            raise InputInvalid(
                Text(f"the file of image {name} cannot be read", f"无法读取镜像 {name} 的文件"),
                code="image-file-unreadable",
                where=str(cloud.images[name].path_in(folder)),
                fix=Text("put the file at this path, or correct images.*.file", "请放置该文件，或修改 images.*.file"),
            )


def _is_private(file: Path, folder: Path) -> bool:
    """Return whether a file resolves to a path outside the topology's folder that is not world-readable."""
    try:
        real = file.resolve()
        return not real.is_relative_to(folder.resolve()) and not real.stat().st_mode & stat.S_IROTH
    except OSError, RuntimeError:
        return False


def _file_hash(path: Path) -> str:
    try:
        status = path.stat()
        return _cached_file_hash(path, status.st_size, status.st_mtime_ns)
    except OSError:
        return ""


@lru_cache
def _cached_file_hash(path: Path, _size: int, _changed: int) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
