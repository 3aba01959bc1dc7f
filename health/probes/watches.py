"""Parses the metrics of a host's stall watches, its tenant watch and its rewind guard."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

TENANT_WATCH = "tenants"


class WriteStall(NamedTuple):
    cause: str
    seconds: float


class TenantOveruse(NamedTuple):
    """A role's excessive use of a shared resource `age` seconds ago, and whether sessions were ended for it."""

    role: str
    resource: str
    was_ended: bool
    age: float


class DivergedSpace(NamedTuple):
    """The bytes that a database host would need to save its diverged writes, and those that are free."""

    needed: float
    free: float


@dataclass(frozen=True)
class WatchReading:
    """What the watches of one host last published.

    `silent_seconds` is the time since each watch reported, by component or TENANT_WATCH. `stalls` is by component.
    `diverged` has the number of transactions in each saved copy that nobody has reviewed, by path.
    """

    silent_seconds: Mapping[str, float] = field(default_factory=dict)
    stalls: Mapping[str, WriteStall] = field(default_factory=dict)
    overuses: tuple[TenantOveruse, ...] = ()
    diverged: Mapping[str, float] = field(default_factory=dict)
    rewind_refusal: str | None = None
    diverged_space: DivergedSpace | None = None


def parse_watch_metrics(samples: Sequence[tuple[str, dict[str, str], float]], host_time: float) -> WatchReading:
    """Extract the watches' metrics from a host's Prometheus samples; ages use the host's own clock."""

    def select(metric: str, *keys: str) -> list[tuple[list[str], float]]:
        wanted = f"govcloud_{metric}"
        return [([labels.get(key, "") for key in keys], value) for name, labels, value in samples if name == wanted]

    reported = {component: at for (component,), at in select("stall_watch_timestamp_seconds", "component")}
    reported.update((TENANT_WATCH, at) for _, at in select("tenant_watch_timestamp_seconds"))
    stalls = select("write_stalled_seconds", "component", "cause")
    overuses = select("tenant_overuse_timestamp_seconds", "owner", "resource", "action")
    space = [value for kind in ("needed", "free") for _, value in select(f"diverged_space_{kind}_bytes")[:1]]
    return WatchReading(
        {watch: host_time - at for watch, at in reported.items()},
        {component: WriteStall(cause, seconds) for (component, cause), seconds in stalls},
        tuple(
            TenantOveruse(role, resource, action == "ended", max(0.0, host_time - at))
            for (role, resource, action), at in overuses
        ),
        {path: count for (path,), count in select("diverged_transactions", "path")},
        next((reason for (reason,), value in select("rewind_refused", "reason") if value), None),
        DivergedSpace(*space) if len(space) == 2 else None,
    )
