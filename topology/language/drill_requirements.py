"""The scenarios that a topology's drills may use, with the keys that each requires and the levels it supports."""

from dataclasses import dataclass

TEST_FAILOVER = "test-failover"
"""The scenario name under which a topology schedules `govcloud drill test-failover`; it has no scenario file."""
_ALL_LEVELS = ("tabletop", "functional", "full")
_WHOLE_CLOUD_LEVELS = ("tabletop", "full")


@dataclass(frozen=True)
class ScenarioRequirements:
    """What a drill scenario requires of a topology.

    `needs` are the drill keys that must be set; `gone` names what is disconnected or powered off during the drill.
    """

    needs: tuple[str, ...] = ()
    levels: tuple[str, ...] = _ALL_LEVELS
    gone: tuple[str, ...] = ()


_SITE_LOST = ScenarioRequirements(gone=("site",))
SCENARIO_REQUIREMENTS: dict[str, ScenarioRequirements] = {
    "api-outage": ScenarioRequirements(needs=("site",)),
    "both-active-lost": ScenarioRequirements(levels=_WHOLE_CLOUD_LEVELS, gone=("dr-links", "active-sites")),
    "carrier-loss": ScenarioRequirements(needs=("carrier",), gone=("carrier",)),
    "city-partition": ScenarioRequirements(gone=("direct-links",)),
    "clock-step": ScenarioRequirements(),
    "disk-full": ScenarioRequirements(),
    "disk-stall": ScenarioRequirements(),
    "dr-isolated": ScenarioRequirements(gone=("dr-links",)),
    "false-alarm": ScenarioRequirements(),
    "frozen-primary": ScenarioRequirements(),
    "full-failback": ScenarioRequirements(levels=_WHOLE_CLOUD_LEVELS),
    "host-crash": ScenarioRequirements(gone=("primary-host",)),
    "host-network-loss": ScenarioRequirements(needs=("host",), gone=("host",)),
    "one-line-cut": ScenarioRequirements(gone=("link",)),
    "primary-crash": ScenarioRequirements(),
    "server-stop": ScenarioRequirements(needs=("host",)),
    "service-freeze": ScenarioRequirements(needs=("host",)),
    "service-stop": ScenarioRequirements(needs=("host",)),
    "site-network-loss": _SITE_LOST,
    "site-network-loss-fast": _SITE_LOST,
    "site-network-loss-lease": _SITE_LOST,
    "site-network-loss-unattended": _SITE_LOST,
    "site-power-loss": _SITE_LOST,
    "slow-direct-line": ScenarioRequirements(),
    "survivor-alone": ScenarioRequirements(levels=_WHOLE_CLOUD_LEVELS, gone=("site", "dr-site")),
    "switchover-and-back": ScenarioRequirements(),
    "sync-lost-then-site-lost": ScenarioRequirements(gone=("other-site", "site")),
    TEST_FAILOVER: ScenarioRequirements(levels=("functional", "full")),
}
