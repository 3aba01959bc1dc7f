"""Fences a site with nftables rules on the database-related hosts of all other sites, and reads the rules back."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from ipaddress import IPv4Network
from typing import Any

from dr_drills.failover.actions.tools import Hosts
from dr_drills.failover.hosts.borders import Fences, Refusing
from dr_drills.failover.hosts.impatient import Impatient
from govcloud.errors import OutsideFailed
from govcloud.parallel import Unknown
from govcloud.text import Text
from health.probes.fleet import Fleet, Place
from inventories.fences import MARK, Networks, rules_of, table_of

Rules = dict[str, set[IPv4Network]]
"""The networks that a host blocks, by the nftables table of each fence."""
Listed = Mapping[Place, Rules | Unknown]
DECIDING = ("patroni_scope", "etcd_cluster")
"""Inventory variables of hosts that elect the primary or acknowledge writes. A fence must cover all such hosts."""
PARTS = (*DECIDING, "haproxy_clusters", "app_database")
"""Inventory variables of all hosts that a lost site connects to."""
ORDER_S = 4.0
LOOK_S = 1.5
"""Timeout for one poll of the rules. A host that responds later is waited for in the next poll."""
FRESH_S = 1.0
"""How long the rules are cached, unless a fence is set or lifted. They do not change by themselves."""
FOLDER = "/var/lib/govcloud/fences"
"""The hosts' nftables.conf includes this directory, so fences survive a reboot or a reload of the rules."""
SET = """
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
"""Also kills established connections, or clients would keep waiting for a site that no longer responds.

The file is written outside the directory first, because a partial file there would stop all rules from loading. It is
flushed before the fence is reported, so that a power cut cannot lift the fence.
"""
LIFT = """
set -e
rm -f "$1/$2"
[ ! -d "$1" ] || sync "$1"
printf 'add table inet %s\\ndelete table inet %s\\n' "$2" "$2" | nft -f -
nft -j list ruleset
"""
LIST = ("nft", "-j", "list", "ruleset")


class HostFences:
    """Implements SiteFencer with host firewalls, so that fencing needs no access to routers."""

    def __init__(self, fleet: Fleet, hosts: Hosts, networks: Networks) -> None:
        self._places = tuple(place for place in fleet.places if any(part in place.own for part in PARTS))
        self._hosts, self._networks = hosts, networks
        self.hosts = tuple(place.host for place in self._places)
        self.is_missed: Callable[[str], bool] = lambda _: False
        """Returns whether all observers find a site unreachable; its hosts are then not waited for."""
        self._ask = Impatient(LOOK_S, lambda place: self.is_missed(place.site))
        self._orders = 0
        self._awake = set(networks)
        self._seen: tuple[int, float, Fences] = (-1, 0.0, {})
        """The cached status: (change count, time, status). A read that overlapped a change has an outdated count."""

    def fence(self, site: str) -> Refusing:
        """Block the site's networks on the hosts of every other site, and return which hosts confirm the rules.

        Raises OutsideFailed if a database or etcd host at a reachable site fails to do so.
        """
        rules = rules_of(site, self._networks)
        there = f"( {' or '.join(f'dst {network}' for network in self._networks[site])} )"
        told = self._order(site, ("sh", "-c", SET, "fence", FOLDER, table_of(site), rules, there))
        if site not in self._awake:  # If the site is reachable, the cache also needs the rules of its own hosts.
            self._seen = self._orders, time.monotonic(), self._fences(told)
        return self._refusing(site, told)

    def unfence(self, site: str) -> Refusing:
        """Lift the fence and return which hosts still block the site. Raises OutsideFailed as `fence` does."""
        return self._refusing(site, self._order(site, ("sh", "-c", LIFT, "unfence", FOLDER, table_of(site))))

    def fenced(self) -> Fences:
        """Return, for each site, whether each host at the other reachable sites blocks it.

        An unresponsive database or etcd host has the value None; other unresponsive hosts are left out.
        """
        orders, at, found = self._seen
        if orders != self._orders or time.monotonic() > at + FRESH_S:
            orders, at, found = self._seen = self._orders, time.monotonic(), self._listed()
        return found

    def _listed(self) -> Fences:
        told = self._ask({place: partial(self._rules, place, LIST, ORDER_S) for place in self._places}, LOOK_S)
        self._awake = _answering(told)
        return self._fences(told)

    def _fences(self, told: Listed) -> Fences:
        rules = {place: None if isinstance(said, Unknown) else said for place, said in told.items()}
        awake = _answering(told)
        return {
            site: {
                place.host: None if found is None else self._refuses(site, found)
                for place, found in rules.items()
                if place.site != site and place.site in awake and (found is not None or _decides(place))
            }
            for site in self._networks
        }

    def _order(self, site: str, words: Sequence[str]) -> Listed:
        asked = {p: partial(self._rules, p, words, ORDER_S) for p in self._places if p.site != site}
        told = self._ask(asked, ORDER_S)
        self._orders += 1
        awake = _answering(told)
        silent = {p: said.reason for p, said in told.items() if isinstance(said, Unknown) and _decides(p)}
        failed = {place.host: reason for place, reason in silent.items() if place.site in awake}
        if failed or not awake:
            en = "; ".join(f"{host}: {reason.en}" for host, reason in failed.items())
            zh = "；".join(f"{host}：{reason.zh}" for host, reason in failed.items())
            raise OutsideFailed(
                Text(en or "no host at any other site responds", zh or "其他中心没有主机应答"),
                code="fence-change-failed",
                where=site,
            )
        return told

    def _refusing(self, site: str, told: Listed) -> Refusing:
        return {p.host: self._refuses(site, said) for p, said in told.items() if not isinstance(said, Unknown)}

    def _rules(self, place: Place, words: Sequence[str], seconds: float) -> Rules:
        return refused(self._hosts.run(place.host, words, seconds))

    def _refuses(self, site: str, rules: Rules) -> bool:
        return set(self._networks[site]) <= rules.get(table_of(site), set())


def refused(listed: str) -> Rules:
    """Parse `nft -j list ruleset` and return the blocked networks by fence table."""
    found: Rules = {}
    for row in json.loads(listed)["nftables"]:
        rule = row.get("rule", {})
        if rule.get("table", "").startswith(MARK) and rule["chain"] == "input" and {"drop": None} in rule["expr"]:
            found.setdefault(rule["table"], set()).update(_sources(rule["expr"]))
    return found


def _sources(expressions: Sequence[Mapping[str, Any]]) -> Iterator[IPv4Network]:
    for expression in expressions:
        match = expression.get("match", {})
        if match.get("left", {}).get("payload", {}).get("field") == "saddr":
            right = match["right"]
            for member in right["set"] if isinstance(right, dict) and "set" in right else [right]:
                prefix = member["prefix"] if isinstance(member, dict) else {"addr": member, "len": 32}
                yield IPv4Network(f"{prefix['addr']}/{prefix['len']}")


def _answering(told: Listed) -> set[str]:
    """Return the sites at which any host answered."""
    return {place.site for place, said in told.items() if not isinstance(said, Unknown)}


def _decides(place: Place) -> bool:
    return any(part in place.own for part in DECIDING)
