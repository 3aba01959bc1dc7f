"""Who may see the dashboard: only those who have its token, which needs TLS on any address but loopback."""

import secrets
import socket
import ssl
from base64 import b64decode
from contextlib import suppress
from dataclasses import dataclass, field
from hmac import compare_digest
from ipaddress import IPv4Address, IPv6Address, ip_address
from json import detect_encoding
from pathlib import Path

from govcloud.errors import InputInvalid, OutsideFailed, WrongUsage
from govcloud.text import Text

MIN_TOKEN_LENGTH = 16


@dataclass(frozen=True)
class DashboardAccess:
    """Where the dashboard listens, and the token that it requires of a viewer.

    A token from a file is the password of a login. A generated one is the first part of every path instead, because
    browsers send a cookie to all ports of a host, including those of the machine's other users.
    """

    address: IPv4Address | IPv6Address
    port: int
    token: str = field(repr=False)
    is_generated: bool = False
    certificate: Path | None = None
    key: Path | None = None

    @property
    def root(self) -> str:
        """The path under which the pages are served, without a final slash."""
        return f"/{self.token}" if self.is_generated else ""

    def admits(self, path: str, authorization: str) -> bool:
        with suppress(ValueError):
            if self.is_generated:
                return compare_digest(path[1:].partition("/")[0].encode(), self.token.encode())
            return compare_digest(b64decode(authorization.partition(" ")[2]).partition(b":")[2], self.token.encode())
        return False

    def listen(self) -> tuple[socket.socket, str]:
        """Return the listening socket and its URL. Raises OutsideFailed."""
        is_v6 = self.address.version == 6
        host, family = (f"[{self.address}]", socket.AF_INET6) if is_v6 else (str(self.address), socket.AF_INET)
        try:
            listener = socket.create_server((str(self.address), self.port), family=family)
        except OSError as error:
            raise OutsideFailed(
                Text(f"cannot listen: {error.strerror}", f"无法监听：{error.strerror}"),
                code="dashboard-listen-failed",
                where=f"{host}:{self.port}",
                fix=Text("choose another --port, or an address of this machine", "请另选 --port，或改用本机的地址"),
            ) from error
        name = socket.gethostname() if self.address.is_unspecified else host
        scheme = "https" if self.certificate else "http"
        return listener, f"{scheme}://{name}:{listener.getsockname()[1]}{self.root}/"


def check_access_options(
    listen: str, port: int, token_file: Path | None, certificate: Path | None, key: Path | None
) -> DashboardAccess:
    """Return the access that the options describe. Raises WrongUsage, InputInvalid, or OSError for a missing token."""
    try:
        address = ip_address("127.0.0.1" if listen == "localhost" else listen)
    except ValueError as error:
        raise WrongUsage(
            Text(f"{listen!r} is not an IP address", f"{listen!r} 不是 IP 地址"),
            code="dashboard-address-invalid",
            where="--listen",
            fix=Text("give an address such as 127.0.0.1, and the port with --port", "请只写地址，端口用 --port 给出"),
        ) from error
    if not address.is_loopback and not (token_file and certificate):
        raise WrongUsage(
            Text("an address other than loopback needs a token and TLS", "监听非回环地址时必须使用令牌和 TLS"),
            code="dashboard-unprotected",
            where=f"--listen {address}",
            fix=Text("add --token-file, --tls-cert and --tls-key", "请加上 --token-file、--tls-cert 和 --tls-key"),
        )
    if certificate or key:
        _check_certificate(certificate, key)
    token = _read_token(token_file) if token_file else secrets.token_hex(MIN_TOKEN_LENGTH)
    return DashboardAccess(address, port, token, token_file is None, certificate, key)


def _read_token(file: Path) -> str:
    content = file.read_bytes()
    token = content.decode(detect_encoding(content), "replace").strip()
    if len(token) < MIN_TOKEN_LENGTH or not (token.isascii() and token.isprintable()):
        raise InputInvalid(
            Text(
                f"the token must be one line of at least {MIN_TOKEN_LENGTH} ASCII characters",
                f"令牌必须是一行，且至少含 {MIN_TOKEN_LENGTH} 个 ASCII 字符",
            ),
            code="dashboard-token-invalid",
            where=str(file),
            fix=Text("create one with: openssl rand -hex 16", "可用此命令生成：openssl rand -hex 16"),
        )
    return token


def _check_certificate(certificate: Path | None, key: Path | None) -> None:
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate or "", key, password="")
    except OSError as error:
        raise InputInvalid(
            Text(f"the certificate or its key cannot be loaded: {error}", f"无法加载证书或私钥：{error}"),
            code="dashboard-certificate-invalid",
            where=f"--tls-cert {certificate or '?'} --tls-key {key or '?'}",
            fix=Text("give a PEM certificate and its unencrypted key", "请给出 PEM 格式的证书及其未加密的私钥"),
        ) from error
