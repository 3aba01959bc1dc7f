"""Context managers that run real state backends for the duration of a test."""

from __future__ import annotations

import os
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from lab.indexes import uv_settings
from tests.dr_drills.pretence import certified
from tests.dr_drills.workloads.server import DATABASE, PASSWORD, USER, running
from tests.ports import free_port

SERVER = ("moto[s3]==5.2.7", "flask==3.1.3", "flask-cors==6.0.5")
"""The packages of an S3 server, installed on demand because they are large."""
SECONDS = 300.0


@dataclass(frozen=True)
class RunningBackend:
    """A running backend: its URL and the environment variables needed to use it."""

    address: str
    settings: Mapping[str, str] = field(default_factory=dict)


@contextmanager
def folder(beside: Path) -> Iterator[RunningBackend]:
    (beside / "shared").mkdir()
    yield RunningBackend(f"file://{beside / 'shared'}")


@contextmanager
def bucket(beside: Path) -> Iterator[RunningBackend]:
    port = free_port()
    endpoint = f"http://127.0.0.1:{port}"
    packages = [word for package in SERVER for word in ("--with", package)]
    argv = [
        Path(sys.executable).with_name("uv"),
        "run",
        "-q",
        "--no-project",
        *packages,
        "moto_server",
        "-p",
        str(port),
    ]
    with (beside / "bucket.log").open("wb") as log:
        settings = {**os.environ, **uv_settings(os.environ)}
        server = subprocess.Popen(argv, cwd=beside, env=settings, stdout=log, stderr=log)
    try:
        _create_bucket(f"{endpoint}/govcloud", server, beside / "bucket.log")
        keys = {"AWS_ACCESS_KEY_ID": "operator", "AWS_SECRET_ACCESS_KEY": "of a test"}
        yield RunningBackend("s3://govcloud/state", {"AWS_ENDPOINT_URL": endpoint, **keys})
    finally:
        server.terminate()
        server.wait(timeout=20)


def _create_bucket(url: str, server: subprocess.Popen[bytes], log: Path) -> None:
    """Create the bucket as soon as the server responds."""
    deadline = time.monotonic() + SECONDS
    while True:
        try:
            urllib.request.urlopen(urllib.request.Request(url, method="PUT"), timeout=20).close()
        except (urllib.error.URLError, ConnectionError):
            assert server.poll() is None, log.read_text()
            assert time.monotonic() < deadline, log.read_text()
            time.sleep(0.2)
        else:
            return


@contextmanager
def database(_: Path) -> Iterator[RunningBackend]:
    with running(certified("127.0.0.1")) as server:
        yield RunningBackend(f"postgresql://{USER}@127.0.0.1:{server.port}/{DATABASE}", {"PGPASSWORD": PASSWORD})
