"""Observes the database cluster of a lab city, and controls the failover agent on its hosts.

tests.soak.mysql registers its own versions of the `singledispatch` functions, here and in the other modules.
"""

import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import singledispatch
from typing import Any

import psycopg

from govcloud.errors import OutsideFailed
from health.probes import etcd
from inventories.fleet import Host
from playbooks.host.etcd_api import encode_base64
from tests.soak.city import LabCity
from tests.soak.endpoints import Endpoint, NotAcknowledged

AGENT_UNIT = "govcloud-failover"
PATRONI_PORT = 8008
WHO_IS_PRIMARY = """
SELECT CASE WHEN NOT pg_is_in_recovery()
       THEN host(inet_server_addr()) || ' ' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8) END
"""
REVIEW_COPIES = """
for copy in /var/lib/postgresql/diverged/timeline-*/; do
    [ ! -d "$copy" ] || [ -e "$copy/reviewed" ] || { touch "$copy/reviewed" && echo "$copy"; }
done
"""


class NotReady(Exception):
    """A condition does not hold yet; the message says what is missing."""


@dataclass(frozen=True)
class Roles:
    """The primary, its synchronous standby at the other active site, and the primary's timeline."""

    primary: Host
    standby: Host
    timeline: int


def wait_for[Result](probe: Callable[[], Result], timeout_s: float, pause_s: float = 0.3) -> Result:
    """Repeat a probe until it no longer raises, and return its result. Raises NotReady with the last reason."""
    deadline = time.monotonic() + timeout_s
    while True:
        try:
            return probe()
        except (NotReady, OutsideFailed, NotAcknowledged, psycopg.Error) as error:
            if time.monotonic() > deadline:
                raise NotReady(f"after {timeout_s:.0f} s: {error}") from error
        time.sleep(pause_s)


def require(condition: object, otherwise: str) -> None:
    if not condition:
        raise NotReady(otherwise)


def query_value(endpoint: Endpoint, statement: str) -> str | None:
    """Return the first value of a quick query. Raises NotAcknowledged."""
    connection = endpoint.connect_timed(3.0)
    try:
        return connection.commit(statement)
    finally:
        connection.close()


def find_primary(city: LabCity, proxy: Endpoint) -> tuple[Host, int]:
    """Return the primary that a proxy routes to, and its timeline."""
    response = query_value(proxy, WHO_IS_PRIMARY)
    require(response, f"{proxy.name} routes to a standby")
    address, timeline = str(response).split()
    return city.find_host(address), int(timeline, 16)


@singledispatch
def observe_roles(city: LabCity) -> Roles:
    """Return the roles once the cluster could survive the next failure. Raises NotReady or NoAnswer until then."""
    primary, timeline = find_primary(city, city.proxies[0])
    candidates = [host for host in city.database_hosts if host.active and host.site != primary.site]
    standbys = [
        host for host in candidates if city.web.get(f"https://{host.address}:{PATRONI_PORT}/sync").status == 200
    ]
    require(standbys, f"{primary.name} has no synchronous standby")
    # The sync key can be left over from before a failure, so ask PostgreSQL as well.
    streaming = city.run_sql_on(
        primary.name, "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'"
    )
    require(standbys[0].name in streaming.split(), f"commits on {primary.name} do not wait for {standbys[0].name}")
    for proxy in city.proxies[1:]:
        require(find_primary(city, proxy) == (primary, timeline), f"{proxy.name} does not route to {primary.name}")
    for member in city.etcd_hosts:
        etcd.get(city.web, member.address, f"/service/{city.scope}/leader")
    return Roles(primary, standbys[0], timeline)


def wait_for_roles(city: LabCity, timeout_s: float) -> Roles:
    """Return the roles once the cluster could survive the next failure. Raises NotReady."""
    return wait_for(lambda: observe_roles(city), timeout_s)


@singledispatch
def wait_for_replay(city: LabCity, timeout_s: float) -> None:
    """Wait until every server, the DR site's included, has replayed what the primary has written by now."""
    position = wait_for(lambda: query_value(city.proxies[0], "SELECT pg_current_wal_lsn()"), timeout_s)
    _, timeline = wait_for(lambda: find_primary(city, city.proxies[0]), timeout_s)
    # A standby that awaits its rewind can be beyond that position on the old timeline.
    replayed = (
        f"SELECT NOT pg_is_in_recovery() OR (pg_last_wal_replay_lsn() >= '{position}' "
        f"AND EXISTS (SELECT FROM pg_stat_wal_receiver WHERE received_tli >= {timeline}))"
    )
    for name in (server.name for server in city.servers):
        wait_for(lambda host=name: require(city.run_sql_on(host, replayed) == "t", f"{host} is behind"), timeout_s, 1.0)


@singledispatch
def wait_for_lease_loss(city: LabCity, host: Host, timeout_s: float) -> None:
    """Wait until a failed primary no longer holds the lease. Raises NotReady."""
    member = next(one for one in city.etcd_hosts if one.site != host.site)

    def probe() -> None:
        holder = etcd.get(city.web, member.address, f"/service/{city.scope}/leader")
        require(holder != host.name, f"{host.name} still holds the lease")

    wait_for(probe, timeout_s)


@singledispatch
def review_diverged_copies(city: LabCity) -> list[str]:
    """Mark the copies that hosts saved before a rewind as reviewed, as an operator would, and return the new ones.

    This hides no loss: the checker knows which commits were acknowledged.
    """
    copies = []
    for host in city.database_hosts:
        with suppress(OutsideFailed):  # the host is off
            copies += [f"{host.name}:{path}" for path in city.run_on(host.name, "sh", "-c", REVIEW_COPIES).split()]
    return copies


def find_agent_hosts(city: LabCity) -> list[str]:
    """Return the running hosts on which the failover agent is installed."""
    hosts = dict.fromkeys(host.name for host in (*city.etcd_hosts, *city.database_hosts))
    return [host for host in hosts if not city.injector.is_off(host) and city.has_unit(host, AGENT_UNIT)]


def control_agents(city: LabCity, verb: str) -> None:
    """Start or stop the failover agent on all running hosts; one that was just powered on is waited for."""
    wait_for(lambda: [city.run_on(host, "systemctl", verb, AGENT_UNIT) for host in find_agent_hosts(city)], 60.0)


@singledispatch
def reset_handover_limit(city: LabCity) -> None:
    """Make the agent forget its recent handovers, of which it allows only a few."""
    _call_on_prefix(city, "kv/deleterange", "recent")


def read_last_handover(city: LabCity) -> int:
    """Return the etcd revision at which the agent recorded its newest handover, or 0."""
    records = _call_on_prefix(city, "kv/range", "events").get("kvs", [])
    return max((int(record["create_revision"]) for record in records), default=0)


def _call_on_prefix(city: LabCity, method: str, folder: str) -> dict[str, Any]:
    prefix = f"/govcloud/failover/{city.scope}/{folder}"
    # "0" follows "/" in ASCII, so the range is everything below the folder.
    body = {"key": encode_base64(f"{prefix}/"), "range_end": encode_base64(f"{prefix}0")}
    return wait_for(lambda: etcd.call_etcd(city.web, city.etcd_hosts[0].address, method, body), 30.0)
