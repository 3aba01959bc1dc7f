"""Base image recipes: YAML files, stored in Glance as images, from which the lab builds root filesystems."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import yaml
from pydantic import Field, StringConstraints, ValidationError

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.model import Cloud
from topology.model.values import Strict

SUFFIXES = (".yaml", ".yml")

Identifier = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9-]{0,31}$")]
Package = Annotated[str, StringConstraints(pattern=r"^[a-z0-9][a-z0-9+.-]{1,63}$")]


class BaseImageRecipe(Strict):
    """A base image recipe: the Debian release, its packages, and the user who receives the server's SSH key."""

    suite: Identifier
    architecture: Literal["amd64", "arm64"]
    components: Annotated[tuple[Identifier, ...], Field(min_length=1)] = ("main",)
    variant: Literal["minbase", "essential", "apt", "important"] = "minbase"
    user: Identifier = "debian"
    packages: Annotated[tuple[Package, ...], Field(max_length=500)] = ()

    @property
    def has_kernel(self) -> bool:
        """Whether the image boots as a virtual machine. Without a kernel, it runs as a container."""
        return any(name.startswith("linux-image-") for name in self.packages)


def find_recipes(cloud: Cloud, topology: Path) -> list[Path]:
    """Return the topology's image files that are base image recipes (YAML); other image files are for real clouds."""
    folder = topology if topology.is_dir() else topology.parent
    files = [image.path_in(folder) for image in cloud.images.values()]
    return [file for file in files if file and file.suffix in SUFFIXES and file.exists()]


def parse_recipe(text: str) -> BaseImageRecipe:
    """Parse a base image recipe (YAML); raise InputInvalid if the text is something else, such as a disk image."""
    try:
        return BaseImageRecipe.model_validate(yaml.safe_load(text))
    except (yaml.YAMLError, ValidationError) as error:
        reason = str(error).splitlines()[0]
        raise InputInvalid(
            Text(
                f"the image is not a valid base image recipe (a YAML package list for lab hosts): {reason}",
                f"该镜像不是有效的基础镜像配方（用于构建实验环境主机的 YAML 软件包清单）：{reason}",
            ),
            code="lab-recipe-invalid",
            where="image",
            fix=Text("see topology/images/debian-12.yaml for an example", "样例见 topology/images/debian-12.yaml"),
        ) from error
