"""The model of injected network faults, and their effect on the state of each WAN link."""

import json
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from typing import Literal

from lab.wan.wiring import WanLink

FaultAction = Literal["cut", "slow"]
FaultTargetKind = Literal["link", "site", "host", "carrier"]


@dataclass(frozen=True)
class NetworkFault:
    """An injected cut or slowdown. `taps` are the interfaces of a target host.

    One-way latency and loss (0 to 1) are added to the link; bandwidth is an upper limit.
    """

    act: FaultAction
    kind: FaultTargetKind
    name: str
    site: str = ""
    taps: tuple[str, ...] = ()
    latency_ms: float = 0.0
    loss: float = 0.0
    bandwidth_mbps: float | None = None

    @property
    def target(self) -> tuple[str, str, str]:
        return (self.kind, self.name, self.site)

    def affects(self, link: WanLink) -> bool:
        """Return whether the fault affects the link."""
        affected = {"link": (link.name,), "carrier": (link.carrier,), "site": link.ends, "host": ()}
        return self.name in affected[self.kind]


@dataclass(frozen=True)
class LinkState:
    """The current behavior of a link: whether it is cut, and its latency, loss and bandwidth."""

    cut: bool
    latency_ms: float
    loss: float
    bandwidth_mbps: float


def add_faults(faults: Sequence[NetworkFault], new: Iterable[NetworkFault]) -> tuple[NetworkFault, ...]:
    """Return `faults` plus `new`. A new fault replaces an existing fault with the same action and target."""
    kept = {(fault.act, fault.target): fault for fault in faults}
    return tuple({**kept, **{(fault.act, fault.target): fault for fault in new}}.values())


def remove_faults(faults: Sequence[NetworkFault], targets: Iterable[tuple[str, str, str]]) -> tuple[NetworkFault, ...]:
    """Return the faults without those on the given targets."""
    gone = set(targets)
    return tuple(fault for fault in faults if fault.target not in gone)


def compute_link_state(link: WanLink, faults: Iterable[NetworkFault]) -> LinkState:
    """Return a link's state under the active faults.

    One cut is enough to cut the link. Added latencies are summed; the highest loss and lowest bandwidth apply.
    """
    active = [fault for fault in faults if fault.affects(link)]
    ceilings = [fault.bandwidth_mbps for fault in active if fault.bandwidth_mbps is not None]
    return LinkState(
        cut=any(fault.act == "cut" for fault in active),
        latency_ms=link.latency_ms + sum(fault.latency_ms for fault in active),
        loss=max((fault.loss for fault in active), default=0.0),
        bandwidth_mbps=min([link.bandwidth_mbps, *ceilings]),
    )


def dump_faults(faults: Iterable[NetworkFault]) -> str:
    return json.dumps([asdict(fault) for fault in faults], indent=1)


def parse_faults(text: str) -> tuple[NetworkFault, ...]:
    """Parse the list of network faults that `dump_faults` serialized."""
    return tuple(NetworkFault(**{**row, "taps": tuple(row["taps"])}) for row in json.loads(text))
