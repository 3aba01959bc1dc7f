"""Lists all object names in a versioned S3 bucket, including those of deleted objects, which obstore cannot do."""

from __future__ import annotations

import hashlib
import hmac
import re
import ssl
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from html import unescape
from http import HTTPStatus
from http.client import HTTPException
from urllib.error import HTTPError
from urllib.parse import quote, urlsplit
from urllib.request import urlopen

from stacks.store.s3_errors import S3Failure, convert_failure, parse_response
from stacks.store.s3_settings import BucketSettings

REQUEST_TIMEOUT_S = 10.0
EXPIRES = "60"
_KEY = re.compile("<Key>([^<]*)</Key>")
_NEXT = {"key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker"}
_UNSUPPORTED_STATUSES = frozenset({HTTPStatus.METHOD_NOT_ALLOWED, HTTPStatus.NOT_IMPLEMENTED})
_UNSUPPORTED_CODES = frozenset({"AccessDenied", "InvalidArgument", "InvalidRequest", "NotImplemented"})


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
