"""Draws the faults of a soak run from a seed. Pure: the same seed and city give the same rounds."""

import random
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

PRIMARY, STANDBY = "primary", "standby"
"""Targets that stand for a host, or its site, by the role it has when the round starts."""
NEW_PRIMARY = "new primary"
"""The standby, once the first fault of the round has made it the primary."""
SECOND_FAILURE, TENANT_ACCIDENT, VOLUME_REVERT = "second-failure", "tenant-accident", "volume-revert"
"""Each of these kinds has a round to itself."""
APPLIER_ERROR = "applier-error"
"""Both replicas of MySQL fail on a transaction. It has a round to itself too, because it needs an intact primary."""
BOTH_SITES = "both-sites"
"""One active site is cut and then the other, alone in a round. The DR site must then have every acknowledged write."""
SITE_GAPS_S = (1.0, 10.0, 60.0)
STANDBY_LATE = "ahead of the standby"
"""The reverted primary starts before its standby can be promoted."""
WEIGHTS = {
    "process-kill": 4,
    "process-stop": 3,
    "process-freeze": 4,
    "process-pause": 5,
    "host-power": 4,
    "host-freeze": 2,
    "host-cut": 2,
    "host-one-way": 3,
    "link-cut": 1,
    "link-flap": 2,
    "link-loss": 1,
    "partition": 2,
    "site-cut": 3,
    "site-flap": 1,
    "site-power": 1,
    "disk-full": 2,
    "disk-stall": 4,
    "disk-fail": 3,
    TENANT_ACCIDENT: 7,
    SECOND_FAILURE: 3,
    VOLUME_REVERT: 4,
    APPLIER_ERROR: 4,
    BOTH_SITES: 4,
}
NOT_UNDONE = frozenset({"process-kill", "process-stop", "host-power"})
"""The cloud itself or `govcloud recover` has to repair these."""
POSTGRES = "postgres"
"""Not a unit: the server processes that Patroni starts."""
PAUSED_PROCESSES = {
    PRIMARY: ("patroni", POSTGRES, "postmaster", "walsender", "walwriter", "checkpointer"),
    STANDBY: ("patroni", POSTGRES, "postmaster", "walreceiver", "startup"),
}
"""The first of each is the supervisor, and the second is the whole server."""
SECOND_FAULTS = ("host-power", "host-freeze", "host-cut")
"""The worst second failure is the first of these after a paused server: Patroni resumes in the middle of a cycle."""
WORST_CASE_EVERY = 20
"""The first round of each seed, and every so many after it, is that worst case. Chance would leave it out of a run."""
STALL_S, ACCIDENT_S = (4.0, 16.0), 15.0
"""A short stall ends before, during or just after its detection. An accident outlasts the pause that it may cause."""
SHORT_S, LONG_S = (2.0, 10.0), (25.0, 40.0)
"""Faults last either less than the leader's lease or, one time in four, longer."""


@dataclass(frozen=True)
class FaultTargets:
    """What a city offers to break. `units` lists the services of each host, and of the two roles."""

    units: Mapping[str, Sequence[str]]
    disks: Sequence[str]
    sites: Sequence[str]
    links: Mapping[str, tuple[str, str]]
    accidents: Sequence[str]
    paused: Mapping[str, Sequence[str]] = field(default_factory=PAUSED_PROCESSES.copy)
    does_supervisor_elect: bool = True
    """Whether a paused supervisor costs the primary its role. Patroni does; MySQL keeps serving without its agent."""


@dataclass(frozen=True)
class PlannedFault:
    """A fault that is in force during each of `periods`, in seconds from the start of its round.

    The faults of a second failure have no periods. `unit` is a process, a direction or an accident.
    """

    kind: str
    targets: tuple[str, ...]
    periods: tuple[tuple[float, float], ...]
    unit: str = ""

    def describe(self) -> str:
        what = f"{self.kind} {f'{self.unit} on ' if self.unit else ''}{' + '.join(self.targets)}"
        if not self.periods:
            return what
        start, end = self.periods[0][0], self.periods[-1][1]
        return f"{what} at {start:.1f} s" if self.kind in NOT_UNDONE else f"{what} from {start:.1f} to {end:.1f} s"


