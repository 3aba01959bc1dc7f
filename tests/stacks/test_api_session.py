"""Tests of logins and openstacksdk calls at a site that is busy, rejects the password or is behind a proxy."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from govcloud.errors import InputInvalid
from stacks.engine.openstack.provider import make_provider_factory
from stacks.engine.provider import ApiRejected
from stacks.rollout.claims import find_domain_id
from stacks.rollout.lost_ledger import read_subnets
from stacks.sites import check_site_logins, connect
from tests.stacks.city import write_city
from tests.stacks.commands import status
from tests.stacks.engine.openstack.certificates import secured
from tests.stacks.engine.openstack.fake_site import PROJECT, FakeSite, answer

pytestmark = pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK50Warning")

SITES, SECONDS = {"east": "small-east"}, {"east": 20.0}
GET_ROLE = "openstack:identity/getRole:getRole"


def write_entry(folder: Path, site: FakeSite, password: str = "p", **settings: Any) -> None:
    auth = {"auth_url": f"{site.url}/identity/v3", "username": "admin", "password": password, "project_name": "admin"}
    entry = {"auth": auth, "region_name": "east", "cacert": str(folder / "authority.pem"), **settings}
    (folder / "clouds.yaml").write_text(json.dumps({"clouds": {"small-east": entry}}))


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeSite]:
    """A site that is reached over TLS."""
    fake = FakeSite(secured(tmp_path)[0])
    write_entry(tmp_path, fake)
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    for service, version in (("identity", "v3"), ("network", "v2.0")):
        links = [{"rel": "self", "href": f"{fake.url}/{service}/{version}"}]
        fake.on("GET", f"/{service}", answer(200, {"versions": [{"id": version, "status": "CURRENT", "links": links}]}))
    yield fake
    fake.close()


@pytest.fixture
def other() -> Iterator[FakeSite]:
    """An unencrypted server at another address."""
    fake = FakeSite()
    yield fake
    fake.close()


def test_paging_links_to_another_address_are_not_followed(site: FakeSite, other: FakeSite) -> None:
    """This holds for openstacksdk's listings and for govcloud's own, even if the link lacks the proxy's path."""
    for key in ("routers", "subnets"):
        first, second = ({"id": name, "name": name, "cidr": "10.0.0.0/24"} for name in "ab")
        link = {"rel": "next", "href": f"{other.url}/v2.0/{key}?marker=a"}
        pages = answer(200, {key: [first], f"{key}_links": [link]}), answer(200, {key: [second]})
        site.on("GET", f"/network/v2.0/{key}", *pages)

    routers, subnets = connect("small-east", 20).network.routers(), read_subnets(SITES)["east"]

    assert isinstance(subnets, list)
    assert [one.name for one in (*routers, *subnets)] == ["a", "b", "a", "b"]
    assert sum("marker=a" in request for request in site.requests()) == 2
    assert other.seen == []


def test_redirect_to_plain_http_stays_encrypted(site: FakeSite, other: FakeSite) -> None:
    """Nova redirects its root to the same path with a slash, under the address that it sees itself."""
    site.on("GET", "/compute", answer(302, Location=f"{other.url}/compute/"))
    site.on("GET", "/compute/", answer(200, {"version": {}}))

    assert connect("small-east", 20).session.get(f"{site.url}/compute").json() == {"version": {}}
    assert other.seen == []


def test_status_uses_the_endpoint_overrides(site: FakeSite, other: FakeSite, tmp_path: Path) -> None:
    """Behind NAT, the catalog's addresses cannot be reached."""
    write_entry(tmp_path, site, compute_endpoint_override=f"{other.url}/v2.1/%(project_id)s")
    other.on("GET", f"/v2.1/{PROJECT}/servers", answer(200, {"servers": [{}, {}]}))

    assert status(write_city(tmp_path, {"health": 1})).sites[0].observation.servers == 2
    assert not [request for request in site.requests() if "/compute" in request]


@pytest.mark.parametrize("busy", [429, 503])
def test_login_at_a_busy_keystone_is_retried(site: FakeSite, busy: int) -> None:
    """The engine's login is retried, and so is that of the other commands."""
    site.on("GET", "/identity/v3/roles", answer(200, {"roles": [{"id": "r", "name": "member"}]}))
    site.login_failures = [answer(busy, Retry_After="0")] * 2
    assert check_site_logins(SITES, SECONDS) == {}

    site.login_failures = [answer(busy, Retry_After="0")] * 5
    provider = make_provider_factory()("openstack", {"cloud": "small-east"})
    assert provider.invoke(GET_ROLE, {"name": "member"}, 20)["id"] == "r"
    assert len(site.logins) == 9


def test_lasting_rate_limit_is_reported_as_such(site: FakeSite) -> None:
    """A wait longer than the timeout is not started."""
    site.login_failures = [answer(429, Retry_After="3600")]

    assert check_site_logins(SITES, SECONDS)["east"].code == "api-rate-limited"


def test_rejected_password_is_sent_only_once(site: FakeSite, tmp_path: Path) -> None:
    """Repeating it would lock the account. A corrected password is sent."""
    site.login_failures = [answer(401)]
    provider = make_provider_factory()("openstack", {"cloud": "small-east"})
    for _ in range(3):
        with pytest.raises(ApiRejected) as caught:
            provider.invoke(GET_ROLE, {"name": "member"}, 20)
        assert caught.value.status == 401
        assert check_site_logins(SITES, SECONDS)["east"].code == "api-credentials-rejected"
    assert len(site.logins) == 1

    write_entry(tmp_path, site, password="corrected")
    assert check_site_logins(SITES, SECONDS) == {}


def test_domain_is_the_named_or_default_one_not_the_administrators(site: FakeSite) -> None:
    """Keystone creates objects in its default domain, whatever the domain of the token's project is."""
    site.domain = "a1"
    domains = {"a1": "admin_domain", "default": "Default", "g1": "Gov"}
    site.on("GET", "/identity/v3/domains", answer(200, {"domains": [{"id": i, "name": n} for i, n in domains.items()]}))
    connection = connect("small-east", 20)

    assert (find_domain_id(connection, None), find_domain_id(connection, "gov")) == ("default", "g1")
    with pytest.raises(InputInvalid) as caught:
        find_domain_id(connection, "other")
    assert caught.value.code == "keystone-domain-missing"
