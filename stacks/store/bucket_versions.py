"""Lists all object names in a versioned S3 bucket, including those of deleted objects."""

from __future__ import annotations

import hashlib
import hmac
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from html import unescape
from urllib.parse import quote, urlsplit

import requests

REQUEST_TIMEOUT_S = 10.0
EXPIRES = "60"
_KEY = re.compile("<Key>([^<]*)</Key>")
_NEXT = {"key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker"}


@dataclass(frozen=True)
class VersionedBucket:
    """An S3 bucket whose object versions can be listed.

    `url` is the endpoint plus the bucket name, `keys` are the access key id and secret, and `folder` is the key prefix.
    """

    url: str
    region: str
    keys: tuple[str, str]
    folder: str = ""

    def list_all_names(self, prefix: str) -> Iterator[str]:
        """Yield the names under a prefix, including deleted ones. Raises requests.RequestException."""
        query: dict[str, str] = {"versions": "", "prefix": f"{self.folder}/{prefix}".lstrip("/")}
        while True:
            answer = requests.get(self.presign_url(query, datetime.now(UTC)), timeout=REQUEST_TIMEOUT_S)
            answer.raise_for_status()
            text = answer.content.decode("utf-8")
            yield from (unescape(name) for name in dict.fromkeys(_KEY.findall(text)))
            if "<IsTruncated>true<" not in text:
                return
            found = {ours: re.search(f"<{theirs}>([^<]*)<", text) for ours, theirs in _NEXT.items()}
            query |= {ours: unescape(marker[1]) for ours, marker in found.items() if marker}

    def presign_url(self, query: Mapping[str, str], at: datetime, expires: str = EXPIRES) -> str:
        """Return a short-lived presigned URL (AWS Signature Version 4) for a query."""
        parts, day, moment = urlsplit(self.url), f"{at:%Y%m%d}", f"{at:%Y%m%dT%H%M%SZ}"
        scope = f"{day}/{self.region}/s3/aws4_request"
        params = {
            **query,
            "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
            "X-Amz-Credential": f"{self.keys[0]}/{scope}",
            "X-Amz-Date": moment,
            "X-Amz-Expires": expires,
            "X-Amz-SignedHeaders": "host",
        }
        canonical_query = "&".join(
            f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(params.items())
        )
        canonical_request = (
            f"GET\n{parts.path or '/'}\n{canonical_query}\nhost:{parts.netloc}\n\nhost\nUNSIGNED-PAYLOAD"
        )
        string_to_sign = (
            f"AWS4-HMAC-SHA256\n{moment}\n{scope}\n{hashlib.sha256(canonical_request.encode()).hexdigest()}"
        )
        key = f"AWS4{self.keys[1]}".encode()
        for part in (*scope.split("/"), string_to_sign):
            key = hmac.new(key, part.encode(), hashlib.sha256).digest()
        return f"{self.url}?{canonical_query}&X-Amz-Signature={key.hex()}"
