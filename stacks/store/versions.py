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

SECONDS = 10.0
EXPIRES = "60"
_KEY = re.compile("<Key>([^<]*)</Key>")
_NEXT = {"key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker"}


@dataclass(frozen=True)
class Bucket:
    """An S3 bucket whose object versions can be listed.

    `url` is the endpoint plus the bucket name, `keys` are the access key id and secret, and `folder` is the key prefix.
    """

    url: str
    region: str
    keys: tuple[str, str]
    folder: str = ""

    def ever(self, prefix: str) -> Iterator[str]:
        """Yield the names under a prefix, including deleted ones. Raises requests.RequestException."""
        query: dict[str, str] = {"versions": "", "prefix": f"{self.folder}/{prefix}".lstrip("/")}
        while True:
            answer = requests.get(self.signed(query, datetime.now(UTC)), timeout=SECONDS)
            answer.raise_for_status()
            text = answer.content.decode("utf-8")
            yield from (unescape(name) for name in dict.fromkeys(_KEY.findall(text)))
            if "<IsTruncated>true<" not in text:
                return
            found = {ours: re.search(f"<{theirs}>([^<]*)<", text) for ours, theirs in _NEXT.items()}
            query |= {ours: unescape(one[1]) for ours, one in found.items() if one}

    def signed(self, query: Mapping[str, str], at: datetime, expires: str = EXPIRES) -> str:
        """Return a short-lived presigned URL (AWS Signature Version 4) for a query."""
        parts, day, moment = urlsplit(self.url), f"{at:%Y%m%d}", f"{at:%Y%m%dT%H%M%SZ}"
        scope = f"{day}/{self.region}/s3/aws4_request"
        told = {
            **query,
            "X-Amz-Algorithm": "AWS4-HMAC-SHA256",
            "X-Amz-Credential": f"{self.keys[0]}/{scope}",
            "X-Amz-Date": moment,
            "X-Amz-Expires": expires,
            "X-Amz-SignedHeaders": "host",
        }
        words = "&".join(f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(told.items()))
        asked = f"GET\n{parts.path or '/'}\n{words}\nhost:{parts.netloc}\n\nhost\nUNSIGNED-PAYLOAD"
        due = f"AWS4-HMAC-SHA256\n{moment}\n{scope}\n{hashlib.sha256(asked.encode()).hexdigest()}"
        key = f"AWS4{self.keys[1]}".encode()
        for word in (*scope.split("/"), due):
            key = hmac.new(key, word.encode(), hashlib.sha256).digest()
        return f"{self.url}?{words}&X-Amz-Signature={key.hex()}"
