"""Adds and removes fence rules on the hosts of managed applications, without ever depending on the result.

Root on such a host is the department's, so nothing that the host reports counts as evidence of a fence. The rules only
make the application drop its connections to a lost site sooner.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from threading import Lock

from dr_drills.failover.hosts.interfaces import CommandRunner
from govcloud.parallel import BackgroundCalls
from govcloud.text import Text
from inventories.fleet import Host

COMMAND_TIMEOUT_S = 10.0
REMOVAL_WAIT_S = 1.5
"""How long lifting a fence waits for these hosts. It is well below the timeout of the plan step."""


class DepartmentFences:
    """Runs the fence commands on the departments' hosts in the background."""

    def __init__(self, hosts: Sequence[Host], runner: CommandRunner, note: Callable[[Text], None]) -> None:
        self._hosts, self._runner, self._note = hosts, runner, note
        self._locks = {host.name: Lock() for host in hosts}
        self._latest: dict[str, Sequence[str]] = {}
        """The last command for the fence around each site."""

    def add_rules(self, site: str, argv: Sequence[str]) -> None:
        """Start the command that fences a site on the hosts of all other sites, and return at once."""
        self._start_commands(site, argv)

    @contextmanager
    def remove_rules(self, site: str, argv: Sequence[str]) -> Iterator[None]:
        """Lift the fence around a site while the block runs, then name the hosts that have not confirmed it."""
        calls, until = self._start_commands(site, argv), time.monotonic() + REMOVAL_WAIT_S
        yield
        failed = {name for name, result in calls.collect(until - time.monotonic()).items() if result is not None}
        if names := ", ".join(sorted(failed | calls.pending)):
            self._note(
                Text(
                    f"the fence around {site} may remain on {names}; docs/fencing.md shows how to check and lift it",
                    f"{names} 上可能仍保留对 {site} 的隔离；检查和解除方法见 docs/fencing.md",
                )
            )

    def _start_commands(self, site: str, argv: Sequence[str]) -> BackgroundCalls[str, None]:
        self._latest[site] = argv
        return BackgroundCalls(
            {host.name: partial(self._run_latest_command, host.name, site) for host in self._hosts if host.site != site}
        )

    def _run_latest_command(self, host: str, site: str) -> None:
        # A slow host must not receive a fence after the command that lifts it.
        with self._locks[host]:
            self._runner.run(host, self._latest[site], COMMAND_TIMEOUT_S)
