"""Decides whether a site is lost: observers in two locations must find it unreachable, and none may reach it."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from govcloud.text import Text
from topology.derived.timings import REQUIRED_OBSERVERS
from topology.planning.cluster_state import Tristate

MIN_UNREACHABLE_S = 0.8
MIN_FAILED_PROBES = 3
MAX_PROBE_AGE_S = 2.0
"""The maximum age of a reachability probe. An observer whose latest probe is older is ignored."""


@dataclass(frozen=True)
class ObserverKind:
    """A kind of location from which site reachability is probed, such as the operator's machine, with a description."""

    id: str
    reason: Text


OUTSIDE_OBSERVER = ObserverKind(
    "outside",
    Text(
        "the operator's machine is outside all sites and reaches each one over a separate link",
        "运维终端位于各中心之外，经各自的线路访问每个中心",
    ),
)
INSIDE_OBSERVER = ObserverKind(
    "inside",
    Text(
        "a server at a surviving site probes the lost site over the inter-site links",
        "存活中心的服务器经中心之间的线路探测失联中心",
    ),
)
PROXY_OBSERVER = ObserverKind(
    "proxy",
    Text(
        "a surviving site's proxy runs its own database health checks; slower, and used only without SSH access",
        "存活中心的代理自行对数据库做健康检查；较慢，仅在无法登录服务器时使用",
    ),
)


@dataclass(frozen=True)
class SiteProbeResult:
    """The result of one reachability probe of a site.

    `sees` says whether the site responded. It is None if the observer cannot reach any other site either.
    """

    began_s: float
    ended_s: float
    sees: bool | None


@dataclass(frozen=True)
class ObserverReport:
    """One observer's report on whether it can reach a site (`sees`).

    `looks` is the number of consecutive failed probes, and `silent_s` is how many seconds those probes span.
    """

    witness: str
    where: str
    sees: Tristate
    looks: int
    silent_s: float

    def document(self) -> dict[str, Any]:
        """Return the report as JSON values."""
        return {**vars(self), "sees": str(self.sees), "silent_s": round(self.silent_s, 3)}


def summarize_probes(witness: str, where: str, results: Sequence[SiteProbeResult], now_s: float) -> ObserverReport:
    """Summarize an observer's recent probes. Only several consecutive failures make a site count as unreachable."""
    if not results or now_s - results[-1].ended_s > MAX_PROBE_AGE_S:
        return ObserverReport(witness, where, Tristate.UNKNOWN, 0, 0.0)
    if results[-1].sees:
        return ObserverReport(witness, where, Tristate.YES, 0, 0.0)
    failures = 0
    for result in reversed(results):
        if result.sees is not False:
            break
        failures += 1
    silent_s = results[-1].ended_s - results[-failures].began_s if failures else 0.0
    enough = failures >= MIN_FAILED_PROBES and silent_s >= MIN_UNREACHABLE_S
    return ObserverReport(witness, where, Tristate.NO if enough else Tristate.UNKNOWN, failures, silent_s)


def is_site_lost(reports: Iterable[ObserverReport]) -> Tristate:
    """Return YES if enough locations find the site unreachable, NO if any observer reaches it, else UNKNOWN."""
    reports = tuple(reports)
    if any(report.sees is Tristate.YES for report in reports):
        return Tristate.NO
    missing = {report.where for report in reports if report.sees is Tristate.NO}
    return Tristate.YES if len(missing) >= REQUIRED_OBSERVERS else Tristate.UNKNOWN
