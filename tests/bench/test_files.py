"""Speed and memory of folders, `app load` and the file history on real local servers.

The sizes are the environment variables GOVCLOUD_BENCH_ + SITES, SMALL_FILES, MANY_FILES and LARGE_MB.
"""

import errno
import hashlib
import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event

import pytest

from playbooks.host.applications.file_import import PARALLEL_UPLOADS
from playbooks.host.folder_protocol import MAX_FILE_BYTES
from tests.playbooks.host.applications.test_file_import import load
from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster, run_cluster
from tests.playbooks.host.object_store.test_restore_scale import FILL_LISTINGS, MEMORY_LIMIT_MIB, measure

pytestmark = [*NEEDS_STORE, pytest.mark.bench, pytest.mark.timeout(4 * 3600)]
SITES, SMALL_FILES, MANY_FILES, LARGE_MB = (
    int(os.environ.get(f"GOVCLOUD_BENCH_{name}") or default)
    for name, default in {"SITES": 3, "SMALL_FILES": 400, "MANY_FILES": 10_000, "LARGE_MB": 5000}.items()
)
COUNTS = (MANY_FILES // 10, MANY_FILES)
EXPIRE = """
import sys, time
from swift.common.utils import monkey_patch
from playbooks.host.object_store import bucket_cache, client, upkeep
monkey_patch()
bucket_cache.cache_bucket_lookups()
upkeep.expire_history(client.StoreClient(), sys.argv[1], time.time())
"""


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    try:
        with run_cluster(tmp_path / "store", SITES) as running:
            yield running
    finally:
        for data in (tmp_path / "source", *tmp_path.glob("store/?/srv")):
            shutil.rmtree(data, ignore_errors=True)


def read_peak_memory(pid: int) -> Iterator[int]:
    """Yield the peak MiB of each descendant of a process."""
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):
            for child in children.read_text().split():
                status = Path(f"/proc/{child}/status").read_text()
                yield from (int(size) >> 10 for size in re.findall(r"VmHWM:\s+(\d+)", status))
                yield from read_peak_memory(int(child))


@contextmanager
def time_step(seconds: dict[str, float], step: str, memory_limit: int = MEMORY_LIMIT_MIB) -> Iterator[None]:
    """Record a block's duration, and check the memory of all servers, mounts and programs during it."""
    ended, began = Event(), time.monotonic()

    def watch_memory() -> int:
        peak = 0
        while not ended.wait(1):
            peak = max(peak, *read_peak_memory(os.getpid()))
        return max(peak, *read_peak_memory(os.getpid()))

    with ThreadPoolExecutor() as pool:
        memory = pool.submit(watch_memory)
        try:
            yield
        finally:
            seconds[step] = time.monotonic() - began
            ended.set()
    print(f"{step}: {seconds[step]:.1f} s, largest process {memory.result()} MiB")
    assert memory.result() < memory_limit


def write_source(directory: Path, files: int, size: int) -> dict[str, bytes]:
    directory.mkdir(parents=True)
    contents = {f"scan-{number}.pdf": os.urandom(size) for number in range(files)}
    for path, content in contents.items():
        (directory / path).write_bytes(content)
    return contents


def assert_stored(cluster: Cluster, name: str, contents: dict[str, bytes]) -> None:
    rows = cluster.open_s3(name, SITES - 1).list().collect()
    stored = {row["path"].removeprefix("scans/"): str(row["e_tag"]).strip('"') for row in rows if row["size"]}
    assert stored == {path: hashlib.md5(data, usedforsecurity=False).hexdigest() for path, data in contents.items()}


def compare_sizes(seconds: dict[str, float], step: str, limit: int = 12) -> None:
    ratio = seconds[f"{step} {COUNTS[1]}"] / seconds[f"{step} {COUNTS[0]}"]
    print(f"{step} of ten times the files: {ratio:.1f} times as long (limit: {limit})")
    assert ratio <= limit


