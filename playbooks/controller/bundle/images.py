"""Checks the image archives in a new bundle, so that an unusable image is refused before any host downloads it."""

from collections.abc import Iterable
from functools import cache
from pathlib import Path, PurePosixPath

from govcloud.errors import InputInvalid
from govcloud.text import Text
from playbooks.controller.bundle.artifacts import BundleArtifact
from topology.derived.image_archives import read_image_archive, select_image


def require_usable_images(artifacts: Iterable[BundleArtifact], bundle: Path, architecture: str) -> None:
    """Raise InputInvalid if a container's image is broken, is for other hosts, or has a volume that is not declared."""
    read_archive = cache(read_image_archive)
    first_uses: dict[str, BundleArtifact] = {}
    for artifact in artifacts:
        if (container := artifact.container) is None:
            continue
        first = first_uses.setdefault(artifact.bundle_path, artifact)
        images = read_archive(bundle / first.bundle_path, first.key, first.source)
        image = select_image(images, container.image.name, architecture, artifact.key)
        undeclared = [
            one for one in image.volumes if not any(map(PurePosixPath(one).is_relative_to, container.volumes))
        ]
        if listed := ", ".join(undeclared):
            what = Text(
                f"{artifact.application}: the image keeps data in {listed}, which is not under `volumes`",
                f"{artifact.application}：镜像在 {listed} 中保存数据，但 `volumes` 未列出该路径",
            )
            fix = Text(
                "map each path to a `folder` under `needs`, or to `scratch` if its files may be lost",
                "请将每个路径映射到 `needs` 中的 `folder`；其中的文件可以丢失时，可映射到 `scratch`",
            )
            where = f"{artifact.key.removesuffix('.image')}.volumes"
            raise InputInvalid(what, code="container-volume-undeclared", where=where, fix=fix)
