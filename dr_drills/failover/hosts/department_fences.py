"""Adds and removes best-effort fence rules on the hosts of managed applications. No failover depends on them.

The department has root on such a host, so its output is not trusted as evidence of a fence. The rules only make the
application drop its connections to a lost site sooner. They expire, so that a host that is unreachable when the fence
is lifted does not block the site for ever.

Caches stay reachable. They elect their primary regardless of fences, so it can be at a fenced site that has power.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from threading import Lock

from dr_drills.failover.hosts.interfaces import CommandRunner
from govcloud.parallel import BackgroundCalls
from govcloud.text import Text, abbreviate_names
from inventories.components import CACHE_COMPONENTS, Component
from inventories.fences import SiteNetworks, exclude_addresses, render_expiring_block
from inventories.fleet import Fleet

BLOCK_DURATION_S = 600
BLOCK_SCRIPT = 'printf %s "$1" | nft -f - && { ss -HK "$2" >/dev/null 2>&1 || :; }'
COMMAND_TIMEOUT_S = 10.0
REMOVAL_WAIT_S = 1.5
"""How long unfencing waits for the application hosts. It is well below the timeout of the plan step."""


class DepartmentFences:
    """Adds and removes the firewall rules that block a lost site on application hosts, in background threads."""

    def __init__(self, fleet: Fleet, runner: CommandRunner, note: Callable[[Text], None]) -> None:
        self._hosts, self._runner, self._note = fleet.running(Component.APPLICATION), runner, note
        self._caches = [host.address for host in fleet.running(*CACHE_COMPONENTS)]
        self._locks = {host.name: Lock() for host in self._hosts}
        self._latest: dict[str, Sequence[str]] = {}
        """The last command for the fence around each site."""

    def add_rules(self, site: str, networks: SiteNetworks, socket_filter: str) -> None:
        """Start blocking a site on the hosts of all other sites, and return at once.

        `socket_filter` selects the established connections to close, in the syntax of `ss`.
        """
        rules = render_expiring_block(site, exclude_addresses(networks[site], self._caches), BLOCK_DURATION_S)
        self._start_commands(site, ("sh", "-c", BLOCK_SCRIPT, "block", rules, socket_filter))

    @contextmanager
    def remove_rules(self, site: str, argv: Sequence[str]) -> Iterator[None]:
        """Remove a site's fence rules while the `with` block runs, then warn about hosts that did not confirm it."""
        calls, until = self._start_commands(site, argv), time.monotonic() + REMOVAL_WAIT_S
        yield
        failed = {name for name, result in calls.collect(until - time.monotonic()).items() if result is not None}
        if (names := abbreviate_names(sorted(failed | calls.pending))).en:
            self._note(
                Text(
                    f"{names.en} did not confirm that the fence around {site} is lifted; "
                    f"their rules expire within {BLOCK_DURATION_S // 60} minutes",
                    f"{names.zh} 未确认已解除对 {site} 的隔离；其规则将在 {BLOCK_DURATION_S // 60} 分钟内自行失效",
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
