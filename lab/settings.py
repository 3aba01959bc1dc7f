"""Stores the options given to `lab up`, which apply until a later `lab up` changes them."""

from __future__ import annotations

import json

from lab.openstack.config import Boot
from lab.passwords import write_private
from lab.place import Place


def keep_boot(place: Place, wanted: Boot | None) -> Boot:
    """Store and return the boot mode: `wanted` if given, else the stored mode, else "services"."""
    path = place.root / "settings.json"
    kept = json.loads(path.read_text()) if path.exists() else {}
    boot: Boot = wanted or kept.get("boot", "services")
    if boot != kept.get("boot"):
        write_private(path, json.dumps({**kept, "boot": boot}))
    return boot
