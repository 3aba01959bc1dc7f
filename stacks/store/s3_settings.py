"""Reads the settings of an S3 state backend from its URL and the environment, and checks them before any request."""

import ipaddress
import re
import ssl
from collections.abc import Mapping
from configparser import ConfigParser, Error
from dataclasses import dataclass, field
from json import detect_encoding
from pathlib import Path
from urllib.parse import SplitResult, parse_qsl, unquote, urlsplit

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.store.backend import invalid_address

CHECKSUM = "SHA256"
"""The only supported value of the URL parameter `?checksum=`. Buckets with object lock require upload checksums."""
_PARAMETERS = ("endpoint", "profile", "region", "addressing", "ca", "checksum")
_NAME = re.compile(r"[\w.:-]+", re.ASCII)
_ENDPOINT = re.compile(r"https?://(?:[\w-]+(?:\.[\w-]+)*\.?|\[[0-9a-fA-F:.]+\])(?::\d+)?(?:/[\w./~%-]*)?", re.ASCII)
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----", re.DOTALL)
_CREDENTIAL_NAMES = ("aws_access_key_id", "aws_secret_access_key", "aws_session_token")


@dataclass(frozen=True)
class BucketAddress:
    """The parts of `s3://BUCKET/PREFIX?PARAMETERS`."""

    bucket: str
    prefix: str
    parameters: Mapping[str, str]


@dataclass(frozen=True)
class S3Credentials:
    """An access key, with the session token of temporary credentials."""

    key_id: str
    secret: str = field(repr=False)
    token: str = field(default="", repr=False)


@dataclass(frozen=True)
class BucketSettings:
    """The endpoint, credentials and TLS settings for connecting to the S3 bucket of a state backend.

    With virtual-host addressing, `endpoint` includes the bucket's name. `ca_certificates` are PEM certificates that are
    trusted in addition to the system's.
    """

    bucket: str
    prefix: str
    endpoint: str
    region: str
    credentials: S3Credentials
    is_virtual_host: bool = False
    sends_checksums: bool = False
    ca_certificates: str = ""

    @property
    def url(self) -> str:
        return f"{self.endpoint}/{'' if self.is_virtual_host else self.bucket}"


def parse_bucket_address(url: SplitResult) -> BucketAddress:
    """Return the parts of an S3 URL. Raises InputInvalid for an unknown parameter or an invalid value."""
    where, prefix = f"s3://{url.netloc}{url.path}", unquote(url.path).strip("/")
    parameters = dict(parse_qsl(url.query, keep_blank_values=True))
    if unknown := ", ".join(name for name in parameters if name not in _PARAMETERS):
        known = ", ".join(_PARAMETERS)
        raise invalid_address(
            where,
            Text(f"unknown parameter in the state backend URL: {unknown}", f"状态后端地址中有未知参数：{unknown}"),
            Text(
                f"the parameters are {known}; for a server without TLS, write endpoint=http://HOST:PORT",
                f"可用参数为 {known}；服务器未启用 TLS 时请写 endpoint=http://HOST:PORT",
            ),
        )
    has_valid_prefix = prefix.isprintable() and not (prefix and {"", ".", ".."} & set(prefix.split("/")))
    if not _NAME.fullmatch(url.netloc) or not has_valid_prefix or url.fragment:
        what = Text("the bucket name or the prefix is not valid", "存储桶名称或前缀无效")
        raise invalid_address(where, what, Text("use s3://BUCKET/PREFIX", "请使用 s3://桶/前缀"))
    if parameters.get("addressing", "path") not in {"path", "virtual"}:
        what = Text("the S3 addressing style in the URL is not valid", "地址中的 S3 寻址方式无效")
        fix = Text("use addressing=path or addressing=virtual", "请使用 addressing=path 或 addressing=virtual")
        raise invalid_address(where, what, fix)
    if parameters.get("checksum", CHECKSUM) != CHECKSUM:
        raise InputInvalid(
            Text(f"the only supported checksum algorithm is {CHECKSUM}", f"校验算法只能是 {CHECKSUM}"),
            code="backend-checksum-unsupported",
            where=where,
        )
    if parameters.get("endpoint"):
        _check_endpoint(where, parameters["endpoint"])
    return BucketAddress(url.netloc, prefix, parameters)


