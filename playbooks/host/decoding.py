"""Decodes archive entry names and HTTP responses, which may be in UTF-8 or GBK without saying so."""

from collections.abc import Sequence
from contextlib import suppress


def decode_utf8_or_gbk(content: bytes, declared: Sequence[str] = (), errors: str = "strict") -> str:
    """Decode with the first encoding that fits. If none does, `errors` applies to the first one.

    Hosts have no library for this, and statistical detectors take short UTF-8 texts for GBK. GB 18030 includes GBK.
    """
    encodings = (*declared, "utf-8-sig", "gb18030")
    for encoding in encodings:
        with suppress(UnicodeDecodeError):
            return content.decode(encoding)
    return content.decode(encodings[0], errors)
