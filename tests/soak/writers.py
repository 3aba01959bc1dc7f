"""Clients that write numbered rows and record which server acknowledged each one, on which timeline, and when."""

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import cycle
from threading import Event, Thread

from tests.soak.endpoints import SCHEMA, Endpoint, NotAcknowledged

PAUSE_S = 0.05
STANDBY_PAUSE_S = 0.2
# A standby returns NULL instead of an error, which would flood the log that is saved after a failure.
SETUP = f"""
CREATE SCHEMA IF NOT EXISTS {SCHEMA};
DROP TABLE IF EXISTS writes;
CREATE TABLE writes (number bigint PRIMARY KEY);
CREATE OR REPLACE FUNCTION write_row(number bigint) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF pg_is_in_recovery() THEN
        RETURN NULL;
    END IF;
    INSERT INTO writes VALUES (number);
    RETURN host(inet_server_addr()) || ' ' || left(pg_walfile_name(pg_current_wal_insert_lsn()), 8);
END $$;
"""


@dataclass(frozen=True)
class Acknowledgement:
    """One acknowledged write. It was committed between `sent_at` and `received_at`, both on the monotonic clock."""

    number: int
    route: str
    server: str
    timeline: int
    sent_at: float
    received_at: float


class Writer:
    """One client. After a failure it tries its next endpoint, as a client with several hosts does."""

    def __init__(self, endpoints: Sequence[Endpoint], numbers: Iterator[int], timeout_s: float) -> None:
        self.acknowledgements: list[Acknowledgement] = []
        self.last_error = ""
        self.crash: Exception | None = None
        self._endpoints, self._numbers, self._timeout_s = endpoints, numbers, timeout_s
        self._stopping = Event()
        self._thread = Thread(target=self._run, daemon=True)

    def start(self) -> None:
        self._thread.start()

    def request_stop(self) -> None:
        self._stopping.set()

    def join(self) -> None:
        self._thread.join(2 * self._timeout_s + 5)

    def _run(self) -> None:
        for endpoint in cycle(self._endpoints):
            try:
                self._write_until_failure(endpoint)
            except NotAcknowledged as error:
                self.last_error = f"{endpoint.name}: {' '.join(str(error).split())}"
            except Exception as error:  # noqa: BLE001 - the checker reports it: a dead writer would find nothing
                self.crash = error
                return
            if self._stopping.wait(PAUSE_S if len(self._endpoints) > 1 else STANDBY_PAUSE_S):
                return

    def _write_until_failure(self, endpoint: Endpoint) -> None:
        connection = endpoint.connect_timed(self._timeout_s)
        try:
            while not self._stopping.is_set():
                number, sent_at = next(self._numbers), time.monotonic()
                response = connection.commit(f"SELECT write_row({number})")
                if response is None and len(self._endpoints) > 1:
                    raise NotAcknowledged("the server is a standby")
                if response is not None:
                    server, timeline = response.split()
                    self.acknowledgements.append(
                        Acknowledgement(number, endpoint.name, server, int(timeline, 16), sent_at, time.monotonic())
                    )
                self._stopping.wait(PAUSE_S if response else STANDBY_PAUSE_S)
        finally:
            connection.close()
