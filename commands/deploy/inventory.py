"""`govcloud inventory`: the Ansible dynamic inventory, and an export for logging in to hosts without govcloud."""

import json
import os
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Console
from govcloud.errors import OutsideFailed, WrongUsage
from govcloud.text import Text

if TYPE_CHECKING:
    from inventories.ansible import SshTarget
    from inventories.loading import LoadedInventory


def output_inventory(console: Console, path: Path, *, listing: bool, host: str | None, out: Path | None) -> None:
    """Print the Ansible inventory, or one host's variables, as JSON; or export addresses and SSH keys to `out`."""
    from inventories.ansible import mark_unsafe, render_host_variables, render_script_inventory
    from inventories.loading import open_inventory_for_hosts
    from inventories.process_dirs import find_calling_process
    from playbooks.controller.deployed_cloud import open_cloud
    from playbooks.controller.find_bundle import find_bundle

    if [listing, host is not None, out is not None].count(True) != 1:
        raise WrongUsage(
            Text(
                "specify exactly one of --list, --host NAME and --output DIR",
                "请指定 --list、--host NAME 或 --output DIR 之一",
            ),
            code="inventory-mode-required",
            fix=Text(f"govcloud inventory {path} --list", f"govcloud inventory {path} --list"),
        )
    cloud = open_cloud(path, console.note, find_bundle)
    if out is not None:
        _export_folder(console, cloud.inventory, out)
        return
    # Ansible connects after this command exits, so the SSH access must belong to the calling process.
    owner = find_calling_process()
    opened = open_inventory_for_hosts(cloud.registry, path, os.environ, console.note, find_bundle, owner=owner)
    if host is None:
        _warn_unusable_jump_hosts(console, opened.ssh_targets.values())
        found = render_script_inventory(opened.inventory, opened.ssh_targets)
        found["all"]["vars"] = {"govcloud_topology": mark_unsafe(str(path.absolute()))}
    elif host in opened.inventory.variables:
        found = render_host_variables(opened.inventory, opened.ssh_targets, host)
    else:
        raise WrongUsage(
            Text(f"the cloud has no host {host}", f"该云没有主机 {host}"),
            code="inventory-host-unknown",
            where=str(path),
        )
    console.print_json_text(json.dumps(found, ensure_ascii=False, indent=1))


def _export_folder(console: Console, opened: LoadedInventory, folder: Path) -> None:
    from inventories.access_export import export_access_directory

    hosts = export_access_directory(opened, folder)
    console.note(
        Text(
            f"{folder}: wrote {len(hosts)} hosts with private keys; store it securely, with a copy on a second machine",
            f"{folder}：{len(hosts)} 台主机及其私钥，请妥善保管，并在另一台机器上留存一份",
        )
    )


def _warn_unusable_jump_hosts(console: Console, targets: Iterable[SshTarget]) -> None:
    """Warn about jump hosts that cannot be used, because ssh does not pass the reason on to Ansible."""
    from inventories.jumps import connect_jump_chain

    for jump in dict.fromkeys(door.route.jump for door in targets if door.route and door.route.jump):
        try:
            connect_jump_chain(jump)
        except OutsideFailed as error:
            console.note(error.say(console.lang))
