"""Converts the failure of an S3 request into an error that gives the service's own reason."""

from __future__ import annotations

import re
from dataclasses import dataclass
from html import unescape
from http import HTTPStatus

from govcloud.errors import GovcloudError
from govcloud.text import Text
from stacks.store.backend import backend_unavailable, locking_unsupported, request_rejected
from stacks.store.s3_settings import BucketSettings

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
