"""Downloads the applications' artifacts, such as release archives, into the offline bundle, named by SHA-256."""

import hashlib
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.containers import build_image_artifact
from topology.derived.service_kind import get_kind_spec
from topology.model import Cloud
from topology.model.applications import Artifact, Container

ARTIFACTS_FOLDER = "artifacts"
MAX_ARTIFACT_BYTES = 2 << 30
CHUNK_BYTES = 1 << 20
PROGRESS_BYTES = 64 << 20
STALL_TIMEOUT_S = 60


@dataclass(frozen=True)
class BundleArtifact:
    """A file or archive that an application's program or a service needs and that the offline bundle must contain.

    `key` is the artifact's key path in the topology, and `folder` is the directory of the topology file.
    `container` is set if the artifact is the archive of that container's image.
    """

    application: str
    key: str
    spec: Artifact
    folder: Path
    container: Container | None = None

    @property
    def bundle_path(self) -> str:
        return f"{ARTIFACTS_FOLDER}/{self.spec.sha256}"

    @property
    def source(self) -> str:
        """The artifact's file path or URL for use in messages; a URL's credentials and query string are removed."""
        if not self.spec.url:
            return self.spec.file or ""
        scheme, _, rest = self.spec.url.partition("?")[0].partition("://")
        authority, slash, path = rest.partition("/")
        return f"{scheme}://{authority.rpartition('@')[2]}{slash}{path}"


def list_artifacts(cloud: Cloud, folder: Path) -> tuple[BundleArtifact, ...]:
    """Return the artifacts of all applications and services. No file is read, as a copied bundle needs no sources."""
    of_services = tuple(
        BundleArtifact(name, f"services.{name}", artifact, folder)
        for name, service in cloud.declared_services.items()
        for artifact in get_kind_spec(service.kind).downloads(cloud, name)
    )
    images = tuple(
        BundleArtifact(
            one.name,
            ".".join((*one.path, "program.containers", name, "image")),
            build_image_artifact(container),
            folder,
            container,
        )
        for one in list_applications(cloud)
        for name, container in (one.spec.program.containers.items() if one.spec.program else ())
    )
    return (
        of_services
        + images
        + tuple(
            BundleArtifact(one.name, ".".join((*one.path, "program", f"artifacts[{index}]")), artifact, folder)
            for one in list_applications(cloud)
            for index, artifact in enumerate(one.spec.program.artifacts if one.spec.program else ())
        )
    )


def fetch_artifact(artifact: BundleArtifact, target: Path, listen: Callable[[Text], None]) -> None:
    """Download or copy an artifact to `target`, which exists afterwards only if the checksum is right.

    Raises:
        InputInvalid: the source is too large, has another checksum, or is not a regular file in the topology's folder.
        OutsideFailed: the download failed.
    """
    name = f"{artifact.application}: {artifact.source}"
    listen(Text(f"fetching an artifact of {name}", f"正在获取制品 {name}"))
    draft, digest, size = target.with_suffix(".part"), hashlib.sha256(), 0
    source = _download_chunks(artifact, artifact.spec.url) if artifact.spec.url else _read_chunks(artifact)
    try:
        with draft.open("wb") as output, closing(source) as chunks:
            for chunk in chunks:
                size += len(chunk)
                _require_size_within_limit(artifact, size)
                digest.update(chunk)
                output.write(chunk)
                if size % PROGRESS_BYTES < len(chunk):
                    listen(
                        Text(f"{artifact.application}: {size >> 20} MiB", f"{artifact.application}：{size >> 20} MiB")
                    )
        if digest.hexdigest() != artifact.spec.sha256:
            raise _build_checksum_error(artifact, digest.hexdigest())
        draft.replace(target)
    finally:
        draft.unlink(missing_ok=True)


