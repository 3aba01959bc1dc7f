"""Tests of querying sites: error causes, fast failure of unreachable sites, and timeouts."""

import errno
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml

from govcloud.errors import GovcloudError, SiteUnreachable
from stacks.sites import check_site_logins, query_sites, require_reachable
from tests.stacks.engine.openstack.certificates import secured
from tests.stacks.engine.openstack.fake_site import FakeSite

Entry = dict[str, Any]


@pytest.fixture(autouse=True)
def _no_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.fixture
def write(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[Entry], None]:
    """Return a function that writes clouds.yaml entries, each with valid credentials and any overrides."""

    def write_entries(sites: Entry) -> None:
        account = {
            "username": "a",
            "password": "b",
            "project_name": "c",
            "user_domain_id": "d",
            "project_domain_id": "d",
        }
        clouds = {
            name: {"region_name": "east", "auth": {**account, "auth_url": url}, **more}
            for name, (url, more) in sites.items()
        }
        (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": clouds}))

    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    return write_entries


def login_error(write: Callable[[Entry], None], url: str, **more: Any) -> GovcloudError | None:
    write({"a": (url, more)})
    return check_site_logins({"a": "a"}, {"a": 5.0}).get("a")


@contextmanager
def serving(**settings: Any) -> Iterator[FakeSite]:
    site = FakeSite(**settings)
    try:
        yield site
    finally:
        site.close()


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        ({}, ("api-certificate-untrusted", "cacert")),
        ({"days": (-9, -1)}, ("api-certificate-expired", "renew")),
        ({"days": (1, 9)}, ("api-certificate-premature", "clock")),
        ({"address": "192.0.2.1"}, ("api-certificate-name-mismatch", "auth_url")),
    ],
)
def test_rejected_certificate_is_reported_with_its_cause(
    write: Callable[[Entry], None], tmp_path: Path, fault: Any, expected: tuple[str, str]
) -> None:
    """The site does not count as unreachable, and a valid certificate passes with its CA."""
    tls, authority = secured(tmp_path, **fault)
    with serving(tls=tls) as site:
        url = f"{site.url}/identity/v3"
        error = login_error(write, url, **({"cacert": str(authority)} if fault else {}))
        assert error is not None
        assert not isinstance(error, SiteUnreachable)
        assert error.exit_code == 5
        assert error.code == expected[0]
        assert expected[1] in error.fix.en
        assert (login_error(write, url, cacert=str(authority)) is None) == (not fault)


