"""The passwords and certificates of the departments' applications, and what those certificates are good for."""

import json
import re
import ssl
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from inventories.ansible import UNSAFE
from inventories.application_secrets import generate_missing_secrets
from inventories.certificates import read_alt_names
from inventories.credentials import list_secret_strings, refresh_secrets, secret_variables
from inventories.renewal import advance_renewal, begin_renewal
from playbooks.controller.failure_hints import sanitize_reason
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.applications.values import build_template_values
from tests.inventories import application_clouds, clouds
from tests.playbooks.host.applications import hosts

NOW = datetime.now(UTC)
HOSTS = application_clouds.hosts()
SECRETS = refresh_secrets(HOSTS, None, NOW)
VARIABLES = json.loads(json.dumps(secret_variables(HOSTS, SECRETS)), object_hook=lambda one: one.get(UNSAFE, one))


def test_each_need_has_one_secret_at_both_ends() -> None:
    """A given secret is absent until it is set, and self-managed applications get nothing through Ansible."""
    (tracker,) = VARIABLES["application_secrets"].values()
    roles = VARIABLES["database_passwords"]["citizen-db"]

    assert set(tracker) == {"db", "uploads", "key"}
    assert tracker["db"] == roles["roads_tracker_db"] != roles["roads_portal_db"]
    assert tracker["uploads"] == VARIABLES["object_store_passwords"]["files"]["roads_tracker_uploads"]
    assert re.fullmatch("[0-9a-f]{64}", tracker["key"])
    assert roles["govcloud_probe"] == SECRETS.passwords["application/govcloud_probe"]
    assert refresh_secrets(HOSTS, SECRETS, NOW) == SECRETS


def test_given_text_never_becomes_an_object_store_key() -> None:
    """The need was a given secret before. Swift would read the second word as a group of the account."""
    name = "application/roads_portal_docs"
    before = replace(SECRETS, passwords={**SECRETS.passwords, name: "two words-and-more-of-them"})

    assert " " not in refresh_secrets(HOSTS, before, NOW).passwords[name]


def test_cloud_wide_rotation_leaves_applications_alone() -> None:
    """The platform's passwords do change."""
    before = replace(SECRETS, passwords={**SECRETS.passwords, "application-certificate/tracker.example.org": "PEM"})
    after = advance_renewal(HOSTS, begin_renewal(HOSTS, before, {"passwords"}, NOW), NOW)
    kept = {name for name, value in before.passwords.items() if after.passwords[name] == value}

    assert kept == {name for name in before.passwords if name.startswith("application")} | {"backups"}


def test_short_and_multi_line_secrets_are_redacted_completely() -> None:
    """The short secret occurs inside the long one, and must not break it up."""
    key = (
        SECRETS.hosts["files-east-1"].key
        + "-----BEGIN RSA PRIVATE KEY-----\n"
        + "firstline\n" * 5
        + "lastline\n-----END"
    )
    given = {"application/a": "42", "application/b": 'left42"right', "application-certificate/a.example.org": key}
    secrets = list_secret_strings(replace(SECRETS, passwords=given))

    redacted = sanitize_reason(
        f"pin 42, {given['application/b']}, {json.dumps(given['application/b'])}, lastline", secrets
    )
    assert re.findall("pin|42|left|right|lastline", redacted) == ["pin"]


def test_certificates_name_only_the_services_that_applications_need() -> None:
    """Other hosts keep their certificates when an application is added."""
    before = refresh_secrets(clouds.hosts(permits=None), None, NOW)
    after = refresh_secrets(HOSTS, before, NOW)
    renewed = {HOSTS.by_name[name].service for name, pair in before.hosts.items() if after.hosts[name] != pair}

    assert renewed == {"citizen-db", "files"}
    assert "citizen-db.smallcity.internal" in read_alt_names(after.hosts["citizen-db-far-1"].certificate)
    assert "tracker.roads.smallcity.internal" in read_alt_names(after.hosts["roads-tracker-east-1"].certificate)


def shake_hands(folder: Path, server: str, trusted: str, client_pem: str) -> None:
    """Connect a client to a host that requires a client certificate. Raises SSLError if either side refuses."""
    (folder / "server.pem").write_text(SECRETS.hosts[server].certificate + SECRETS.hosts[server].key)
    (folder / "client.pem").write_text(client_pem)
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.verify_mode = ssl.CERT_REQUIRED
    serving.load_verify_locations(cadata=trusted)
    serving.load_cert_chain(folder / "server.pem")
    asking = ssl.create_default_context(cadata=SECRETS.ca_bundle)
    asking.load_cert_chain(folder / "client.pem")
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = asking.wrap_bio(down, up, server_hostname=server), serving.wrap_bio(up, down, server_side=True)
    for end in ends * 2:
        with suppress(ssl.SSLWantReadError):
            end.do_handshake()
    assert ends[1].getpeercert()


def test_application_host_is_a_server_but_no_client_of_the_platform(tmp_path: Path) -> None:
    """Its certificate for log shipping is accepted only together with the log CA."""
    application, platform = SECRETS.hosts["roads-tracker-east-1"], SECRETS.hosts["entrance-east-1"]
    for_logs = VARIABLES["base_log_certificates"]["roads-tracker-east-1"]
    log_receiver = SECRETS.ca_bundle + VARIABLES["base_log_ca"]

    shake_hands(tmp_path, "roads-tracker-east-1", SECRETS.ca_bundle, platform.certificate + platform.key)
    shake_hands(tmp_path, "files-east-1", log_receiver, for_logs + application.key)
    shake_hands(tmp_path, "files-east-1", log_receiver, platform.certificate + platform.key)
    for certificate in (application.certificate, for_logs):
        for trusted in (SECRETS.ca_bundle, VARIABLES["etcd_ca"]):
            with pytest.raises(ssl.SSLCertVerificationError):
                shake_hands(tmp_path, "citizen-db-east-1", trusted, certificate + application.key)


def test_log_certificates_are_the_same_at_every_deployment() -> None:
    """Otherwise each deployment would restart log shipping."""
    assert secret_variables(HOSTS, SECRETS) == secret_variables(HOSTS, SECRETS)


def test_a_secret_has_its_length_and_satisfies_password_rules() -> None:
    """Without a length it stays hexadecimal, because applications decode it."""
    needs = {"short": {"secret": "generated", "length": 8}, "long": {"secret": "generated"}}
    cloud = clouds.hosts(hosts.build_topology(needs=needs)).cloud

    drawn = [sorted(generate_missing_secrets(cloud, {}).values(), key=len) for _ in range(50)]

    assert len({short for short, _ in drawn}) == 50
    for short, long in drawn:
        assert re.fullmatch(r"(?=.*[a-z])(?=.*[A-Z])(?=.*\d)[A-Za-z][A-Za-z\d]{7} [\da-f]{64}", f"{short} {long}")


def test_a_stored_secret_of_another_length_is_kept_and_refused() -> None:
    """It may be an encryption key."""
    right, wrong = ({"key": {"secret": "generated", "length": length}} for length in (len(hosts.SECRETS["key"]), 20))
    stored = generate_missing_secrets(clouds.hosts(hosts.build_topology(needs=right)).cloud, {})

    assert generate_missing_secrets(clouds.hosts(hosts.build_topology(needs=wrong)).cloud, stored) == {}
    assert build_template_values(hosts.build_settings(needs=right))["key"] == hosts.SECRETS["key"]
    with pytest.raises(InstallFailed, match="application-secret"):
        build_template_values(hosts.build_settings(needs=wrong))
