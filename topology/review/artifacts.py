"""The review rule that `govcloud bundle` can fetch the artifacts of managed applications, now and in the future."""

import hashlib
import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.containers import build_image_artifact, list_bundled_artifacts
from topology.diagnostics.rules import Problem
from topology.model import Cloud
from topology.model.applications import Artifact
from topology.review.context import ReviewContext, warning_rule
from topology.review.hosts import is_loopback_host

NOT_A_FILE = ""
"""The placeholder checksum for an artifact path that `bundle` refuses to read, such as a folder or symbolic link."""
_PLACEHOLDER_CHECKSUMS = frozenset({"0" * 64, hashlib.sha256().hexdigest()})
_LFS_POINTER = re.compile(rb"version https://git-lfs\S+\noid sha256:([0-9a-f]{64})\n")
_UNUSABLE_URLS = (
    (
        r"[{}<>]|\$[A-Za-z(]",
        Text("this URL has a placeholder, which govcloud does not replace", "该 URL 含有占位符，而它不会被替换"),
    ),
    (
        r"[?&](?:x-\w+-)?expires=",
        Text("this URL is a signed link, which expires", "该 URL 是会过期的签名链接"),
    ),
    (
        r"(?<![a-z])(?:latest|nightly|lastSuccessfulBuild)(?![a-z])|-SNAPSHOT\.\w+$|/(?:main|master|HEAD)\.(?:zip|tar)",
        Text(
            "the file at this URL changes with each release, and then no longer has this checksum",
            "该 URL 的文件随每次发布而变化，之后将与校验和不符",
        ),
    ),
    (
        r"//github\.com/[^/]+/[^/]+/(?:blob|tree|releases/tag)/(?!.*raw=)|//pan\.baidu\.com/|\.html?$",
        Text("this URL leads to a web page, not to the file", "该 URL 指向网页，而非文件本身"),
    ),
)
_NOT_AN_ARCHIVE = re.compile(r"\.(?:deb|rpm|exe|msi|7z|rar|zst|sh|bin|iso)$")
_TAR_ARCHIVE = re.compile(r"\.(?:tar(?:\.\w+)?|tgz)$")


def read_artifact_checksums(cloud: Cloud, folder: Path) -> dict[str, str]:
    """Return the SHA-256 of each local artifact file that exists on this machine, by its path.

    Missing files are omitted, because only the machine that builds the offline bundle needs all of them.
    """
    programs = (one.spec.program for one in list_applications(cloud))
    names = {one.file for program in programs for one in list_bundled_artifacts(program) if one.file}
    return {name: checksum for name in names if (checksum := _read_checksum(folder, name)) is not None}


def _read_checksum(folder: Path, name: str) -> str | None:
    path = folder / name
    try:
        if any((folder / part).is_symlink() for part in (Path(name), *Path(name).parents[:-1])):
            return NOT_A_FILE
        if not path.is_file():
            return NOT_A_FILE if path.exists() else None
        with path.open("rb") as file:
            # A CI job often checks out only the pointer of a file in Git LFS.
            if pointer := _LFS_POINTER.match(file.read(200)):
                return pointer[1].decode()
            file.seek(0)
            return hashlib.file_digest(file, "sha256").hexdigest()
    except OSError:
        return NOT_A_FILE


def get_source_path(artifact: Artifact) -> str:
    """Return the path part of an artifact's source: its local file name, or the path in its URL."""
    return artifact.file or re.sub(r"^https?://[^/]*|[?#].*", "", artifact.url or "")


def _explain_unusable_url(url: str) -> Text | None:
    if message := next((text for pattern, text in _UNUSABLE_URLS if re.search(pattern, url, re.IGNORECASE)), None):
        return message
    try:
        parts = urlsplit(url)
        host = "" if parts.port == 0 else parts.hostname or ""
    except ValueError:
        host = ""
    if not host or ".." in host or host.endswith(".invalid"):
        return Text("this URL has no valid host and port", "该 URL 的主机或端口无效")
    if is_loopback_host(host) or host == "::1":
        return Text(
            "this URL points to localhost, so it works on only one machine", "该 URL 指向本机，只在一台机器上有效"
        )
    return None


def _review_source(artifact: Artifact, actual: str | None) -> Iterator[Problem]:
    """Yield the problems of an artifact's source, with paths relative to it. `actual` is the checksum of its file."""
    if artifact.url and (message := _explain_unusable_url(artifact.url)):
        fix = Text("name the permanent URL of one version, or use `file`", "请填写某一版本的固定 URL，或改用 `file`")
        yield Problem(("url",), message, fix)
    checksum_fix = Text("write the checksum that the publisher gives for this file", "请填写发布方为该文件提供的校验和")
    if actual == NOT_A_FILE:
        message = Text(f"{artifact.file} is not a readable, regular file", f"{artifact.file} 不是可读的普通文件")
        yield Problem(("file",), message, Text("put the file itself there, not a link", "请放置文件本身，而非链接"))
    elif actual and actual != artifact.sha256:
        message = Text(f"the SHA-256 of {artifact.file} is {actual}", f"{artifact.file} 的 SHA-256 为 {actual}")
        yield Problem(("sha256",), message, checksum_fix)
    elif not actual and artifact.sha256 in _PLACEHOLDER_CHECKSUMS:
        message = Text("this sha256 is a placeholder, or the checksum of an empty file", "这是占位值，或空文件的校验和")
        yield Problem(("sha256",), message, checksum_fix)


def _review_artifact(artifact: Artifact, actual: str | None) -> Iterator[Problem]:
    yield from _review_source(artifact, actual)
    source = get_source_path(artifact)
    if artifact.unpack and _NOT_AN_ARCHIVE.search(source):
        message = Text("only tar and zip archives can be unpacked", "只有 tar 与 zip 归档可以解压")
        yield Problem(("unpack",), message, Text("remove `unpack`, or name an archive", "请删除 `unpack`，或改用归档"))
    elif not artifact.unpack and _TAR_ARCHIVE.search(source) and not _TAR_ARCHIVE.search(artifact.to):
        message = Text(
            f"{artifact.to} would be the archive itself, not a folder", f"{artifact.to} 将是归档文件本身，而非文件夹"
        )
        yield Problem(("to",), message, Text("add `unpack: true`", "请添加 `unpack: true`"))


def _find_unusable_artifacts(context: ReviewContext) -> Iterator[Problem]:
    for application in list_applications(context.cloud):
        for index, artifact in enumerate(application.spec.program.artifacts if application.spec.program else ()):
            for path, message, fix in _review_artifact(artifact, context.artifact_checksums.get(artifact.file or "")):
                yield Problem((*application.path, "program", "artifacts", index, *path), message, fix)
        for name, container in application.spec.program.containers.items() if application.spec.program else ():
            actual = context.artifact_checksums.get(container.image.file)
            for path, message, fix in _review_source(build_image_artifact(container), actual):
                yield Problem((*application.path, "program", "containers", name, "image", *path), message, fix)


ARTIFACT_REVIEWS = (
    warning_rule(
        "T881",
        "An artifact can be fetched, has its checksum and can be installed; otherwise no host can be rebuilt.",
        "制品须可获取、与校验和相符且可安装；否则无法重建任何主机。",
        _find_unusable_artifacts,
    ),
)
