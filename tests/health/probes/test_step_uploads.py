"""Probes that upload an image or a binary file, and find their mark in the download."""

import struct
import zlib
from email import message_from_bytes

import pytest

from health.probes.step_uploads import build_upload
from health.probes.transaction import Presence, TransactionProbe
from tests.health.tracker import INSTANCE, KEYS, Request, Response, describe_tracker, serve_requests


def read_png(image: bytes) -> dict[bytes, bytes]:
    """Return the chunks of a PNG file, after checking its signature and their checksums."""
    assert image[:8] == bytes([137, 80, 78, 71, 13, 10, 26, 10])
    chunks, rest = {}, image[8:]
    while rest:
        end = 8 + int.from_bytes(rest[:4])
        assert zlib.crc32(rest[4:end]) == int.from_bytes(rest[end : end + 4])
        chunks[rest[4:8]], rest = rest[8:end], rest[end + 4 :]
    return chunks


def test_each_mark_gives_a_complete_image_with_other_pixels() -> None:
    """Each row has a filter byte, and one byte for each pixel."""
    first, second = (read_png(build_upload("png", mark)) for mark in (b"m-1", b"m-2"))
    width, height = struct.unpack_from(">II", first[b"IHDR"])

    assert list(first) == [b"IHDR", b"iTXt", b"IDAT", b"IEND"]
    assert len(zlib.decompress(first[b"IDAT"])) == (width + 1) * height
    assert first[b"IDAT"] != second[b"IDAT"]


@pytest.mark.parametrize("is_form", [True, False])
@pytest.mark.parametrize(("kind", "media_type"), [("png", "image/png"), ("binary", "application/octet-stream")])
def test_uploaded_file_is_found_by_its_mark(kind: str, media_type: str, *, is_form: bool) -> None:
    """The download is not text in any encoding. Another mark's file counts as a lost one."""
    stored: list[tuple[str, bytes]] = []

    def answer(request: Request) -> Response:
        if request.method == "GET":
            return 200, stored[-1][1], {"Content-Type": stored[-1][0]}
        sent_type, body = request.headers["Content-Type"], request.body.encode(errors="surrogateescape")
        if is_form:
            (part,) = message_from_bytes(f"Content-Type: {sent_type}\r\n\r\n".encode() + body).get_payload()
            sent_type, body = part.get_content_type(), part.get_payload(decode=True)
        stored.append((sent_type, body))
        return 201, "", {}

    form = {"files": {"scan": {"name": "scan", "content": "{mark}", "format": kind}}}
    write = {"post": "/", **(form if is_form else {"body": "{mark}", "body_format": kind})}
    with serve_requests(answer) as port:
        steps = {"write": [write], "read": [{"get": "/", "contains": "{mark}"}]}
        probe = TransactionProbe(describe_tracker(port, steps), KEYS)
        receipts = [probe.write(INSTANCE, mark) for mark in ("m-1", "m-2")]

        assert [probe.read(INSTANCE, one).record for one in receipts] == [Presence.MISSING, Presence.PRESENT]
    assert stored[0] == (media_type, build_upload(kind, b"m-1"))
    assert b"\0" in stored[0][1]
