"""Decides whether a site is lost: observers in two locations must find it unreachable, and none may reach it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from govcloud.text import Text
from topology.planning.world import Seen

AGREEING = 2
SILENT_S = 0.8
ROUNDS = 3
FRESH_S = 2.0
"""An observer whose latest probe is older than this is ignored."""


@dataclass(frozen=True)
class Witness:
    """A kind of observer, with the reason why its report is meaningful."""

    id: str
    reason: Text


OUTSIDE = Witness(
    "outside",
    Text(
        "the operator's machine is outside all sites and reaches each one over a separate link",
        "运维终端位于各中心之外，经各自的线路访问每个中心",
    ),
)
INSIDE = Witness(
    "inside",
    Text(
        "a server at a surviving site probes the lost site over the inter-site links",
        "存活中心的服务器经中心之间的线路探测失联中心",
    ),
)
PROXY = Witness(
    "proxy",
    Text(
        "a surviving site's proxy runs its own database health checks; slower, and used only without SSH access",
        "存活中心的代理自行对数据库做健康检查；较慢，仅在无法登录服务器时使用",
    ),
)


@dataclass(frozen=True)
class Look:
    """The result of one probe of a site. `sees` is None if the observer cannot reach any other site either."""

    began_s: float
    ended_s: float
    sees: bool | None


@dataclass(frozen=True)
class Heard:
    """One observer's report on a site: unreachable for `silent_s` seconds and `looks` consecutive probes."""

    witness: str
    where: str
    sees: Seen
    looks: int
    silent_s: float

    def document(self) -> dict[str, Any]:
        """Return the report as JSON values."""
        return {**vars(self), "sees": str(self.sees), "silent_s": round(self.silent_s, 3)}


def heard(witness: str, where: str, looks: Sequence[Look], now_s: float) -> Heard:
    """Summarize an observer's recent probes. Only several consecutive failures make a site count as unreachable."""
    if not looks or now_s - looks[-1].ended_s > FRESH_S:
        return Heard(witness, where, Seen.UNKNOWN, 0, 0.0)
    if looks[-1].sees:
        return Heard(witness, where, Seen.YES, 0, 0.0)
    row = 0
    for look in reversed(looks):
        if look.sees is not False:
            break
        row += 1
    silent_s = looks[-1].ended_s - looks[-row].began_s if row else 0.0
    enough = row >= ROUNDS and silent_s >= SILENT_S
    return Heard(witness, where, Seen.NO if enough else Seen.UNKNOWN, row, silent_s)


def agreed(said: Iterable[Heard]) -> Seen:
    """Return YES if enough locations find the site unreachable, NO if any observer reaches it, else UNKNOWN."""
    said = tuple(said)
    if any(one.sees is Seen.YES for one in said):
        return Seen.NO
    missing = {one.where for one in said if one.sees is Seen.NO}
    return Seen.YES if len(missing) >= AGREEING else Seen.UNKNOWN
