"""How long each accident of one department pauses the logins and writes of another, on a deployed cloud.

It uses the running lab that GOVCLOUD_TEST_TOPOLOGY names, or else the small city. `pytest -s` prints the pauses.
"""

import os
import time
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from itertools import pairwise

import psycopg
import pytest

from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from health.probes.exporter import PORT, parse_samples
from inventories.fleet import Host
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.tenant_accidents import ACCIDENTS
from tests.soak.city import LabCity, open_city
from tests.soak.endpoints import Endpoint, NotAcknowledged, TimedConnection

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]
MAX_PAUSE_SECONDS, MIN_SECONDS, MAX_SECONDS = 10, 12, 90
RESOURCES = {
    **dict.fromkeys(("advisory-locks", "advisory-locks-repeated", "table-locks"), "locks"),
    **{name: name for name in ("memory", "temporary-files", "wal", "connections")},
    "idle-transaction": "transaction",
    "long-transaction": None,  # It is named like the idle one, which takes a minute.
}
WRITE = "INSERT INTO public.accident_victim DEFAULT VALUES RETURNING true"

if os.environ.get("GOVCLOUD_TEST_TOPOLOGY"):

    @pytest.fixture(scope="module", name="city")
    def attach_city(soak_city: LabCity) -> LabCity:
        return soak_city

else:

    @pytest.fixture(scope="module", name="city")
    def attach_stage(small_city: DeployedCity) -> Iterator[LabCity]:
        with open_city(small_city.path, small_city.govcloud.environ) as city:
            yield city


@dataclass(frozen=True)
class Neighbours:
    """Two owners of databases in one cluster, who connect through the same proxy."""

    city: LabCity
    primary: Host
    offender: Endpoint
    victim: Endpoint

    def list_blamed(self, since: float) -> set[tuple[str, str]]:
        """Return the roles and resources that the watch has named since a Unix time. Lab hosts share this clock."""
        page = self.city.web.get(f"http://{self.primary.address}:{PORT}/metrics?collect[]=textfile").body.decode()
        return {(one["owner"], one["resource"]) for _, one, at in parse_samples(page) if "owner" in one and at >= since}


@pytest.fixture(scope="module")
def neighbours(city: LabCity) -> Iterator[Neighbours]:
    databases = city.database_hosts[0]._variables["patroni_databases"]
    assert len(databases) > 1, f"{city.scope} needs an application's database"
    victim, offender = (
        replace(
            city.proxies[0],
            database=one["name"],
            user=one["owner"],
            password=city._keys.passwords[one.get("secret_name", one["owner"])],
        )
        for one in (databases[(len(databases) - 1) // 2], databases[-1])
    )
    with victim.connect() as session:
        session.execute("CREATE TABLE IF NOT EXISTS public.accident_victim ()")
        [(address,)] = session.execute("SELECT host(inet_server_addr())").fetchall()
    yield Neighbours(city, city.find_host(address), offender, victim)
    with victim.connect() as session:
        session.execute("DROP TABLE public.accident_victim")


@pytest.fixture
def kept(neighbours: Neighbours) -> Iterator[psycopg.Connection]:
    """A session of the victim that is open from before the accident until after it."""
    with neighbours.victim.connect() as session:
        yield session


@pytest.mark.parametrize(("name", "route"), [*((name, "proxy") for name in ACCIDENTS), ("connections", "direct")])
def test_victim_keeps_writing_and_offender_is_named(
    neighbours: Neighbours, kept: psycopg.Connection, name: str, route: str
) -> None:
    """Every write has a login of its own. The victim's open session survives, so nothing restarted or failed over."""
    offender, victim = neighbours.offender, neighbours.victim
    if route == "direct":
        offender = replace(offender, address=neighbours.primary.address, port=5432)
    wanted = {(offender.user, resource)} if (resource := RESOURCES[name]) else set()
    blamed: set[tuple[str, str]] = set()
    since = time.time() + 1
    time.sleep(2)  # The metrics have whole seconds, and the previous accident must not count.

    with ACCIDENTS[name](offender.connect):
        started = polled = time.monotonic()
        times, end = [started], started + (MAX_SECONDS if wanted else MIN_SECONDS)
        while time.monotonic() < end:
            with suppress(NotAcknowledged), closing(TimedConnection(victim, MAX_PAUSE_SECONDS)) as session:
                session.commit(WRITE)
                times.append(time.monotonic())
            if time.monotonic() - polled > 3:
                polled = time.monotonic()
                with suppress(NoAnswer):
                    blamed |= neighbours.list_blamed(since)
            if wanted <= blamed:
                end = min(end, time.monotonic() + MIN_SECONDS)
            time.sleep(0.1)
        pause = max(after - before for before, after in pairwise([*times, time.monotonic()]))

    print(f"\n{name} ({route}): longest pause {pause:.1f} s, {len(times) - 1} writes, blamed {sorted(blamed)}")
    busy = f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{offender.user}' AND xact_start < now() - '2s'::interval"
    assert wait_until(lambda: neighbours.city.run_sql_on(neighbours.primary.name, busy) == "0", 60, 1)
    kept.execute(WRITE)
    assert pause <= MAX_PAUSE_SECONDS
    assert wanted <= blamed
    assert {role for role, _ in blamed} <= {offender.user}
