"""Three real object store servers on loopback addresses, from the role's own templates, and real mounts of a folder.

Nothing replicates between the servers, so one that misses a write stays behind for as long as a test needs. A write
therefore waits for every server that runs, where a deployed store leaves a slow one to replication.
"""

import json
import os
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import timedelta
from hashlib import md5
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
from jinja2 import Environment, StrictUndefined
from obstore import sign
from obstore.store import S3Store

from playbooks.controller.calls import CallFailed
from playbooks.controller.host_package import ROOT
from playbooks.host.applications.bucket import Bucket
from playbooks.host.applications.folders import is_folder_mounted
from playbooks.host.object_store import restore_calls
from tests.playbooks.host.local_calls import FROM_SOURCE, LocalHosts

SWIFT_PYTHON = Path(sys.prefix, "tools/swift/bin/python")
NEEDS_STORE = [
    pytest.mark.slow,
    pytest.mark.skipif(
        bool(os.geteuid()) or not SWIFT_PYTHON.exists() or not shutil.which("s3fs"),
        reason="needs root, Swift and s3fs: make tools",
    ),
]
PORTS = {"object": 6200, "container": 6201, "account": 6202, "proxy": 6205, "site-proxy": 6206}
CALLS = {
    "describe": restore_calls.DescribeHistory,
    "compare": restore_calls.CompareFiles,
    "put_back": restore_calls.PutBackFiles,
    "reconcile": restore_calls.ReconcileFiles,
    "remove_new": restore_calls.RemoveNewFiles,
    "copy_beside": restore_calls.CopyFilesBeside,
    "rehearse": restore_calls.RehearseFiles,
}
SECRET = "secret-of-the-test"
OVERRIDES = "[DEFAULT]\nuser = root\npost_quorum_timeout = 10"
ENTER = """
mount -t overlay overlay -o "lowerdir=$0/etc:/etc" /etc
mount --bind "$0/etc/govcloud" /etc/govcloud; mount --bind "$0/srv" /srv; mount --bind "$0/run" /run
exec "$@"
"""
SKEW_CLOCK = """
import os, time
time.time = lambda real=time.time: real() + float(os.readlink("/run/skew"))
"""
SERVE = f"""{SKEW_CLOCK}
from playbooks.host.object_store import replicas, server, upkeep
replicas.EXTRA_WAIT_SECONDS = 10
upkeep.MEASURE_SECONDS = float("inf")  # a measurement then shows that a change of the accounts has been applied
listed = server.list_processes
server.list_processes = lambda: (one for one in listed() if not one[0].endswith(("replicator", "auditor", "rsync")))
from eventlet.wsgi import HttpProtocol
def record(self, respond=HttpProtocol.handle_one_response):
    if os.path.exists("/run/requests"):
        with open("/run/requests", "a") as log:
            print(self.server.address[1], self.command, self.path, file=log)
    respond(self)
HttpProtocol.handle_one_response = record
server.main()
"""
MOUNT = """
import pathlib, sys
from playbooks.host.applications import folders, open_guard
open_guard.WAIT_SECONDS = 2
folders.notify_ready = lambda: print("ready", flush=True)
if sys.argv[6] == "unguarded":
    open_guard.OpenGuard.start = lambda self: __import__("os").close(self._events)
sys.exit(folders.run_mount(pathlib.Path(sys.argv[1]), sys.argv[2], (sys.argv[3], sys.argv[4]), "root", sys.argv[5]))
"""


def wait_for(holds: Callable[[], object], seconds: float = 60) -> None:
    deadline = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def render(name: str, **variables: Any) -> str:
    text = (ROOT / "playbooks/roles/object_store/templates" / name).read_text()
    return Environment(trim_blocks=True, undefined=StrictUndefined).from_string(text).render(variables)


