"""The private CA of a cloud, and the host certificates that it issues."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta
from ipaddress import ip_address
from secrets import token_hex

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

CA_DAYS = 3650
HOST_DAYS = 550
RENEW_DAYS = 430
"""A host certificate is reissued when it expires in fewer than this many days.

Only the controller has the CA's key, so a cloud must outlast a year in which no command runs, and then the alert.
"""
NO_ETCD = "no-etcd.invalid"
"""A dummy DNS name added to the certificates of hosts that must not access etcd; etcd's CA rejects this name."""
_BACKDATE = timedelta(days=1)
_CLIENT_AUTH = ExtendedKeyUsageOID.CLIENT_AUTH


@dataclass(frozen=True)
class CertificatePair:
    """A certificate and its private key, both PEM."""

    certificate: str
    key: str

    def __repr__(self) -> str:
        return "Pair(...)"


def create_ca(cloud: str, now: datetime) -> CertificatePair:
    """Create a self-signed CA for the cloud."""
    key = ec.generate_private_key(ec.SECP256R1())
    # Two CAs are trusted during a rotation, and some TLS libraries distinguish them only by name.
    name = _common_name(f"{cloud[:40]} internal CA {token_hex(4)}")
    usage = x509.KeyUsage(
        digital_signature=True, key_cert_sign=True, crl_sign=True, content_commitment=False, key_encipherment=False,
        data_encipherment=False, key_agreement=False, encipher_only=False, decipher_only=False,
    )  # fmt: skip
    certificate_draft = (
        _certificate_builder(name, name, key.public_key(), now, CA_DAYS)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    return _to_pem_pair(certificate_draft, key)


def issue_certificate(
    ca: CertificatePair,
    common_name: str,
    names: Iterable[str],
    now: datetime,
    days: int = HOST_DAYS,
    *,
    server_only: bool = False,
) -> CertificatePair:
    """Issue a certificate for server and, by default, client authentication; `names` are host names and addresses."""
    signer, issuer = _load_signing_key(ca), x509.load_pem_x509_certificate(ca.certificate.encode())
    key = ec.generate_private_key(ec.SECP256R1())
    uses = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, *([] if server_only else [_CLIENT_AUTH])])
    certificate_draft = (
        _certificate_builder(_common_name(common_name), issuer.subject, key.public_key(), now, days)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName([_alt_name(name) for name in names]), critical=False)
        .add_extension(uses, critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False)
        .sign(signer, hashes.SHA256())
    )
    return _to_pem_pair(certificate_draft, key)


def derive_etcd_ca(ca: CertificatePair) -> str:
    """Return the CA certificate for etcd to trust, with a name constraint that rejects certificates with NO_ETCD.

    etcd's own access controls (certificate-based users, allowed host names) break the JSON gateway that Patroni uses.
    The result is deterministic, because etcd is restarted whenever it changes.
    """
    original, signer = x509.load_pem_x509_certificate(ca.certificate.encode()), _load_signing_key(ca)
    certificate_draft = _certificate_builder(
        original.subject, original.subject, signer.public_key(), original.not_valid_before_utc + _BACKDATE, CA_DAYS, 1
    )
    for extension in original.extensions:
        certificate_draft = certificate_draft.add_extension(extension.value, extension.critical)
    certificate_draft = certificate_draft.add_extension(
        x509.NameConstraints(None, [x509.DNSName(NO_ETCD)]), critical=True
    )
    return _to_pem_pair(certificate_draft.sign(signer, hashes.SHA256(), ecdsa_deterministic=True), signer).certificate


def derive_log_ca(ca: CertificatePair) -> str:
    """Return the CA certificate that log receivers trust for log shipping.

    It has the key of the cloud's CA under another subject name, which only the log receivers trust.

    The result is deterministic, because the receivers are restarted whenever it changes.
    """
    original, signer = x509.load_pem_x509_certificate(ca.certificate.encode()), _load_signing_key(ca)
    name = _name_log_ca(original)
    certificate_draft = _certificate_builder(
        name, name, signer.public_key(), original.not_valid_before_utc + _BACKDATE, CA_DAYS, 1
    )
    for extension in original.extensions:
        certificate_draft = certificate_draft.add_extension(extension.value, extension.critical)
    return _to_pem_pair(certificate_draft.sign(signer, hashes.SHA256(), ecdsa_deterministic=True), signer).certificate


def derive_log_certificate(ca: CertificatePair, host_certificate: str) -> str:
    """Return a client certificate for log shipping, for a host whose own certificate allows only server use.

    The new certificate has the key, name and lifetime of the host's certificate, and is issued by the log CA.
    """
    host, signer = x509.load_pem_x509_certificate(host_certificate.encode()), _load_signing_key(ca)
    issuer = _name_log_ca(x509.load_pem_x509_certificate(ca.certificate.encode()))
    certificate = (
        x509.CertificateBuilder()
        .subject_name(host.subject)
        .issuer_name(issuer)
        .public_key(host.public_key())
        .serial_number(host.serial_number)
        .not_valid_before(host.not_valid_before_utc)
        .not_valid_after(host.not_valid_after_utc)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage([_CLIENT_AUTH]), critical=False)
        .sign(signer, hashes.SHA256(), ecdsa_deterministic=True)
    )
    return certificate.public_bytes(serialization.Encoding.PEM).decode()


def _name_log_ca(ca: x509.Certificate) -> x509.Name:
    return _common_name(f"log CA {ca.fingerprint(hashes.SHA256()).hex()[:16]}")


def is_server_only(certificate: str) -> bool:
    """Return whether a PEM certificate cannot be used for client authentication."""
    parsed = x509.load_pem_x509_certificate(certificate.encode())
    return _CLIENT_AUTH not in parsed.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value


def days_left(certificate: str, now: datetime) -> float:
    """Return how many days a PEM certificate is still valid."""
    return (x509.load_pem_x509_certificate(certificate.encode()).not_valid_after_utc - now) / timedelta(days=1)


def read_alt_names(certificate: str) -> tuple[str, ...]:
    """Return the subject alternative names (host names and IP addresses) of a PEM certificate."""
    parsed = x509.load_pem_x509_certificate(certificate.encode())
    names = parsed.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return tuple(str(name.value) for name in names)


def is_signed_by(certificate: str, ca: str) -> bool:
    """Return whether a CA signed a certificate; both are PEM."""
    parsed = x509.load_pem_x509_certificate(certificate.encode())
    try:
        parsed.verify_directly_issued_by(x509.load_pem_x509_certificate(ca.encode()))
    except ValueError, TypeError, InvalidSignature:
        return False
    return True


def _load_signing_key(ca: CertificatePair) -> ec.EllipticCurvePrivateKey:
    signer = serialization.load_pem_private_key(ca.key.encode(), None)
    if not isinstance(signer, ec.EllipticCurvePrivateKey):
        raise TypeError("the CA's private key is not an elliptic-curve key")
    return signer


def _certificate_builder(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePublicKey, now: datetime, days: int, serial: int = 0
) -> x509.CertificateBuilder:
    # Backdate by one day, so that a host whose clock is slightly behind accepts the certificate.
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(serial or x509.random_serial_number())
        .not_valid_before(now - _BACKDATE)
        .not_valid_after(now + timedelta(days=days))
    )


def _common_name(common: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common)])


def _alt_name(name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(name))
    except ValueError:
        return x509.DNSName(name)


def _to_pem_pair(certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey) -> CertificatePair:
    plain = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return CertificatePair(certificate.public_bytes(serialization.Encoding.PEM).decode(), plain.decode())
