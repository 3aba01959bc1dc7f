"""Cuts one active site and then the other, and checks that the DR site has every acknowledged write."""

import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

from tests.soak.city import LabCity
from tests.soak.cluster import NotReady, Roles, require, wait_for
from tests.soak.faults import FaultRound
from tests.soak.load import Load
from tests.soak.schedule import PRIMARY, PlannedFault

REPLAY_TIMEOUT_S = 60.0


@contextmanager
def cut_in_turn(city: LabCity, sites: Sequence[str], gap_s: float) -> Iterator[None]:
    """Keep the sites cut off for the length of the block. The gap begins when the first cut is complete."""
    with ExitStack() as stack:
        for site, pause_s in zip(sites, (gap_s, 0.0), strict=True):
            stack.callback(city.injector.heal, "cut", "site", site)
            city.injector.inject("cut", "site", site)
            time.sleep(pause_s)
        yield


def verify_dr_site(load: Load) -> list[str]:
    """Return what the DR server lacks once it has applied all that it received."""
    (host,) = (one.name for one in load.city.database_hosts if not one.active)
    server = next(one for one in load.city.servers if one.name == host)

    def verify() -> None:
        violations = load.checker.verify(server).violations
        require(not violations, "; ".join(violations))

    try:
        wait_for(verify, REPLAY_TIMEOUT_S, 1.0)
    except NotReady as error:
        return [str(error)]
    return []


def play_both_sites(load: Load, played: FaultRound, before: Roles, fault: PlannedFault) -> list[str]:
    sites = [(before.primary if role == PRIMARY else before.standby).site for role in fault.targets]
    played.injected.append(fault)
    with cut_in_turn(load.city, sites, fault.periods[0][1]):
        played.log.append(f"{time.strftime('%H:%M:%S')} cut {' and then '.join(sites)}")
        return verify_dr_site(load)