class Cluster:
    """The sites are numbered from 0."""

    def __init__(self, folder: Path, sites: int) -> None:
        self.folder, self.processes = folder, dict[int, subprocess.Popen[bytes]]()
        self.sites, self.cleanup = range(sites), ExitStack()
        network = f"127.{100 + secrets.randbelow(100)}.{secrets.randbelow(256)}"
        self.addresses = [f"{network}.{site + 1}" for site in self.sites]
        self.accounts: dict[str, Any] = {"keys": {}, "buckets": {}, "quotas": {}, "history": {}, "folders": []}
        for site in self.sites:
            self._configure(site)
            self._set_skew(site, 0)
        self._write_accounts()

    def _configure(self, site: int) -> None:
        home = self.folder / str(site)
        for path in ("etc/swift", "etc/govcloud", "srv/node/data", "run/govcloud-objects"):
            (home / path).mkdir(parents=True)
        servers = [
            {"name": f"files-{n}", "address": address, "site": f"site-{n}", "replica": n, "loopback": address}
            for n, address in enumerate(self.addresses)
        ]
        values = {"self": servers[site], "ports": PORTS | {"rsync": 6203}, "servers": servers, "reserve_percent": 0}
        for server in PORTS:
            text = render("server.conf.j2", server=server, **{f"object_store_{k}": v for k, v in values.items()})
            (home / f"etc/swift/{server}.conf").write_text(text.replace("[DEFAULT]", OVERRIDES))
        (home / "etc/swift/swift.conf").write_text(render("swift.conf.j2", object_store_cluster="test"))
        settings = {"name": f"files-{site}", "servers": servers, "ports": PORTS, "databases": {}}
        (home / "etc/swift/store.json").write_text(json.dumps(settings | {"path": "/srv", "reserve_percent": 0}))

    def _write_accounts(self) -> None:
        for site in self.sites:
            file = self.folder / f"{site}/etc/govcloud/object-accounts.json"
            file.with_suffix(".new").write_text(json.dumps(self.accounts))
            file.with_suffix(".new").rename(file)

    def build_command(self, site: int, *argv: str) -> list[str]:
        """Return the command that runs Swift's Python as on a site's server."""
        variables = ("env", f"PYTHONPATH={ROOT}", "EVENTLET_NO_GREENDNS=yes")
        return ["unshare", "-m", "sh", "-ec", ENTER, str(self.folder / str(site)), *variables, str(SWIFT_PYTHON), *argv]

    def start(self, *sites: int) -> None:
        for site in sites:
            self._get_mark(site).unlink(missing_ok=True)
            with (self.folder / f"{site}.log").open("a") as log:
                command = self.build_command(site, "-c", SERVE)
                self.processes[site] = subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True)
        for site in sites:
            wait_for(lambda site=site: self.processes[site].poll() is not None or all(self._list_listening(site)))
            assert self.processes[site].poll() is None, (self.folder / f"{site}.log").read_text()

    def _list_listening(self, site: int) -> Iterator[bool]:
        for port in PORTS.values():
            with socket.socket() as connection:
                yield connection.connect_ex((self.addresses[site], port)) == 0

    def kill(self, site: int) -> None:
        process = self.processes.pop(site)
        children = Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()
        for pid in (process.pid, *map(int, children)):  # Swift gives each of its processes a session of its own
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        process.wait(10)
        wait_for(lambda: not any(self._list_listening(site)))

    @contextmanager
    def without(self, *sites: int) -> Iterator[None]:
        for site in sites:
            self.kill(site)
        try:
            yield
        finally:
            self.start(*sites)

    def _set_skew(self, site: int, seconds: float) -> None:
        (draft := self.folder / f"{site}/run/skew.new").symlink_to(str(seconds))
        draft.rename(draft.with_suffix(""))

    @contextmanager
    def skew_clock(self, site: int, seconds: float) -> Iterator[None]:
        """Put the clock of a site's server, and of `run_script` there, ahead by some seconds."""
        self._set_skew(site, seconds)
        try:
            yield
        finally:
            self._set_skew(site, 0)

    def run_script(self, site: int, script: str, *argv: str) -> str:
        """Run Python code as on a site's server, and return its output."""
        command = self.build_command(site, "-c", SKEW_CLOCK + script, *argv)
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=280).stdout

    @contextmanager
    def count_requests(self) -> Iterator[Counter[str]]:
        """Count the requests that all servers get during the block, by keys such as `proxy PUT` and `object HEAD`."""
        logs, counts = [self.folder / f"{site}/run/requests" for site in self.sites], Counter[str]()
        servers = {str(port): server for server, port in PORTS.items()}
        for log in logs:
            log.write_text("")
        yield counts
        for log in logs:
            lines = log.rename(log.with_suffix(".counted")).read_text().splitlines()
            counts.update(f"{servers[port]} {method}" for port, method, _ in map(str.split, lines))

    def wait_for_history(self) -> None:
        """Wait until the servers have saved the versions that overlapping changes replaced."""
        wait_for(lambda: not any(self.folder.glob("?/srv/node/data/superseded/*")))

    @contextmanager
    def upload_slowly(self, name: str, site: int, path: str, content: bytes) -> Iterator[None]:
        """Begin an upload that the replicas accept before the block, and send its content after the block."""
        url = urlsplit(sign(self.open_s3(name, site), "PUT", path, timedelta(hours=1)))
        head = f"PUT {url.path}?{url.query} HTTP/1.1\r\nHost: {url.netloc}\r\nContent-Length: {len(content)}\r\n"
        with socket.create_connection((url.hostname, url.port), 60) as link, link.makefile("rb") as answers:
            link.sendall(f"{head}Expect: 100-continue\r\n\r\n".encode())
            assert (answers.readline().split()[1], answers.readline()) == (b"100", b"\r\n")
            yield
            link.sendall(content)
            assert answers.readline().split()[1] == b"200"

    def list_stored(self, account: str, container: str) -> list[dict[str, Any]]:
        """Return the first site's listing of any container, also of one that S3 cannot name."""
        path = f"/AUTH_{account}/{container}"
        partition = md5(f"{path}test".encode(), usedforsecurity=False).digest()[0]
        with closing(HTTPConnection(self.addresses[0], PORTS["container"], timeout=60)) as connection:
            connection.request("GET", f"/data/{partition}{path}?format=json")
            return list(json.load(connection.getresponse()))

    def add_account(self, *, is_folder: bool = False, history: int = 1 << 30, bucket: str = "data") -> str:
        name = f"app_{secrets.token_hex(4)}"
        self.accounts["keys"][name], self.accounts["buckets"][name] = SECRET, bucket
        self.accounts["folders"] += [name] if is_folder else []
        self.set_history(name, history)
        return name

    def set_history(self, name: str, limit: int) -> None:
        marks = [self._get_mark(site) for site in self.sites]
        wait_for(lambda: all(mark.exists() for mark in marks))
        for mark in marks:
            mark.unlink(missing_ok=True)
        self.accounts["history"][name] = {"days": 14, "bytes": limit}
        self._write_accounts()
        wait_for(lambda: all(mark.exists() for mark in marks))

    def _get_mark(self, site: int) -> Path:
        """Return the file that a server writes after it has applied the accounts: at its start, and on a change."""
        return self.folder / f"{site}/run/govcloud-objects/history-percent"

    def get_url(self, site: int, server: str = "proxy") -> str:
        return f"http://{self.addresses[site]}:{PORTS[server]}"

    def open_bucket(self, name: str, site: int = 0, server: str = "proxy") -> Bucket:
        return self.cleanup.enter_context(closing(Bucket(self.get_url(site, server), f"{name}:s3", SECRET)))

    def open_s3(self, name: str, site: int = 0, bucket: str = "data", server: str = "proxy") -> S3Store:
        """Return an S3 client that govcloud did not write."""
        return S3Store(
            bucket,
            endpoint=self.get_url(site, server),
            access_key_id=f"{name}:s3",
            secret_access_key=SECRET,
            client_options={"allow_http": True},
            retry_config={"max_retries": 0},
        )

    def read_at_site(self, site: int, name: str, path: str) -> bytes | None:
        """Return an object from one site's replica alone."""
        store = self.open_s3(name, site, server="site-proxy")
        with suppress(FileNotFoundError):
            return bytes(store.get(path).bytes())
        return None

    def connect(self, site: int = 0, prelude: str = "") -> LocalHosts:
        return LocalHosts(lambda: self.build_command(site), f"{FROM_SOURCE}\n{prelude}")

    def restore(self, name: str, action: str, site: int = 0, prelude: str = "", **options: Any) -> dict[str, Any]:
        """Make one of CALLS, and return the fields of its reply or the cause of its failure."""
        try:
            return vars(self.connect(site, prelude).perform("store", CALLS[action](name, **options)))
        except CallFailed as failed:
            return {"error": failed.cause, "detail": failed.detail}

    @contextmanager
    def mount(self, name: str, site: int, *, is_guarded: bool = True) -> Iterator[Path]:
        (path := self.folder / f"mount-{secrets.token_hex(4)}").mkdir()
        argv = [str(path), self.get_url(site), f"{name}:s3", SECRET, path.name, "" if is_guarded else "unguarded"]
        with (
            (self.folder / "mounts.log").open("a") as log,
            subprocess.Popen(
                [sys.executable, "-c", MOUNT, *argv], stdout=subprocess.PIPE, stderr=log, start_new_session=True
            ) as process,
        ):
            try:
                assert process.stdout
                assert b"ready\n" in iter(process.stdout.readline, b""), (self.folder / "mounts.log").read_text()
                yield path
            finally:
                os.killpg(process.pid, signal.SIGKILL)
                if is_folder_mounted(path):
                    subprocess.run(["umount", "--lazy", "--no-canonicalize", path], check=True, timeout=10)


@contextmanager
def run_cluster(folder: Path, sites: int = 3) -> Iterator[Cluster]:
    cluster = Cluster(folder, sites)
    try:
        cluster.start(*cluster.sites)
        yield cluster
    finally:
        cluster.cleanup.close()
        for site in list(cluster.processes):
            cluster.kill(site)
