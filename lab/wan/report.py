"""Reports the state (up, slow, cut or down) and traffic of every WAN link in a lab."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from lab.wan.control import send_link_command
from lab.wan.faults import LinkState, compute_link_state
from lab.wan.reconcile import read_wiring
from lab.wan.wiring import WanLink, Wiring


@dataclass(frozen=True)
class WanLinkStatus:
    """The status of one link. Current one-way latency, loss and bandwidth are None while its process is down."""

    name: str
    ends: tuple[str, str]
    carrier: str
    transit: bool
    state: Literal["up", "slow", "cut", "down"]
    declared_ms: float
    latency_ms: float | None
    loss: float | None
    bandwidth_mbps: float | None
    bytes: int
    dropped: int


def read_link_statuses(run: Path) -> tuple[WanLinkStatus, ...]:
    """Return the status of each link of the lab with this runtime directory, or () if it was never started."""
    try:
        wiring = read_wiring(run)
    except FileNotFoundError:
        return ()
    with ThreadPoolExecutor(max(1, len(wiring.links))) as pool:
        return tuple(pool.map(lambda link: _query_link(wiring, link), wiring.links.values()))


def _query_link(wiring: Wiring, link: WanLink) -> WanLinkStatus:
    report = send_link_command(wiring.socket_path(link.name))
    now = report.state if report else None
    return WanLinkStatus(
        name=link.name,
        ends=link.ends,
        carrier=link.carrier,
        transit=link.transit,
        state=_classify_state(link, now),
        declared_ms=link.latency_ms,
        latency_ms=now.latency_ms if now else None,
        loss=now.loss if now else None,
        bandwidth_mbps=now.bandwidth_mbps if now else None,
        bytes=report.bytes if report else 0,
        dropped=report.dropped if report else 0,
    )


def _classify_state(link: WanLink, now: LinkState | None) -> Literal["up", "slow", "cut", "down"]:
    if now is None:
        return "down"
    if now.cut:
        return "cut"
    return "up" if now == compute_link_state(link, ()) else "slow"