def test_small_files_against_plain_uploads(cluster: Cluster, tmp_path: Path) -> None:
    """Eight writers store files of 16 KiB in one directory. The baseline is obstore, with a folder's account."""
    contents, seconds = write_source(tmp_path / "source/scans", SMALL_FILES, 16 << 10), dict[str, float]()
    steps = ("warm-up", "S3 to a bucket", "S3", "app load", "folder")
    names = {step: cluster.add_account(is_folder=step != "S3 to a bucket") for step in steps}
    with ThreadPoolExecutor(PARALLEL_UPLOADS) as pool, cluster.mount(names["folder"], 0) as mount:
        for step in steps[:3]:
            store = cluster.open_s3(names[step])
            with time_step(seconds, step):
                list(pool.map(store.put, (f"scans/{path}" for path in contents), contents.values()))
        with time_step(seconds, "app load"):
            load(cluster, names["app load"], tmp_path / "source")
        with time_step(seconds, "folder"):
            (mount / "scans").mkdir()
            list(pool.map(Path.write_bytes, (mount / "scans" / path for path in contents), contents.values()))

    for step in steps[1:]:
        assert_stored(cluster, names[step], contents)
        print(f"{step}: {SMALL_FILES / seconds[step]:.1f} files/s, {seconds['S3'] / seconds[step]:.0%} of S3")
    assert seconds["S3"] / seconds["app load"] >= 0.8
    if seconds["S3"] / seconds["folder"] < 0.5:
        pytest.xfail("a folder stays below 50%, because a new file takes two uploads and five lookups")


def test_loading_scales_with_the_files(cluster: Cluster, tmp_path: Path) -> None:
    """All files are in one directory."""
    seconds = dict[str, float]()
    for count in COUNTS:
        name = cluster.add_account(is_folder=True)
        contents = write_source(source := tmp_path / f"source/{count}", count, 100)
        with time_step(seconds, f"load {count}"):
            load(cluster, name, source)
        assert_stored(cluster, name, contents)
    compare_sizes(seconds, "load")


@pytest.mark.parametrize("step", ["comparison", "expiry", "listing"])
def test_reading_and_expiring_scale_with_the_files(cluster: Cluster, step: str) -> None:
    """Each file has one version. Only the listings are filled, so an expiry records deletions but frees nothing."""
    seconds = dict[str, float]()
    for count in COUNTS:
        name, now = cluster.add_account(is_folder=True), time.time()
        for site in cluster.sites:
            cluster.run_script(site, FILL_LISTINGS, name, str(now), str(now + 0.02), str(count))
        assert cluster.list_stored(f"{name}+history", "versions")
        # s3fs holds a request for each entry of the directory that it lists.
        limit = MEMORY_LIMIT_MIB + (count // 100 if step == "listing" else 0)
        with cluster.mount(name, 0) as mount, time_step(seconds, f"{step} {count}", limit):
            if step == "comparison":
                assert cluster.restore(name, "compare", at=now + 0.01, under="")["changed"] == count
            elif step == "expiry":
                subprocess.run(cluster.build_command(0, "-c", EXPIRE, name), check=True, timeout=4 * 3600)
                assert cluster.list_stored(f"{name}+history", "versions") == []
            else:
                assert len(list(mount.iterdir())) == count
    compare_sizes(seconds, step, 20 if step == "listing" else 12)


def write_large(path: Path) -> bytes:
    block, digest = os.urandom(1_000_000), hashlib.sha256()
    with path.open("wb") as file:
        for number in range(LARGE_MB):
            digest.update(content := block[number:] + block[:number])
            file.write(content)
    return digest.digest()


def test_a_large_file_is_loaded_overwritten_and_restored(cluster: Cluster, tmp_path: Path) -> None:
    """The disk needs four times its size for each site, and once more for the mount."""
    name, seconds = cluster.add_account(is_folder=True, history=20 << 30), dict[str, float]()
    (source := tmp_path / "source").mkdir()
    digest = write_large(source / "video")
    with time_step(seconds, "app load"):
        assert load(cluster, name, source)["result"]["loaded"] == 1
    (source / "video").unlink()
    at = time.time()
    with cluster.mount(name, 0) as mount:
        with time_step(seconds, "overwrite through the folder"):
            write_large(mount / "video")
        with time_step(seconds, "restore"):
            assert measure(cluster, name, "put_back", at=at, under="", may_overwrite=True)["files"] == 1
        with time_step(seconds, "read through the folder"), (mount / "video").open("rb") as file:
            assert hashlib.file_digest(file, "sha256").digest() == digest


def test_a_folder_refuses_a_file_just_above_the_limit(cluster: Cluster) -> None:
    """The file is sparse, but s3fs computes its checksums before it asks the store."""
    name = cluster.add_account(is_folder=True)
    with cluster.mount(name, 0) as mount, time_step({}, "refusal"):
        (mount / "video").write_bytes(b"old")
        os.pwrite(descriptor := os.open(mount / "video", os.O_WRONLY), b"too much", MAX_FILE_BYTES)
        with pytest.raises(OSError, match=os.strerror(errno.EFBIG)):
            os.close(descriptor)

    assert cluster.read_at_site(0, name, "video") == b"old"
