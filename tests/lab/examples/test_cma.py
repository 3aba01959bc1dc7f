"""The meteorological cloud: 20,000 stations report every minute while the primary's site is lost."""

import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import pairwise

import psycopg
import pytest

from tests.lab.examples.profiles import open_example

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]
STATIONS, ELEMENTS, CONNECTIONS = 20_000, 30, 20
MAX_MINUTES, CATCH_UP_S = 15, 60
CREATE_TABLE = "CREATE TABLE observations (minute int, station int, elements real[], PRIMARY KEY (minute, station))"
# A repeated report updates its row. One that changed nothing would be acknowledged without waiting for the standby.
INSERT = f"""INSERT INTO observations VALUES (%s, %s, ARRAY(SELECT random() FROM generate_series(1, {ELEMENTS})))
    ON CONFLICT (minute, station) DO UPDATE SET elements = excluded.elements"""


class Stations:
    """Sends one transaction per station and minute, evenly spread. A report is repeated only until it is acknowledged."""

    def __init__(self, connect: Callable[[], psycopg.Connection]) -> None:
        self._connect, self._began = connect, time.monotonic()
        self.minutes = MAX_MINUTES
        self.acknowledged: dict[tuple[int, int], float] = {}
        """The seconds from the start until each report was acknowledged, by minute and station."""

    @property
    def elapsed_s(self) -> float:
        return time.monotonic() - self._began

    @contextmanager
    def keep_reporting(self) -> Iterator[None]:
        """Report during the block, and until the minute in which it ends is complete."""
        with ThreadPoolExecutor(CONNECTIONS) as pool:
            senders = [pool.submit(self._send_reports, first) for first in range(CONNECTIONS)]
            try:
                yield
            finally:
                self.minutes = min(MAX_MINUTES, int((self.elapsed_s + 1) // 60) + 1)
        for sender in senders:
            sender.result()

    def _send_reports(self, number: int) -> None:
        while number < self.minutes * STATIONS and self.elapsed_s < self.minutes * 60 + CATCH_UP_S:
            try:
                with self._connect() as connection:
                    while number < self.minutes * STATIONS:
                        time.sleep(max(0.0, number * 60 / STATIONS - self.elapsed_s))
                        connection.execute(INSERT, divmod(number, STATIONS))
                        self.acknowledged[divmod(number, STATIONS)] = self.elapsed_s
                        number += CONNECTIONS
            except psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction:
                time.sleep(0.5)


@pytest.fixture(scope="module")
def city():
    with open_example("cma") as opened:
        yield opened


def test_no_acknowledged_observation_is_lost_with_a_site(city):
    """The stations use the connection details that the department gets, and make up for the outage afterwards."""
    (values,), site = city.read_values("observations-stations"), city.find_primary("elements").site
    with city.connect(values) as session:
        session.execute(f"DROP TABLE IF EXISTS observations; {CREATE_TABLE}")

    stations = Stations(lambda: city.connect(values))
    with stations.keep_reporting():
        city.run_drill("site-network-loss", "--site", site)

    with city.connect(values) as session:
        stored = set(session.execute("SELECT minute, station FROM observations"))
    times = sorted(stations.acknowledged.values())
    outage_s = max(later - earlier for earlier, later in pairwise(times))
    delays = [at - 60 * (minute + station / STATIONS) for (minute, station), at in stations.acknowledged.items()]
    print(f"{len(times)} observations in {times[-1]:.1f} s; outage {outage_s:.1f} s; longest delay {max(delays):.1f} s")
    assert city.find_primary("elements").site != site
    assert not stations.acknowledged.keys() - stored
    assert len(times) == stations.minutes * STATIONS
    assert 1 < outage_s <= max(delays) + 1 < 60
