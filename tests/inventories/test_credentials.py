"""Secrets are made once, and renewed only where they must be."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from inventories.ansible import mark_unsafe
from inventories.certificates import HOST_DAYS, create_ca, days_left, is_signed_by, issue_certificate, read_alt_names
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


def test_renewed_when_nothing_changed_is_the_same() -> None:
    """A second run makes no new secret."""
    first = fresh()

    assert refresh_secrets(HOSTS, first, NOW + timedelta(days=30)) == first


def test_certificate_of_a_host_is_for_its_names_and_below_the_authority() -> None:
    """Name, address, loopback; an application also answers by the name users know."""
    made = fresh()

    host = HOSTS.by_name["quorum-east-1"]
    assert set(read_alt_names(made.hosts[host.name].certificate)) == {host.name, "localhost", host.address, "127.0.0.1"}
    assert "permits.smallcity.internal" in read_alt_names(made.hosts["permits-far-1"].certificate)
    assert all(is_signed_by(pair.certificate, made.authority.certificate) for pair in made.hosts.values())
    assert not is_signed_by(made.hosts[host.name].certificate, create_ca("smallcity", NOW).certificate)


def test_certificate_of_a_host_is_for_servers_and_clients() -> None:
    """Half a year, both uses, no authority of its own."""
    found = x509.load_pem_x509_certificate(fresh().hosts["quorum-east-1"].certificate.encode())

    uses = found.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    assert {use.dotted_string for use in uses} == {"1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2"}
    assert not found.extensions.get_extension_for_class(x509.BasicConstraints).value.ca
    assert HOST_DAYS - 7 < (found.not_valid_after_utc - NOW).days <= HOST_DAYS


def test_renewed_near_the_end_makes_that_certificate_anew() -> None:
    """Sixty days before its end a certificate is replaced, passwords are not."""
    first = fresh()
    later = refresh_secrets(HOSTS, first, NOW + timedelta(days=HOST_DAYS - 59))

    assert later.passwords == first.passwords
    assert later.authority == first.authority
    assert all(later.hosts[name] != first.hosts[name] for name in first.hosts)
    assert days_left(later.hosts["quorum-east-1"].certificate, NOW) > HOST_DAYS


def test_renewed_for_a_host_that_moved_makes_only_its_certificate_anew() -> None:
    """Another address is another name."""
    first = fresh()
    moved = replace(HOSTS.hosts[0], address="10.64.99.99")
    later = refresh_secrets(replace(HOSTS, hosts=(moved, *HOSTS.hosts[1:])), first, NOW)

    assert [name for name in first.hosts if later.hosts[name] != first.hosts[name]] == [moved.name]


def test_certificates_of_different_sites_end_days_apart() -> None:
    """Those of earlier versions, which all ended on one day, are replaced."""
    first = fresh()
    old = {
        h: issue_certificate(first.authority, h, read_alt_names(p.certificate), NOW, 825)
        for h, p in first.hosts.items()
    }
    made = refresh_secrets(HOSTS, replace(first, hosts=old), NOW)
    ends = [(host.site, days_left(made.hosts[host.name].certificate, NOW)) for host in HOSTS.hosts]

    assert min(abs(one - other) for site, one in ends for there, other in ends if site != there) >= 4


def test_renewed_for_a_new_application_adds_its_password_alone() -> None:
    """The others' passwords stay."""
    first = fresh()
    later = refresh_secrets(clouds.hosts(taxes=clouds.service("app")), first, NOW)

    assert set(later.passwords) - set(first.passwords) == {"taxes"}
    assert {name: later.passwords[name] for name in first.passwords} == dict(first.passwords)


def test_databases_of_one_cloud_know_nothing_of_each_other() -> None:
    """Each has accounts of its own and those of its applications; the first keeps the plain names."""
    told = secret_variables(TWO, refresh_secrets(TWO, None, NOW))
    first, second = (told["database_passwords"][name] for name in ("citizen-db", "archive"))

    assert set(first) == {*DATABASE_ACCOUNTS, PATRONI_API_ACCOUNT, "permits"}
    assert set(second) == {*DATABASE_ACCOUNTS, PATRONI_API_ACCOUNT, "taxes"}
    assert {name for name in DATABASE_ACCOUNTS if first[name] == second[name]} == set()
    assert told["app_passwords"] == {"permits": first["permits"], "taxes": second["taxes"]}


def test_database_beside_an_old_one_gets_passwords_and_the_old_one_keeps_its_own() -> None:
    """Wherever in the file it is written."""
    first = fresh()
    data = clouds.topology()
    data["services"] = {**SECOND, **data["services"], **FIRST}
    later = refresh_secrets(clouds.hosts(data), first, NOW)

    assert set(later.passwords) - set(first.passwords) == {"taxes", *(f"archive.{name}" for name in DATABASE_ACCOUNTS)}
    assert refresh_secrets(TWO, later, NOW).passwords == later.passwords


def test_databases_that_were_made_with_one_password_keep_it() -> None:
    """Another would lock the members of a running cluster out of each other."""
    made = refresh_secrets(TWO, None, NOW)
    older = replace(made, passwords={name: word for name, word in made.passwords.items() if "." not in name})

    assert refresh_secrets(TWO, older, NOW) == older


def test_extra_variables_carry_every_secret_and_nothing_of_the_authority() -> None:
    """Hosts never see the key that signs."""
    made = fresh()
    told = str(secret_variables(HOSTS, made))

    assert all(password in told for password in made.passwords.values())
    assert made.authority.key.splitlines()[1] not in told


def test_backups_are_sealed_with_a_passphrase_that_stays() -> None:
    """It is made for a cloud that had none, never renewed, and no database host is told it as a password."""
    first = fresh()
    older = CloudSecrets(
        first.authority, first.hosts, {n: p for n, p in first.passwords.items() if n != BACKUP_PASSPHRASE_NAME}
    )
    told = secret_variables(HOSTS, first)

    assert (
        refresh_secrets(HOSTS, older, NOW).passwords[BACKUP_PASSPHRASE_NAME] != first.passwords[BACKUP_PASSPHRASE_NAME]
    )
    assert (
        refresh_secrets(HOSTS, first, NOW + timedelta(days=4000)).passwords[BACKUP_PASSPHRASE_NAME]
        == first.passwords[BACKUP_PASSPHRASE_NAME]
    )
    assert told["backup_passphrase"] == mark_unsafe(first.passwords[BACKUP_PASSPHRASE_NAME])
    assert BACKUP_PASSPHRASE_NAME not in told["database_passwords"]["citizen-db"]


def test_secret_texts_are_in_no_certificate() -> None:
    """What is looked for as a secret is not public anyway."""
    made = fresh()
    public = "".join(pair.certificate for pair in (made.authority, *made.hosts.values()))

    assert len(list_secret_strings(made)) == len(made.passwords) + 2 * (1 + len(made.hosts))
    assert not [text for text in list_secret_strings(made) if text in public]


def test_credentials_when_printed_show_no_secret() -> None:
    """A traceback or a log of the object tells nothing."""
    made = fresh()

    assert not [text for text in list_secret_strings(made) if text in repr(made)]


def test_key_of_a_host_belongs_to_its_certificate() -> None:
    """The pair fits."""
    pair = fresh().hosts["files-west-1"]
    key = serialization.load_pem_private_key(pair.key.encode(), None)
    certificate = x509.load_pem_x509_certificate(pair.certificate.encode())

    assert key.public_key() == certificate.public_key()
