"""Fences a site with nftables rules on the database-related hosts of all other sites, and reads the rules back."""

import json
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from ipaddress import IPv4Network
from typing import Any

from dr_drills.failover.hosts.department_fences import DepartmentFences
from dr_drills.failover.hosts.interfaces import CommandRunner, FenceStatus, FenceStatusBySite
from govcloud.adaptive_poller import AdaptivePoller
from govcloud.errors import OutsideFailed
from govcloud.parallel import Unknown
from govcloud.text import Text
from inventories.components import DATABASE_COMPONENTS, Component
from inventories.fences import FENCE_TABLE_PREFIX, SiteNetworks, fence_table_name, render_fence_rules
from inventories.fleet import Fleet, Host

BlockedNetworks = dict[str, set[IPv4Network]]
"""The networks that a host blocks, by the nftables table of each fence."""
RulesByHost = Mapping[Host, BlockedNetworks | Unknown]
CRITICAL_COMPONENTS = (*DATABASE_COMPONENTS, Component.ETCD)
"""The components that elect the primary or acknowledge writes. A fence must cover every host that runs one."""
FENCING_COMPONENTS = (*CRITICAL_COMPONENTS, Component.PROXY, Component.APP)
"""The components whose hosts get fence rules and must confirm them: all that a lost site can connect to."""
COMMAND_TIMEOUT_S = 4.0
POLL_TIMEOUT_S = 1.5
"""Timeout for the first poll of the rules. Later polls wait up to COMMAND_TIMEOUT_S for hosts that were slow before."""
CACHE_TTL_S = 1.0
"""How long firewall rules read from the hosts are cached. Setting or lifting a fence invalidates the cache."""
FENCE_DIRECTORY = "/var/lib/govcloud/fences"
"""The hosts' nftables.conf includes this directory, so fences survive a reboot or a reload of the rules."""
FENCE_SCRIPT = """
set -e
printf %s "$3" | nft -f -
ss -HK "$4" >/dev/null 2>&1 || :
mkdir -p "$1"
printf %s "$3" >"$1.$$"
sync "$1.$$"
mv "$1.$$" "$1/$2"
sync "$1" "${1%/*}"
nft -j list ruleset
"""
"""The shell script that loads a fence's nftables rules on a host and saves them so that they survive a reboot.

It also kills established connections, or clients would keep waiting for a site that no longer responds. The rules file
is written outside the fence directory first, because a partial file there would stop all rules from loading. The file
is flushed before the fence is reported, so that a power cut cannot lift the fence.
"""
UNFENCE_SCRIPT = """
set -e
rm -f "$1/$2"
[ ! -d "$1" ] || sync "$1"
printf 'add table inet %s\\ndelete table inet %s\\n' "$2" "$2" | nft -f -
nft -j list ruleset
"""
LIST_RULES_COMMAND = ("nft", "-j", "list", "ruleset")


