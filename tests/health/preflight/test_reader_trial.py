"""The test of the supervising role in `preflight --try`, against a fake OpenStack."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from govcloud.errors import GovcloudError
from health.preflight.check import evaluate_check
from health.preflight.checks.operator_access import READER_CHECK
from health.preflight.facts import ReaderTrial
from health.preflight.reader_trial import list_reader_sites, remove_reader_accounts, try_reader_writes
from health.verdicts import Verdict
from tests.health.preflight import stock_site, town
from tests.stacks import small
from tests.stacks.engine.openstack.fake_site import PROJECT, FakeSite, answer

CLOUD = small.cloud(small.topology())
VOLUMES = "/block-storage/trial/volumes"
WRITES = {
    "network": ("PUT", "/network/v2.0/networks/n1"),
    "compute": ("PUT", "/compute/servers/s1"),
    "block-storage": ("POST", VOLUMES),
}


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeSite]:
    """Return a site with a trial project. Its Cinder endpoint contains the project id, as older catalogs do."""
    fake = stock_site.stock_site()
    fake.services["block-storage"] = f"block-storage/{PROJECT}"
    stock_site.instead(fake, "/identity/v3/projects", answer(200, {"projects": [{"id": "trial"}]}))
    stock_site.instead(fake, "/identity/v3/roles", answer(200, {"roles": [{"id": "r1"}]}))
    stock_site.instead(fake, "/network/v2.0/networks", answer(200, {"networks": [{"id": "n1", "name": "n"}]}))
    fake.on("GET", "/compute/servers", answer(200, {"servers": [{"id": "s1", "name": "s"}]}))
    fake.on("GET", VOLUMES, answer(200, {"volumes": []}))
    fake.on("POST", "/identity/v3/users", answer(201, {"user": {"id": "u1"}}))
    fake.on("PUT", "/identity/v3/projects/trial/users/u1/roles/r1", answer(204))
    auth = {"auth_url": f"{fake.url}/identity/v3", "username": "admin", "password": "a", "project_name": "admin"}
    entry = {"auth": {**auth, "user_domain_name": "Default", "project_domain_name": "Default"}, "region_name": "east"}
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {"east": entry}}))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    yield fake
    fake.close()


def try_writes(site: FakeSite, folder: Path, statuses: dict[str, int]) -> ReaderTrial | GovcloudError:
    """Run the test at a site that refuses all writes except those in `statuses`."""
    for service, request in WRITES.items():
        site.on(*request, answer(statuses.get(service, 403), {"message": "-"}))
    return try_reader_writes(CLOUD, "east", folder)


@pytest.mark.parametrize(
    ("statuses", "verdict"),
    [
        ({}, Verdict.PASS),
        ({"block-storage": 413}, Verdict.FAIL),
        ({"network": 200}, Verdict.FAIL),
        ({"compute": 200}, Verdict.FAIL),
        ({"compute": 401}, Verdict.UNKNOWN),
        ({"block-storage": 400}, Verdict.UNKNOWN),
    ],
)
def test_only_a_refusal_by_policy_passes(
    site: FakeSite, tmp_path: Path, statuses: dict[str, int], verdict: Verdict
) -> None:
    """A refusal by quota shows that the policy allowed the write. No write carries the administrator's token."""
    facts = replace(town.BASELINE, reader_trial=try_writes(site, tmp_path, statuses))

    assert evaluate_check(READER_CHECK, town.needs(), facts).verdict is verdict
    admin = next(request.token for request in site.seen if request.path == "/identity/v3/users")
    assert admin not in {request.token for request in site.seen if (request.method, request.path) in WRITES.values()}
    assert site.logins[-1]["auth"]["scope"] == {"project": {"id": "trial"}}


def test_role_that_cannot_read_is_no_pass(site: FakeSite, tmp_path: Path) -> None:
    """Its writes would be refused whatever the policy for them is."""
    stock_site.instead(site, VOLUMES, answer(403, {"message": "-"}))
    assert isinstance(try_writes(site, tmp_path, {}), GovcloudError)


def test_account_is_removed_even_if_its_creation_was_not_confirmed(site: FakeSite, tmp_path: Path) -> None:
    """It stays recorded until its deletion succeeds, and another owner's account is left alone."""
    site._replies["POST", "/identity/v3/users"] = [answer(504, {"message": "-"})]
    assert isinstance(try_writes(site, tmp_path, {}), GovcloudError)
    created = next(request.body["user"] for request in site.seen if request.method == "POST")
    users = [{"id": "u1", "description": created["description"]}, {"id": "u2", "description": "a person"}]
    stock_site.instead(site, "/identity/v3/users", answer(200, {"users": users}))
    site.on("DELETE", "/identity/v3/users/u1", answer(500, {"message": "-"}), answer(204))

    assert remove_reader_accounts(CLOUD, tmp_path) is not None
    assert list_reader_sites(tmp_path) == ["east"]
    assert remove_reader_accounts(CLOUD, tmp_path) is None
    assert list_reader_sites(tmp_path) == []
    assert {request.path for request in site.seen if request.method == "DELETE"} == {"/identity/v3/users/u1"}
