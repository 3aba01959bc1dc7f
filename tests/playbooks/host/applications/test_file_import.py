"""Existing files go into a real store with their dates: from a mount point, and from an operator's directory."""

import os
import stat
import sys
from collections.abc import Iterator
from io import BytesIO
from pathlib import Path
from threading import Event
from typing import Any

import pytest

from govcloud.errors import InputInvalid
from operations.load_files import read_archive
from playbooks.controller.calls import CallFailed
from playbooks.host.applications import folders
from playbooks.host.applications.data_calls import LoadFiles
from playbooks.host.applications.file_import import SMALL_BYTES, Entry, import_entries
from playbooks.host.applications.files import write_file
from playbooks.host.applications.reporting import InstallFailed
from tests.playbooks.host.local_calls import FROM_SOURCE, LocalHosts
from tests.playbooks.host.object_store.cluster import NEEDS_STORE, SECRET, Cluster, run_cluster

pytestmark = NEEDS_STORE
DATE = 1_550_000_000
SETTINGS = """
import types
from playbooks.host.applications import data_calls, folders
folders.build_store_url = lambda need: {url!r}
need = types.SimpleNamespace(key="scans", name="{name}:s3")
data_calls.load_settings = lambda _: types.SimpleNamespace(needs=[need], secrets=dict(scans={secret!r}))
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with run_cluster(tmp_path_factory.mktemp("store")) as running:
        yield running


def load(cluster: Cluster, name: str, source: Path, secret: str = SECRET) -> dict[str, Any]:
    prelude = FROM_SOURCE + SETTINGS.format(url=cluster.get_url(0), name=name, secret=secret)
    hosts = LocalHosts(lambda: [sys.executable], prelude)
    return vars(hosts.perform("host", LoadFiles("scans"), chunks=read_archive(source)))


def seal_and_import(cluster: Cluster, name: str, path: Path) -> None:
    try:
        folders.seal_mount_point(path)
        assert (list(path.iterdir()), path.stat().st_mode & 0o222) == ([], 0)
    finally:
        folders.unseal_mount_point(path)
    folders.import_local_files(path, cluster.open_bucket(name))


def test_local_files_move_into_the_folder_with_their_dates(cluster: Cluster, tmp_path: Path) -> None:
    """A file that another host has already copied is no conflict."""
    name, files = cluster.add_account(is_folder=True), tmp_path / "files"
    write_file(files / "2030/案卷 1", b"local")
    write_file(files / "same", b"same")
    (files / "link").symlink_to("2030")
    for path in ("2030/案卷 1", "2030"):
        os.utime(files / path, (DATE, DATE))
    cluster.open_s3(name).put("same", b"same")

    seal_and_import(cluster, name, files)

    assert list(tmp_path.iterdir()) == [files]
    with cluster.mount(name, 1) as mount:
        assert (mount / "link/案卷 1").read_bytes() == b"local"
        assert [(mount / path).stat().st_mtime for path in ("2030/案卷 1", "2030")] == [DATE, DATE]


def test_conflicting_local_file_is_kept_and_reported(cluster: Cluster, tmp_path: Path) -> None:
    """Neither version is lost."""
    name = cluster.add_account(is_folder=True)
    write_file(tmp_path / "files/a", b"local")
    cluster.open_s3(name).put("a", b"stored")

    with pytest.raises(InstallFailed, match="before-mount"):
        seal_and_import(cluster, name, tmp_path / "files")

    assert (cluster.read_at_site(0, name, "a"), (tmp_path / "files.before-mount/a").read_bytes()) == (
        b"stored",
        b"local",
    )


def test_a_directory_is_loaded_except_what_a_folder_cannot_hold(cluster: Cluster, tmp_path: Path) -> None:
    """A second run loads nothing. A GBK name, a pipe, and a file in place of a directory are named."""
    name, large = cluster.add_account(is_folder=True), os.urandom(3 << 20)
    write_file(tmp_path / "deep" / ("长" * 60) / "large", large)
    os.link(tmp_path / "deep" / ("长" * 60) / "large", tmp_path / "again")
    write_file(tmp_path / os.fsdecode("案".encode("gbk")), b"")
    write_file(tmp_path / "taken", b"")
    os.mkfifo(tmp_path / "pipe")
    cluster.open_s3(name).put("taken/inside", b"")

    first, second = (load(cluster, name, tmp_path) for _ in range(2))

    assert [(one["loaded"], one["same"]) for one in (first, second)] == [(2, 0), (0, 2)]
    assert first["examples"] == {"\\xb0\\xb8": "unsupported", "pipe": "unsupported", "taken": "conflicts"}
    assert cluster.read_at_site(2, name, "again") == cluster.read_at_site(2, name, f"deep/{'长' * 60}/large") == large


def test_a_failure_at_either_end_is_no_success(cluster: Cluster, tmp_path: Path) -> None:
    """The store refuses the key, or the directory is gone."""
    name = cluster.add_account()
    write_file(tmp_path / "a", os.urandom(3 << 20))

    with pytest.raises(CallFailed) as refused:
        load(cluster, name, tmp_path, "wrong")
    assert refused.value.cause == "not-stored"
    with pytest.raises(InputInvalid):
        load(cluster, name, tmp_path / "gone")


def build_file(name: str, content: bytes = b"scan") -> Entry:
    return Entry(name, stat.S_IFREG, DATE, len(content), BytesIO(content))


def build_directory(name: str) -> Entry:
    return Entry(name, stat.S_IFDIR, DATE, 0, BytesIO())


def test_a_file_takes_two_requests_and_is_uploaded_once(cluster: Cluster) -> None:
    """The HEAD looks for a directory of that name. The first entry, a directory here, takes a second one.

    Each replica is asked four times for a new file: for that HEAD, its directory, its state, and a promise.
    """
    bucket, files = cluster.open_bucket(cluster.add_account(is_folder=True)), 20

    def count_load() -> list[int]:
        with cluster.count_requests() as counts:
            import_entries(bucket, [build_directory("a"), *(build_file(f"a/{n}") for n in range(files))], print)
        return [counts[kind] for kind in ("proxy HEAD", "proxy PUT", "object HEAD", "object PUT")]

    assert count_load() == [files + 2, files + 1, 12 * (files + 1), 3 * (files + 1)]
    assert count_load() == [2 * (files + 1), 0, 6 * (files + 1), 0]


@pytest.mark.parametrize("account", [{"is_folder": True}, {"history": 0}])
def test_an_upload_without_a_lookup_replaces_nothing(cluster: Cluster, account: dict[str, Any]) -> None:
    """Existing files follow new ones, so the import expects their names to be free."""
    name, content = cluster.add_account(**account), os.urandom(SMALL_BYTES)
    files = {"same": content, "other": content[::-1], "empty": b""}
    for path in files:
        cluster.open_s3(name).put(path, content)
    entries = [build_directory("a"), build_file("a/new"), *map(build_file, files, files.values(), strict=True)]

    result = import_entries(cluster.open_bucket(name), entries, print)

    assert (result.loaded, result.same, list(result.examples)) == (1, 1, ["other", "empty"])
    assert {cluster.read_at_site(0, name, path) for path in files} == {content}


def test_progress_is_reported_within_a_large_file(cluster: Cluster) -> None:
    """Its source delivers the rest only after a report of the first part."""
    reported, size = Event(), 2 * SMALL_BYTES

    class Source(BytesIO):
        def read(self, count: int | None = -1) -> bytes:
            assert not self.tell() or reported.wait(50)
            return super().read(count)

    entries = [Entry("video", stat.S_IFREG, DATE, size, Source(bytes(size)))]
    bucket = cluster.open_bucket(cluster.add_account())

    assert import_entries(bucket, entries, lambda so_far: reported.set() if so_far.bytes else None).bytes == size


def test_a_file_above_the_limit_is_named_without_being_sent(cluster: Cluster, tmp_path: Path) -> None:
    """The files are sparse. Sending the terabyte would outlast the test."""
    for path, size in {"above": (5 << 30) + 1, "huge": 1 << 40, "small": 1}.items():
        (tmp_path / path).touch()
        os.truncate(tmp_path / path, size)

    result = load(cluster, cluster.add_account(), tmp_path)

    assert (result["loaded"], result["examples"]) == (1, {"above": "unsupported", "huge": "unsupported"})
