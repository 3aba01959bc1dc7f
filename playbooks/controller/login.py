"""Collects the SSH host keys of new servers and checks which hosts accept an SSH login."""

import time
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from threading import Event

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text, abbreviate_names
from inventories.ansible import SshTarget
from inventories.boot import BootProblem
from inventories.consoles import ConnectToSite, ConsoleTarget, collect_host_keys
from inventories.hostkeys import KnownHosts
from inventories.jumps import JumpChain, connect_jump_chain, require_forwarding
from inventories.loading import KNOWN_HOSTS, LoadedInventory
from playbooks.controller.configured import HostConfigRecord
from playbooks.controller.readiness import SshProbe, check_readiness

BOOT_TIMEOUT_S = 300.0
"""The minimum timeout for a new server to accept SSH, if the topology sets no `limits.boot`."""
KNOWN_HOST_TIMEOUT_S = 20.0
"""The timeout for a previously configured server to accept SSH."""
EARLY_IDLE_TIMEOUT_S = 30.0
"""How long `save_new_host_keys` waits for a silent console. It is short, because the next deployment tries again."""


@dataclass(frozen=True)
class HostAccessBackends:
    """The functions that read server consoles and probe hosts over SSH. None selects the production implementation."""

    consoles: ConnectToSite | None = None
    probe: SshProbe | None = None


def check_logins(
    loaded: LoadedInventory,
    hosts: Iterable[str],
    entries: Mapping[str, HostConfigRecord],
    stop: Event,
    host_access: HostAccessBackends,
    *,
    refresh: bool,
    note: Callable[[Text], None],
) -> dict[str, GovcloudError]:
    """Check the SSH login to each host and return the errors by host.

    The host keys of new servers are first read from their console logs; with `refresh`, those of all servers are.
    """
    all_hosts = tuple(hosts)
    jump_errors = _jump_host_errors({host: loaded.ssh_targets[host] for host in all_hosts})
    wanted = {
        host: (loaded.registry.by_name[host].address, loaded.deployed.servers[host])
        for host in all_hosts
        if host not in jump_errors
    }
    sites = {host: loaded.cloud.sites[loaded.registry.by_name[host].site] for host in wanted}
    known = KnownHosts(loaded.home.folder / KNOWN_HOSTS)
    known.update_addresses(wanted)
    if new_hosts := known.find_unknown(wanted):
        count = len(new_hosts)
        note(Text(f"waiting until {count} new server(s) have booted", f"正在等待 {count} 台新服务器启动"))
    shown: dict[str, list[ConsoleTarget]] = {}
    for host in wanted if refresh else new_hosts:
        shown.setdefault(sites[host].openstack, []).append(
            ConsoleTarget(host, *wanted[host], known=host not in new_hosts)
        )
    # An explicit `limits.boot` applies as it is. Otherwise the timeout grows with the boot time observed here.
    limits = {
        site.openstack: float(site.limits.boot) for site in sites.values() if "boot" in site.limits.model_fields_set
    }
    began = time.monotonic()
    collected = collect_host_keys(shown, limits, stop, host_access.consoles)
    if collected.keys:
        known.store(collected.keys)
    boot = max(BOOT_TIMEOUT_S, time.monotonic() - began)
    targets = {host: (wanted[host][0], loaded.ssh_targets[host]) for host in wanted if host not in collected.failures}
    unconfigured = {host for host in targets if not _was_configured(entries.get(host), wanted[host][1])}
    timeouts = {
        host: limits.get(sites[host].openstack, boot) if host in unconfigured else KNOWN_HOST_TIMEOUT_S
        for host in targets
    }
    login_errors = {
        host: error
        for host, error in check_readiness(targets, timeouts, stop, host_access.probe).items()
        # The base role synchronises the clock of a new host, and refuses the host if it cannot.
        if not (error.code == "host-clock-skewed" and host in unconfigured)
    }
    explained = {
        host: _add_console_diagnosis(error, collected.boot_problems.get(host)) for host, error in login_errors.items()
    }
    return {**jump_errors, **collected.failures, **explained}


def save_new_host_keys(
    loaded: LoadedInventory, stop: Event, note: Callable[[Text], None], consoles: ConnectToSite | None = None
) -> None:
    """Store the host keys of new servers without logging in, and note the hosts whose keys did not appear.

    A server prints its keys once, and Nova drops its console log when it is restarted or migrated.
    """
    hosts, known = loaded.registry.by_name, KnownHosts(loaded.home.folder / KNOWN_HOSTS)
    servers = {host: (hosts[host].address, server) for host, server in loaded.deployed.servers.items()}
    targets: dict[str, list[ConsoleTarget]] = {}
    for host in known.find_unknown(servers):
        entry = loaded.cloud.sites[hosts[host].site].openstack
        targets.setdefault(entry, []).append(ConsoleTarget(host, *servers[host]))
    if not targets:
        return
    note(Text("reading the SSH host keys of the new servers", "正在读取新服务器的 SSH 主机密钥"))
    collected = collect_host_keys(targets, {}, stop, consoles, EARLY_IDLE_TIMEOUT_S)
    if collected.keys:
        known.store(collected.keys)
    if collected.failures:
        names = abbreviate_names(sorted(collected.failures))
        note(
            Text(
                f"the host keys of {names.en} are not known yet: run this again before they are restarted or migrated",
                f"尚未获得 {names.zh} 的主机密钥：请在其重启或迁移之前再次执行本命令",
            )
        )


def _add_console_diagnosis(error: GovcloudError, stop: BootProblem | None) -> GovcloudError:
    """Add the boot problem found in a host's console log, if any, to its login error."""
    if stop is None:
        return error
    what = Text(f"{error.what.en}; its console log shows: {stop.what.en}", f"{error.what.zh}：控制台显示{stop.what.zh}")
    return OutsideFailed(what, code=error.code, where=error.where, fix=stop.fix)


def _jump_host_errors(targets: Mapping[str, SshTarget]) -> dict[str, GovcloudError]:
    """Connect to each jump host once, and return an error for every host behind one that fails."""
    behind: dict[JumpChain, list[str]] = {}
    addresses: dict[JumpChain, str] = {}
    for host, target in targets.items():
        if target.route and target.route.jump:
            behind.setdefault(target.route.jump, []).append(host)
            addresses.setdefault(target.route.jump, target.route.address)
    with ThreadPoolExecutor(len(behind) or 1, "jump") as pool:
        refusals = zip(behind, pool.map(_try_jump_host, behind, addresses.values()), strict=True)
        return {
            host: OutsideFailed(refusal.what, code=refusal.code, where=host, fix=refusal.fix)
            for jump, refusal in refusals
            if refusal
            for host in behind[jump]
        }


def _try_jump_host(jump: JumpChain, address: str) -> OutsideFailed | None:
    try:
        connect_jump_chain(jump)
        require_forwarding(jump, address)  # a refused forward would look like a server that is still booting
    except OutsideFailed as error:
        return error
    return None


def _was_configured(entry: HostConfigRecord | None, server: str) -> bool:
    return entry is not None and entry.server == server
