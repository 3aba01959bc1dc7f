"""Collects the SSH host keys of new servers and checks which hosts accept an SSH login."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from threading import Event as Flag

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.ansible import Door
from inventories.boot import Stop
from inventories.consoles import Connect, Shown, collect
from inventories.hostkeys import KnownHosts
from inventories.jumps import Jump, open_jump
from inventories.opening import KNOWN_HOSTS, Opened
from playbooks.controller.configured import Entry
from playbooks.controller.readiness import Enter, reach

BOOT_SECONDS = 300.0
"""The minimum timeout for a new server to accept SSH, if the topology sets no `limits.boot`."""
REACH_SECONDS = 20.0
"""The timeout for a previously configured server to accept SSH."""


@dataclass(frozen=True)
class Ways:
    """The functions that read server consoles and probe hosts over SSH. None selects the production implementation."""

    consoles: Connect | None = None
    enter: Enter | None = None


def enter_all(
    opened: Opened,
    hosts: Iterable[str],
    entries: Mapping[str, Entry],
    stop: Flag,
    ways: Ways,
    *,
    refresh: bool,
    note: Callable[[Text], None],
) -> dict[str, GovcloudError]:
    """Check the SSH login to each host and return the errors by host.

    The host keys of new servers are first read from their console logs; with `refresh`, those of all servers are.
    """
    everyone = tuple(hosts)
    barred = _barred({host: opened.doors[host] for host in everyone})
    wanted = {
        host: (opened.register.by_name[host].address, opened.built.servers[host])
        for host in everyone
        if host not in barred
    }
    sites = {host: opened.cloud.sites[opened.register.by_name[host].site] for host in wanted}
    known = KnownHosts(opened.home.folder / KNOWN_HOSTS)
    known.follow(wanted)
    if strange := known.unknown(wanted):
        count = len(strange)
        note(Text(f"waiting until {count} new server(s) have booted", f"正在等待 {count} 台新服务器启动"))
    shown: dict[str, list[Shown]] = {}
    for host in wanted if refresh else strange:
        shown.setdefault(sites[host].openstack, []).append(Shown(host, *wanted[host], known=host not in strange))
    # An explicit `limits.boot` applies as it is. Otherwise the timeout grows with the boot time observed here.
    limits = {
        site.openstack: float(site.limits.boot) for site in sites.values() if "boot" in site.limits.model_fields_set
    }
    began = time.monotonic()
    collected = collect(shown, limits, stop, ways.consoles)
    if collected.keys:
        known.keep(collected.keys)
    boot = max(BOOT_SECONDS, time.monotonic() - began)
    doors = {host: (wanted[host][0], opened.doors[host]) for host in wanted if host not in collected.failures}
    patience = {
        host: REACH_SECONDS if _met(entries.get(host), wanted[host][1]) else limits.get(sites[host].openstack, boot)
        for host in doors
    }
    shut = reach(doors, patience, stop, ways.enter)
    explained = {host: _explained(error, collected.stops.get(host)) for host, error in shut.items()}
    return {**barred, **collected.failures, **explained}


def _explained(error: GovcloudError, stop: Stop | None) -> GovcloudError:
    """Add the boot problem found in a host's console log, if any, to its login error."""
    if stop is None:
        return error
    what = Text(f"{error.what.en}; its console log shows: {stop.what.en}", f"{error.what.zh}：控制台显示{stop.what.zh}")
    return OutsideFailed(what, code=error.code, where=error.where, fix=stop.fix)


def _barred(doors: Mapping[str, Door]) -> dict[str, GovcloudError]:
    """Connect to each jump host once, and return an error for every host behind one that fails."""
    behind: dict[Jump, list[str]] = {}
    for host, door in doors.items():
        if door.way and door.way.jump:
            behind.setdefault(door.way.jump, []).append(host)
    with ThreadPoolExecutor(len(behind) or 1, "jump") as pool:
        refusals = zip(behind, pool.map(_refusal, behind), strict=True)
        return {
            host: OutsideFailed(refusal.what, code=refusal.code, where=host, fix=refusal.fix)
            for jump, refusal in refusals
            if refusal
            for host in behind[jump]
        }


def _refusal(jump: Jump) -> OutsideFailed | None:
    try:
        open_jump(jump)
    except OutsideFailed as error:
        return error
    return None


def _met(entry: Entry | None, server: str) -> bool:
    return entry is not None and entry.server == server
