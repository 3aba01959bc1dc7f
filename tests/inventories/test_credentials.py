"""A cloud's secrets are created once and replaced only when necessary."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from inventories.ansible import mark_unsafe
from inventories.certificates import (
    HOST_DAYS,
    RENEW_DAYS,
    create_ca,
    days_left,
    is_signed_by,
    issue_certificate,
    read_alt_names,
)
from inventories.credentials import (
    BACKUP_PASSPHRASE_NAME,
    DATABASE_ACCOUNTS,
    PATRONI_API_ACCOUNT,
    CloudSecrets,
    list_secret_strings,
    refresh_secrets,
    secret_variables,
)
from tests.inventories import clouds

NOW = datetime(2026, 1, 1, tzinfo=UTC)
HOSTS = clouds.hosts()
FIRST = {"citizen-db": clouds.service("postgresql"), "permits": clouds.service("app", uses=["citizen-db"])}
SECOND = {"archive": clouds.service("postgresql"), "taxes": clouds.service("app", uses=["archive"])}
TWO = clouds.hosts(**{**SECOND, "permits": FIRST["permits"]})


def fresh() -> CloudSecrets:
    return refresh_secrets(HOSTS, None, NOW)


def test_refresh_without_changes_keeps_all_secrets() -> None:
    """A second run creates no new secret."""
    first = fresh()

    assert refresh_secrets(HOSTS, first, NOW + timedelta(days=30)) == first


def test_host_certificate_has_its_names_and_is_signed_by_the_ca() -> None:
    """It covers the host name, the address, loopback and, for an application, its DNS name."""
    secrets = fresh()

    host = HOSTS.by_name["quorum-east-1"]
    assert set(read_alt_names(secrets.hosts[host.name].certificate)) == {
        host.name,
        "localhost",
        host.address,
        "127.0.0.1",
    }
    assert "permits.smallcity.internal" in read_alt_names(secrets.hosts["permits-far-1"].certificate)
    assert all(is_signed_by(pair.certificate, secrets.authority.certificate) for pair in secrets.hosts.values())
    assert not is_signed_by(secrets.hosts[host.name].certificate, create_ca("smallcity", NOW).certificate)


def test_host_certificate_allows_server_and_client_use() -> None:
    """It is valid for about half a year and is not a CA certificate."""
    certificate = x509.load_pem_x509_certificate(fresh().hosts["quorum-east-1"].certificate.encode())

    uses = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    assert {use.dotted_string for use in uses} == {"1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"}
    assert not certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    assert HOST_DAYS - 7 < (certificate.not_valid_after_utc - NOW).days <= HOST_DAYS


def test_refresh_replaces_certificates_that_expire_soon() -> None:
    """They are replaced while they have over a year left; the passwords and the CA are kept."""
    first = fresh()
    later = refresh_secrets(HOSTS, first, NOW + timedelta(days=HOST_DAYS - RENEW_DAYS + 1))

    assert later.passwords == first.passwords
    assert later.authority == first.authority
    assert all(later.hosts[name] != first.hosts[name] for name in first.hosts)
    assert days_left(later.hosts["quorum-east-1"].certificate, NOW) > HOST_DAYS


def test_refresh_replaces_only_the_certificate_of_a_moved_host() -> None:
    """The certificate must cover the new address."""
    first = fresh()
    moved = replace(HOSTS.hosts[0], address="10.64.99.99")
    later = refresh_secrets(replace(HOSTS, hosts=(moved, *HOSTS.hosts[1:])), first, NOW)

    assert [name for name in first.hosts if later.hosts[name] != first.hosts[name]] == [moved.name]


def test_certificates_of_different_sites_expire_days_apart() -> None:
    """Certificates from earlier versions, which all expired on one day, are replaced."""
    first = fresh()
    old = {
        h: issue_certificate(first.authority, h, read_alt_names(p.certificate), NOW, 825)
        for h, p in first.hosts.items()
    }
    secrets = refresh_secrets(HOSTS, replace(first, hosts=old), NOW)
    ends = [(host.site, days_left(secrets.hosts[host.name].certificate, NOW)) for host in HOSTS.hosts]

    assert min(abs(one - other) for site, one in ends for other_site, other in ends if site != other_site) >= 4


def test_refresh_adds_only_the_password_of_a_new_application() -> None:
    """The other passwords are kept."""
    first = fresh()
    later = refresh_secrets(clouds.hosts(taxes=clouds.service("app")), first, NOW)

    assert set(later.passwords) - set(first.passwords) == {"taxes"}
    assert {name: later.passwords[name] for name in first.passwords} == dict(first.passwords)


def test_databases_do_not_share_passwords() -> None:
    """Each has its own accounts and those of its applications; only the Patroni API account is cloud-wide."""
    variables = secret_variables(TWO, refresh_secrets(TWO, None, NOW))
    first, second = (variables["database_passwords"][name] for name in ("citizen-db", "archive"))

    assert set(first) == {*DATABASE_ACCOUNTS, PATRONI_API_ACCOUNT, "permits"}
    assert set(second) == {*DATABASE_ACCOUNTS, PATRONI_API_ACCOUNT, "taxes"}
    assert {name for name in DATABASE_ACCOUNTS if first[name] == second[name]} == set()
    assert variables["app_passwords"] == {"permits": first["permits"], "taxes": second["taxes"]}


def test_new_database_does_not_change_existing_passwords() -> None:
    """This holds even if the new database comes first in the topology file."""
    first = fresh()
    data = clouds.topology()
    data["services"] = {**SECOND, **data["services"], **FIRST}
    later = refresh_secrets(clouds.hosts(data), first, NOW)

    assert set(later.passwords) - set(first.passwords) == {"taxes", *(f"archive.{name}" for name in DATABASE_ACCOUNTS)}
    assert refresh_secrets(TWO, later, NOW).passwords == later.passwords


def test_databases_deployed_with_shared_passwords_keep_them() -> None:
    """New passwords would break authentication between the members of a running cluster."""
    secrets = refresh_secrets(TWO, None, NOW)
    older = replace(
        secrets, passwords={name: password for name, password in secrets.passwords.items() if "." not in name}
    )

    assert refresh_secrets(TWO, older, NOW) == older


def test_secret_variables_have_every_password_but_not_the_ca_key() -> None:
    """Hosts never receive the CA's private key."""
    secrets = fresh()
    variables = str(secret_variables(HOSTS, secrets))

    assert all(password in variables for password in secrets.passwords.values())
    assert secrets.authority.key.splitlines()[1] not in variables


