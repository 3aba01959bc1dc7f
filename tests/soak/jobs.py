"""The heavy work that runs beside pgbench while faults strike: bulk updates, long readers, vacuum and backups."""

import random
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from threading import Event, Thread
from typing import Self

import psycopg

from govcloud.errors import OutsideFailed
from tests.soak.city import LabCity
from tests.soak.endpoints import Endpoint, NotAcknowledged

ACCOUNTS_PER_SCALE = 100_000
BATCH_ROWS = 200_000
READER_PAUSE_S = 12.0
JOB_PAUSE_S = 3.0
JOB_TIMEOUT_S = 1800.0
# Over an even number of consecutive accounts the changes add up to zero, so the balance check still holds.
BULK_UPDATE = "UPDATE pgbench_accounts SET abalance = abalance + (aid & 1) * 2 - 1 WHERE aid > {0} AND aid <= {1}"


class HeavyJobs:
    """Repeats each job while `running()` is entered. A job that a fault interrupts is counted and tried again."""

    def __init__(self, city: LabCity, scale: int) -> None:
        self.completed: Counter[str] = Counter()
        self.interrupted: Counter[str] = Counter()
        self.last_errors: dict[str, str] = {}
        self._city, self._accounts = city, scale * ACCOUNTS_PER_SCALE
        self._rows = min(BATCH_ROWS, self._accounts)
        self._enabled, self._stopping = Event(), Event()
        self._jobs = self._list_jobs()
        self._threads = [Thread(target=self._repeat, args=(name,), daemon=True) for name in self._jobs]

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopping.set()
        for thread in self._threads:
            thread.join(60)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Start jobs for the length of the block. Those under way at its end continue."""
        self._enabled.set()
        try:
            yield
        finally:
            self._enabled.clear()

    def run_each_once(self) -> list[str]:
        """Run the jobs without any fault and return their errors: none may fail on a healthy cloud."""
        deadline = time.monotonic() + JOB_TIMEOUT_S
        with self.running():
            time.sleep(0.5)
        while set(self._jobs) - set(self.completed + self.interrupted) and time.monotonic() < deadline:
            time.sleep(0.2)
        failed = [name for name in self._jobs if not self.completed[name]]
        return [f"{name} fails without any fault: {self.last_errors.get(name, 'it did not end')}" for name in failed]

    def _list_jobs(self) -> dict[str, Callable[[random.Random], None]]:
        jobs = {"bulk-update": self._update_in_bulk, "long-reader": self._read_slowly, "vacuum": self._vacuum}
        return jobs | ({"backup": self._back_up} if self._city.backup_hosts else {})

    def _repeat(self, name: str) -> None:
        dice = random.Random(name)
        while not self._stopping.is_set():
            if not self._enabled.wait(0.2):
                continue
            try:
                self._jobs[name](dice)
            except (psycopg.Error, NotAcknowledged, OutsideFailed) as error:
                self.last_errors[name] = " ".join(str(error).split())
                self.interrupted[name] += 1
            else:
                self.completed[name] += 1
            self._stopping.wait(JOB_PAUSE_S)

    def _choose_proxy(self, dice: random.Random) -> Endpoint:
        return dice.choice(self._city.proxies)

    def _update_in_bulk(self, dice: random.Random) -> None:
        """Update a range of accounts. Half of the updates are rolled back, which leaves WAL that nobody waited for."""
        first = dice.randint(0, self._accounts - self._rows)
        with (
            self._choose_proxy(dice).connect() as connection,
            connection.transaction(force_rollback=dice.random() < 0.5),
        ):
            connection.execute(BULK_UPDATE.format(first, first + self._rows).encode())

    def _read_slowly(self, dice: random.Random) -> None:
        """Pause in the middle of a large result, on the write port first and then also on the read port."""
        proxy = self._choose_proxy(dice)
        use_read_port = self.completed["long-reader"] and dice.random() < 0.5
        statement = f"COPY (SELECT * FROM pgbench_accounts LIMIT {self._rows}) TO STDOUT"
        with (
            replace(proxy, port=proxy.port + bool(use_read_port)).connect() as connection,
            connection.cursor().copy(statement.encode()) as copy,
        ):
            copy.read()
            self._stopping.wait(READER_PAUSE_S)
            while copy.read():
                pass

    def _vacuum(self, dice: random.Random) -> None:
        with self._choose_proxy(dice).connect() as connection:
            connection.execute("VACUUM (ANALYZE) pgbench_accounts, pgbench_branches, pgbench_tellers")

    def _back_up(self, dice: random.Random) -> None:
        unit = f"govcloud-backup-incremental@{self._city.scope}"
        self._city.run_on(dice.choice(self._city.backup_hosts), "systemctl", "start", unit, timeout_s=JOB_TIMEOUT_S)