class HostFirewallFencer:
    """Fences a site with nftables rules on the other sites' hosts, so that no access to routers is needed."""

    def __init__(
        self, fleet: Fleet, hosts: CommandRunner, networks: SiteNetworks, note: Callable[[Text], None] = lambda _: None
    ) -> None:
        """`note` receives a warning if fence rules may remain on the host of a managed application."""
        self._places = fleet.running(*FENCING_COMPONENTS)
        self._departments = DepartmentFences(fleet, hosts, note)
        self._hosts, self._networks = hosts, networks
        self.hosts = tuple(server.name for server in self._places)
        self.is_site_unreachable: Callable[[str], bool] = lambda _: False
        """Returns whether all observers find a site unreachable; its hosts are then not waited for."""
        self._poll = AdaptivePoller(POLL_TIMEOUT_S, lambda server: self.is_site_unreachable(server.site))
        self._change_count = 0
        self._reachable_sites = set(networks)
        self._cache: tuple[int, float, FenceStatusBySite] = (-1, 0.0, {})
        """The cached fence status as (change count, time, status). Any change to a fence makes it stale."""

    def fence(self, site: str) -> FenceStatus:
        """Block the site's networks on the hosts of every other site, and return which hosts confirm the rules.

        Raises OutsideFailed if a database or etcd host at a reachable site fails to do so.
        """
        rules = render_fence_rules(site, self._networks)
        socket_filter = f"( {' or '.join(f'dst {network}' for network in self._networks[site])} )"
        argv = ("sh", "-c", FENCE_SCRIPT, "fence", FENCE_DIRECTORY, fence_table_name(site), rules, socket_filter)
        self._departments.add_rules(site, self._networks, socket_filter)
        results = self._change_rules(site, argv)
        if (
            site not in self._reachable_sites
        ):  # If the site is reachable, the cache also needs the rules of its own hosts.
            self._cache = self._change_count, time.monotonic(), self._build_status_by_site(results)
        return self._build_status(site, results)

    def unfence(self, site: str) -> FenceStatus:
        """Lift the fence and return whether each host still blocks the site. Raises OutsideFailed if a host fails."""
        argv = ("sh", "-c", UNFENCE_SCRIPT, "unfence", FENCE_DIRECTORY, fence_table_name(site))
        with self._departments.remove_rules(site, argv):
            return self._build_status(site, self._change_rules(site, argv))

    def read_fences(self) -> FenceStatusBySite:
        """Return, for each site, whether each host at the other reachable sites blocks it.

        An unresponsive database or etcd host has the value None; other unresponsive hosts are left out.
        """
        orders, at, found = self._cache
        if orders != self._change_count or time.monotonic() > at + CACHE_TTL_S:
            orders, at, found = self._cache = self._change_count, time.monotonic(), self._poll_fences()
        return found

    def _poll_fences(self) -> FenceStatusBySite:
        is_first = not self._cache[2]
        results = self._poll(
            {
                server: partial(self._run_and_parse_rules, server, LIST_RULES_COMMAND, COMMAND_TIMEOUT_S)
                for server in self._places
            },
            POLL_TIMEOUT_S if is_first else COMMAND_TIMEOUT_S,
        )
        self._reachable_sites = _list_responding_sites(results)
        return self._build_status_by_site(results)

    def _build_status_by_site(self, results: RulesByHost) -> FenceStatusBySite:
        rules = {server: None if isinstance(result, Unknown) else result for server, result in results.items()}
        reachable = _list_responding_sites(results)
        return {
            site: {
                server.name: None if found is None else self._blocks_site(site, found)
                for server, found in rules.items()
                if server.site != site and server.site in reachable and (found is not None or _is_critical_host(server))
            }
            for site in self._networks
        }

    def _change_rules(self, site: str, argv: Sequence[str]) -> RulesByHost:
        calls = {
            server: partial(self._run_and_parse_rules, server, argv, COMMAND_TIMEOUT_S)
            for server in self._places
            if server.site != site
        }
        results = self._poll(calls, COMMAND_TIMEOUT_S)
        self._change_count += 1
        reachable = _list_responding_sites(results)
        unresponsive = {
            server: result.reason
            for server, result in results.items()
            if isinstance(result, Unknown) and _is_critical_host(server)
        }
        failed = {server.name: reason for server, reason in unresponsive.items() if server.site in reachable}
        if failed or not reachable:
            en = "; ".join(f"{host}: {reason.en}" for host, reason in failed.items())
            zh = "；".join(f"{host}：{reason.zh}" for host, reason in failed.items())
            raise OutsideFailed(
                Text(en or "cannot change the fence: no host at any other site responds", zh or "其他中心没有主机应答"),
                code="fence-change-failed",
                where=site,
            )
        return results

    def _build_status(self, site: str, results: RulesByHost) -> FenceStatus:
        return {
            server.name: self._blocks_site(site, result)
            for server, result in results.items()
            if not isinstance(result, Unknown)
        }

    def _run_and_parse_rules(self, server: Host, argv: Sequence[str], seconds: float) -> BlockedNetworks:
        return parse_blocked_networks(self._hosts.run(server.name, argv, seconds))

    def _blocks_site(self, site: str, rules: BlockedNetworks) -> bool:
        return set(self._networks[site]) <= rules.get(fence_table_name(site), set())


def parse_blocked_networks(listed: str) -> BlockedNetworks:
    """Parse `nft -j list ruleset` and return the blocked networks by fence table."""
    networks: BlockedNetworks = {}
    for entry in json.loads(listed)["nftables"]:
        rule = entry.get("rule", {})
        if (
            rule.get("table", "").startswith(FENCE_TABLE_PREFIX)
            and rule["chain"] == "input"
            and {"drop": None} in rule["expr"]
        ):
            networks.setdefault(rule["table"], set()).update(_parse_source_networks(rule["expr"]))
    return networks


def _parse_source_networks(expressions: Sequence[Mapping[str, Any]]) -> Iterator[IPv4Network]:
    for expression in expressions:
        match = expression.get("match", {})
        if match.get("left", {}).get("payload", {}).get("field") == "saddr":
            right = match["right"]
            for member in right["set"] if isinstance(right, dict) and "set" in right else [right]:
                prefix = member["prefix"] if isinstance(member, dict) else {"addr": member, "len": 32}
                yield IPv4Network(f"{prefix['addr']}/{prefix['len']}")


def _list_responding_sites(results: RulesByHost) -> set[str]:
    """Return the sites at which any host answered."""
    return {server.site for server, result in results.items() if not isinstance(result, Unknown)}


def _is_critical_host(server: Host) -> bool:
    return server.runs(*CRITICAL_COMPONENTS)
