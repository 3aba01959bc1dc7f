"""The storage interface of each replica of the state backend (folder, S3 or PostgreSQL), and its errors."""

from collections.abc import Sequence
from typing import Protocol

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text

_MAX_REASON_LENGTH = 400


class StoreSilent(OutsideFailed):
    """The state backend does not respond or cannot serve requests."""

    code = "backend-unavailable"


class RequestRejected(StoreSilent):
    """The state backend rejected a request because of wrong settings or permissions, so retrying does not help."""

    code = "backend-request-rejected"


class StateBackend(Protocol):
    """A store of named, immutable objects. Every method raises StoreSilent if the backend is unavailable."""

    def create(self, name: str, data: bytes) -> bool:
        """Store data under a new name. If the name exists, change nothing and return False."""

    def read(self, name: str) -> bytes | None: ...

    def names(self, prefix: str) -> Sequence[str]: ...

    def age(self, name: str) -> float | None:
        """Return an object's age in seconds by the backend's clock, or None if it does not exist."""

    def delete(self, name: str) -> None: ...


def create_or_confirm(backend: StateBackend, name: str, data: bytes) -> bool:
    """Create an object in the state backend. Return True if it was created or already has exactly this content.

    The second case occurs when a response is lost: the client repeats the request and finds its own earlier write.
    """
    return backend.create(name, data) or backend.read(name) == data


def backend_unavailable(where: str, reason: str | Text) -> StoreSilent:
    """Return the error for an unavailable state backend. A `reason` given as a plain string is not translated."""
    en, zh = reason if isinstance(reason, Text) else (_shorten(reason),) * 2
    return StoreSilent(Text(f"the state backend is unavailable: {en}", f"状态后端不可用：{zh}"), where=where)


def request_rejected(where: str, reason: str, fix: Text) -> RequestRejected:
    """Return the error for a request that the state backend refused with `reason`."""
    summary = _shorten(reason)
    return RequestRejected(
        Text(f"the request to the state backend failed: {summary}", f"对状态后端的请求失败：{summary}"),
        where=where,
        fix=fix,
    )


def locking_unsupported(where: str, reason: Text) -> InputInvalid:
    """Return the error for a state backend that lacks conditional (create-only) writes, which locking requires."""
    return InputInvalid(
        Text(
            f"this state backend does not support conditional writes, so it cannot provide locking: {reason.en}",
            f"该状态后端不支持条件写入，无法实现互斥：{reason.zh}",
        ),
        code="backend-locking-unsupported",
        where=where,
        fix=Text(
            "upgrade the backend to a version that honours If-None-Match, or use a folder or PostgreSQL instead",
            "它须支持 If-None-Match：请升级，或改用目录或 PostgreSQL 共享",
        ),
    )


def invalid_address(where: str, what: Text, fix: Text) -> InputInvalid:
    """Return the error for a state backend URL that cannot be used."""
    return InputInvalid(what, code="backend-url-invalid", where=where, fix=fix)


def _shorten(reason: str) -> str:
    return " ".join(reason.split())[:_MAX_REASON_LENGTH]
