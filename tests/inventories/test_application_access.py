"""A department reads its application's credentials, and sets its secrets and its own certificate."""

import json
import os
import subprocess
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from psycopg.conninfo import conninfo_to_dict

from govcloud.errors import GovcloudError, InputInvalid
from govcloud.home import get_state_directory
from inventories import application_access as access
from inventories.certificates import create_ca, is_server_only, is_signed_by, issue_certificate, read_alt_names
from inventories.credentials import CloudSecrets, refresh_secrets, secret_variables
from inventories.derive import Inventory
from inventories.loading import LoadedInventory
from inventories.operator_credentials import open_vault
from inventories.outputs import DeployedResources
from inventories.own_certificates import build_certificate_bundle
from tests.inventories import application_clouds

NOW = datetime.now(UTC)
PUBLIC_CA = create_ca("public", NOW)
OWN = issue_certificate(PUBLIC_CA, "own", ["*.example.org"], NOW)
SERVERS = [
    {"name": "roads-portal-1", "application": "portal", "address": "10.64.0.5", "floating": "172.20.0.9"},
    {"name": "roads-permits-1", "application": "permits", "address": "10.128.0.20", "floating": None},
]


@pytest.fixture
def undeployed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> LoadedInventory:
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "for tests")
    home = get_state_directory("smallcity", {"GOVCLOUD_HOME": str(tmp_path / "home")})
    deployed = DeployedResources({"files-east-1": "id"}, {})
    return LoadedInventory(application_clouds.hosts(), Inventory((), {}, {}), deployed, {}, home, tmp_path)


@pytest.fixture
def loaded(undeployed: LoadedInventory, monkeypatch: pytest.MonkeyPatch) -> LoadedInventory:
    open_vault(undeployed, os.environ, print).write(refresh_secrets(undeployed.registry, None, NOW))
    outputs = {"smallcity.east.roads": {"servers": SERVERS}}
    monkeypatch.setattr(access, "stack_output_reader", lambda *_: lambda stack: outputs.get(stack, {}))
    return undeployed


def read_secrets(loaded: LoadedInventory) -> CloudSecrets:
    return open_vault(loaded, os.environ, print).read(())


def get_error_code(call: Callable[..., object], *arguments: object) -> str:
    with pytest.raises(GovcloudError) as caught:
        call(*arguments)
    return caught.value.code


def test_details_hold_only_the_applications_own_values(loaded: LoadedInventory) -> None:
    """The URL that needs no DNS is valid for libpq, and verifies a name that the database's certificate has."""
    details, secrets = access.read_connection_details(loaded, "roads-portal"), read_secrets(loaded)
    options = conninfo_to_dict(details["db"]["multi_host_url"])
    assert "target_session_attrs" not in options, "a database that is over its size limit must still accept logins"
    assert 0 < int(options["tcp_user_timeout"]) <= 10_000, "a session must end soon after its proxy's site is lost"

    assert {name for name, value in secrets.passwords.items() if value in json.dumps(details)} == {
        "application/roads_portal_db",
        "application/roads_portal_docs",
    }
    assert options["hostaddr"].split(",") == [host.address for host in loaded.registry.of_kind("dns")]
    assert (options["port"], options["password"]) == ("5000,5000,5000", details["db"]["password"])
    assert set(options["host"].split(",")) < set(read_alt_names(secrets.hosts["citizen-db-east-1"].certificate))
    assert (details["token"], details["tracker"]["url"]) == (None, "https://tracker.roads.smallcity.internal")
    assert details["app"]["url"] == "https://portal.roads.smallcity.internal:8443"
    assert [server["address"] for server in details["app"]["servers"]] == ["10.64.0.5"]


def test_access_files_are_private_and_survive_a_shell(loaded: LoadedInventory, tmp_path: Path) -> None:
    """The certificate serves the application's DNS name, and is no client certificate."""
    value, folder = 'it\'s "$HOME" `id` \\ 密钥\nsecond line', tmp_path / "out"
    access.set_application_secret(loaded, "roads-portal", "token", value)
    files = access.write_access_files(loaded, "roads-portal", folder)
    script = ["sh", "-c", '. ./values.env && test -s "$DB_SSLROOTCERT" && printf %s "$TOKEN_SECRET"']
    certificate = (folder / "server.crt").read_text()

    assert subprocess.run(script, cwd=folder, capture_output=True, text=True, timeout=10, check=True).stdout == value
    assert (folder.stat().st_mode & 0o777, {file.stat().st_mode & 0o777 for file in files}) == (0o700, {0o600})
    assert read_alt_names(certificate) == ("portal.roads.smallcity.internal", "10.64.0.5")
    assert is_server_only(certificate)
    assert is_signed_by(certificate, (folder / "ca.crt").read_text())
    assert get_error_code(access.write_access_files, loaded, "roads-portal", folder) == "application-folder-unwritable"


