"""Context managers that run real state backends for the duration of a test."""

import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from govcloud.polling import poll
from inventories.certificates import CertificatePair
from tests.dr_drills.pretence import certified
from tests.dr_drills.workloads.server import DATABASE, PASSWORD, USER, running
from tests.ports import free_port

KEYS = {"AWS_ACCESS_KEY_ID": "operator", "AWS_SECRET_ACCESS_KEY": "secret-of-a-test"}
DOMAIN = "s3.localhost"
"""The domain under which MinIO takes the bucket's name from the host name."""
START_TIMEOUT_S = 120.0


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
def bucket(beside: Path, certificate: CertificatePair | None = None) -> Iterator[RunningBackend]:
    """Run MinIO with the bucket `govcloud`, over TLS if a certificate of the tests' CA is given."""
    program = shutil.which("minio") or pytest.skip("needs MinIO: make tools")
    port, home = free_port(), beside / "minio"
    (home / "certs").mkdir(parents=True)
    if certificate:
        (home / "certs" / "public.crt").write_text(certificate.certificate)
        (home / "certs" / "private.key").write_text(certificate.key)
    endpoint = f"{'https' if certificate else 'http'}://127.0.0.1:{port}"
    argv = [
        program,
        "server",
        "--quiet",
        "--address",
        f"127.0.0.1:{port}",
        "--certs-dir",
        home / "certs",
        home / "data",
    ]
    environ = {
        "HOME": str(home),
        "MINIO_ROOT_USER": KEYS["AWS_ACCESS_KEY_ID"],
        "MINIO_ROOT_PASSWORD": KEYS["AWS_SECRET_ACCESS_KEY"],
        "MINIO_DOMAIN": DOMAIN,
        "MINIO_BROWSER": "off",
        "MINIO_UPDATE": "off",
        "MINIO_CI_CD": "on",  # accepts a data folder on the root file system, and reserves little memory
    }
    with (home / "log").open("wb") as log:
        server = subprocess.Popen(argv, cwd=home, env=environ, stdout=log, stderr=log)
    try:
        for _ in poll(START_TIMEOUT_S, 0.1):
            assert server.poll() is None, (home / "log").read_text()
            if put_bucket(f"{endpoint}/govcloud"):
                break
        else:
            pytest.fail((home / "log").read_text())
        yield RunningBackend("s3://govcloud/state", {"AWS_ENDPOINT_URL": endpoint, **KEYS})
    finally:
        server.kill()
        server.wait(timeout=20)


def put_bucket(url: str, body: str = "") -> bool:
    """Create or configure a bucket with a signed request, and return whether that succeeded."""
    signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
    argv = ["curl", "-fsk", "--noproxy", "*", "-X", "PUT", *signing, "-u", ":".join(KEYS.values()), "-d", body, url]
    return subprocess.run(argv, capture_output=True, timeout=60, check=False).returncode == 0


@contextmanager
def database(_: Path) -> Iterator[RunningBackend]:
    with running(certified("127.0.0.1")) as server:
        yield RunningBackend(f"postgresql://{USER}@127.0.0.1:{server.port}/{DATABASE}", {"PGPASSWORD": PASSWORD})
