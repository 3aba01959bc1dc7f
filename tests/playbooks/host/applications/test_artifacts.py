"""Artifacts: downloads from a real HTTPS server, safe unpacking, and replacement."""

import io
import os
import pwd
import ssl
import tarfile
import threading
import zipfile
from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from hashlib import sha256
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest

from inventories.certificates import create_ca, issue_certificate
from playbooks.host.applications import artifacts
from playbooks.host.applications.archives import ArchiveRefused, unpack_archive
from playbooks.host.applications.artifacts import ArtifactInstaller
from playbooks.host.applications.files import InstallRecord, write_file
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.applications.settings import CA_FILE, Artifact, HostPaths
from tests.playbooks.host.applications.hosts import build_settings

ACCOUNT = pwd.getpwuid(65534 if os.geteuid() == 0 else os.geteuid())


def build_tar(entries: dict[str, bytes | tuple[bytes, str]]) -> bytes:
    """Return an archive whose entries are contents, or pairs of a tar type and a link target."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:gz") as archive:
        for name, content in entries.items():
            member = tarfile.TarInfo(name)
            if isinstance(content, bytes):
                member.size, member.mode = len(content), 0o6777 if content.startswith(b"#!") else 0o666
            else:
                member.type, member.linkname = content
            archive.addfile(member, io.BytesIO(content) if isinstance(content, bytes) else None)
    return data.getvalue()


def build_zip(entries: dict[str, bytes]) -> bytes:
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        for name, content in entries.items():
            archive.writestr(name, content)
    return data.getvalue()


def list_files(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.parametrize("build", [build_tar, build_zip])
@pytest.mark.parametrize(("names", "expected"), [(["top/a", "top/b/c"], ["a", "b/c"]), (["a", "b/c"], ["a", "b/c"])])
def test_only_a_common_top_folder_is_stripped(tmp_path: Path, build, names: list[str], expected: list[str]) -> None:
    """Tar and zip archives behave alike."""
    (tmp_path / "archive").write_bytes(build(dict.fromkeys(names, b"1")))

    assert sorted(list_files(unpack_archive(tmp_path / "archive", tmp_path / "out"))) == expected


def test_unpacking_keeps_inner_links_and_drops_special_modes(tmp_path: Path) -> None:
    """No file is set-user-ID or writable for others."""
    entries = {
        "./t/bin/run": b"#!x",
        "./t/lib/soft": (tarfile.SYMTYPE, "../bin/run"),
        "./t/hard": (tarfile.LNKTYPE, "./t/bin/run"),
    }
    (tmp_path / "archive").write_bytes(build_tar(entries))

    top = unpack_archive(tmp_path / "archive", tmp_path / "out")

    assert list_files(top) == dict.fromkeys(["bin/run", "lib/soft", "hard"], b"#!x")
    assert (top / "bin/run").stat().st_mode & 0o7777 == 0o755


@pytest.mark.parametrize(
    "build",
    [
        lambda _: build_tar({"../outside/file": b"1"}),
        lambda _: build_zip({"../outside/file": b"1"}),
        lambda outside: build_tar({f"{outside}/file": b"1"}),
        lambda outside: build_tar({"link": (tarfile.SYMTYPE, outside), "link/file": b"1"}),
        lambda outside: build_tar({"link": (tarfile.SYMTYPE, outside), "link/file": (tarfile.SYMTYPE, "x")}),
        lambda _: build_tar({"top/file": b"1", "top/link": (tarfile.SYMTYPE, "..")}),
        lambda outside: build_tar({"hard": (tarfile.LNKTYPE, f"{outside}/kept")}),
        lambda _: build_tar({"pipe": (tarfile.FIFOTYPE, "")}),
        lambda _: build_tar({"big": os.urandom(100_000)})[:50_000],
        lambda _: b"plain text",
    ],
)
def test_unsafe_or_damaged_archive_is_refused(tmp_path: Path, build: Callable[[str], bytes]) -> None:
    """Nothing is written outside the target folder."""
    write_file(tmp_path / "outside/kept", b"kept")
    (tmp_path / "archive").write_bytes(build(str(tmp_path / "outside")))

    with pytest.raises(ArchiveRefused):
        unpack_archive(tmp_path / "archive", tmp_path / "out")

    assert os.listdir(tmp_path / "outside") == ["kept"]  # noqa: PTH208 - dangling links count too


class Repositories:
    """A host, and three repositories of which the first is empty and the second has damaged files."""

    def __init__(self, folder: Path, url: str) -> None:
        self.folder, self.paths = folder, HostPaths(folder / "host")
        self._urls = [f"{url}/{name}" for name in ("empty", "damaged", "good")]

    def publish(self, content: bytes, to: str, *, unpack: bool = True) -> Artifact:
        digest = sha256(content).hexdigest()
        write_file(self.folder / "damaged/artifacts" / digest, content + b"!")
        write_file(self.folder / "good/artifacts" / digest, content)
        return Artifact(digest, to, unpack)

    def open_installer(self, *wanted: Artifact) -> ArtifactInstaller:
        settings = build_settings()
        program = replace(settings.program, artifacts=list(wanted))
        settings = replace(settings, program=program, document={"repositories": self._urls})
        return ArtifactInstaller(self.paths, InstallRecord(self.paths), settings)


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Repositories]:
    monkeypatch.setattr(artifacts, "flush_file_system", lambda _: None)  # it would wait for every other test's writes
    authority = create_ca("test", datetime.now(UTC))
    pair = issue_certificate(authority, "repository", ["127.0.0.1"], datetime.now(UTC))
    write_file(tmp_path / "server.pem", (pair.certificate + pair.key).encode())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")
    with HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        repositories = Repositories(tmp_path, f"https://127.0.0.1:{server.server_port}")
        write_file(repositories.paths.locate(CA_FILE), authority.certificate.encode())
        yield repositories
        server.shutdown()


def test_artifacts_are_installed_replaced_and_removed(site: Repositories) -> None:
    """An artifact inside a replaced one is put back, and staging leaves the installed version alone."""
    plugin, place = site.publish(b"jar", "/opt/desk/plugins/a.jar", unpack=False), site.paths.locate("/opt/desk")
    first, second = (site.publish(build_tar({f"desk/{name}": b"1"}), "/opt/desk") for name in ("old", "new"))
    site.open_installer(plugin, first).install(ACCOUNT)
    assert site.open_installer(plugin, first).list_outdated() == []

    site.open_installer(plugin, second).stage()
    assert sorted(list_files(place)) == ["old", "plugins/a.jar"]
    site.open_installer(plugin, second).install(ACCOUNT)
    assert sorted(list_files(place)) == ["new", "plugins/a.jar"]
    assert {path.stat().st_uid for path in (place, place / "new", place / "plugins/a.jar")} == {ACCOUNT.pw_uid}

    site.open_installer().install(ACCOUNT)
    assert not place.exists()


def test_wrong_checksum_leaves_the_installed_version(site: Repositories) -> None:
    """The error says what each repository had."""
    site.open_installer(site.publish(build_tar({"old": b"1"}), "/opt/desk")).install(ACCOUNT)
    second = site.publish(build_tar({"new": b"1"}), "/opt/desk")
    (site.folder / "good/artifacts" / second.sha256).write_bytes(build_tar({"other": b"1"}))

    with pytest.raises(InstallFailed, match=r"empty.*404.*damaged.*good"):
        site.open_installer(second).install(ACCOUNT)

    assert list(list_files(site.paths.locate("/opt/desk"))) == ["old"]


def test_interrupted_replacement_is_resumed(site: Repositories, monkeypatch: pytest.MonkeyPatch) -> None:
    """Going back to the earlier version does not take the half-installed folder for it."""
    first, second = (site.publish(build_tar({name: b"1"}), "/opt/desk") for name in ("old", "new"))
    site.open_installer(first).install(ACCOUNT)
    with monkeypatch.context() as patch:
        patch.setattr(artifacts, "change_owner", lambda *_: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            site.open_installer(second).install(ACCOUNT)

    site.open_installer(first).install(ACCOUNT)

    assert list(list_files(site.paths.locate("/opt/desk"))) == ["old"]


def test_folder_with_other_files_is_not_replaced(site: Repositories) -> None:
    """A mistaken `to` must not delete data."""
    write_file(site.paths.locate("/srv/data/precious"), b"1")

    with pytest.raises(InstallFailed):
        site.open_installer(site.publish(build_tar({"a": b"1"}), "/srv/data")).install(ACCOUNT)

    assert list(list_files(site.paths.locate("/srv/data"))) == ["precious"]
