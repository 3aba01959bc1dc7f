"""Reads which container images a Docker or OCI archive holds, without unpacking or running anything."""

import gzip
import json
import posixpath
import tarfile
import zlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text

MAX_DOCUMENT_BYTES, MAX_KEPT_BYTES = 4 << 20, 64 << 20
MAX_MEMBERS, MAX_IMAGES = 100_000, 1000
_OCI_NAME = "org.opencontainers.image.ref.name"


@dataclass(frozen=True)
class ArchivedImage:
    """One image in an archive, with the defaults that it gives a container. `ports` are its exposed TCP ports."""

    names: tuple[str, ...]
    os: str
    architecture: str
    user: str
    entrypoint: tuple[str, ...]
    command: tuple[str, ...]
    volumes: tuple[str, ...]
    ports: tuple[int, ...]

    def has_name(self, name: str) -> bool:
        return normalize_image_name(name) in map(normalize_image_name, self.names)


def normalize_image_name(name: str) -> str:
    """Return a name without Docker's default registry, and with the default tag: `nginx` becomes `nginx:latest`."""
    name = name.removeprefix("docker.io/").removeprefix("library/")
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"


def read_image_archive(path: Path, where: str = "", shown: str = "") -> tuple[ArchivedImage, ...]:
    """Return the images in an archive, which may be compressed with gzip.

    Errors call it `shown`, and give `where` as its place. Both default to the path.

    Raises:
        InputInvalid: the file is unreadable, truncated, or not an image archive.
    """
    try:
        members = _read_members(path)
        if "manifest.json" in members:
            images = tuple(_list_docker_images(members))
        else:
            images = tuple(_list_oci_images(members)) if "index.json" in members else ()
        if images:
            return images
        reason = Text(
            "has no list of images: it is truncated, or of another kind", "没有镜像清单：文件不完整，或类型不对"
        )
    except tarfile.TarError, EOFError, zlib.error, gzip.BadGzipFile:
        reason = Text("is truncated, or is not a tar archive", "不完整，或不是 tar 归档")
    except OSError as error:
        reason = Text(f"cannot be read: {error.strerror}", f"无法读取：{error.strerror}")
    except _MemberMissing as error:
        reason = Text(f"is incomplete: it lacks {error.args[0]!r:.100}", f"不完整：缺少 {error.args[0]!r:.100}")
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        reason = Text("has a malformed manifest", "的镜像清单格式有误")
    shown = shown or path.name
    what = Text(f"the image archive {shown} {reason.en}", f"镜像归档 {shown} {reason.zh}")
    fix = Text(
        "copy the file again, or ask the vendor for the output of `docker save`, not of `docker export`",
        "请重新复制该文件，或请供应商提供 `docker save`（而非 `docker export`）的输出",
    )
    raise InputInvalid(what, code="container-archive-invalid", where=where or str(path), fix=fix)


def select_image(images: Sequence[ArchivedImage], name: str | None, architecture: str, where: str) -> ArchivedImage:
    """Return the image called `name`, or the only one, for Linux hosts of an architecture such as `amd64`.

    Raises:
        InputInvalid: no single image matches, or it was built for another platform.
    """
    named = [image for image in images if name is None or image.has_name(name)]
    platforms = [f"{image.os}/{image.architecture}" for image in named]
    # One name may have an image for each of several platforms.
    if len({image.names for image in named}) != 1 or platforms.count(wanted := f"linux/{architecture}") > 1:
        listed = ", ".join(dict.fromkeys(one for image in images for one in image.names)) or "-"
        what = (
            Text(
                f"the archive has no single image {name}; it has: {listed}",
                f"归档中没有唯一的镜像 {name}；现有：{listed}",
            )
            if name
            else Text(f"the archive has several images: {listed}", f"归档中有多个镜像：{listed}")
        )
        fix = Text("set the image's `name` to one of these", "请将镜像的 `name` 设为其中之一")
        raise InputInvalid(what, code="container-image-missing", where=where, fix=fix)
    if wanted not in platforms:
        built = ", ".join(platforms)
        what = Text(f"the image is for {built}, but the hosts are {wanted}", f"镜像适用于 {built}，而主机为 {wanted}")
        fix = Text(f"ask the vendor for an image for {wanted}", f"请向供应商索取适用于 {wanted} 的镜像")
        raise InputInvalid(what, code="container-image-wrong-platform", where=where, fix=fix)
    return named[platforms.index(wanted)]


