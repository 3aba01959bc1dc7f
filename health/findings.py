"""Defines StatusView, one row of `govcloud status`, and HealthFinding, a problem that a health rule reports."""

from collections.abc import Iterator
from typing import Any, Literal, NamedTuple, Protocol, runtime_checkable

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.verdicts import Verdict


class StatusView(Protocol):
    """The observed state of one service, cluster or link, shown as one row of `govcloud status`."""

    @property
    def name(self) -> str: ...

    @property
    def kind(self) -> str: ...

    @property
    def may_lose(self) -> int | None:
        """Return how many more server failures the service tolerates; None if that is unknown or does not apply."""

    @property
    def versions(self) -> tuple[str, ...]: ...

    def summary(self) -> Text:
        """Return the status as one line of text for the `govcloud status` table."""

    def document(self) -> dict[str, Any]:
        """Return the details of the status as JSON values, for machine-readable output."""


@runtime_checkable
class ElectingGroupView(Protocol):
    """The status view of a database whose servers elect the primary among themselves."""

    @property
    def elected_primary(self) -> str:
        """Return the host that serves clients, or "" if none is known to."""

    @property
    def group_members(self) -> tuple[str, ...]:
        """Return the servers in the primary's group, also those that the topology does not declare."""


class Replica(NamedTuple):
    """One server of a service that has a primary. `lag_s` is None if it is unknown or does not apply."""

    host: str
    role: Literal["primary", "synchronous", "standby", "down", "unknown"]
    lag_s: float | None = None


@runtime_checkable
class ReplicatedView(Protocol):
    """The status view of a service that has a primary."""

    def list_replicas(self) -> Iterator[Replica]: ...


@runtime_checkable
class SynchronousView(Protocol):
    """The status view of a database whose commits can wait for a standby."""

    @property
    def blocked_primary(self) -> str:
        """Return the primary whose commits wait for a standby that is not there, or ""."""


class HealthFinding(NamedTuple):
    """A problem that a health rule found. `where` is a host or site, or empty if it concerns the whole service."""

    verdict: Verdict
    where: str
    message: Text
    is_probe_failure: bool = False


def failed(where: str, en: str, zh: str) -> HealthFinding:
    return HealthFinding(Verdict.FAIL, where, Text(en, zh))


def warning(where: str, en: str, zh: str) -> HealthFinding:
    return HealthFinding(Verdict.WARNING, where, Text(en, zh))


def unknown(where: str, reason: Text) -> HealthFinding:
    return HealthFinding(Verdict.UNKNOWN, where, reason)


def probe_failure(where: str, result: Unknown) -> HealthFinding:
    """Return the finding for a failed probe: FAIL if the host refused the connection, otherwise UNKNOWN."""
    verdict = Verdict.FAIL if result.is_refused else Verdict.UNKNOWN
    return HealthFinding(verdict, where, result.reason, is_probe_failure=True)


def describe_unprobed_replica(host: str, result: Unknown) -> Replica:
    return Replica(host, "down" if result.is_refused else "unknown")


def known_or_none[Response](result: Response | Unknown) -> Response | None:
    """Return the probe result, or None if it is Unknown."""
    return None if isinstance(result, Unknown) else result
