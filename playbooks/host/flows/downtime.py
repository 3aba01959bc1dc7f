"""Ends a cut-over or roll-back when it has kept the clients out for the wave's `max_downtime`."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from threading import Event, Thread

import psycopg
from psycopg.pq import TransactionStatus

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import FlowProblem

CANCEL_PAUSE_S, CANCEL_TIMEOUT_S = 0.01, 1.0


@contextmanager
def limit_downtime(seconds: float, connections: Sequence[Connection]) -> Iterator[Callable[[], float]]:
    """Cancel the connections' statements once the block has run for `seconds`, and then raise FlowProblem.

    Yields a function that returns the seconds left. A cancelled wait for a synchronous standby reports success, so a
    block that ends late fails even if all its statements succeeded.
    """
    began, has_ended = time.monotonic(), Event()

    def cancel_when_due() -> None:
        pause = seconds
        while not has_ended.wait(pause):
            pause = CANCEL_PAUSE_S
            for connection in connections:
                with suppress(psycopg.Error):
                    if connection.info.transaction_status is TransactionStatus.ACTIVE:
                        connection.cancel_safe(timeout=CANCEL_TIMEOUT_S)

    timer = Thread(target=cancel_when_due, daemon=True)
    timer.start()
    try:
        yield lambda: began + seconds - time.monotonic()
    except (psycopg.Error, FlowProblem) as error:
        is_cut_short = isinstance(error, psycopg.Error) or error.code == "schema-not-copied"
        if time.monotonic() - began < seconds or not is_cut_short:
            raise
    finally:
        has_ended.set()
        timer.join()
    if (elapsed := time.monotonic() - began) >= seconds:
        raise FlowProblem("downtime-exceeded", f"{elapsed:.1f} s")
