"""Remembers when an operator's command first saw each service down, which is the latest possible start of an outage.

A recovery can wait long for a second person, and its journal begins only after that.
"""

import json
import time
from collections.abc import Mapping
from contextlib import suppress

from dr_drills.evidence.journal.heads import write_json_atomically
from govcloud.home import StateDirectory
from topology.planning.cluster_state import Tristate

SIGHTINGS_FILE = "seen-down.json"


def record_sightings(home: StateDirectory, served: Mapping[str, Tristate]) -> dict[str, float]:
    """Note which services are down or up now, and return the Unix time since which each has been seen down."""
    file, known = home.folder / SIGHTINGS_FILE, {}
    with suppress(OSError, ValueError, TypeError, AttributeError):  # A lost sighting only widens the bounds.
        known = {name: float(at) for name, at in json.loads(file.read_bytes()).items()}
    down = {name: round(time.time(), 3) for name, one in served.items() if one is Tristate.NO}
    seen = {name: at for name, at in (down | known).items() if served.get(name) is not Tristate.YES}
    if seen != known:
        with suppress(OSError):  # A full disk must not stop a recovery.
            write_json_atomically(file, seen)
    return seen
