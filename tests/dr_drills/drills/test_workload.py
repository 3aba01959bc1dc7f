"""The request rate of a drill's test clients."""

import pytest

from dr_drills.drills.workload import choose_client_rate
from dr_drills.workloads.outage import MAX_PAUSE_S


@pytest.mark.parametrize(("clients", "hz"), [(0, 10), (6, 10), (12, 5), (400, 4)])
def test_clients_share_a_rate_but_never_pause_long_enough_to_count_as_an_outage(clients, hz):
    """One database with the demo application has six clients."""
    assert choose_client_rate(clients) == hz > 2 / MAX_PAUSE_S
