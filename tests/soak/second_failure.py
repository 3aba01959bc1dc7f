"""Plays a round in which the new primary fails before the old one is back, and the old one returns first."""

import time
from collections.abc import Sequence

from govcloud.polling import wait_until
from tests.soak import cluster
from tests.soak.cluster import Roles
from tests.soak.failover import wait_for_failover
from tests.soak.faults import FaultRound
from tests.soak.load import Load
from tests.soak.schedule import PlannedFault

LEASE_TIMEOUT_S = 45.0
ALONE_S = 10.0
"""Several of Patroni's cycles: time for the old primary to take the free lease and to stop waiting for its standby."""


def play_second_failure(load: Load, played: FaultRound, before: Roles, faults: Sequence[PlannedFault]) -> None:
    """Each step waits for the cluster's reaction to the last, which fixed times would often miss. Raises NotReady."""
    first, second = faults
    try:
        played.start(0, first)
        wait_for_failover(load, before)
        played.start(1, second)
        cluster.wait_for_lease_loss(load.city, before.standby, LEASE_TIMEOUT_S)
        played.end(0)
        resumed_at = time.monotonic()
        # The checker judges any write that the old primary acknowledges now.
        wait_until(lambda: load.checker.client.acknowledgements[-1].sent_at > resumed_at, ALONE_S, 0.2)
    finally:
        played.end_all()
