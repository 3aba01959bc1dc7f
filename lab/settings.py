"""Stores the options given to `lab up`, which apply until a later `lab up` changes them."""

from __future__ import annotations

import json

from lab.layout import LabLayout
from lab.openstack.config import BootMode
from lab.passwords import write_private


def resolve_boot_mode(layout: LabLayout, wanted: BootMode | None) -> BootMode:
    """Store and return the boot mode, which selects the Nova servers that really boot as containers.

    The mode is `wanted` if given, else the stored mode, else "services".
    """
    path = layout.root / "settings.json"
    stored = json.loads(path.read_text()) if path.exists() else {}
    boot: BootMode = wanted or stored.get("boot", "services")
    if boot != stored.get("boot"):
        write_private(path, json.dumps({**stored, "boot": boot}))
    return boot
