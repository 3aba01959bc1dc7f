"""State backend in an S3 bucket, using obstore."""

import hashlib
import hmac
import os
import re
import ssl
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from html import unescape
from http import HTTPStatus
from http.client import HTTPException
from typing import TYPE_CHECKING, Any
from urllib.error import HTTPError
from urllib.parse import quote, urlsplit
from urllib.request import urlopen

from obstore import delete, get, head, put
from obstore import list as listing
from obstore.exceptions import AlreadyExistsError, BaseError
from obstore.store import S3Store

from govcloud.errors import GovcloudError
from govcloud.text import Text
from stacks.store.backend import backend_unavailable, locking_unsupported, request_rejected
from stacks.store.s3_settings import CHECKSUM, BucketSettings

if TYPE_CHECKING:
    from obstore.store import ClientConfig, RetryConfig

CLOCK_OBJECT = "clock"
"""The name of an empty S3 object that is written only to read the server's current time from its timestamp."""
REQUEST_TIMEOUT_S = 10.0
_REQUEST_TIMEOUT = timedelta(seconds=REQUEST_TIMEOUT_S)
_RETRY: RetryConfig = {"max_retries": 2, "retry_timeout": _REQUEST_TIMEOUT}
_MAX_RECONNECTS = 5
_CLOSED_CONNECTION = re.compile("ConnectionReset|BrokenPipe|IncompleteMessage")
EXPIRES = "60"
_KEY = re.compile("<Key>([^<]*)</Key>")
_NEXT = {"key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker"}
_UNSUPPORTED_STATUSES = frozenset({HTTPStatus.METHOD_NOT_ALLOWED, HTTPStatus.NOT_IMPLEMENTED})
_UNSUPPORTED_CODES = frozenset({"AccessDenied", "InvalidArgument", "InvalidRequest", "NotImplemented"})
_TEMPORARY_STATUSES = frozenset({HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.CONFLICT, HTTPStatus.TOO_MANY_REQUESTS})
_CHECK_ACCESS = Text(
    "check the access keys, the bucket's policy, ?region= and ?addressing=",
    "请检查访问密钥、存储桶策略、?region= 与 ?addressing=",
)
_FIXES = {
    "NoSuchBucket": Text(
        "correct the bucket's name, or create the bucket; if it held state, then run `govcloud state sync`",
        "请更正存储桶名称或创建该存储桶；若其中原有状态，随后请执行 `govcloud state sync`",
    ),
    "RequestTimeTooSkewed": Text(
        "synchronise the clocks of this machine and the S3 server", "请同步本机与 S3 服务器的时钟"
    ),
}
_TRUST_CERTIFICATE = Text(
    "set AWS_CA_BUNDLE or ?ca= to the server's CA file, and check the certificate's host names and dates",
    "请在 AWS_CA_BUNDLE 或 ?ca= 中指定服务器的 CA 文件，并检查证书的主机名与有效期",
)


class BucketBackend:
    """A state backend in an S3 bucket."""

    def __init__(self, where: str, settings: BucketSettings) -> None:
        self._where, self._settings = where, settings
        with self._convert_errors():
            self._store = _create_client(settings)

    def create(self, name: str, data: bytes) -> bool:
        with self._convert_errors(is_conditional=True):
            # MinIO closes the connection after it refuses a write, and obstore does not repeat a conditional one.
            for _ in range(_MAX_RECONNECTS):
                try:
                    return self._put_if_absent(name, data)
                except BaseError as error:
                    if not _CLOSED_CONNECTION.search(str(error)):
                        raise
            return self._put_if_absent(name, data)

    def _put_if_absent(self, name: str, data: bytes) -> bool:
        try:
            put(self._store, name, data, mode="create", use_multipart=False)
        except AlreadyExistsError:
            return False
        return True

    def read(self, name: str) -> bytes | None:
        with self._convert_errors():
            try:
                return bytes(get(self._store, name).bytes())
            except FileNotFoundError as error:
                failure = parse_library_error(error)
                if not failure.is_missing_object:
                    raise
        if not failure.code:
            # Only a listing shows whether this 404 came from the bucket or from a gateway in front of it.
            self.names(f"{name}/")
        return None

    def names(self, prefix: str) -> Sequence[str]:
        with self._convert_errors():
            return [found["path"] for page in listing(self._store, prefix) for found in page]

    def ever(self, prefix: str) -> Sequence[str]:
        """Return the names under a prefix, including deleted ones if the bucket is versioned."""
        names = list_versioned_names(self._where, self._settings, prefix)
        return self.names(prefix) if names is None else names

    def age(self, name: str) -> float | None:
        with self._convert_errors():
            try:
                then = head(self._store, name)["last_modified"]
            except FileNotFoundError:
                return None
            put(self._store, CLOCK_OBJECT, b"")
            return (head(self._store, CLOCK_OBJECT)["last_modified"] - then).total_seconds()

    def delete(self, name: str) -> None:
        with self._convert_errors():
            try:
                delete(self._store, name)
            except FileNotFoundError as error:
                if not parse_library_error(error).is_missing_object:
                    raise

    @contextmanager
    def _convert_errors(self, *, is_conditional: bool = False) -> Iterator[None]:
        try:
            yield
        except (BaseError, OSError, ValueError) as error:
            # The library's error is not chained, because it holds the whole response, which may echo a session token.
            failure = parse_library_error(error)
            raise convert_failure(self._where, self._settings, failure, is_conditional=is_conditional) from None


