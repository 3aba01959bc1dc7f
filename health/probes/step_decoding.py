"""Turns the bytes of an application's HTTP response into text, as a browser does."""

import re
import zlib
from json import detect_encoding

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.http_client import MAX_RESPONSE_BYTES
from playbooks.host.decoding import decode_utf8_or_gbk

_CHARSET = re.compile(r"""(?:charset|<\?xml[^>]*encoding) ?= ?["']?([\w-]+)""", re.IGNORECASE)
_ENCODINGS = {
    **{name: name for name in ("utf-8", "utf-16le", "utf-16be", "big5")},
    **dict.fromkeys(("gb2312", "gbk", "x-gbk", "gb18030"), "gb18030"),
}
"""Latin-1 is not listed, because Java servers declare it by default for whatever bytes an application sends."""
_DECLARATION_BYTES = 1024
_ZLIB_OR_GZIP, _RAW_DEFLATE = 32 + zlib.MAX_WBITS, -zlib.MAX_WBITS


def decode_body(body: bytes, content_type: str, content_encoding: str) -> str:
    """Return a response's text, given its two headers. Raises NoAnswer if it cannot be decompressed."""
    for coding in reversed(content_encoding.lower().replace(",", " ").split()):
        body = body if coding in {"identity", "none", "utf-8"} or not body else _decompress(body, coding)
    # Only a BOM counts, because a downloaded file may start like UTF-16 text.
    marked = {detect_encoding(body)} & {"utf-8-sig", "utf-16"}
    labels = _CHARSET.findall(content_type)[:1] + _CHARSET.findall(body[:_DECLARATION_BYTES].decode("latin-1"))[:1]
    declared = filter(None, (_ENCODINGS.get(label.lower()) for label in labels))
    return decode_utf8_or_gbk(body, (*marked, *declared), "replace")


def _decompress(body: bytes, coding: str) -> bytes:
    for window in (_ZLIB_OR_GZIP, _RAW_DEFLATE) if coding in {"gzip", "x-gzip", "deflate"} else ():
        stream = zlib.decompressobj(window)
        try:
            plain = stream.decompress(body, MAX_RESPONSE_BYTES + 1)
        except zlib.error:
            continue
        if len(plain) > MAX_RESPONSE_BYTES:
            raise response_too_large_error()
        if stream.eof and not stream.unused_data:
            return plain
    what = Text(
        "the response is damaged, or compressed with neither gzip nor deflate",
        "响应已损坏，或未采用 gzip、deflate 压缩",
    )
    raise NoAnswer(what, code="probe-response-unreadable")


def response_too_large_error() -> NoAnswer:
    limit = MAX_RESPONSE_BYTES >> 20
    return NoAnswer(
        Text(f"the response is larger than {limit} MiB", f"响应超过 {limit} MiB"), code="probe-response-too-large"
    )
