"""Real pgbench as the load: its tables, and one process for each proxy that is restarted when a client aborts."""

import re
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Lock, Thread
from typing import Self

import psycopg

from tests.soak.checker import find_balance_errors
from tests.soak.endpoints import SCHEMA, Endpoint

PROGRESS = re.compile(r"progress: [\d.]+ s, ([\d.]+) tps")
RUN_S = 600
"""Each process ends by itself after this time, so that none outlives a harness that was killed."""
RESTART_PAUSE_S = 0.5
MB_PER_SCALE = 15


def find_pgbench() -> str:
    installed = sorted(Path("/usr/lib/postgresql").glob("*/bin/pgbench"))
    return str(installed[-1]) if installed else "pgbench"


def create_tables(endpoint: Endpoint, scale: int) -> None:
    """Create pgbench's tables, unless consistent ones of this scale were kept by an earlier run."""
    with endpoint.connect() as connection:
        connection.execute(f"CREATE SCHEMA IF NOT EXISTS {SCHEMA}".encode())
        with suppress(psycopg.errors.UndefinedTable):
            complete = "SELECT count(*), to_regclass('pgbench_accounts_pkey') IS NOT NULL FROM pgbench_branches"
            if connection.execute(complete).fetchone() == (scale, True) and not find_balance_errors(connection):
                return
    argv = [find_pgbench(), "--initialize", "--init-steps=dtGvp", f"--scale={scale}", endpoint.conninfo]
    done = subprocess.run(argv, env=endpoint.environ, capture_output=True, text=True, check=False, timeout=7200)
    assert done.returncode == 0, done.stderr


@contextmanager
def provide_tables(endpoint: Endpoint, scale: int, *, keep: bool = False) -> Iterator[None]:
    """Provide pgbench's tables for a block. After an exception they stay, as evidence."""
    create_tables(endpoint, scale)
    yield
    if not keep:
        with endpoint.connect() as connection:
            connection.execute(f"DROP SCHEMA {SCHEMA} CASCADE".encode())


class Pgbench:
    """Runs the TPC-B-like load for the length of a `with` block. Clients and rate are shared among the proxies."""

    def __init__(self, proxies: Sequence[Endpoint], clients: int, rate: float = 0.0) -> None:
        self.restarts = 0
        self.last_error = ""
        self._clients, self._rate = max(1, clients // len(proxies)), rate / len(proxies)
        self._progress: dict[str, list[tuple[float, float]]] = {proxy.name: [] for proxy in proxies}
        self._processes: dict[str, subprocess.Popen[str]] = {}
        self._lock, self._stopping = Lock(), Event()
        self._threads = [Thread(target=self._keep_running, args=(proxy,), daemon=True) for proxy in proxies]

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._stopping.set()
            for process in self._processes.values():
                process.kill()
        for thread in self._threads:
            thread.join(10)

    def has_committed_since(self, moment: float) -> bool:
        """Return whether pgbench has reported commits through every proxy in a second that began after a moment."""
        return all(any(tps and at - 1 > moment for at, tps in rows[-30:]) for rows in self._progress.values())

    def measure_tps(self, since: float) -> float:
        """Return the transactions per second from a moment until now."""
        transactions = sum(tps for rows in self._progress.values() for at, tps in rows.copy() if at > since)
        return transactions / (time.monotonic() - since)

    def _keep_running(self, proxy: Endpoint) -> None:
        while True:
            with self._lock:
                if self._stopping.is_set():
                    return
                process = self._processes[proxy.name] = self._start(proxy)
            with process:
                self._follow(proxy, process)
                process.kill()
            if not self._stopping.wait(RESTART_PAUSE_S):
                self.restarts += 1

    def _start(self, proxy: Endpoint) -> subprocess.Popen[str]:
        # --no-vacuum also keeps pgbench from truncating the history, which the balance check needs.
        argv = [find_pgbench(), "--no-vacuum", "--progress=1", f"--client={self._clients}", f"--time={RUN_S}"]
        argv += [*([f"--rate={self._rate}"] if self._rate else []), proxy.conninfo]
        return subprocess.Popen(argv, env=proxy.environ, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def _follow(self, proxy: Endpoint, process: subprocess.Popen[str]) -> None:
        """Record progress until the first error: pgbench would continue without the client that aborted."""
        assert process.stderr is not None
        for line in process.stderr:
            if progress := PROGRESS.match(line):
                self._progress[proxy.name].append((time.monotonic(), float(progress[1])))
            elif "error:" in line:
                self.last_error = f"{proxy.name}: {line.strip()}"
                return