def _create_client(settings: BucketSettings) -> S3Store:
    """Return an obstore S3 client. All settings are explicit, so that AWS_* environment variables cannot alter them."""
    options: ClientConfig = {
        "allow_http": settings.endpoint.startswith("http://"),
        "allow_invalid_certificates": False,
        "connect_timeout": timedelta(seconds=3),
        "timeout": _REQUEST_TIMEOUT,
    }
    if settings.ca_certificates:
        options["root_certificate"] = settings.ca_certificates
    keys = settings.credentials
    config: Any = {
        "endpoint": settings.endpoint,
        "aws_endpoint_url_s3": settings.endpoint,
        "region": settings.region,
        "virtual_hosted_style_request": settings.is_virtual_host,
        "conditional_put": "etag",
        "skip_signature": False,
        "disable_bulk_delete": True,
        "access_key_id": keys.key_id,
        "secret_access_key": keys.secret,
        **({"session_token": keys.token} if keys.token else {}),
        **({"checksum_algorithm": CHECKSUM} if settings.sends_checksums else {}),
    }
    # Only a credential provider keeps the environment's session token from being sent with a profile's keys.
    has_foreign_token = not keys.token and "AWS_SESSION_TOKEN" in os.environ
    credential: Any = {
        "access_key_id": keys.key_id,
        "secret_access_key": keys.secret,
        "token": None,
        "expires_at": None,
    }
    return S3Store(
        settings.bucket,
        prefix=settings.prefix or None,
        config=config,
        client_options=options,
        retry_config=_RETRY,
        credential_provider=(lambda: credential) if has_foreign_token else None,
    )


def list_versioned_names(where: str, settings: BucketSettings, prefix: str) -> list[str] | None:
    """Return the object names under a prefix, including deleted ones; None if object versions cannot be listed."""
    try:
        return list(_list_pages(settings, prefix))
    except HTTPError as error:
        with error:
            failure = parse_response(error.code, error.read().decode(errors="replace"))
        if failure.status in _UNSUPPORTED_STATUSES or failure.code in _UNSUPPORTED_CODES:
            return None
    except (OSError, HTTPException) as error:
        failure = S3Failure(0, "", str(getattr(error, "reason", error)))
    raise convert_failure(where, settings, failure)


def _list_pages(settings: BucketSettings, prefix: str) -> Iterator[str]:
    # Like obstore, trust the system's certificates and the configured ones.
    context = ssl.create_default_context()
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # obstore accepts a private CA without key identifiers
    if settings.ca_certificates:
        context.load_verify_locations(cadata=settings.ca_certificates)
    query = {"versions": "", "prefix": f"{settings.prefix}/{prefix}".lstrip("/")}
    while True:
        url = presign_url(settings, query, datetime.now(UTC))
        with urlopen(url, timeout=REQUEST_TIMEOUT_S, context=context) as response:  # noqa: S310 - checked to be HTTP
            text = response.read().decode(errors="replace")
        yield from (unescape(name) for name in dict.fromkeys(_KEY.findall(text)))
        if "<IsTruncated>true<" not in text:
            return
        found = {ours: re.search(f"<{theirs}>([^<]*)<", text) for ours, theirs in _NEXT.items()}
        query |= {ours: unescape(marker[1]) for ours, marker in found.items() if marker}