def test_ca_path_under_the_home_directory_is_expanded(
    write: Callable[[Entry], None], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A CA file that does not exist is invalid input."""
    tls, _ = secured(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    with serving(tls=tls) as site:
        assert login_error(write, f"{site.url}/identity/v3", cacert="~/authority.pem") is None
        error = login_error(write, f"{site.url}/identity/v3", cacert="~/other.pem")
    assert error is not None
    assert error.exit_code == 3
    assert f"{tmp_path}/other.pem" in error.what.en


def test_failed_proxy_is_not_an_unreachable_site(
    write: Callable[[Entry], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The error names the proxy without its password, and no_proxy bypasses it."""
    with serving() as site, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        proxy = f"127.0.0.1:{closed.getsockname()[1]}"
        monkeypatch.setenv("http_proxy", f"http://me:hunter2@{proxy}")
        error = login_error(write, f"{site.url}/identity/v3")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        assert login_error(write, f"{site.url}/identity/v3") is None
    assert error is not None
    assert not isinstance(error, SiteUnreachable)
    assert error.code == "api-proxy-failed"
    assert f"http://{proxy}" in error.what.en
    assert "NO_PROXY" in error.fix.zh
    assert "hunter2" not in error.say("en")


def test_url_without_keystone_is_invalid_input(write: Callable[[Entry], None]) -> None:
    """A wrong path is reported as such, with or without an API version."""
    with serving() as site:
        for path in ("/v3", "/wrong"):
            error = login_error(write, site.url + path)
            assert error is not None
            assert error.exit_code == 3
            assert error.code == "keystone-not-found"
            assert f"{site.url}{path}" in error.what.en


@pytest.mark.parametrize(
    ("status", "expected"), [(401, "api-credentials-rejected"), (403, "api-permission-denied"), (500, "site-api-error")]
)
def test_rejected_login_is_reported_by_http_status(write: Callable[[Entry], None], status: int, expected: str) -> None:
    """401 means wrong credentials, 403 missing permission, and 500 an API error."""
    with serving() as site:
        site.login_status = status
        error = login_error(write, f"{site.url}/identity/v3")
    assert error is not None
    assert not isinstance(error, SiteUnreachable)
    assert error.exit_code == 5
    assert error.code == expected
    assert status < 500 or "HTTP 500" in error.what.en


def test_https_url_of_a_plain_http_server_is_reported(write: Callable[[Entry], None]) -> None:
    """The error says that the server does not offer TLS."""
    with serving() as site:
        error = login_error(write, site.url.replace("http:", "https:") + "/v3")
    assert error is not None
    assert error.code == "api-tls-not-offered"


@contextmanager
def unresponsive_url() -> Iterator[str]:
    """Yield a URL that accepts no connection, because its listen queue is full."""
    with socket.socket() as listener, socket.socket() as first, socket.socket() as second:
        listener.bind(("127.0.0.1", 0))
        listener.listen(0)
        for filler in (first, second):
            filler.setblocking(False)
            filler.connect_ex(listener.getsockname())
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"


@pytest.mark.slow
def test_slow_site_is_awaited_and_unreachable_site_fails_fast(write: Callable[[Entry], None]) -> None:
    """The connect timeout is short, and the API timeout is per site."""
    with serving() as site, unresponsive_url() as unresponsive:
        site.login_seconds = 3.0
        write({"slow": (f"{site.url}/identity/v3", {}), "dark": (f"{unresponsive}/v3", {})})
        check_site_logins({}, {})
        started_at = time.monotonic()
        assert set(check_site_logins({"dark": "dark"}, {"dark": 60.0})) == {"dark"}
        assert time.monotonic() - started_at < 3
        found = check_site_logins({"slow": "slow", "dark": "dark"}, {"slow": 10.0, "dark": 10.0})
        error = found.pop("dark")
        assert error.code == "site-unreachable"
        assert " 2 s" in error.what.en
        assert not found
        late = check_site_logins({"slow": "slow"}, {"slow": 1.0})["slow"]
    assert isinstance(late, SiteUnreachable)
    assert "limits" in late.fix.en


@pytest.mark.slow
def test_slow_dns_lookup_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    """The DNS server may be at the unreachable site."""

    def look_up(*_: Any, **__: Any) -> None:
        time.sleep(2)
        raise socket.gaierror

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    started_at = time.monotonic()
    with pytest.raises(SiteUnreachable, match=r"api\.example:5000 .* 0\.2 s"):
        require_reachable("http://api.example:5000/v3", 0.2)
    assert time.monotonic() - started_at < 1.5
    time.sleep(1.5)  # the thread that was left behind ends before the patch does


def test_unroutable_site_reports_the_system_error(monkeypatch: pytest.MonkeyPatch) -> None:
    """The error gives the operating system's reason instead of a timeout."""

    def unreachable(*_: Any) -> None:
        raise OSError(errno.EHOSTUNREACH, "No route to host")

    monkeypatch.setattr(socket, "create_connection", unreachable)
    with pytest.raises(SiteUnreachable, match=r"192\.0\.2\.1:5000: No route to host"):
        require_reachable("http://192.0.2.1:5000/v3")


@pytest.mark.parametrize("response", [[], {}, 0, False, None])
def test_empty_response_is_not_a_timeout(monkeypatch: pytest.MonkeyPatch, response: object) -> None:
    """A site that responds with an empty result, such as no subnets, has responded."""
    monkeypatch.setattr("stacks.sites.connect", lambda *_: None)

    assert query_sites({"a": "a"}, lambda *_: response, {"a": 20.0}) == {"a": response}


def test_query_that_raises_reports_an_invalid_response(monkeypatch: pytest.MonkeyPatch) -> None:
    """An unexpected exception in a query becomes that site's error."""
    monkeypatch.setattr("stacks.sites.connect", lambda *_: None)

    error = query_sites({"a": "a"}, lambda *_: int("not a number"), {"a": 20.0})["a"]

    assert isinstance(error, GovcloudError)
    assert (error.code, error.where) == ("site-response-invalid", "a")
