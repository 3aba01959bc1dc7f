"""The standard load of every run: pgbench and the checker, started and stopped together."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import singledispatch

from tests.soak.checker import Checker, CheckResult
from tests.soak.city import LabCity
from tests.soak.cluster import Roles, require, wait_for, wait_for_roles
from tests.soak.pgbench import Pgbench, provide_tables

READY_TIMEOUT_S = 180.0


@dataclass(frozen=True)
class LoadOptions:
    """pgbench's scale, clients and rate limit (0 for none), and the timeout of the measuring client."""

    scale: int
    clients: int = 8
    rate: float = 0.0
    attempt_timeout_s: float = 0.5
    keep_data: bool = False


@dataclass(frozen=True)
class Load:
    """pgbench and the checker, both running against a city."""

    city: LabCity
    pgbench: Pgbench
    checker: Checker

    def wait_until_flowing(self) -> None:
        """Wait until pgbench and the checker commit by every route, so that the next fault hits a loaded system."""
        since = time.monotonic()

        def probe() -> None:
            require(self.pgbench.has_committed_since(since), f"pgbench does not commit: {self.pgbench.last_error}")
            for writers in ([self.checker.client], *([one] for one in self.checker.proxy_writers), direct):
                fresh = any(one.acknowledgements and one.acknowledgements[-1].sent_at > since for one in writers)
                require(fresh, f"a writer of the checker does not commit: {writers[0].last_error}")

        direct = self.checker.direct_writers
        wait_for(probe, READY_TIMEOUT_S, pause_s=0.1)

    def verify_primary(self, roles: Roles) -> CheckResult:
        server = next(one for one in self.city.servers if one.name == roles.primary.name)
        return wait_for(lambda: self.checker.verify(server), READY_TIMEOUT_S)


@singledispatch
@contextmanager
def run_benchmark_tool(city: LabCity, options: LoadOptions) -> Iterator[Pgbench]:
    with (
        provide_tables(city.proxies[0], options.scale, keep=options.keep_data),
        Pgbench(city.proxies, options.clients, options.rate) as pgbench,
    ):
        yield pgbench


@contextmanager
def run_load(city: LabCity, options: LoadOptions) -> Iterator[Load]:
    """Create the tables on a healthy cluster and keep the load running for the length of the block."""
    wait_for_roles(city, READY_TIMEOUT_S)
    with (
        run_benchmark_tool(city, options) as pgbench,
        Checker(city.proxies, city.servers, options.attempt_timeout_s) as checker,
    ):
        load = Load(city, pgbench, checker)
        load.wait_until_flowing()
        yield load