def presign_url(settings: BucketSettings, query: Mapping[str, str], at: datetime, expires: str = EXPIRES) -> str:
    """Return a short-lived presigned URL (AWS Signature Version 4) for a query on the bucket."""
    parts, day, moment = urlsplit(settings.url), f"{at:%Y%m%d}", f"{at:%Y%m%dT%H%M%SZ}"
    keys, scope = settings.credentials, f"{day}/{settings.region}/s3/aws4_request"
    params = {
        **query,
        "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
        "X-Amz-Credential": f"{keys.key_id}/{scope}",
        "X-Amz-Date": moment,
        "X-Amz-Expires": expires,
        "X-Amz-SignedHeaders": "host",
        **({"X-Amz-Security-Token": keys.token} if keys.token else {}),
    }
    canonical_query = "&".join(
        f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(params.items())
    )
    canonical_request = f"GET\n{parts.path}\n{canonical_query}\nhost:{parts.netloc}\n\nhost\nUNSIGNED-PAYLOAD"
    string_to_sign = f"AWS4-HMAC-SHA256\n{moment}\n{scope}\n{hashlib.sha256(canonical_request.encode()).hexdigest()}"
    key = f"AWS4{keys.secret}".encode()
    for part in (*scope.split("/"), string_to_sign):
        key = hmac.new(key, part.encode(), hashlib.sha256).digest()
    return f"{settings.url}?{canonical_query}&X-Amz-Signature={key.hex()}"


@dataclass(frozen=True)
class S3Failure:
    """A failed request. `status` is 0 if there was no HTTP response, and `code` is the S3 error code, if any."""

    status: int
    code: str
    message: str

    @property
    def is_missing_object(self) -> bool:
        return self.status == HTTPStatus.NOT_FOUND and self.code in {"", "NoSuchKey"}


def parse_response(status: int, body: str) -> S3Failure:
    """Extract the S3 error code and message from an error response, dropping the rest, which may echo credentials."""
    code, message = (re.search(f"<{tag}>([^<]*)<", body) for tag in ("Code", "Message"))
    return S3Failure(status, code[1] if code else "", unescape(message[1]) if message else "")


def parse_library_error(error: Exception) -> S3Failure:
    """Extract the HTTP status, S3 error code and reason from the text of an exception of the obstore library."""
    summary, _, dump = str(error).partition("Debug source")
    if status := re.search(r"status code: (\d{3})", summary):
        return parse_response(int(status[1]), summary)
    # The cause of a transport error is only in the dump.
    compact = re.sub(r"\s*\n\s*", "", dump)
    cause = re.search(r"InvalidCertificate\([\w(]+|InvalidMessage|TimedOut|dns error|(?<=message: \")[^\"]+", compact)
    return S3Failure(0, "", cause[0].replace("(", ": ") if cause else summary.rpartition(" - ")[2])


def convert_failure(
    where: str, settings: BucketSettings, failure: S3Failure, *, is_conditional: bool = False
) -> GovcloudError:
    """Return the user-facing error for a failed S3 request. `is_conditional` marks a request with If-None-Match."""
    parts = (f"HTTP {failure.status}" if failure.status else "", failure.code, failure.message)
    reason = f"{settings.url}: {': '.join(filter(None, parts))}"
    for secret in filter(None, (settings.credentials.secret, settings.credentials.token)):
        reason = reason.replace(secret, "...")
    if is_conditional and (failure.status == HTTPStatus.NOT_IMPLEMENTED or failure.code == "NotImplemented"):
        return locking_unsupported(where, Text(reason, reason))
    if not failure.status and "certificate" in failure.message.lower():
        return request_rejected(where, reason, _TRUST_CERTIFICATE)
    # A 404 without an S3 error code comes from a gateway whose back end is down.
    is_gateway_failure = failure.status == HTTPStatus.NOT_FOUND and not failure.code
    is_refusal = HTTPStatus.MULTIPLE_CHOICES <= failure.status < HTTPStatus.INTERNAL_SERVER_ERROR
    if is_refusal and failure.status not in _TEMPORARY_STATUSES and not is_gateway_failure:
        return request_rejected(where, reason, _FIXES.get(failure.code, _CHECK_ACCESS))
    return backend_unavailable(where, reason)
