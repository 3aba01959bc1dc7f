"""Logs in to the departments' servers, and tries TCP connections from there."""

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Event

from govcloud.errors import GovcloudError
from govcloud.text import Text
from inventories.ansible import SshTarget
from inventories.consoles import ConsoleTarget, collect_host_keys
from inventories.hostkeys import KnownHosts
from inventories.loading import LoadedInventory, build_self_managed_target
from inventories.outputs import ReadStackOutputs
from operations.isolated_failover.isolation import PROBE_SCRIPT
from operations.isolated_failover.on_hosts.try_connections import CONNECT_TIMEOUT_S, PARALLEL_CONNECTIONS
from operations.tenant_isolation.paths import NetworkPath
from operations.tenant_isolation.servers import TenantServer
from playbooks.controller.connections import HostConnections

PARALLEL_LOGINS = 16
LOGIN_TIMEOUT_S = 20.0
HOST_KEY_FOLDER = "self-managed-host-keys"
"""The folder that caches SSH host keys. It is outside the shared state, because `status` holds no lock on that."""


def build_ssh_targets(
    inventory: LoadedInventory, outputs: ReadStackOutputs, servers: Collection[TenantServer]
) -> dict[TenantServer, SshTarget]:
    """Return the SSH settings of each server whose host key is known or can be read from its console log."""
    known = KnownHosts(inventory.home.root / HOST_KEY_FOLDER / inventory.cloud.name)
    known.path.parent.mkdir(mode=0o700, exist_ok=True)
    own = {one.label: one for one in servers if not one.is_managed}
    identities = {label: (str(one.address), one.id) for label, one in own.items()}
    consoles: dict[str, list[ConsoleTarget]] = {}
    for label in known.find_unknown(identities):
        # `known` reads the log once, instead of waiting for a boot.
        target = ConsoleTarget(label, *identities[label], known=True)
        consoles.setdefault(inventory.cloud.sites[own[label].site].openstack, []).append(target)
    known.store(collect_host_keys(consoles, {}, Event()).keys)
    known.update_addresses(identities)
    targets = {one: inventory.ssh_targets[one.name] for one in servers if one.is_managed}
    for one in (own[label] for label in own.keys() - set(known.find_unknown(identities))):
        place, user = (one.site, one.department, str(one.address)), inventory.cloud.images[one.image].user
        targets[one] = build_self_managed_target(inventory, outputs, place, user, known.path)
    return targets


def probe_paths(
    targets: Mapping[TenantServer, SshTarget], sources: Iterable[TenantServer], paths: Iterable[NetworkPath]
) -> tuple[dict[NetworkPath, bool], dict[TenantServer, Text]]:
    """Return whether each probed TCP path is open, and the reason for each source that could not probe."""
    by_source: dict[TenantServer, list[NetworkPath]] = {source: [] for source in sources}
    for path in paths:
        if path.protocol == "tcp":
            by_source[path.source].append(path)
    opened: dict[NetworkPath, bool] = {}
    failures: dict[TenantServer, Text] = {}
    with ThreadPoolExecutor(PARALLEL_LOGINS) as pool:
        results = pool.map(lambda source: _probe_from(source, targets.get(source), by_source[source]), by_source)
        for source, result in zip(by_source, results, strict=True):
            if isinstance(result, Text):
                failures[source] = result
            else:
                opened |= result
    return opened, failures


def _probe_from(
    source: TenantServer, target: SshTarget | None, paths: Sequence[NetworkPath]
) -> dict[NetworkPath, bool] | Text:
    """Log in to `source` with the SSH settings `target`. Return whether each path is open, or why probing failed."""
    if target is None:
        return Text("its console log shows no SSH host key", "其控制台日志中没有 SSH 主机密钥")
    request = {"inside": [(str(one.target.address), one.ports[0]) for one in paths], "outside": [], "gateway": ""}
    # This is no typed call, because a self-managed server may have only Python 3.7.
    argv = ("python3", "-I", "-c", PROBE_SCRIPT.read_text(encoding="utf-8"))
    timeout_s = 2 * LOGIN_TIMEOUT_S + CONNECT_TIMEOUT_S * len(paths) / PARALLEL_CONNECTIONS
    try:
        with closing(HostConnections({"ssh": (str(source.address), target)})) as hosts:
            answers = json.loads(hosts.run("ssh", argv, timeout_s, json.dumps(request)))["inside"]
        return dict(zip(paths, map(bool, answers), strict=True))
    except GovcloudError as error:
        return error.what
    except ValueError, KeyError, TypeError:
        return Text("the probe's output is unreadable", "无法解读探测程序的输出")
