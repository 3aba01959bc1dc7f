"""Finds the image of each service among the archives that were delivered with a compose file."""

import hashlib
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.derived.image_archives import ArchivedImage, read_image_archive, select_image
from topology.editing.compose.services import Service
from topology.language.source import printable_path

ARCHIVE_SUFFIXES = (".tar", ".tar.gz", ".tgz")


class FoundImage(NamedTuple):
    archive: Path
    image: ArchivedImage


class DeliveredImages:
    """The images in the `given` archives or, without any, in those beside a compose file and in `images/` there."""

    def __init__(self, folder: Path, given: Sequence[Path], architecture: str) -> None:
        beside = (path for pattern in ("*", "images/*") for path in sorted(folder.glob(pattern)))
        found = (path for path in beside if path.name.lower().endswith(ARCHIVE_SUFFIXES) and path.is_file())
        self._paths = list(given) or [path for path in found if not path.name.startswith("._")]
        self._architecture, self._checksums = architecture, dict[Path, str]()

    @cached_property
    def _archives(self) -> dict[Path, tuple[ArchivedImage, ...] | InputInvalid]:
        archives: dict[Path, tuple[ArchivedImage, ...] | InputInvalid] = {}
        for path in self._paths:
            try:
                archives[path] = read_image_archive(path)
            except InputInvalid as error:
                archives[path] = error
        return archives

    def compute_checksum(self, archive: Path) -> str:
        if archive not in self._checksums:
            with archive.open("rb") as file:
                self._checksums[archive] = hashlib.file_digest(file, "sha256").hexdigest()
        return self._checksums[archive]

    def find(self, service: Service) -> FoundImage | None:
        """Return a service's image, or report why there is none."""
        origin, usable = service.entry.get("image"), list[FoundImage]()
        errors = [one for one in self._archives.values() if isinstance(one, InputInvalid)]
        for path, images in self._archives.items():
            if not isinstance(images, InputInvalid) and any(image.has_name(service.image) for image in images):
                try:
                    usable.append(FoundImage(path, select_image(images, service.image, self._architecture, "")))
                except InputInvalid as error:
                    errors = [error]
        if len(usable) == 1:
            return usable[0]
        if usable:
            names = ", ".join(printable_path(one.archive) for one in usable)
            what = Text(
                f"several archives have the image {service.image}: {names}",
                f"多个归档含有镜像 {service.image}：{names}",
            )
            origin.refuse(what, Text("name the archives to use with --image", "请用 --image 指定要使用的归档"))
        else:
            _refuse_missing_image(service, errors)
        return None


def _refuse_missing_image(service: Service, errors: Sequence[InputInvalid]) -> None:
    origin, name = service.entry.get("image"), service.image
    what = Text(f"no usable archive has the image {name}", f"没有可用的归档含有镜像 {name}")
    fix = Text(
        f"put the output of `docker save {name}` beside the compose file or name it with --image; "
        f"or choose something other than a container with --service {service.name}=ROLE",
        f"请将 `docker save {name}` 的输出放在 compose 文件旁，或用 --image 指定；"
        f"也可用 --service {service.name}=角色 将其转换为容器以外的角色",
    )
    if not name:
        what = Text(
            "this service names no image, and govcloud builds none", "该服务没有指定镜像，而 govcloud 不构建镜像"
        )
        fix = Text(
            "build and `docker save` the image, and add its name as `image`",
            "请构建镜像并用 `docker save` 导出，再将其名称写入 `image`",
        )
    elif errors:
        what, fix = Text(f"{what.en}: {errors[0].what.en}", f"{what.zh}：{errors[0].what.zh}"), errors[0].fix
    elif service.entry.get("build"):
        what = Text(f"{what.en}, and govcloud does not build images", f"{what.zh}，而 govcloud 不构建镜像")
    origin.refuse(what, fix)