@pytest.mark.parametrize(
    ("name", "need", "services"),
    [
        ("roads-tracker", "key", {"roads-tracker"}),
        ("roads-tracker", "db", {"roads-tracker", "citizen-db"}),
        ("roads-portal", "docs", {"files"}),
    ],
)
def test_rotation_marks_exactly_the_hosts_that_hold_the_secret(
    loaded: LoadedInventory, name: str, need: str, services: set[str]
) -> None:
    """A host is reconfigured when its certificate has changed. The next deployment keeps the new value."""
    before = read_secrets(loaded)
    hosts = access.set_application_secret(loaded, name, need, None)
    after = refresh_secrets(loaded.registry, read_secrets(loaded), datetime.now(UTC))

    assert len(after.passwords.items() - before.passwords.items()) == 1
    assert after == read_secrets(loaded)
    assert set(hosts) == {host for host, pair in after.hosts.items() if pair != before.hosts[host]}
    assert {loaded.registry.by_name[host].service for host in hosts} == services


@pytest.mark.parametrize(
    ("name", "need", "value", "code"),
    [
        ("portal", "token", "x", "application-unknown"),
        ("roads-portal", "tracker", "x", "application-need-unknown"),
        ("roads-portal", "token", None, "application-secret-invalid"),
        ("roads-portal", "token", "", "application-secret-invalid"),
        ("roads-portal", "token", "\udcff", "application-secret-invalid"),
        ("roads-portal", "docs", "long-enough-but with-a-space", "application-secret-invalid"),
    ],
)
def test_unsuitable_secret_is_refused_and_not_stored(
    loaded: LoadedInventory, name: str, need: str, value: str | None, code: str
) -> None:
    """Each kind of mistake has its error code."""
    before = read_secrets(loaded)

    assert get_error_code(access.set_application_secret, loaded, name, need, value) == code
    assert read_secrets(loaded) == before


def test_secret_can_be_given_before_the_first_deployment(undeployed: LoadedInventory) -> None:
    """A lost secrets file of a configured cloud is not replaced, however."""
    assert get_error_code(access.read_connection_details, undeployed, "roads-portal") == "application-not-deployed"
    access.set_application_secret(undeployed, "roads-tracker", "token", "early")
    assert read_secrets(undeployed).passwords["application/roads_tracker_token"] == "early"

    (undeployed.home.folder / "secrets.json").rename(undeployed.home.folder / "configured.json")
    assert (
        get_error_code(access.set_application_secret, undeployed, "roads-tracker", "token", "x")
        == "secrets-file-missing"
    )


def test_own_certificate_reaches_the_applications_hosts(loaded: LoadedInventory) -> None:
    """A wildcard covers the domain. Setting the same certificate again changes nothing."""
    chain = OWN.certificate + PUBLIC_CA.certificate
    hosts = access.set_application_certificate(loaded, "roads-tracker", f"a comment\n{chain}", OWN.key)
    variables = secret_variables(loaded.registry, read_secrets(loaded))

    assert hosts == tuple(host.name for host in loaded.registry.of_service("roads-tracker"))
    assert variables["application_certificates"] == {"roads-tracker": {"__ansible_unsafe": chain + OWN.key}}
    assert access.set_application_certificate(loaded, "roads-tracker", chain, OWN.key) == ()


def test_unsuitable_certificate_is_refused_with_its_reason(loaded: LoadedInventory) -> None:
    """None of these would work for a client."""
    other = issue_certificate(PUBLIC_CA, "tracker.example.org", ["*.org"], NOW)
    expired = issue_certificate(PUBLIC_CA, "own", ["tracker.example.org"], NOW - timedelta(days=600))
    cases = {
        "certificate-unreadable": ("roads-tracker", PUBLIC_CA.certificate + OWN.certificate, OWN.key),
        "certificate-key-unusable": ("roads-tracker", OWN.certificate, "not a key"),
        "certificate-key-mismatch": ("roads-tracker", OWN.certificate, other.key),
        "certificate-name-mismatch": ("roads-tracker", other.certificate, other.key),
        "certificate-not-current": ("roads-tracker", expired.certificate, expired.key),
        "certificate-not-needed": ("roads-portal", OWN.certificate, OWN.key),
    }

    assert [get_error_code(access.set_application_certificate, loaded, *case) for case in cases.values()] == list(cases)


def test_sm2_certificate_is_refused_for_its_algorithm(tmp_path: Path) -> None:
    key, request = tmp_path / "key", ["req", "-x509", "-new", "-sm3", "-subj", "/CN=a.example.org", "-key"]
    subprocess.run(["openssl", "ecparam", "-genkey", "-name", "SM2", "-out", key], check=True, timeout=30)
    chain = subprocess.check_output(["openssl", *request, key], text=True, timeout=30)

    with pytest.raises(InputInvalid, match="SM2"):
        build_certificate_bundle("a.example.org", chain, key.read_text(), NOW)
