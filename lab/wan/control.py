"""Starts the processes that emulate WAN links, configures them and queries their status."""

from __future__ import annotations

import json
import socket
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from lab import daemons
from lab.wan.faults import LineState
from lab.wan.wiring import Line, Wiring

ANSWER_S = 2.0


@dataclass(frozen=True)
class Report:
    """Status reported by a link's process. The counters cover both directions since the process started."""

    state: LineState
    bytes: int
    dropped: int


def start_line(wiring: Wiring, line: Line, state: LineState) -> bool:
    """Start a link's process unless it is running; return whether it was started."""
    spec = wiring.spec(line.name)
    edges = [wiring.nodes[end].edge for end in line.ends]
    told = {
        "edges": edges,
        "device": line.device,
        "socket": str(wiring.socket(line.name)),
        "lock": str(wiring.lock(line.name)),
        "state": asdict(state),
    }
    spec.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    if daemons.running(wiring.lock(line.name)):
        return False
    spec.write_text(json.dumps(told))
    return daemons.start("lab.wan.serve", spec, wiring.lock(line.name), spec.with_suffix(".log"))


def order(path: Path, state: LineState | None = None) -> Report | None:
    """Set a link's state, or only query it if `state` is None. Return its report, or None if it does not respond."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as line:
        line.settimeout(ANSWER_S)
        line.bind("")  # Linux autobind: assigns an address for the reply
        try:
            line.sendto(json.dumps({} if state is None else asdict(state)).encode(), str(path))
            said: dict[str, Any] = json.loads(line.recv(4096))
        except OSError:
            return None
    counts = said.pop("counts")
    return Report(LineState(**said), sum(row["bytes"] for row in counts), sum(row["dropped"] for row in counts))
