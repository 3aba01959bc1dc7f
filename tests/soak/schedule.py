"""Draws the faults of a soak run from a seed. Pure: the same seed and city give the same rounds."""

from __future__ import annotations

import random
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

PRIMARY, STANDBY = "primary", "standby"
"""Targets that stand for a host, or its site, by the role it has when the round starts."""
WEIGHTS = {
    "process-kill": 4,
    "process-stop": 3,
    "process-freeze": 4,
    "host-power": 4,
    "host-freeze": 2,
    "host-cut": 2,
    "link-cut": 1,
    "link-flap": 2,
    "link-loss": 1,
    "partition": 2,
    "site-cut": 3,
    "site-flap": 1,
    "site-power": 1,
    "disk-full": 2,
}
NOT_UNDONE = frozenset({"process-kill", "process-stop", "host-power"})
"""The cloud itself or `govcloud recover` has to repair these."""
POSTGRES = "postgres"
"""Not a unit: the server processes that Patroni starts."""
SHORT_S, LONG_S = (2.0, 10.0), (25.0, 40.0)
"""Faults last either less than the leader's lease or, one time in four, longer."""


@dataclass(frozen=True)
class FaultTargets:
    """What a city offers to break. `units` lists the services of each host, and of the two roles."""

    units: Mapping[str, Sequence[str]]
    disks: Sequence[str]
    sites: Sequence[str]
    links: Mapping[str, tuple[str, str]]


@dataclass(frozen=True)
class PlannedFault:
    """A fault that is in force during each of `periods`, in seconds from the start of its round."""

    kind: str
    targets: tuple[str, ...]
    periods: tuple[tuple[float, float], ...]
    unit: str = ""

    def describe(self) -> str:
        what = f"{self.kind} {f'{self.unit} on ' if self.unit else ''}{' + '.join(self.targets)}"
        start, end = self.periods[0][0], self.periods[-1][1]
        return f"{what} at {start:.1f} s" if self.kind in NOT_UNDONE else f"{what} from {start:.1f} to {end:.1f} s"


def draw_round(
    seed: int, number: int, targets: FaultTargets, kinds: Collection[str] = tuple(WEIGHTS)
) -> list[PlannedFault]:
    """Return one to three overlapping faults. A round does not depend on earlier ones, so it can be replayed alone."""
    dice = random.Random(f"{seed}/{number}")
    allowed = [kind for kind in WEIGHTS if kind in kinds]
    faults, start = [], 0.0
    for kind in dice.choices(allowed, [WEIGHTS[kind] for kind in allowed], k=dice.choice((1, 1, 2, 2, 3, 3))):
        names = _draw_targets(dice, kind, targets)
        periods = _draw_periods(dice, kind, start)
        faults.append(PlannedFault(kind, names, periods, _draw_unit(dice, kind, targets.units.get(names[0], ()))))
        # The next fault starts while this one is in force, often in the middle of the failover that it causes.
        start = round(dice.uniform(start, min(periods[-1][1], start + 6.0)), 1)
    return faults


def _draw_targets(dice: random.Random, kind: str, targets: FaultTargets) -> tuple[str, ...]:
    if kind.startswith("link"):
        return (dice.choice(sorted(targets.links)),)
    if kind == "partition":
        ends = set(targets.links[dice.choice(sorted(targets.links))])
        return tuple(link for link in sorted(targets.links) if set(targets.links[link]) == ends)
    others = targets.sites if kind.startswith("site") else targets.disks if kind == "disk-full" else targets.units
    other = dice.choice(sorted(set(others) - {PRIMARY, STANDBY}))
    return (dice.choices((PRIMARY, STANDBY, other), (7, 3, 10))[0],)


def _draw_periods(dice: random.Random, kind: str, start: float) -> tuple[tuple[float, float], ...]:
    if not kind.endswith("flap"):
        span = LONG_S if kind not in NOT_UNDONE and dice.random() < 0.25 else SHORT_S
        return ((start, round(start + dice.uniform(*span), 1)),)
    periods = []
    for _ in range(dice.randint(3, 6)):
        end = round(start + dice.uniform(0.3, 3.0), 1)
        periods.append((start, end))
        start = round(end + dice.uniform(0.3, 3.0), 1)
    return tuple(periods)


def _draw_unit(dice: random.Random, kind: str, units: Sequence[str]) -> str:
    if not kind.startswith("process"):
        return ""
    extra = [POSTGRES] if "patroni" in units and kind != "process-stop" else []
    return dice.choice(sorted([*units, *extra]))
