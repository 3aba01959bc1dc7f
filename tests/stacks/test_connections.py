"""Tests of HTTP connections: timeouts, proxies and CA settings."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import urllib3

from stacks.connections import create_pool_manager, proxy_for_url, redact_url, tls_settings
from tests.stacks.engine.openstack.fake_site import FakeSite, answer

FILE = "/image/v2/images/i/file"
STALL, CONNECT = 1.0, 0.2
SIZE = 24 << 20
"""Larger than the buffers of a loopback connection."""


@pytest.fixture
def site() -> Iterator[FakeSite]:
    fake = FakeSite()
    fake.on("PUT", FILE, answer(204))
    fake.stall = STALL
    yield fake
    fake.close()


def upload(site: FakeSite, pool: urllib3.PoolManager, folder: Path) -> int:
    (folder / "image").touch()
    with (folder / "image").open("r+b") as file:
        file.truncate(SIZE)
        limits = urllib3.Timeout(connect=CONNECT, read=5)
        return pool.request("PUT", f"{site.url}{FILE}", body=file, timeout=limits, retries=False).status


@pytest.mark.slow
def test_upload_may_stall_longer_than_the_connect_timeout(site: FakeSite, tmp_path: Path) -> None:
    """This also holds for a reused connection, whose timeouts urllib3 resets."""
    pool = create_pool_manager("", idle_timeout=5)

    assert upload(site, pool, tmp_path) == 204
    assert upload(site, pool, tmp_path) == 204
    assert len(site.seen[-1].body) == SIZE
    assert len({seen.port for seen in site.seen}) == 1


@pytest.mark.slow
def test_stalled_upload_times_out(site: FakeSite, tmp_path: Path) -> None:
    """The idle timeout ends it, and plain urllib3 already fails at its connect timeout."""
    for pool in (create_pool_manager("", idle_timeout=CONNECT), urllib3.PoolManager()):
        began = time.monotonic()
        with pytest.raises(urllib3.exceptions.HTTPError):
            upload(site, pool, tmp_path)
        assert time.monotonic() - began < STALL


def test_proxy_comes_from_the_environment_unless_excluded(monkeypatch: pytest.MonkeyPatch) -> None:
    """The proxy is selected as in requests, which performs the login."""
    for name in ("http_proxy", "HTTP_PROXY", "no_proxy", "NO_PROXY", "all_proxy", "ALL_PROXY"):
        monkeypatch.delenv(name, raising=False)
    assert proxy_for_url("http://192.0.2.1:5000/v3") == ""
    monkeypatch.setenv("http_proxy", "user:secret@192.0.2.9:3128")
    assert proxy_for_url("http://192.0.2.1:5000/v3") == "http://user:secret@192.0.2.9:3128"
    assert redact_url(proxy_for_url("http://192.0.2.1:5000/v3")) == "http://192.0.2.9:3128"
    monkeypatch.setenv("no_proxy", "192.0.2.0/24")
    assert proxy_for_url("http://192.0.2.1:5000/v3") == ""


def test_proxy_receives_the_full_url_and_credentials(site: FakeSite) -> None:
    """The credentials are percent-decoded from the proxy URL."""
    site.stall = 0
    site.on("GET", "http://192.0.2.1/v3", answer(200, {}))

    got = create_pool_manager(site.url.replace("http://", "http://user:se%40cret@"), idle_timeout=5).request(
        "GET", "http://192.0.2.1/v3"
    )

    assert got.status == 200
    assert site.seen[0].headers["proxy-authorization"] == "Basic dXNlcjpzZUBjcmV0"


def test_ca_settings_match_those_of_requests(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The CA is a file, a folder, the environment's bundle, or none without verification."""
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", "/bundle.pem")
    found = [tls_settings(verify) for verify in (True, str(tmp_path), False)]

    assert [one.pop("ssl_context").check_hostname for one in found] == [True, True, False]
    assert found == [
        {"cert_reqs": "CERT_REQUIRED", "ca_certs": "/bundle.pem"},
        {"cert_reqs": "CERT_REQUIRED", "ca_cert_dir": str(tmp_path)},
        {"cert_reqs": "CERT_NONE"},
    ]
