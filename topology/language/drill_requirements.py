"""The scenarios that a topology's drills may use, with the keys that each requires and the levels it supports."""

from __future__ import annotations

from dataclasses import dataclass

_ALL = ("tabletop", "functional", "full")
_NOT_A_PART = ("tabletop", "full")


@dataclass(frozen=True)
class Rehearsal:
    """What a drill scenario requires of a topology.

    `needs` are the drill keys that must be set; `gone` names what is disconnected or powered off during the drill.
    """

    needs: tuple[str, ...] = ()
    levels: tuple[str, ...] = _ALL
    gone: tuple[str, ...] = ()


_SITE = Rehearsal(needs=("site",))
_SITE_LOST = Rehearsal(needs=("site",), gone=("site",))
REHEARSALS: dict[str, Rehearsal] = {
    "api-outage": _SITE,
    "both-active-lost": Rehearsal(levels=_NOT_A_PART, gone=("dr-links", "active-sites")),
    "carrier-loss": Rehearsal(needs=("carrier",), gone=("carrier",)),
    "city-partition": Rehearsal(gone=("direct-links",)),
    "clock-step": Rehearsal(),
    "disk-full": Rehearsal(),
    "dr-isolated": Rehearsal(gone=("dr-links",)),
    "false-alarm": _SITE,
    "frozen-primary": Rehearsal(),
    "full-failback": Rehearsal(levels=_NOT_A_PART),
    "host-crash": Rehearsal(gone=("primary-host",)),
    "one-line-cut": Rehearsal(gone=("link",)),
    "primary-crash": Rehearsal(),
    "site-network-loss": _SITE_LOST,
    "site-network-loss-fast": _SITE_LOST,
    "site-network-loss-unattended": _SITE_LOST,
    "site-power-loss": _SITE_LOST,
    "slow-direct-line": Rehearsal(),
    "survivor-alone": Rehearsal(needs=("site",), levels=_NOT_A_PART, gone=("site", "dr-site")),
    "switchover-and-back": Rehearsal(),
    "sync-lost-then-site-lost": Rehearsal(gone=("other-site", "site")),
}
