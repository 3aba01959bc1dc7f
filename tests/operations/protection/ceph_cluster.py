"""A real Ceph with one monitor and one OSD on the loopback, from Debian's packages, which are only unpacked."""

import os
import re
import shlex
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from uuid import uuid4

from tests.ports import free_port

CACHE = Path(os.environ.get("GOVCLOUD_CACHE", "/var/cache/govcloud")) / "ceph"
PACKAGES = ("ceph-common", "ceph-mon", "ceph-osd")
POOL = "volumes"
KEYS = {
    "mon.": {"mon": "allow *"},
    "osd.0": {"mon": "allow profile osd", "osd": "allow *"},
    "client.admin": {"mon": "allow *", "osd": "allow *"},
    "client.reader": {"mon": "profile rbd", "osd": f"profile rbd-read-only pool={POOL}"},
    "client.outsider": {"mon": "profile rbd", "osd": "profile rbd-read-only pool=other"},
}
CONFIG = """\
[global]
fsid = {fsid}
mon_host = v2:127.0.0.1:{port}
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
ms_bind_msgr1 = false
keyring = {folder}/keyring
run_dir = {folder}
admin_socket =
log_file =
crash_dir = {folder}
mon_cluster_log_file = {folder}/cluster.log
mon_data = {folder}/mon
mon_data_avail_crit = 0
osd_data = {folder}/osd
plugin_dir = {libraries}/ceph
erasure_code_dir = {libraries}/ceph/erasure-code
osd_class_dir = {libraries}/rados-classes
osd_pool_default_size = 1
osd_crush_chooseleaf_type = 0
osd_memory_target = 939524096
bluestore_block_size = 4294967296
"""


@cache
def unpack_ceph() -> Path:
    """Return a folder with Ceph and the libraries that this machine lacks. Installing them would enable services."""
    if not CACHE.exists():
        subprocess.run(["apt-get", "-qq", "update"], check=True, timeout=600)
        simulate = ["apt-get", "-s", "--reinstall", "--no-install-recommends", "install", *PACKAGES]
        needed = re.findall(
            r"^Inst ((?:ceph|lib|python3)\S*)", subprocess.check_output(simulate, text=True, timeout=600), re.MULTILINE
        )
        CACHE.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE.parent) as folder:
            download = ["apt-get", "-qq", "-o", "APT::Sandbox::User=root", "download", *needed]
            subprocess.run(download, cwd=folder, check=True, timeout=1200)
            for package in Path(folder).glob("*.deb"):
                subprocess.run(["dpkg-deb", "--extract", package, f"{folder}/root"], check=True, timeout=600)
            Path(folder, "root").rename(CACHE)
    return CACHE


@dataclass(frozen=True)
class CephCluster:
    """The folder `programs` has commands that use the unpacked libraries, and this cluster by default."""

    folder: Path

    @property
    def config(self) -> Path:
        return self.folder / "ceph.conf"

    @property
    def programs(self) -> Path:
        return self.folder / "bin"

    def run(self, program: str, *arguments: object, stdin: bytes = b"") -> bytes:
        argv = [self.programs / program, *map(str, arguments)]
        done = subprocess.run(argv, input=stdin, capture_output=True, check=False, timeout=180)
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout


def find_libraries() -> Path:
    return next(unpack_ceph().glob("usr/lib/*-linux-gnu"))


def write_wrapper(folder: Path, program: Path, config: Path) -> None:
    """Write a command into `folder` that runs a program with the unpacked libraries, and `config` by default."""
    root, libraries = unpack_ceph(), find_libraries()
    variables = (
        f"CEPH_CONF={config}",
        f"LD_LIBRARY_PATH={libraries}:{libraries}/ceph:{root}/lib/{libraries.name}",
        f"PYTHONPATH={root}/usr/lib/python3/dist-packages",
    )
    folder.mkdir(exist_ok=True)
    wrapper = folder / program.name
    wrapper.write_text(f'#!/bin/sh\nexec env {shlex.join([*variables, str(program)])} "$@"\n')
    wrapper.chmod(0o755)


def write_configuration(cluster: CephCluster, fsid: str, port: int) -> None:
    cluster.config.write_text(CONFIG.format(fsid=fsid, port=port, folder=cluster.folder, libraries=find_libraries()))
    names = ("ceph", "ceph-authtool", "ceph-mon", "ceph-osd", "monmaptool", "rbd")
    for program in (Path("/usr/bin/python3"), *(unpack_ceph() / "usr/bin" / name for name in names)):
        write_wrapper(cluster.programs, program, cluster.config)


@contextmanager
def run_ceph(folder: Path) -> Iterator[CephCluster]:
    """Run a cluster that has the users of `KEYS`, and an empty `POOL`."""
    cluster, fsid, osd, port = CephCluster(folder), str(uuid4()), uuid4(), free_port()
    write_configuration(cluster, fsid, port)
    (keyring := folder / "keyring").touch()
    for name, rights in KEYS.items():
        caps = (word for service, right in rights.items() for word in ("--cap", service, right))
        cluster.run("ceph-authtool", keyring, "--gen-key", "--name", name, *caps)
    cluster.run("monmaptool", "--create", "--fsid", fsid, "--addv", "a", f"[v2:127.0.0.1:{port}]", folder / "monmap")
    cluster.run("ceph-mon", "--id", "a", "--mkfs", "--monmap", folder / "monmap", "--keyring", keyring)
    with ExitStack() as daemons, (folder / "daemons.log").open("wb") as log:

        def start(program: str, name: str) -> None:
            argv = [cluster.programs / program, "-f", "--id", name]
            daemons.callback(daemons.enter_context(subprocess.Popen(argv, stdout=log, stderr=log)).kill)

        daemons.callback((folder / "osd/block").unlink, missing_ok=True)
        start("ceph-mon", "a")
        cluster.run("ceph", "osd", "new", osd, 0)
        (folder / "osd").mkdir()
        cluster.run("ceph-osd", "--id", 0, "--mkfs", "--osd-uuid", osd, "--no-mon-config")
        start("ceph-osd", "0")
        cluster.run("ceph", "osd", "pool", "create", POOL, 8)
        cluster.run("rbd", "pool", "init", POOL)
        yield cluster
