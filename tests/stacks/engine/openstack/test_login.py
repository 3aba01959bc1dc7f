"""Tests of logging in with a clouds.yaml entry or with provider inputs."""

from typing import Any

import pytest

from stacks.engine.openstack.login import load_login_settings
from stacks.engine.openstack.provider import connect
from stacks.engine.openstack.responses import RequestNotSent
from tests.stacks.engine.openstack.fake_site import PROJECT, FakeSite, answer

ROLES = "/identity/v3/roles"
GET_ROLE = "openstack:identity/getRole:getRole"
ROLE = {"id": "r1", "name": "member", "domain_id": None}


def test_explicit_account_is_a_password_login() -> None:
    """The user and project domains default to the default domain."""
    login = load_login_settings({"authUrl": "http://k/v3", "userName": "u", "password": "p", "tenantName": "t"})
    assert login.method == "v3password"
    assert login.auth["user_domain_id"] == login.auth["project_domain_id"] == "default"


def test_application_credential_and_token_choose_their_plugins() -> None:
    """The given inputs determine the authentication plugin."""
    secret = {"applicationCredentialId": "i", "applicationCredentialSecret": "s"}
    assert load_login_settings({"authUrl": "http://k/v3", **secret}).method == "v3applicationcredential"
    assert load_login_settings({"authUrl": "http://k/v3", "token": "t", "tenantId": "p"}).method == "v3token"


def test_secrets_are_not_in_the_representation() -> None:
    """Login settings may appear in a traceback."""
    assert "hunter2" not in repr(
        load_login_settings({"authUrl": "http://k/v3", "userName": "u", "password": "hunter2"})
    )


@pytest.mark.parametrize(
    ("inputs", "verify"),
    [({}, True), ({"insecure": "true"}, False), ({"insecure": True}, False), ({"cacertFile": "/ca"}, "/ca")],
)
def test_certificates_are_verified_by_default(inputs: dict[str, Any], *, verify: bool | str) -> None:
    """The Pulumi bridge sends flags as strings."""
    assert load_login_settings({"authUrl": "https://k/v3", **inputs}).verify == verify


def test_tilde_in_file_paths_is_expanded(monkeypatch: pytest.MonkeyPatch) -> None:
    """A department's account gets its paths verbatim from clouds.yaml."""
    monkeypatch.setenv("HOME", "/home/li.na")
    login = load_login_settings(
        {"authUrl": "https://k/v3", "cacertFile": "~/ca.pem", "cert": "~/me.pem", "key": "/etc/me.key"}
    )
    assert login.verify == "/home/li.na/ca.pem"
    assert login.cert == ("/home/li.na/me.pem", "/etc/me.key")


def test_entry_of_clouds_yaml_logs_in_with_its_project(site: FakeSite, clouds_yaml: str) -> None:
    """There is one login and no discovery, because the URL contains the version."""
    site.on("GET", ROLES, answer(200, {"roles": [ROLE]}))
    provider = connect("openstack", {"cloud": clouds_yaml})
    assert provider.invoke(GET_ROLE, {"name": "member"}, 10)["id"] == "r1"
    assert site.logins[0]["auth"]["scope"]["project"]["name"] == "admin"
    assert site.requests() == [f"GET {ROLES}?name=member"]


@pytest.mark.parametrize(
    ("inputs", "scope"),
    [({"tenantId": PROJECT}, {"id": PROJECT}), ({"tenantName": "tax"}, {"name": "tax", "domain": {"name": "Default"}})],
)
def test_tenant_overrides_the_entrys_project(
    site: FakeSite, clouds_yaml: str, inputs: dict[str, str], scope: dict[str, Any]
) -> None:
    """The same account logs in to another project."""
    site.on("GET", ROLES, answer(200, {"roles": [ROLE]}))
    connect("openstack", {"cloud": clouds_yaml, **inputs}).invoke(GET_ROLE, {"name": "member"}, 10)
    assert site.logins[0]["auth"]["scope"] == {"project": scope}


def test_providers_of_the_same_inputs_share_one_token(site: FakeSite, clouds_yaml: str) -> None:
    """A process has one token per cloud and project."""
    site.on("GET", ROLES, answer(200, {"roles": [ROLE]}))
    for inputs in ({}, {}, {"tenantId": PROJECT}):
        connect("openstack", {"cloud": clouds_yaml, **inputs}).invoke(GET_ROLE, {"name": "member"}, 10)
    assert len(site.logins) == 2


def test_missing_clouds_yaml_entry_is_named(clouds_yaml: str) -> None:
    """No request is sent."""
    with pytest.raises(RequestNotSent, match=r"site west: clouds\.yaml has no usable entry"):
        connect("openstack", {"cloud": "west"}).invoke(GET_ROLE, {"name": "x"}, 5)
    assert clouds_yaml == "east"
