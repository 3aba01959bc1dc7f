"""`govcloud inventory`: the Ansible dynamic inventory, and an export for logging in to hosts without govcloud."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Voice
from govcloud.errors import OutsideFailed, WrongUsage
from govcloud.text import Text

if TYPE_CHECKING:
    from inventories.ansible import Door
    from inventories.opening import Opened


def answer(voice: Voice, path: Path, *, listing: bool, host: str | None, out: Path | None) -> None:
    """Print every group and host, or the variables of one host, as JSON; or write the folder `out`."""
    from inventories.ansible import document, host_document
    from inventories.opening import open_inventory
    from inventories.owned import asker
    from playbooks.controller.find_bundle import find_bundle

    if [listing, host is not None, out is not None].count(True) != 1:
        raise WrongUsage(
            Text(
                "specify exactly one of --list, --host NAME and --out DIR",
                "请指定 --list、--host NAME 或 --out DIR 之一",
            ),
            code="inventory-mode-required",
            fix=Text(f"govcloud inventory {path} --list", f"govcloud inventory {path} --list"),
        )
    if out is not None:
        _write(voice, open_inventory(path, os.environ, voice.note, find_bundle), out)
        return
    # Ansible connects after this command exits, so the SSH access must belong to the calling process.
    opened = open_inventory(path, os.environ, voice.note, find_bundle, owner=asker())
    if host is None:
        _warn(voice, opened.doors.values())
        found = document(opened.inventory, opened.doors)
    elif host in opened.inventory.variables:
        found = host_document(opened.inventory, opened.doors, host)
    else:
        raise WrongUsage(
            Text(f"the cloud has no host {host}", f"该云没有主机 {host}"),
            code="inventory-host-unknown",
            where=str(path),
        )
    voice.raw(json.dumps(found, ensure_ascii=False, indent=1))


def _write(voice: Voice, opened: Opened, folder: Path) -> None:
    from inventories.folder import write_folder

    hosts = write_folder(opened, folder)
    voice.note(
        Text(
            f"{folder}: wrote {len(hosts)} hosts with private keys; store it securely, with a copy on a second machine",
            f"{folder}：{len(hosts)} 台主机及其私钥，请妥善保管，并在另一台机器上留存一份",
        )
    )


def _warn(voice: Voice, doors: Iterable[Door]) -> None:
    """Warn about jump hosts that cannot be used, because ssh does not pass the reason on to Ansible."""
    from inventories.jumps import open_jump

    for jump in dict.fromkeys(door.way.jump for door in doors if door.way and door.way.jump):
        try:
            open_jump(jump)
        except OutsideFailed as error:
            voice.note(error.say(voice.lang))
