"""Exports a directory for reaching the hosts without govcloud: addresses, keys, ssh config and inventory."""

import json
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text
from inventories.ansible import SshTarget, list_login_settings, render_static_inventory
from inventories.hosts import PlannedHost
from inventories.jumps import USER_SSH_CONFIGS, JumpChain
from inventories.loading import KNOWN_HOSTS, LoadedInventory
from inventories.runtime import write_private

CONFIG = Path("ssh_config")
RUN_ON_HOSTS_SCRIPT = """\
#!/bin/sh
# ./on SITES HOSTS 'COMMAND' runs a command over ssh on each host that hosts.txt lists for both.
# HOSTS are kinds, services or names; several: 'donghai|anxi', all: .+
cd "$(dirname "$0")" || exit 2
hosts=$(awk -v sites="^($1)\\$" -v hosts="^($2)\\$" \\
  '!/^#/ && $1 ~ sites && ($2 ~ hosts || $3 ~ hosts || $4 ~ hosts) { print $4 }' hosts.txt)
[ -n "$hosts" ] || { echo "hosts.txt has no $2 at $1" >&2; exit 2; }
failed=0
for host in $hosts; do
  echo "== $host"
  ssh -n -F ssh_config "$host" "$3" || failed=1
done
exit "$failed"
"""


def export_access_directory(inventory: LoadedInventory, folder: Path) -> tuple[str, ...]:
    """Write SSH keys, an ssh config and an inventory to `folder`, so that hosts can be reached without govcloud.

    Return the names of the exported hosts. All paths in the files are relative, so the folder can be moved.

    Raises InputInvalid if the path already exists, and GateRefused if no host has been deployed yet.
    """
    hosts = [host for host in inventory.registry.hosts if inventory.ssh_targets[host.name].key.exists()]
    known = inventory.home.folder / KNOWN_HOSTS
    if not hosts or not known.exists():
        raise GateRefused(
            Text(
                "no host has been deployed and had its SSH host key recorded yet",
                "该云尚无已部署并确认过主机密钥的主机",
            ),
            code="no-accessible-hosts",
            where=inventory.cloud.name,
            fix=Text("run govcloud deploy first", "请先运行 govcloud deploy"),
        )
    try:
        folder.mkdir(mode=0o700, parents=True)
        (folder / "keys").mkdir(mode=0o700)
    except FileExistsError as error:
        raise InputInvalid(
            Text("the export directory already exists", "导出目录已存在"),
            code="access-directory-exists",
            where=str(folder),
            fix=Text("choose a new directory, or remove the existing one first", "请指定新的目录，或先删除原目录"),
        ) from error
    targets = {name: _with_relative_paths(target) for name, target in inventory.ssh_targets.items()}
    for host in hosts:
        for key in filter(None, (inventory.ssh_targets[host.name].key, inventory.ssh_targets[host.name].renewed_key)):
            write_private(folder / "keys" / key.name, key.read_text(encoding="utf-8"))
    write_private(folder / KNOWN_HOSTS, known.read_text(encoding="utf-8"))
    write_private(folder / CONFIG, "\n".join(_ssh_config_lines(hosts, targets)))
    write_private(folder / "hosts.txt", "\n".join(_host_table_lines(inventory, hosts)))
    write_private(
        folder / "inventory.json", json.dumps(render_static_inventory(inventory.inventory, targets), indent=1)
    )
    write_private(folder / "on", RUN_ON_HOSTS_SCRIPT)
    (folder / "on").chmod(0o700)
    return tuple(host.name for host in hosts)


def _with_relative_paths(target: SshTarget) -> SshTarget:
    """Return a host's SSH settings with paths relative to the access directory."""
    route = target.route and replace(
        target.route, jump=target.route.jump and JumpChain(target.route.jump.hosts, CONFIG)
    )
    renewed = target.renewed_key and Path("keys") / target.renewed_key.name
    return replace(
        target, renewed_key=renewed, key=Path("keys") / target.key.name, known_hosts=Path(KNOWN_HOSTS), route=route
    )


def _ssh_config_lines(hosts: list[PlannedHost], targets: Mapping[str, SshTarget]) -> Iterator[str]:
    """Yield the lines of ssh_config: one block per host, then includes of the user's own config for jump hosts."""
    for host in hosts:
        target = targets[host.name]
        route = target.route
        yield f"Host {host.name}"
        yield f"  HostName {route.address if route else host.address}"
        yield f"  HostKeyAlias {host.address}"
        yield f"  User {target.user}"
        yield f"  IdentityFile {target.key}"
        if route and route.jump:
            yield f"  ProxyJump {','.join(route.jump.hosts)}"
        plain = replace(target, route=None)
        yield from (f"  {setting}" for setting in list_login_settings(plain, host.address))
        yield from ("  BatchMode yes", "  ConnectTimeout 5", "  ServerAliveInterval 5", "  LogLevel ERROR", "")
    yield from ("Host *", *(f"  Include {file}" for file in USER_SSH_CONFIGS), "")


def _host_table_lines(inventory: LoadedInventory, hosts: list[PlannedHost]) -> Iterator[str]:
    rows = [("# site", "kind", "service", "host", "address")]
    rows += [(h.site, inventory.registry.service(h).kind, h.service, h.name, h.address) for h in hosts]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    yield from ("  ".join(map(str.ljust, row, widths, strict=False)).rstrip() for row in rows)
    yield ""