class _MemberMissing(Exception):
    """A manifest names a file that is not in the archive."""


def _read_members(path: Path) -> dict[str, bytes]:
    """Return the archive's files by name. Only those that may be JSON documents have their content."""
    with path.open("rb") as file:
        is_compressed = file.read(2) == b"\x1f\x8b"
    members, kept = dict[str, bytes](), 0
    with (gzip.open if is_compressed else open)(path, "rb") as stream, tarfile.open(fileobj=stream, mode="r:") as tar:
        for count, member in enumerate(tar):
            content = b""
            if member.isfile() and member.size <= MAX_DOCUMENT_BYTES and (source := tar.extractfile(member)):
                content = data if (data := source.read()).lstrip().startswith((b"{", b"[")) else b""
            members[posixpath.normpath(member.name)] = content
            if (kept := kept + len(content)) > MAX_KEPT_BYTES or count > MAX_MEMBERS:
                return {}
        while is_compressed and stream.read(1 << 20):  # gzip verifies its checksum only at the end
            pass
    return members


def _get_member(members: Mapping[str, bytes], name: str) -> bytes:
    if (content := members.get(posixpath.normpath(name))) is None:
        raise _MemberMissing(name)
    return content


def _list_docker_images(members: Mapping[str, bytes]) -> Iterator[ArchivedImage]:
    for entry in json.loads(members["manifest.json"])[:MAX_IMAGES]:
        yield _describe_image(members, entry.get("RepoTags") or (), entry["Config"], entry["Layers"])


def _list_oci_images(members: Mapping[str, bytes]) -> Iterator[ArchivedImage]:
    def locate(descriptor: Any) -> str:
        return f"blobs/{descriptor['digest'].replace(':', '/')}"

    for entry in json.loads(members["index.json"])["manifests"][:MAX_IMAGES]:
        names = [name] if (name := (entry.get("annotations") or {}).get(_OCI_NAME)) else []
        document = json.loads(_get_member(members, locate(entry)))
        # An index of platforms also lists those that were not saved, and attestations, whose platform is unknown.
        saved = [one for one in document.get("manifests", ())[:32] if locate(one) in members]
        for manifest in [json.loads(members[locate(one)]) for one in saved] if "manifests" in document else [document]:
            layers = [locate(layer) for layer in manifest["layers"]]
            if (image := _describe_image(members, names, locate(manifest["config"]), layers)).os != "unknown":
                yield image


def _describe_image(
    members: Mapping[str, bytes], names: Sequence[str], configuration: str, layers: Sequence[str]
) -> ArchivedImage:
    for layer in layers:
        _get_member(members, layer)
    document = json.loads(_get_member(members, configuration))
    defaults = document.get("config") or {}
    ports = (port.partition("/") for port in defaults.get("ExposedPorts") or ())
    return ArchivedImage(
        names=tuple(map(_make_printable, names)),
        os=_make_printable(document["os"]),
        architecture=_make_printable(document["architecture"]),
        user=_make_printable(defaults.get("User") or ""),
        entrypoint=tuple(map(str, defaults.get("Entrypoint") or ())),
        command=tuple(map(str, defaults.get("Cmd") or ())),
        volumes=tuple(
            sorted(posixpath.normpath(f"/{_make_printable(one).lstrip('/')}") for one in defaults.get("Volumes") or ())
        ),
        ports=tuple(sorted({int(number) for number, _, kind in ports if kind in {"", "tcp"} and number.isdecimal()})),
    )


def _make_printable(text: str) -> str:
    return "".join(filter(str.isprintable, text))
