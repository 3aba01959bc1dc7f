"""Fetching artifacts from a local HTTP server and from the topology's folder."""

import gzip
import hashlib
import os
import shutil
from collections.abc import Iterator
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from govcloud.errors import GovcloudError, InputInvalid, OutsideFailed
from playbooks.controller.bundle import artifacts
from playbooks.controller.bundle.artifacts import BundleArtifact, fetch_artifact
from playbooks.controller.bundle.builder import verify_bundle
from tests.playbooks.controller.bundle.conftest import Archive
from tests.playbooks.controller.bundle.test_builder import RECIPE, fill
from topology.model.applications import Artifact

CONTENT = gzip.compress(b"a program" * 100, mtime=0)
CHECKSUM = hashlib.sha256(CONTENT).hexdigest()


class ArtifactHandler(BaseHTTPRequestHandler):
    """Serves CONTENT in the way that the request's path names."""

    def do_GET(self) -> None:
        status, headers = {
            "/plain": (200, {"Content-Length": len(CONTENT)}),
            "/encoded": (200, {"Content-Length": len(CONTENT), "Content-Encoding": "gzip"}),
            "/unsized": (200, {}),
            "/cut": (200, {"Content-Length": len(CONTENT) + 1}),
            "/moved": (302, {"Location": "/plain"}),
            "/to-file": (302, {"Location": f"file://{__file__}"}),
        }.get(self.path, (404, {}))
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(CONTENT if status == 200 else b"")

    def log_message(self, *_: object) -> None:
        """Keep the test output clean."""


@pytest.fixture(scope="module")
def server() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), ArtifactHandler) as running:
        Thread(target=running.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{running.server_port}"
        running.shutdown()


def describe(folder: Path, **keys: str) -> BundleArtifact:
    return BundleArtifact("office-app", "key", Artifact(**{"sha256": CHECKSUM, "to": "/opt/app", **keys}), folder)


def fetch(folder: Path, **keys: str) -> bytes:
    """Fetch an artifact, and check that a failure leaves no file behind."""
    target = folder / "bundle" / "artifact"
    target.parent.mkdir(exist_ok=True)
    try:
        fetch_artifact(describe(folder, **keys), target, lambda _: None)
    except GovcloudError:
        assert not list(target.parent.iterdir())
        raise
    return target.read_bytes()


@pytest.mark.parametrize("path", ["/plain", "/encoded", "/unsized", "/moved"])
def test_download_has_the_published_bytes(server: str, tmp_path: Path, path: str) -> None:
    """A redirect is followed, and an archive that the server labels as encoded is not unpacked."""
    assert fetch(tmp_path, url=server + path) == CONTENT


@pytest.mark.parametrize("path", ["/missing", "/cut", "/to-file"])
def test_failed_download_names_the_url(server: str, tmp_path: Path, path: str) -> None:
    """A truncated body is a failed download rather than a wrong checksum, and a redirect cannot leave HTTP."""
    with pytest.raises(OutsideFailed, match=path) as caught:
        fetch(tmp_path, url=server + path)
    assert (caught.value.code, caught.value.where) == ("artifact-download-failed", "key.url")


def test_credentials_in_a_url_are_not_shown(server: str, tmp_path: Path) -> None:
    """Neither the password nor the query appears in the error."""
    with pytest.raises(OutsideFailed) as caught:
        fetch(tmp_path, url=server.replace("//", "//user:hunter2@") + "/missing?token=hunter2")
    assert "hunter2" not in caught.value.say("en") + caught.value.say("zh")


def test_wrong_checksum_shows_both_values(server: str, tmp_path: Path) -> None:
    """The error names the application and the key."""
    with pytest.raises(InputInvalid, match=f"office-app.*{CHECKSUM}.*{'0' * 64}") as caught:
        fetch(tmp_path, url=f"{server}/plain", sha256="0" * 64)
    assert (caught.value.code, caught.value.where) == ("artifact-checksum-mismatch", "key.sha256")


@pytest.mark.parametrize("path", ["/plain", "/unsized"])
def test_oversized_download_is_stopped(server: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, path: str) -> None:
    """The limit holds whether or not the server announces the size."""
    monkeypatch.setattr(artifacts, "MAX_ARTIFACT_BYTES", len(CONTENT) - 1)
    with pytest.raises(InputInvalid) as caught:
        fetch(tmp_path, url=server + path)
    assert caught.value.code == "artifact-too-large"


@pytest.mark.parametrize("name", ["link", "linked/app.tgz", "files", "pipe", "absent"])
def test_only_a_regular_file_without_links_is_copied(tmp_path: Path, name: str) -> None:
    """The links lead to the very file that is accepted under its own name."""
    (tmp_path / "files").mkdir()
    (tmp_path / "files/app.tgz").write_bytes(CONTENT)
    (tmp_path / "link").symlink_to("files/app.tgz")
    (tmp_path / "linked").symlink_to("files")
    os.mkfifo(tmp_path / "pipe")

    with pytest.raises(InputInvalid) as caught:
        fetch(tmp_path, file=name)
    assert (caught.value.code, caught.value.where) == ("artifact-file-invalid", "key.file")
    assert fetch(tmp_path, file="files/app.tgz") == CONTENT


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("apt-get") is None, reason="needs Debian's apt")
def test_artifact_is_fetched_once_for_all_bundles(archive: Archive, server: str, tmp_path: Path) -> None:
    """The second bundle has no working source. Once the cached file is damaged, the source is needed again."""
    archive.add("shell")
    cache, recipe = tmp_path / "cache", replace(RECIPE, debian={})
    first = fill(archive, cache, replace(recipe, artifacts=(describe(tmp_path, url=f"{server}/plain"),)))
    gone = replace(recipe, debian={"more": ("shell",)}, artifacts=(describe(tmp_path, url=f"{server}/missing"),))
    second = fill(archive, cache, gone)

    assert (second.fetched, second.artifacts) == (0, 1)
    assert verify_bundle(second.folder)[f"artifacts/{CHECKSUM}"] == CHECKSUM
    (first.folder / "artifacts" / CHECKSUM).write_bytes(b"damaged")
    with pytest.raises(OutsideFailed):
        fill(archive, cache, gone, refresh=True)
