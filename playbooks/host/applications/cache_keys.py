"""Reads one key of an application's cache for a probe's login. Application hosts have no client library for it."""

from __future__ import annotations

import json
import socket
from contextlib import suppress
from io import BufferedRWPair

DATABASES = 16
MAX_VALUE_BYTES = 1 << 20
_JAVA_STRING = b"\xac\xed\x00\x05t"
"""What ObjectOutputStream writes before a string's two length bytes."""
_PROBLEMS = {b"-WRONGTYPE": "not-text", b"-NOAUTH": "denied", b"-WRONGPASS": "denied", b"-ERR AUTH": "denied"}


class _ReadFailed(Exception):
    """The argument is the problem to report."""


def read_cache_key(address: tuple[str, int], password: str, key: str, timeout_s: float) -> dict[str, str]:
    """Return the key's `value`, or a `problem`: missing, not-text, denied or unavailable.

    The whole server belongs to one application, so its database numbers are searched in order. Spring's default
    RedisTemplate serialises keys too, so that form of the key is also tried.
    """
    name = key.encode()
    names = (name, _JAVA_STRING + min(len(name), 0xFFFF).to_bytes(2, "big") + name)
    try:
        with socket.create_connection(address, timeout_s) as connection, connection.makefile("rwb") as stream:
            if password:
                _run_command(stream, b"AUTH", password.encode())
            for number in range(DATABASES):
                if number:
                    _run_command(stream, b"SELECT", b"%d" % number)
                for name in names:
                    if (value := _run_command(stream, b"GET", name)) is not None:
                        return {"value": _decode_value(value)}
    except _ReadFailed as error:
        return {"problem": str(error)}
    except (OSError, ValueError):
        return {"problem": "unavailable"}
    return {"problem": "missing"}


def _run_command(stream: BufferedRWPair, *words: bytes) -> bytes | None:
    parts = (b"$%d\r\n%b\r\n" % (len(word), word) for word in words)
    stream.write(b"*%d\r\n%b" % (len(words), b"".join(parts)))
    stream.flush()
    line = stream.readline(1024)
    if line.startswith((b"+", b"$-1")):
        return None
    if not line.startswith(b"$"):
        raise _ReadFailed(next((name for start, name in _PROBLEMS.items() if line.startswith(start)), "unavailable"))
    if not 0 <= (size := int(line[1:])) <= MAX_VALUE_BYTES:
        raise _ReadFailed("not-text")
    if len(value := stream.read(size + 2)) < size + 2:
        raise _ReadFailed("unavailable")
    return value[:size]


def _decode_value(value: bytes) -> str:
    """Return a text without the wrapping that a JSON or Java serialiser gave it."""
    try:
        text = (value[len(_JAVA_STRING) + 2 :] if value.startswith(_JAVA_STRING) else value).decode()
    except UnicodeDecodeError:
        raise _ReadFailed("not-text") from None
    with suppress(ValueError):
        return str(json.loads(text)) if text.startswith('"') else text
    return text
