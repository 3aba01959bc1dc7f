"""Recovery of a cloud whose host certificates have all expired."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from govcloud.home import get_state_directory
from inventories.certificates import CertificatePair
from inventories.operator_credentials import _open_vault_in
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_recover_hosts import LIMIT_S, recover, run_on

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1500)]


def expire_certificate(authority: CertificatePair, pair: CertificatePair) -> CertificatePair:
    """Sign a certificate again with an end in the past, because the lab's hosts share the machine's clock.

    `issue_certificate` would create a new private key, which the test would then have to send to the host.
    """
    old, end = x509.load_pem_x509_certificate(pair.certificate.encode()), datetime.now(UTC) - timedelta(hours=1)
    builder = x509.CertificateBuilder(
        old.issuer, old.subject, old.public_key(), x509.random_serial_number(), extensions=list(old.extensions)
    )
    signer = serialization.load_pem_private_key(authority.key.encode(), None)
    new = builder.not_valid_before(end - timedelta(days=1)).not_valid_after(end).sign(signer, hashes.SHA256())
    return replace(pair, certificate=new.public_bytes(serialization.Encoding.PEM).decode())


def test_recover_names_the_expiry_and_the_command_that_repairs_it(small_city: DeployedCity) -> None:
    """Etcd and Patroni are restarted, so that no connection from before the expiry keeps the database running."""
    home = get_state_directory(small_city.cloud.name, small_city.govcloud.environ)
    vault = _open_vault_in(home, small_city.govcloud.environ, lambda _: None)
    secrets = vault.read(())
    expired = {host: expire_certificate(secrets.authority, pair) for host, pair in secrets.hosts.items()}
    vault.write(replace(secrets, hosts=expired))
    for host, pair in expired.items():
        run_on(small_city, host, f"printf %s '{pair.certificate}' > /etc/govcloud/tls/host.crt")
    for host in expired:
        run_on(small_city, host, "systemctl try-restart --no-block 'etcd*' 'patroni*'")

    diagnosis = small_city.govcloud.run("recover", small_city.path, "--yes", "--json", expect=None, limit=LIMIT_S)
    small_city.govcloud.run("secrets", "renew", small_city.path, "--due", "--yes", limit=LIMIT_S)

    findings = [one for one in diagnosis.document["findings"] if one["id"] == "certificate-expired"]
    assert diagnosis.code == 1, diagnosis.text
    assert {one["where"] for one in findings} == set(expired)
    assert all("secrets renew" in one["command"] for one in findings)
    recover(small_city, "--yes", 0)
    small_city.govcloud.run("status", small_city.path)