def test_backup_passphrase_is_created_once_and_never_rotated() -> None:
    """It is not among the database passwords."""
    first = fresh()
    older = CloudSecrets(
        first.authority, first.hosts, {n: p for n, p in first.passwords.items() if n != BACKUP_PASSPHRASE_NAME}
    )
    variables = secret_variables(HOSTS, first)

    assert (
        refresh_secrets(HOSTS, older, NOW).passwords[BACKUP_PASSPHRASE_NAME] != first.passwords[BACKUP_PASSPHRASE_NAME]
    )
    assert (
        refresh_secrets(HOSTS, first, NOW + timedelta(days=4000)).passwords[BACKUP_PASSPHRASE_NAME]
        == first.passwords[BACKUP_PASSPHRASE_NAME]
    )
    assert variables["backup_passphrase"] == mark_unsafe(first.passwords[BACKUP_PASSPHRASE_NAME])
    assert BACKUP_PASSPHRASE_NAME not in variables["database_passwords"]["citizen-db"]


def test_secret_strings_do_not_occur_in_certificates() -> None:
    """A search for leaked secrets therefore never matches public data."""
    secrets = fresh()
    public = "".join(pair.certificate for pair in (secrets.authority, *secrets.hosts.values()))

    assert len(list_secret_strings(secrets)) == len(secrets.passwords) + 2 * (1 + len(secrets.hosts))
    assert not [text for text in list_secret_strings(secrets) if text in public]


def test_secrets_repr_shows_no_secret() -> None:
    """Logs and tracebacks cannot leak the secrets."""
    secrets = fresh()

    assert not [text for text in list_secret_strings(secrets) if text in repr(secrets)]


def test_host_key_matches_its_certificate() -> None:
    """Both have the same public key."""
    pair = fresh().hosts["files-west-1"]
    key = serialization.load_pem_private_key(pair.key.encode(), None)
    certificate = x509.load_pem_x509_certificate(pair.certificate.encode())

    assert key.public_key() == certificate.public_key()