def draw_round(
    seed: int, number: int, targets: FaultTargets, kinds: Collection[str] = tuple(WEIGHTS)
) -> list[PlannedFault]:
    """Return one to three overlapping faults. A round does not depend on earlier ones, so it can be replayed alone."""
    dice = random.Random(f"{seed}/{number}")
    allowed = [kind for kind in WEIGHTS if kind in kinds]
    supervisor, server, *_ = targets.paused[PRIMARY]
    elector = supervisor if targets.does_supervisor_elect else server
    first_faults = (("process-pause", server), ("process-pause", elector), ("host-freeze", ""), ("disk-stall", ""))
    if SECOND_FAILURE in allowed and number % WORST_CASE_EVERY == 1:
        return _plan_second_failure(*first_faults[0], SECOND_FAULTS[0])
    (leading,) = dice.choices(allowed, [WEIGHTS[kind] for kind in allowed])
    if leading == SECOND_FAILURE:
        return _plan_second_failure(*dice.choice(first_faults), dice.choice(SECOND_FAULTS))
    if leading in {TENANT_ACCIDENT, APPLIER_ERROR}:
        accident = dice.choice(sorted(targets.accidents)) if leading == TENANT_ACCIDENT else ""
        return [PlannedFault(leading, (PRIMARY,), ((0.0, ACCIDENT_S),), accident)]
    if leading == BOTH_SITES:
        order = tuple(dice.sample((PRIMARY, STANDBY), 2))
        return [PlannedFault(leading, order, ((0.0, dice.choice(SITE_GAPS_S)),))]
    if leading == VOLUME_REVERT:
        # The cases take turns, so that three rounds of this kind alone cover them all.
        cases = ((PRIMARY, ""), (PRIMARY, STANDBY_LATE if targets.does_supervisor_elect else ""), (STANDBY, ""))
        target, order = cases[number % len(cases)]
        return [PlannedFault(leading, (target,), ((0.0, round(dice.uniform(*STALL_S), 1)),), order)]
    alone = {SECOND_FAILURE, TENANT_ACCIDENT, VOLUME_REVERT, APPLIER_ERROR, BOTH_SITES}
    allowed = [kind for kind in allowed if kind not in alone]
    faults, start = [], 0.0
    for kind in (leading, *dice.choices(allowed, [WEIGHTS[kind] for kind in allowed], k=dice.randint(0, 2))):
        names = _draw_targets(dice, kind, targets)
        periods = _draw_periods(dice, kind, start)
        faults.append(PlannedFault(kind, names, periods, _draw_unit(dice, kind, names[0], targets)))
        # The next fault starts while this one is in force, often in the middle of the failover that it causes.
        start = round(dice.uniform(start, min(periods[-1][1], start + 6.0)), 1)
    return faults


def _plan_second_failure(first: str, unit: str, second: str) -> list[PlannedFault]:
    return [PlannedFault(first, (PRIMARY,), (), unit), PlannedFault(second, (NEW_PRIMARY,), ())]


def _draw_targets(dice: random.Random, kind: str, targets: FaultTargets) -> tuple[str, ...]:
    if kind.startswith("link"):
        return (dice.choice(sorted(targets.links)),)
    if kind == "process-pause":
        return (dice.choice((PRIMARY, STANDBY)),)
    if kind == "partition":
        ends = set(targets.links[dice.choice(sorted(targets.links))])
        return tuple(link for link in sorted(targets.links) if set(targets.links[link]) == ends)
    others = targets.sites if kind.startswith("site") else targets.disks if kind.startswith("disk") else targets.units
    other = dice.choice(sorted(set(others) - {PRIMARY, STANDBY}))
    return (dice.choices((PRIMARY, STANDBY, other), (7, 3, 10))[0],)


def _draw_periods(dice: random.Random, kind: str, start: float) -> tuple[tuple[float, float], ...]:
    if not kind.endswith("flap"):
        short = STALL_S if kind in {"process-pause", "disk-stall", "disk-fail"} else SHORT_S
        span = LONG_S if kind not in NOT_UNDONE and dice.random() < 0.25 else short
        return ((start, round(start + dice.uniform(*span), 1)),)
    periods = []
    for _ in range(dice.randint(3, 6)):
        end = round(start + dice.uniform(0.3, 3.0), 1)
        periods.append((start, end))
        start = round(end + dice.uniform(0.3, 3.0), 1)
    return tuple(periods)


def _draw_unit(dice: random.Random, kind: str, target: str, targets: FaultTargets) -> str:
    if kind == "host-one-way":
        return dice.choice(("inbound", "outbound"))
    if kind == "process-pause":
        return dice.choice(targets.paused[target])
    if not kind.startswith("process"):
        return ""
    units = targets.units[target]
    extra = [POSTGRES] if "patroni" in units and kind != "process-stop" else []
    return dice.choice(sorted([*units, *extra]))
