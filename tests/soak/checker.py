"""The independent checker: no acknowledged write is lost, balances add up, and there is one writer at a time.

It shares no code with the clients and ledgers by which the product measures its own drills.

It inserts numbered rows through each proxy and directly on every database host, and records each acknowledgement's
server, timeline and times. A commit whose wait for the standby was cancelled does not count as acknowledged.

- Every acknowledged row must be in the table.
- The sums of pgbench's accounts, tellers, branches and history must be equal, and no account may be missing.
- Each timeline must have only one server. Once a newer timeline has acknowledged a write, no write that was sent later
  may be acknowledged on an older one.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import singledispatch
from itertools import combinations, count, pairwise
from typing import Any, Self

import psycopg

from tests.soak.endpoints import Endpoint
from tests.soak.writers import SETUP, Acknowledgement, Writer

PATIENT_TIMEOUT_S = 10.0
"""Writers that look for a second primary wait long, so that they also see a late acknowledgement."""
BALANCES = """
SELECT accounts.total, (SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(bbalance) FROM pgbench_branches),
       (SELECT coalesce(sum(delta), 0) FROM pgbench_history),
       accounts.rows, (SELECT count(*) * 100000 FROM pgbench_branches)
FROM (SELECT sum(abalance) AS total, count(*) AS rows FROM pgbench_accounts) AS accounts
"""


@dataclass(frozen=True)
class CheckResult:
    """What the checker found on one server. `violations` is empty when every check passed."""

    acknowledged: int
    lost: int
    violations: tuple[str, ...]


def find_split_brain(acknowledgements: Iterable[Acknowledgement]) -> list[str]:
    """Describe every case in which two primaries acknowledged writes at once.

    Every promotion starts a new timeline. So a timeline has one server, and a write that was sent after a newer
    timeline had acknowledged one must not be acknowledged on the older one. A write that was merely in flight during
    the promotion proves nothing here; `find_lost_writes` covers it.
    """
    terms: dict[tuple[int, str], list[Acknowledgement]] = defaultdict(list)
    for one in acknowledgements:
        terms[one.timeline, one.server].append(one)
    found = []
    for older, newer in combinations(sorted(terms), 2):
        overlap_s = max(one.sent_at for one in terms[older]) - min(one.received_at for one in terms[newer])
        if older[0] == newer[0]:
            found.append(f"{older[1]} and {newer[1]} both acknowledged writes on timeline {older[0]}")
        elif overlap_s > 0:
            found.append(
                f"{older[1]} acknowledged a write on timeline {older[0]} that was sent {overlap_s:.2f} s after "
                f"{newer[1]} had acknowledged one on timeline {newer[0]}"
            )
    return found


def find_lost_writes(
    connection: psycopg.Connection[Any], acknowledgements: Sequence[Acknowledgement]
) -> list[Acknowledgement]:
    present = {number for (number,) in connection.execute("SELECT number FROM writes")}
    return [one for one in acknowledgements if one.number not in present]


@singledispatch
def create_writes_table(connection: psycopg.Connection[Any]) -> None:
    connection.execute(SETUP.encode())


@singledispatch
def find_balance_errors(connection: psycopg.Connection[Any]) -> list[str]:
    """Check pgbench's invariant in one snapshot: each transaction adds the same amount to four tables."""
    ((*sums, accounts, expected_accounts),) = connection.execute(BALANCES).fetchall()
    found = []
    if len(set(sums)) > 1:
        found.append(f"the sums of accounts, tellers, branches and history differ: {', '.join(map(str, sums))}")
    if accounts != expected_accounts:
        found.append(f"pgbench_accounts has {accounts} rows instead of {expected_accounts}")
    return found


class Checker:
    """Writes through every proxy and directly to every server for the length of a `with` block.

    `client` is the writer by which outages are measured: it uses all proxies in turn, with a short timeout.
    """

    def __init__(self, proxies: Sequence[Endpoint], servers: Sequence[Endpoint], attempt_timeout_s: float) -> None:
        numbers = count()
        self._setup_endpoint = proxies[0]
        self.client = Writer(proxies, numbers, attempt_timeout_s)
        self.proxy_writers = [Writer([proxy], numbers, PATIENT_TIMEOUT_S) for proxy in proxies]
        self.direct_writers = [Writer([server], numbers, PATIENT_TIMEOUT_S) for server in servers]
        self._writers = [self.client, *self.proxy_writers, *self.direct_writers]

    def __enter__(self) -> Self:
        with self._setup_endpoint.connect() as connection:
            create_writes_table(connection)
        for writer in self._writers:
            writer.start()
        return self

    def __exit__(self, *_: object) -> None:
        for writer in self._writers:
            writer.request_stop()
        for writer in self._writers:
            writer.join()

    def list_acknowledgements(self) -> list[Acknowledgement]:
        return [one for writer in self._writers for one in writer.acknowledgements.copy()]

    def measure_longest_gap(self, start: float, end: float) -> float:
        """Return the longest time between two moments in which no write was acknowledged through a proxy."""
        writers = (self.client, *self.proxy_writers)
        moments = sorted(one.received_at for writer in writers for one in writer.acknowledgements.copy())
        inside = [start, *(moment for moment in moments if start < moment < end), end]
        return max(later - earlier for earlier, later in pairwise(inside))

    def verify(self, server: Endpoint, acknowledgements: Sequence[Acknowledgement] | None = None) -> CheckResult:
        """Check a server against the given acknowledgements, by default all so far. Raises psycopg.Error."""
        expected = self.list_acknowledgements() if acknowledgements is None else acknowledgements
        with server.connect() as connection:
            lost = find_lost_writes(connection, expected)
            violations = [f"on {server.name}, {error}" for error in find_balance_errors(connection)]
        if lost:
            violations.append(f"{server.name} lacks {len(lost)} acknowledged writes; the first is {lost[0]}")
        if not expected:
            violations.append(f"no write was acknowledged, so nothing was checked: {self.client.last_error}")
        violations += [f"a writer of the checker crashed: {one.crash!r}" for one in self._writers if one.crash]
        return CheckResult(len(expected), len(lost), (*violations, *find_split_brain(expected)))
