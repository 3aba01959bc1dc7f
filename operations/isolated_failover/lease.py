"""A lease that allows only one test failover per site at a time, and shows that the test's controller is alive."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from threading import Event, Thread

from govcloud.errors import GovcloudError
from govcloud.polling import poll
from operations.isolated_failover.removal import LEASE_DURATION, build_busy_error
from stacks.isolated_network.api import SiteApi
from stacks.isolated_network.build import create_network, write_lease
from stacks.isolated_network.resources import NetworkLease, find_lease, list_isolated_resources
from stacks.isolated_network.spec import IsolatedNetworkSpec

RENEW_INTERVAL_S = 30.0
RIVAL_WAIT_S, POLL_INTERVAL_S = 30.0, 1.0


def _build_running_lease(spec: IsolatedNetworkSpec) -> NetworkLease:
    return NetworkLease("running", min(datetime.now(UTC) + LEASE_DURATION, spec.deadline), spec.operator)


def acquire_site_lease(api: SiteApi, spec: IsolatedNetworkSpec) -> str:
    """Create the test network and return its id. Raises GateRefused if another test failover is using the site.

    Each controller checks for other tests only after creating its own network, so two concurrent tests cannot miss each
    other. If they collide, the test whose run id sorts later gives up, and the other waits until it is gone.
    """
    network_id = create_network(api, spec, _build_running_lease(spec))
    for _ in poll(RIVAL_WAIT_S, POLL_INTERVAL_S):
        networks = list_isolated_resources(api, spec.cloud, ["network"])
        leases = {one.run: find_lease(networks, one.run) for one in networks if one.run != spec.run}
        rivals = {run: lease for run, lease in leases.items() if lease and lease.until > datetime.now(UTC)}
        if not rivals:
            return network_id
        if min(rivals) < spec.run:
            break
    raise build_busy_error(min(rivals), rivals[min(rivals)])


@contextmanager
def hold_lease(
    api: SiteApi, spec: IsolatedNetworkSpec, network_id: str, on_deadline: Callable[[], None]
) -> Iterator[None]:
    """Renew the test failover's lease while the block runs. At the deadline, call `on_deadline` in another thread."""
    ended = Event()

    def renew() -> None:
        while not ended.wait(min(RENEW_INTERVAL_S, (spec.deadline - datetime.now(UTC)).total_seconds())):
            if datetime.now(UTC) >= spec.deadline:
                on_deadline()
                return
            with suppress(GovcloudError):  # the lease outlasts several failed renewals
                write_lease(api, spec, network_id, _build_running_lease(spec))

    thread = Thread(target=renew, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()  # a late renewal must not replace the lease of a kept test
