"""Records which sites of a lab are powered off; the record lasts until the lab is taken down."""

from __future__ import annotations

import json
from collections.abc import Mapping

from lab.layout import LabLayout
from lab.passwords import write_private

FILE = "power.json"
INTERRUPTED_MARKER = "interrupted"
"""The file in a host's directory that says that it went down together with its site's Nova and has not booted since."""


def read_powered_off(layout: LabLayout) -> dict[str, bool]:
    """Return a mapping from each powered-off site to whether its network was already cut before the power-off."""
    path = layout.run / FILE
    found: dict[str, bool] = json.loads(path.read_text()) if path.exists() else {}
    return found


def write_powered_off(layout: LabLayout, sites: Mapping[str, bool]) -> None:
    """Replace the record of powered-off sites."""
    write_private(layout.run / FILE, json.dumps(dict(sites)))
