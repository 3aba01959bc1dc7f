"""Runs the work on tables over several connections, and leaves room for the other departments."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import ExitStack, contextmanager, nullcontext
from queue import LifoQueue
from threading import Lock
from typing import TypeVar

from playbooks.host.mysql.member import ask_agents
from playbooks.host.mysql.server import Server

Result = TypeVar("Result")
WORKERS = min(4, max(2, len(os.sched_getaffinity(0)) // 2))
"""Connections to each server. A replica applies with four threads, so it could not follow more."""
MAX_LAG_S, LAG_CHECK_S = 3, 3


def run_tasks(
    tasks: Mapping[Server, Sequence[Callable[[Server], Result]]], *, in_session: bool = False
) -> dict[Server, list[Result]]:
    """Call each task with a connection to its server, or `in_session` with that very one, and return the results.

    After a failure or an interrupt, the servers stop the statements that are still running.
    """
    sessions = {server: [server] if in_session else [server.copy() for _ in range(WORKERS)] for server in tasks}
    with ExitStack() as stack:
        futures = {}
        try:
            for server, own in sessions.items():
                idle = LifoQueue[Server]()
                for session in own:
                    idle.put(session if in_session else stack.enter_context(session))
                stack.callback((pool := ThreadPoolExecutor(len(own))).shutdown, cancel_futures=True)
                futures[server] = [pool.submit(_run_task, task, idle) for task in tasks[server]]
            for future in as_completed([one for started in futures.values() for one in started]):
                future.result()
        except BaseException:
            for session in (one for own in sessions.values() for one in own):
                session.abort()
            raise
    return {server: [one.result() for one in started] for server, started in futures.items()}


def _run_task(task: Callable[[Server], Result], idle: LifoQueue[Server]) -> Result:
    session = idle.get()
    try:
        return task(session)
    finally:
        idle.put(session)


class WriteThrottle:
    """Admits one writer at a time while a member lags, because a failover waits for the new primary's backlog.

    It never stops them all, because the lag may have another cause.
    """

    def __init__(self, members: Mapping[str, str]) -> None:
        self._members, self._turn = members, Lock()
        self._check_at, self._is_lagging = time.monotonic() + LAG_CHECK_S, False

    @contextmanager
    def admit_writer(self) -> Iterator[None]:
        if (now := time.monotonic()) >= self._check_at:
            self._check_at = now + LAG_CHECK_S
            self._is_lagging = any(one.lag_s > MAX_LAG_S for one in ask_agents(self._members).values())
        with self._turn if self._is_lagging else nullcontext():
            yield
