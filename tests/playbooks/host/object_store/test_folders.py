"""Folders on a real store with real mounts: what another host sees after a close, also when a replica is behind."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

from inventories.settings.object_store import BACKUP_BUCKET
from tests.playbooks.host.object_store.cluster import NEEDS_STORE, Cluster
from tests.playbooks.host.object_store.folder_workload import WORKER, Workload, start_host

pytestmark = NEEDS_STORE


@pytest.fixture
def name(cluster: Cluster) -> str:
    return cluster.add_account(is_folder=True)


@pytest.fixture
def mounts(cluster: Cluster, name: str) -> Iterator[tuple[Path, Path]]:
    with cluster.mount(name, 0) as first, cluster.mount(name, 2) as second:
        yield first, second


def run_workload(cluster: Cluster, name: str, *, is_guarded: bool, loses_sites: bool) -> Workload:
    with ExitStack() as stack:
        paths = [stack.enter_context(cluster.mount(name, site, is_guarded=is_guarded)) for site in range(3)]
        hosts = [stack.enter_context(start_host([sys.executable, "-c", WORKER, str(path)])) for path in paths]
        (workload := Workload(54)).run(hosts[:2], 80)
        for lost in (2, 0) if loses_sites else ():
            with cluster.without(lost):
                workload.run([host for host in hosts if host is not hosts[lost]], 60)
        workload.verify(hosts)
    return workload


def test_no_closed_write_is_lost_or_stale_through_two_site_losses(cluster: Cluster, name: str) -> None:
    """The site that was lost first serves reads while it lacks everything that it missed."""
    workload = run_workload(cluster, name, is_guarded=True, loses_sites=True)

    assert workload.faults == []
    assert min(workload.counts[kind] for kind in ("refused", "append", "rename", "replace")) > 0


def test_the_workload_finds_stale_reads_without_the_guard(cluster: Cluster, name: str) -> None:
    """The negative control."""
    assert run_workload(cluster, name, is_guarded=False, loses_sites=False).faults


def test_a_new_open_waits_for_a_reader_of_the_old_content(mounts: tuple[Path, Path]) -> None:
    """It is refused if the reader stays, and other files and unchanged ones open at once."""
    here, there = mounts
    (here / "fees").write_text("fee=100\n")
    with (there / "fees").open() as reader, ThreadPoolExecutor() as pool:
        assert reader.read() == (there / "fees").read_text() == "fee=100\n"
        (here / "fees").write_text("fee=2500\n")
        with pytest.raises(PermissionError), (there / "fees").open("a"):
            pass
        waiting = pool.submit((there / "fees").read_text)
        time.sleep(0.5)
        reader.close()

        assert waiting.result() == "fee=2500\n"


@pytest.mark.parametrize("part", ["", "/scans"])
def test_a_folder_at_another_path_is_guarded(mounts: tuple[Path, Path], tmp_path: Path, part: str) -> None:
    """A container has its own mounts. Its opens must wait, and make others wait, as those at the folder's path do."""
    here, there = mounts
    (here / "scans").mkdir()
    (here / "scans/fees").write_text("fee=100\n")
    (view := tmp_path / "other place").mkdir()
    script = 'mount --bind "$1" "$2"; exec 3<"$3"; cat <&3; read _; cat "$3" || echo refused; exec 3<&-; cat "$3"'
    argv = [
        "unshare",
        "--mount",
        "sh",
        "-ec",
        script,
        "sh",
        f"{there}{part}",
        view,
        f"{view}{'/scans/fees'.removeprefix(part)}",
    ]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as container:
        assert container.stdout.readline() == "fee=100\n"
        (here / "scans/fees").write_text("fee=2500\n")
        with pytest.raises(PermissionError):
            (there / "scans/fees").read_text()

        assert container.communicate("\n", timeout=60)[0] == "refused\nfee=2500\n"


def test_a_reader_never_gets_parts_of_two_versions(mounts: tuple[Path, Path]) -> None:
    """The unread part of the old content is gone. A host's own change does not fail its readers."""
    here, there = mounts
    (here / "deed").write_bytes(b"old" * 1000)
    with (there / "deed").open("rb") as reader:
        (here / "deed").write_bytes(b"new" * 2000)
        with pytest.raises(OSError, match="Errno"):
            reader.read()
    with (there / "deed").open("rb") as reader:
        (there / "deed").rename(there / "signed")

        assert reader.read() == b"new" * 2000


