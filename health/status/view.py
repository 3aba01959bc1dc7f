"""What a subject of `status` is: facts, and remarks of what does not pass."""

from __future__ import annotations

from typing import Any, NamedTuple, Protocol, TypeVar

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.verdicts import Verdict

Told = TypeVar("Told")


class View(Protocol):
    """One thing that is looked at; `name` is the service, cluster or line."""

    @property
    def name(self) -> str: ...

    @property
    def kind(self) -> str: ...

    @property
    def may_lose(self) -> int | None:
        """Return how many of it may still be lost; None when that is not known or no question."""

    @property
    def versions(self) -> tuple[str, ...]: ...

    def summary(self) -> Text:
        """Return one line for people."""

    def document(self) -> dict[str, Any]:
        """Return the facts as JSON values."""


class Remark(NamedTuple):
    """What a rule finds that does not pass: `where` is a host or site, empty for the whole."""

    verdict: Verdict
    where: str
    message: Text


def failed(where: str, en: str, zh: str) -> Remark:
    return Remark(Verdict.FAIL, where, Text(en, zh))


def unknown(where: str, reason: Text) -> Remark:
    return Remark(Verdict.UNKNOWN, where, reason)


def silence(where: str, told: Unknown) -> Remark:
    """A host that says nobody listens there is known to be wrong; one that says nothing is not."""
    return Remark(Verdict.FAIL if told.shut else Verdict.UNKNOWN, where, told.reason)


def known(told: Told | Unknown) -> Told | None:
    """Return what was told, None for what is unknown."""
    return None if isinstance(told, Unknown) else told