def _download_chunks(artifact: BundleArtifact, url: str) -> Generator[bytes]:
    """Yield the body of a URL. `requests` follows redirects only to http and https, and honours the proxy variables."""
    import requests  # noqa: PLC0415 - every command that looks for the bundle imports this module
    import urllib3  # noqa: PLC0415 - as above

    from stacks.connections import OutsideAdapter  # noqa: PLC0415 - as above

    session, headers = requests.Session(), {"Accept-Encoding": "identity"}
    session.mount("https://", OutsideAdapter())
    try:
        with session, session.get(url, stream=True, timeout=STALL_TIMEOUT_S, headers=headers) as reply:
            if reply.status_code != requests.codes.ok:
                raise _build_download_error(artifact, f"HTTP {reply.status_code}")
            if (length := reply.headers.get("Content-Length", "")).isdecimal():
                _require_size_within_limit(artifact, int(length))
            # Some servers label a .tar.gz file as gzip-encoded, and decoding it would change its checksum.
            yield from reply.raw.stream(CHUNK_BYTES, decode_content=False)
    except (requests.RequestException, urllib3.exceptions.HTTPError, ValueError) as error:
        # The exception's own text repeats the URL, which may hold a token.
        raise _build_download_error(artifact, type(error).__name__) from error


def _read_chunks(artifact: BundleArtifact) -> Generator[bytes]:
    """Yield the content of a local artifact file. Symbolic links are refused, because they could point to any file."""
    path = artifact.folder
    for part in PurePosixPath(artifact.spec.file or "").parts:
        path /= part
        if part in {"..", "/"} or path.is_symlink():
            raise _build_file_error(artifact, Text("has a symbolic link in its path", "的路径中有符号链接"))
    if not path.is_file():
        raise _build_file_error(artifact, Text("is missing or is not a regular file", "不存在或不是普通文件"))
    try:
        with path.open("rb") as file:
            while chunk := file.read(CHUNK_BYTES):
                yield chunk
    except OSError as error:
        reason = Text(f"cannot be read: {error.strerror}", f"无法读取：{error.strerror}")
        raise _build_file_error(artifact, reason) from error


def _require_size_within_limit(artifact: BundleArtifact, size: int) -> None:
    if size > MAX_ARTIFACT_BYTES:
        limit = MAX_ARTIFACT_BYTES >> 20
        what = Text(
            f"{artifact.application}: the artifact {artifact.source} is larger than {limit} MiB",
            f"{artifact.application}：制品 {artifact.source} 超过 {limit} MiB",
        )
        fix = Text("split the artifact, or keep its data in a bucket", "请拆分该制品，或将其数据放入存储桶")
        raise InputInvalid(what, code="artifact-too-large", where=artifact.key, fix=fix)


def _build_checksum_error(artifact: BundleArtifact, actual: str) -> InputInvalid:
    what = Text(
        f"{artifact.application}: the SHA-256 of {artifact.source} is {actual},"
        f" but the topology expects {artifact.spec.sha256}",
        f"{artifact.application}：{artifact.source} 的 SHA-256 为 {actual}，而拓扑要求 {artifact.spec.sha256}",
    )
    fix = Text(
        "compare both values with the checksum that the publisher gives, then correct `sha256` or the source",
        "请将两个值与发布方提供的校验和比对，然后更正 `sha256` 或来源",
    )
    return InputInvalid(what, code="artifact-checksum-mismatch", where=f"{artifact.key}.sha256", fix=fix)


def _build_download_error(artifact: BundleArtifact, reason: str) -> OutsideFailed:
    what = Text(
        f"{artifact.application}: {artifact.source} could not be downloaded: {reason}",
        f"{artifact.application}：无法下载 {artifact.source}：{reason}",
    )
    fix = Text(
        "check the URL and the network, or put the file beside the topology and name it with `file`",
        "请检查 URL 和网络，或将文件放在拓扑文件旁并用 `file` 指定",
    )
    return OutsideFailed(what, code="artifact-download-failed", where=f"{artifact.key}.url", fix=fix)


def _build_file_error(artifact: BundleArtifact, reason: Text) -> InputInvalid:
    what = Text(
        f"{artifact.application}: the artifact {artifact.source} {reason.en}",
        f"{artifact.application}：制品 {artifact.source} {reason.zh}",
    )
    fix = Text(
        "`file` must name a regular file inside the topology's folder", "`file` 须为拓扑文件所在文件夹内的普通文件"
    )
    return InputInvalid(what, code="artifact-file-invalid", where=f"{artifact.key}.file", fix=fix)