def test_a_close_fails_instead_of_undoing_another_hosts_write(mounts: tuple[Path, Path]) -> None:
    """This holds for a file that both hosts change, and for one that both create."""
    here, there = mounts
    (here / "log").write_text("1\n")
    for file in ("log", "new"):
        late = os.open(there / file, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
        os.write(late, b"late\n")
        with (here / file).open("a") as early:
            early.write("early\n")
        with pytest.raises(PermissionError):
            os.close(late)

    assert [(there / file).read_text() for file in ("log", "new")] == ["1\nearly\n", "early\n"]


def test_a_new_file_takes_seven_requests(cluster: Cluster, name: str) -> None:
    """s3fs looks up NAME and NAME/ twice, and the guard's placeholder once. Each of two uploads adds a promise."""
    files = 10
    with cluster.mount(name, 0) as mount, cluster.count_requests() as counts:
        began = time.monotonic()
        for number in range(files):
            (mount / str(number)).write_bytes(b"scan")
        seconds = time.monotonic() - began

    assert (counts["proxy PUT"], counts["object PUT"], counts["container PUT"]) == (2 * files, 6 * files, 6 * files)
    assert counts["proxy HEAD"] // files == 5
    assert counts["object HEAD"] // files == 3 * 9
    assert max(counts["account HEAD"], counts["container HEAD"]) <= 2 + seconds


def test_opening_an_empty_file_does_not_replace_it(cluster: Cluster, name: str, mounts: tuple[Path, Path]) -> None:
    """The guard takes it for a new one."""
    cluster.open_s3(name).put("empty", b"")
    before = cluster.list_stored(name, "data")

    assert (mounts[0] / "empty").read_bytes() == b""
    assert cluster.list_stored(name, "data") == before


def test_ordinary_programs_work(mounts: tuple[Path, Path]) -> None:
    """They flush a file several times, set dates, and replace files and directories."""
    here, there = mounts
    script = """
        { echo one; /bin/echo two; /bin/echo three; } > list; sed -i s/two/2/ list; touch -d 2020-01-02 list
        mkdir -p 案卷/2026; cp -p list '案卷/2026/a +%b'; ln -s 案卷 link; mv 案卷/2026 案卷/old; rm list
    """
    subprocess.run(["bash", "-ec", script], cwd=here, check=True, timeout=60)

    assert (there / "link/old/a +%b").read_text() == "one\n2\nthree\n"
    assert time.localtime((there / "link/old/a +%b").stat().st_mtime)[:3] == (2020, 1, 2)
    assert sorted(path.name for path in there.iterdir()) == ["link", "案卷"]


def test_a_replica_that_is_behind_loses_no_line_and_no_file(
    cluster: Cluster, name: str, mounts: tuple[Path, Path]
) -> None:
    """The second mount's own site missed an append and a new file."""
    here, there = mounts
    (here / "case").mkdir()
    (here / "case/log").write_text("1\n")
    with cluster.without(2):
        (here / "case/log").write_text("1\n2\n")
        (here / "case/scan").write_text("scan")
    assert cluster.read_at_site(2, name, "case/log") == b"1\n"

    with (there / "case/log").open("a") as log:
        log.write("3\n")
    (there / "case").rename(there / "closed")

    assert {path.name: path.read_text() for path in (here / "closed").iterdir()} == {"log": "1\n2\n3\n", "scan": "scan"}


def test_a_file_from_an_s3_client_opens_in_the_folder(cluster: Cluster, name: str, mounts: tuple[Path, Path]) -> None:
    """S3 has no directories, so the store creates them."""
    cluster.open_s3(name).put("2025/03/scan.pdf", b"%PDF")

    assert (mounts[1] / "2025/03/scan.pdf").read_bytes() == b"%PDF"


def test_backups_are_listed_exactly_through_a_site_that_missed_writes(cluster: Cluster) -> None:
    """Pruning deletes the data of a snapshot that is not listed, and a deleted lock that is listed stops backups."""
    name = cluster.add_account(history=0, bucket=BACKUP_BUCKET)
    store = cluster.open_s3(name, 0, BACKUP_BUCKET)
    for path in ("locks/1", "snapshots/1"):
        store.put(path, b"old")
    with cluster.without(2):
        store.delete("locks/1")
        store.put("snapshots/2", b"new")

    def list_paths(server: str) -> list[str]:
        return [one["path"] for one in cluster.open_s3(name, 2, BACKUP_BUCKET, server).list().collect()]

    assert list_paths("site-proxy") == ["locks/1", "snapshots/1"]
    assert list_paths("proxy") == ["snapshots/1", "snapshots/2"]
