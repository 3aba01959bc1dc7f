"""Starts the processes that emulate WAN links, configures them and queries their status."""

import json
import socket
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from lab import daemons
from lab.wan.faults import LinkState
from lab.wan.wiring import WanLink, Wiring

RESPONSE_TIMEOUT_S = 2.0


@dataclass(frozen=True)
class LinkReport:
    """Status reported by a link's process. The counters cover both directions since the process started."""

    state: LinkState
    bytes: int
    dropped: int


def start_link(wiring: Wiring, link: WanLink, state: LinkState) -> bool:
    """Start a link's process unless it is running; return whether it was started."""
    spec = wiring.spec_path(link.name)
    edges = [wiring.nodes[end].edge for end in link.ends]
    config = {
        "edges": edges,
        "device": link.device,
        "socket": str(wiring.socket_path(link.name)),
        "lock": str(wiring.lock_path(link.name)),
        "state": asdict(state),
    }
    spec.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    if daemons.is_daemon_running(wiring.lock_path(link.name)):
        return False
    spec.write_text(json.dumps(config))
    return daemons.start_daemon("lab.wan.serve", spec, wiring.lock_path(link.name), spec.with_suffix(".log"))


def send_link_command(path: Path, state: LinkState | None = None) -> LinkReport | None:
    """Set a link's state, or only query it if `state` is None. Return its report, or None if it does not respond."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
        sock.settimeout(RESPONSE_TIMEOUT_S)
        sock.bind("")  # Linux autobind: assigns an address for the reply
        try:
            sock.sendto(json.dumps({} if state is None else asdict(state)).encode(), str(path))
            response: dict[str, Any] = json.loads(sock.recv(4096))
        except OSError:
            return None
    counts = response.pop("counts")
    return LinkReport(LinkState(**response), sum(row["bytes"] for row in counts), sum(row["dropped"] for row in counts))
