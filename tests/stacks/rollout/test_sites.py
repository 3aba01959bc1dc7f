"""Asking sites: each trouble has its name, a dark one is told soon, a slow one is waited for."""

from __future__ import annotations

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
from stacks.rollout.sites import check_site_logins, require_reachable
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
    """Write the clouds.yaml of these sites; what is said of each goes over a login that is right."""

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


def told(write: Callable[[Entry], None], url: str, **more: Any) -> GovcloudError | None:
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
        ({}, ("signed by an authority that is not known", "cacert")),
        ({"days": (-9, -1)}, ("has expired", "renewed")),
        ({"days": (1, 9)}, ("not valid yet", "clock")),
        ({"address": "192.0.2.1"}, ("is for another name", "auth_url")),
    ],
)
def test_certificate_that_is_refused_is_called_by_its_fault(
    write: Callable[[Entry], None], tmp_path: Path, fault: Any, expected: tuple[str, str]
) -> None:
    """Not a site that does not answer; with the authority named, one without a fault is accepted."""
    tls, authority = secured(tmp_path, **fault)
    with serving(tls=tls) as site:
        url = f"{site.url}/identity/v3"
        error = told(write, url, **({"cacert": str(authority)} if fault else {}))
        assert error is not None
        assert not isinstance(error, SiteUnreachable)
        assert error.exit_code == 5
        assert expected[0] in error.what.en
        assert expected[1] in error.fix.en
        assert (told(write, url, cacert=str(authority)) is None) == (not fault)


def test_authority_below_the_home_is_found(
    write: Callable[[Entry], None], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """And one that is not there is an input to correct."""
    tls, _ = secured(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    with serving(tls=tls) as site:
        assert told(write, f"{site.url}/identity/v3", cacert="~/authority.pem") is None
        error = told(write, f"{site.url}/identity/v3", cacert="~/other.pem")
    assert error is not None
    assert error.exit_code == 3
    assert f"{tmp_path}/other.pem" in error.what.en


def test_proxy_that_is_dead_is_no_dead_site(write: Callable[[Entry], None], monkeypatch: pytest.MonkeyPatch) -> None:
    """It is named, without its account; for a host that is excepted it does not matter."""
    with serving() as site, socket.socket() as shut:
        shut.bind(("127.0.0.1", 0))
        place = f"127.0.0.1:{shut.getsockname()[1]}"
        monkeypatch.setenv("http_proxy", f"http://me:hunter2@{place}")
        error = told(write, f"{site.url}/identity/v3")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        assert told(write, f"{site.url}/identity/v3") is None
    assert error is not None
    assert not isinstance(error, SiteUnreachable)
    assert f"the proxy http://{place}" in error.what.en
    assert "NO_PROXY" in error.fix.zh
    assert "hunter2" not in error.say("en")


def test_address_without_keystone_is_an_input_to_correct(write: Callable[[Entry], None]) -> None:
    """Its path is wrong, with and without a version; nobody's credentials are."""
    with serving() as site:
        for path in ("/v3", "/wrong"):
            error = told(write, site.url + path)
            assert error is not None
            assert error.exit_code == 3
            assert f"no Keystone at {site.url}{path}" in error.what.en


@pytest.mark.parametrize(("status", "expected"), [(401, "credentials"), (403, "may not do this"), (500, "HTTP 500")])
def test_refused_login_tells_who_from_what_one_may(write: Callable[[Entry], None], status: int, expected: str) -> None:
    """401 is about who we are, 403 about what we may."""
    with serving() as site:
        site.login_status = status
        error = told(write, f"{site.url}/identity/v3")
    assert error is not None
    assert not isinstance(error, SiteUnreachable)
    assert error.exit_code == 5
    assert expected in error.what.en


def test_plain_server_behind_https_says_so(write: Callable[[Entry], None]) -> None:
    """A frequent slip."""
    with serving() as site:
        error = told(write, site.url.replace("http:", "https:") + "/v3")
    assert error is not None
    assert "speaks no TLS" in error.what.en


@contextmanager
def deaf() -> Iterator[str]:
    """Yield an address that takes no connection: its queue is full."""
    with socket.socket() as door, socket.socket() as first, socket.socket() as second:
        door.bind(("127.0.0.1", 0))
        door.listen(0)
        for filler in (first, second):
            filler.setblocking(False)
            filler.connect_ex(door.getsockname())
        yield f"http://127.0.0.1:{door.getsockname()[1]}"


@pytest.mark.slow
def test_slow_site_is_waited_for_and_a_dark_one_is_not(write: Callable[[Entry], None]) -> None:
    """All at once: the dark one is given up by connecting, the slow one has the time of an answer."""
    with serving() as site, deaf() as dark:
        site.login_seconds = 3.0
        write({"slow": (f"{site.url}/identity/v3", {}), "dark": (f"{dark}/v3", {})})
        check_site_logins({}, {})
        began = time.monotonic()
        assert set(check_site_logins({"dark": "dark"}, {"dark": 60.0})) == {"dark"}
        assert time.monotonic() - began < 3
        found = check_site_logins({"slow": "slow", "dark": "dark"}, {"slow": 10.0, "dark": 10.0})
        assert "takes no connection within 2 s" in found.pop("dark").what.en
        assert not found
        late = check_site_logins({"slow": "slow"}, {"slow": 1.0})["slow"]
    assert isinstance(late, SiteUnreachable)
    assert "limits" in late.fix.en


@pytest.mark.slow
def test_name_that_is_looked_up_for_long_holds_nobody_up(monkeypatch: pytest.MonkeyPatch) -> None:
    """A name server may be at the dark site."""

    def look_up(*_: Any, **__: Any) -> None:
        time.sleep(2)
        raise socket.gaierror

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    began = time.monotonic()
    with pytest.raises(SiteUnreachable, match=r"api\.example:5000 takes no connection"):
        require_reachable("http://api.example:5000/v3", 0.2)
    assert time.monotonic() - began < 1.5
    time.sleep(1.5)  # the thread that was left behind ends before the patch does


def test_site_without_a_way_to_it_says_the_kernels_reason(monkeypatch: pytest.MonkeyPatch) -> None:
    """At once: nothing took two seconds."""

    def unreachable(*_: Any) -> None:
        raise OSError(errno.EHOSTUNREACH, "No route to host")

    monkeypatch.setattr(socket, "create_connection", unreachable)
    with pytest.raises(SiteUnreachable, match=r"dark: 192\.0\.2\.1:5000: No route to host"):
        require_reachable("http://192.0.2.1:5000/v3")