def resolve_bucket_settings(where: str, address: BucketAddress, environ: Mapping[str, str]) -> BucketSettings:
    """Return a bucket's settings. A parameter of the URL takes precedence over the environment.

    Raises InputInvalid if no endpoint or credentials are configured. There is no fallback to AWS defaults.
    """
    parameters = address.parameters
    endpoint = parameters.get("endpoint") or environ.get("AWS_ENDPOINT_URL_S3") or environ.get("AWS_ENDPOINT_URL")
    if not endpoint:
        raise InputInvalid(
            Text("no S3 endpoint is configured for this bucket", "未配置该存储桶的 S3 端点"),
            code="backend-endpoint-missing",
            where=where,
            fix=Text(
                "set AWS_ENDPOINT_URL, or add ?endpoint=https://...",
                "请设置 AWS_ENDPOINT_URL，或加上 ?endpoint=https://...",
            ),
        )
    _check_endpoint(where, endpoint)
    if is_virtual_host := parameters.get("addressing") == "virtual":
        endpoint = endpoint.replace("://", f"://{address.bucket}.", 1)
        _check_endpoint(where, endpoint)
    region = parameters.get("region") or environ.get("AWS_REGION") or "us-east-1"
    if not _NAME.fullmatch(region):
        what = Text("the S3 region is not a valid name", "S3 区域名称无效")
        raise invalid_address(where, what, Text("correct ?region= or AWS_REGION", "请更正 ?region= 或 AWS_REGION"))
    ca_file = parameters.get("ca") or environ.get("AWS_CA_BUNDLE") or environ.get("REQUESTS_CA_BUNDLE")
    return BucketSettings(
        address.bucket,
        address.prefix,
        endpoint.rstrip("/"),
        region,
        _read_credentials(where, parameters.get("profile") or environ.get("AWS_PROFILE") or "", environ),
        is_virtual_host=is_virtual_host,
        sends_checksums="checksum" in parameters,
        ca_certificates=_read_ca_certificates(Path(ca_file)) if ca_file and endpoint.startswith("https:") else "",
    )


def _check_endpoint(where: str, endpoint: str) -> None:
    """Raise InputInvalid if the S3 endpoint is not a valid HTTP(S) URL, which would crash the client library."""
    try:
        url = urlsplit(endpoint)
        is_valid = bool(_ENDPOINT.fullmatch(endpoint)) and url.port != 0
        if re.search(r"(?:^|\.)\d+\.?$", url.hostname or ""):
            ipaddress.ip_address(url.hostname or "")
    except ValueError:
        is_valid = False
    if not is_valid:
        raise invalid_address(
            where,
            Text("the S3 endpoint is not a valid HTTP or HTTPS URL", "S3 端点不是有效的 HTTP 或 HTTPS 地址"),
            Text(
                "write it as https://HOST:PORT; with addressing=virtual, HOST must be a name, not an IP address",
                "请写成 https://HOST:PORT；使用 addressing=virtual 时，HOST 须为域名而非 IP 地址",
            ),
        )


def _read_ca_certificates(path: Path) -> str:
    try:
        certificates = "\n".join(_CERTIFICATE.findall(path.expanduser().read_text("ascii", errors="ignore")))
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=certificates)
    except (OSError, ValueError) as error:
        raise InputInvalid(
            Text(f"no CA certificate can be read from this file: {error}", f"无法从该文件读取 CA 证书：{error}"),
            code="backend-ca-unreadable",
            where=str(path),
            fix=Text("name a PEM file in ?ca= or AWS_CA_BUNDLE", "请在 ?ca= 或 AWS_CA_BUNDLE 中指定 PEM 文件"),
        ) from error
    return certificates


def _read_credentials(where: str, profile: str, environ: Mapping[str, str]) -> S3Credentials:
    """Return the credentials from the named AWS profile, else the environment, else the profile `default`."""
    values = [environ.get(name.upper(), "").strip() for name in _CREDENTIAL_NAMES]
    file = Path(environ.get("AWS_SHARED_CREDENTIALS_FILE") or Path.home() / ".aws" / "credentials")
    if profile or not all(values[:2]):
        parser = ConfigParser(interpolation=None)
        try:
            content = file.read_bytes()
            # Undecodable bytes do no harm in a comment. In a key they are not printable, so the key is refused below.
            parser.read_file(content.decode(detect_encoding(content), "surrogateescape").splitlines())
            values = [parser[profile or "default"].get(name, "") for name in _CREDENTIAL_NAMES]
        except OSError, Error, KeyError, UnicodeDecodeError:
            values = ["", "", ""]
    if not all(values[:2]) or not all(value.isprintable() for value in values):
        raise InputInvalid(
            Text("no usable credentials are configured for this bucket", "未配置可用于该存储桶的密钥"),
            code="backend-credentials-missing",
            where=where,
            fix=Text(
                f"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write a profile into {file}",
                f"请设置 AWS_ACCESS_KEY_ID 与 AWS_SECRET_ACCESS_KEY，或写入 {file}",
            ),
        )
    return S3Credentials(*values)
