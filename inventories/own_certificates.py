"""Checks the certificate and private key that a department supplies for its own domain."""

from datetime import datetime
from itertools import pairwise

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key

from govcloud.errors import InputInvalid
from govcloud.text import Text

MIN_RSA_BITS = 2048
TLS_CURVES = frozenset({"secp256r1", "secp384r1", "secp521r1"})
_ASK_ISSUER = Text("ask the issuer for a new certificate", "请向签发机构申请新证书")


def build_certificate_bundle(domain: str, chain: str, key: str, now: datetime) -> str:
    """Validate a PEM certificate chain and private key, and return both as one PEM text with any other content removed.

    Raises InputInvalid unless the first certificate belongs to the key and is valid for `domain` at the time `now`.
    """
    certificates, private_key = _parse_chain(domain, chain), _parse_key(domain, key)
    if certificates[0].public_key() != private_key.public_key():
        what = Text("the private key does not belong to the first certificate", "私钥与第一张证书不匹配")
        fix = Text(
            "give the matching key, and put the server's certificate first", "请提供匹配的私钥，并把服务器证书放在最前"
        )
        raise InputInvalid(what, code="certificate-key-mismatch", where=domain, fix=fix)
    _require_name(domain, certificates[0])
    for certificate in certificates:
        _require_current(domain, certificate, now)
    plain_key = private_key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return b"".join((*(certificate.public_bytes(Encoding.PEM) for certificate in certificates), plain_key)).decode()


def _parse_chain(domain: str, chain: str) -> list[x509.Certificate]:
    try:
        certificates = x509.load_pem_x509_certificates(chain.encode())
        certificates[0].public_key()
        for certificate, issuer in pairwise(certificates):
            certificate.verify_directly_issued_by(issuer)
    except UnsupportedAlgorithm as error:
        what = Text("a certificate uses an unsupported algorithm, such as SM2", "证书使用了不受支持的算法，例如 SM2")
        fix = Text("ask the issuer for an RSA or ECDSA certificate", "请向签发机构申请 RSA 或 ECDSA 证书")
        raise InputInvalid(what, code="certificate-unreadable", where=domain, fix=fix) from error
    except (ValueError, TypeError, InvalidSignature) as error:
        what = Text("the file is not a chain of PEM certificates", "该文件不是 PEM 格式的证书链")
        fix = Text(
            "put the server's certificate first, and follow each certificate with its issuer's certificate",
            "请把服务器证书放在最前，每张证书之后是其签发者的证书",
        )
        raise InputInvalid(what, code="certificate-unreadable", where=domain, fix=fix) from error
    return certificates


def _parse_key(domain: str, key: str) -> rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey:
    try:
        parsed = load_pem_private_key(key.encode(), None)
    except ValueError, TypeError, UnsupportedAlgorithm:
        parsed = None
    if isinstance(parsed, rsa.RSAPrivateKey) and parsed.key_size >= MIN_RSA_BITS:
        return parsed
    if isinstance(parsed, ec.EllipticCurvePrivateKey) and parsed.curve.name in TLS_CURVES:
        return parsed
    raise InputInvalid(
        Text(
            "the private key is unreadable, encrypted or of an unsupported type", "私钥无法读取、已加密或类型不受支持"
        ),
        code="certificate-key-unusable",
        where=domain,
        fix=Text(
            f"give a PEM key without a passphrase: RSA with at least {MIN_RSA_BITS} bits, P-256, P-384 or P-521",
            f"请提供无口令的 PEM 私钥：至少 {MIN_RSA_BITS} 位的 RSA，或 P-256、P-384、P-521",
        ),
    )


def _require_name(domain: str, certificate: x509.Certificate) -> None:
    try:
        extension = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
        names = [name.lower() for name in extension.value.get_values_for_type(x509.DNSName)]
    except x509.ExtensionNotFound, ValueError:
        names = []
    if not {domain, f"*.{domain.partition('.')[2]}"} & set(names):
        listed = ", ".join(ascii(name) for name in names[:5]) or "-"
        what = Text(
            f"the certificate is not valid for {domain}; its subject alternative names are: {listed}",
            f"该证书不适用于 {domain}；其主题备用名称为：{listed}",
        )
        raise InputInvalid(what, code="certificate-name-mismatch", where=domain, fix=_ASK_ISSUER)


def _require_current(domain: str, certificate: x509.Certificate, now: datetime) -> None:
    first, last = certificate.not_valid_before_utc, certificate.not_valid_after_utc
    if not first <= now <= last:
        what = Text(
            f"a certificate of the chain is valid only from {first:%Y-%m-%d %H:%M} to {last:%Y-%m-%d %H:%M} UTC",
            f"证书链中有一张证书的有效期为 {first:%Y-%m-%d %H:%M} 至 {last:%Y-%m-%d %H:%M}（UTC）",
        )
        raise InputInvalid(what, code="certificate-not-current", where=domain, fix=_ASK_ISSUER)
