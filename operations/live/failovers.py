"""Remembers each change of a service's primary: those that the failover agents recorded, and those seen in probes.

Only the agents of `failover: fast` keep a record. A failover by lease expiry or election must be seen in probes.
"""

import threading
from collections.abc import Iterable, Mapping
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, NamedTuple

from pydantic import AwareDatetime, BaseModel, ConfigDict, TypeAdapter, ValidationError

from govcloud.files import write_atomically
from health.findings import ReplicatedView
from health.status.report import HealthReport
from operations.live.outages import MAX_OBSERVATION_GAP

FAILOVERS_FILE = "seen-failovers.json"
SAME_FAILOVER = timedelta(seconds=60)
"""A new primary is seen at most this long after an agent has recorded the handover to it."""
MAX_AUTOMATIC_GAP = timedelta(seconds=120)
"""A later promotion may be an operator's, on a machine whose journal cannot be read here."""


class Failover(BaseModel):
    """One change of primary between two hosts. `gap_s` is the time between the probes that saw each as the primary.

    `cause` is set only in an agent's record. Without `is_automatic`, the change may have been a planned switchover.
    """

    model_config = ConfigDict(frozen=True)
    at: AwareDatetime
    service: str
    source: str
    target: str
    is_automatic: bool = True
    cause: str = ""
    gap_s: float | None = None

    def matches(self, other: Failover) -> bool:
        same_hosts = (self.service, self.source, self.target) == (other.service, other.source, other.target)
        return same_hosts and abs(self.at - other.at) <= SAME_FAILOVER


class _Primary(NamedTuple):
    """A service's last known primary. `has_answered` is whether it has responded in another role since `seen_at`."""

    host: str
    seen_at: datetime
    has_answered: bool = False


_STORED = TypeAdapter(list[Failover])


class FailoverLog:
    """The failovers of a cloud, newest first. They are kept in `file`, so that they outlast the dashboard and etcd."""

    def __init__(self, file: Path) -> None:
        self._file, self._lock = file, threading.Lock()
        self._known: set[Failover] = set()
        self._primaries: dict[str, _Primary] = {}
        self._observed_at: datetime | None = None
        with suppress(OSError, ValidationError):
            self._known = set(_STORED.validate_json(file.read_bytes()))
        self.failovers = _merge_sightings(self._known)

    def add_records(self, records: Iterable[Mapping[str, Any]]) -> int:
        """Add the agents' records, as `read_failovers` returns them, and return how many can be read."""
        found = []
        for one in records:
            with suppress(ValidationError):
                hosts, cause = {"source": one["from"], "target": one["to"]}, one["cause"] or "unreachable"
                found.append(Failover(at=one["at"], service=one["service"], cause=cause, **hosts))
        self._add(found)
        return len(found)

    def observe(self, health: HealthReport, began: datetime, ended: datetime) -> None:
        """Compare the primaries in one round of probes with those of the earlier rounds."""
        if self._observed_at and ended - self._observed_at > MAX_OBSERVATION_GAP:
            self._primaries = {}
        self._observed_at = ended
        for service, roles in list_roles(health).items():
            primaries, last = [host for host, role in roles.items() if role == "primary"], self._primaries.get(service)
            if last and roles.get(last.host) != "unknown":
                last = self._primaries[service] = last._replace(has_answered=True)
            if len(primaries) != 1:
                continue
            self._primaries[service] = _Primary(primaries[0], began)
            if last and last.host != primaries[0]:
                gap = ended - last.seen_at
                seen = Failover(
                    at=ended,
                    service=service,
                    source=last.host,
                    target=primaries[0],
                    is_automatic=not last.has_answered and gap <= MAX_AUTOMATIC_GAP,
                    gap_s=gap.total_seconds(),
                )
                self._add([seen])

    def _add(self, found: Iterable[Failover]) -> None:
        with self._lock:
            if new := set(found) - self._known:
                self._known |= new
                self.failovers = _merge_sightings(self._known)
                with suppress(OSError):  # on a full disk, the page must still show the failover
                    write_atomically(self._file, _STORED.dump_json(list(self._known)))


def list_roles(health: HealthReport) -> dict[str, dict[str, str]]:
    """Return the role of each replica, by service and host."""
    roles: dict[str, dict[str, str]] = {}
    for one in health.views:
        for replica in one.view.list_replicas() if isinstance(one.view, ReplicatedView) else ():
            roles.setdefault(health.hosts[replica.host].service, {})[replica.host] = replica.role
    return roles


def _merge_sightings(known: set[Failover]) -> tuple[Failover, ...]:
    """Return one entry for a failover that was both recorded and seen."""
    seen, merged = [one for one in known if not one.cause], []
    for record in (one for one in known if one.cause):
        match = min(filter(record.matches, seen), key=lambda one: abs(one.at - record.at), default=None)
        if match:
            seen.remove(match)
        merged.append(record.model_copy(update={"gap_s": match and match.gap_s}))
    return tuple(sorted((*merged, *seen), key=lambda one: one.at, reverse=True))
