"""Builds the files that a probe uploads. Each has its text uncompressed, so that `contains` finds it in a download."""

import struct
import zlib
from hashlib import shake_128

from topology.model.applications import UploadFormat

MEDIA_TYPES: dict[UploadFormat, str] = {"text": "text/plain", "png": "image/png", "binary": "application/octet-stream"}
IMAGE_PIXELS = 32


def build_upload(file_format: UploadFormat, text: bytes) -> bytes:
    """Return a file of this format that carries the text. For an image, the text must be UTF-8."""
    if file_format == "png":
        return _build_png(text)
    # The line ends keep a decoder from joining the text's first or last byte with its neighbour.
    return b"\n".join((bytes(range(256)), text, bytes(range(256)))) if file_format == "binary" else text


def _build_png(comment: bytes) -> bytes:
    """Return a grey square of noise. Its pixels depend on the comment, because applications refuse duplicates."""
    rows = (b"\0" + shake_128(b"%d %b" % (row, comment)).digest(IMAGE_PIXELS) for row in range(IMAGE_PIXELS))
    chunks = (
        (b"IHDR", struct.pack(">IIBBBBB", IMAGE_PIXELS, IMAGE_PIXELS, 8, 0, 0, 0, 0)),
        (b"iTXt", b"Comment\0\0\0\0\0" + comment),  # not compressed, with no language and no translated keyword
        (b"IDAT", zlib.compress(b"".join(rows))),
        (b"IEND", b""),
    )
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data)) for kind, data in chunks
    )
