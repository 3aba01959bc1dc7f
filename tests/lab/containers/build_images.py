"""Builds what a vendor delivers, a compose file and a `docker save` archive, from Debian's packages. Needs root.

Each folder in `deliveries/` has:

- `image.yaml`: the image's packages, and its configuration in the terms of the OCI image specification.
- `image/`: the files of the image's top layer.
- `compose.yaml` and `env`: the vendor's files. The second is delivered as `.env`.
- `probe.yaml`: the `probe` that the operator adds to the imported entry.

`python -m tests.lab.containers.build_images [NAME...]` builds the deliveries and prints their folders.
"""

import hashlib
import io
import json
import os
import shutil
import sys
import tarfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml

from lab.commands import run_command
from lab.hosts.base import BUILD_TIMEOUT_S, bootstrap_rootfs
from lab.hosts.recipe import BaseImageRecipe
from lab.locks import file_lock
from lab.openstack.install import install_packages

DELIVERIES = Path(__file__).with_name("deliveries")
CACHE = Path(os.environ.get("GOVCLOUD_CACHE", "/var/cache/govcloud")) / "containers"
VERSION_FILE = "etc/image-version"


def ensure_delivery(name: str, version: str = "1") -> Path:
    """Return a cached folder with `compose.yaml`, `.env` and `NAME.tar`. Copy it before changing it.

    The versions of an image have the same tag and the same lower layer, and differ in `/etc/image-version`.
    """
    source = DELIVERIES / name
    inputs = [Path(__file__), *sorted(path for path in source.rglob("*") if path.is_file())]
    digest = _compute_digest(version.encode(), *(path.read_bytes() for path in inputs if path.name != "probe.yaml"))

    def build(folder: Path) -> None:
        shutil.copyfile(source / "compose.yaml", folder / "compose.yaml")
        shutil.copyfile(source / "env", folder / ".env")
        image = yaml.safe_load((source / "image.yaml").read_text(encoding="utf-8"))
        top = folder / "top.tar"
        _write_top_layer(source / "image", version, top)
        _write_archive(folder / f"{name}.tar", image, [ensure_package_layer(name), top])
        top.unlink()

    return _ensure_folder(f"{name}-{digest}", build)


def ensure_package_layer(name: str) -> Path:
    """Return the cached tar file of a Debian system with the image's packages."""
    image = yaml.safe_load((DELIVERIES / name / "image.yaml").read_text(encoding="utf-8"))
    recipe = BaseImageRecipe(suite="bookworm", architecture="amd64", variant="apt", packages=image["packages"])

    def build(folder: Path) -> None:
        root = folder / "root"
        install_packages()  # a delivery is built before the first `lab up`
        bootstrap_rootfs(recipe, root)
        pack = ("tar", "--create", "--numeric-owner", "--exclude=./dev/*", "--directory", root)
        run_command(*pack, "--file", folder / "layer.tar", ".", seconds=BUILD_TIMEOUT_S)
        _remove_folder(root)

    return _ensure_folder(f"packages-{_compute_digest(recipe.model_dump_json().encode())}", build) / "layer.tar"


def _compute_digest(*contents: bytes) -> str:
    return hashlib.sha256(b"\0".join(contents)).hexdigest()[:12]


def _ensure_folder(name: str, build: Callable[[Path], None]) -> Path:
    folder, draft = CACHE / name, CACHE / f"{name}.draft"
    CACHE.mkdir(parents=True, exist_ok=True)
    with file_lock(CACHE / f"{name}.lock", seconds=2 * BUILD_TIMEOUT_S):
        if not folder.exists():
            _remove_folder(draft)
            draft.mkdir()
            build(draft)
            draft.rename(folder)
    return folder


def _remove_folder(folder: Path) -> None:
    run_command("rm", "-rf", "--one-file-system", folder, seconds=BUILD_TIMEOUT_S)


def _add_file(archive: tarfile.TarFile, name: str, content: bytes) -> None:
    member = tarfile.TarInfo(name)
    member.size, member.mode = len(content), 0o755 if content.startswith(b"#!") else 0o644
    archive.addfile(member, io.BytesIO(content))


def _write_top_layer(files: Path, version: str, target: Path) -> None:
    with tarfile.open(target, "w") as layer:
        for path in sorted(path for path in files.rglob("*") if path.is_file()):
            _add_file(layer, str(path.relative_to(files)), path.read_bytes())
        _add_file(layer, VERSION_FILE, version.encode())


def _write_archive(target: Path, image: dict[str, Any], layers: list[Path]) -> None:
    """Write an image in the format of `docker save`: the layers, the configuration, and a manifest that names them."""
    with tarfile.open(target, "w") as archive:
        digests = []
        for layer in layers:
            with layer.open("rb") as stream:
                digests.append(hashlib.file_digest(stream, "sha256").hexdigest())
            archive.add(layer, f"{digests[-1]}/layer.tar")
        rootfs = {"type": "layers", "diff_ids": [f"sha256:{digest}" for digest in digests]}
        config = json.dumps({"architecture": "amd64", "os": "linux", "config": image["config"], "rootfs": rootfs})
        config_name = f"{hashlib.sha256(config.encode()).hexdigest()}.json"
        names = [f"{digest}/layer.tar" for digest in digests]
        _add_file(archive, config_name, config.encode())
        manifest = [{"Config": config_name, "RepoTags": [image["tag"]], "Layers": names}]
        _add_file(archive, "manifest.json", json.dumps(manifest).encode())


if __name__ == "__main__":
    for delivery in sys.argv[1:] or sorted(path.name for path in DELIVERIES.iterdir()):
        print(ensure_delivery(delivery))
