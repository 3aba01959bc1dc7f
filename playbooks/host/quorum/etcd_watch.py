"""Kills an etcd member whose disk has stalled while the other members serve without it. systemd starts it again.

etcd elects a new leader by itself, but a stalled leader never learns that. It confirms lease renewals that count for
nothing, and when its disk returns it revokes the leases that were renewed elsewhere, Patroni's leader lease included.
A stalled follower keeps watches open that deliver no events.

The stalled disk is the root disk, so nothing here opens a file on it or starts a program after the start.
"""

from __future__ import annotations

import http.client
import json
import os
import signal
import sys
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from playbooks.host.etcd import QUORUM_READ, EtcdUnavailable, send_request
from playbooks.host.stall import Stall, Volume, watch_probes
from playbooks.host.tls import create_tls_context

SETTINGS = Path("/etc/govcloud/etcd.json")
PROCESSES = Path("/sys/fs/cgroup/system.slice/etcd.service/cgroup.procs")
READ_SECONDS = 1.5
Connect = Callable[[], http.client.HTTPConnection]


def is_serving(connect: Connect) -> bool:
    """Return whether a member answers a linearizable read, which needs a quorum and an up-to-date member."""
    with suppress(EtcdUnavailable), closing(connect()) as connection:
        send_request(connection, *QUORUM_READ)
        return True
    return False


@dataclass
class MemberWatch:
    """The reaction to a stall of the local member's disk. The file `processes` lists that member's process ids."""

    local: Connect
    peers: Sequence[Connect]
    processes: Path
    _killed: set[int] = field(default_factory=set)

    def kill_if_left_behind(self, stall: Stall | None) -> None:
        if stall is None:
            self._killed.clear()
            return
        with suppress(FileNotFoundError, ProcessLookupError):  # etcd exits by itself after a write error
            # A killed process stays listed until its write returns.
            running = set(map(int, self.processes.read_bytes().split())) - self._killed
            if running and not is_serving(self.local) and any(map(is_serving, self.peers)):
                for pid in running:
                    os.kill(pid, signal.SIGKILL)
                self._killed |= running
                print(f"killed etcd ({stall.cause}): the other members serve without it", flush=True)


def main() -> int:
    settings = json.loads(SETTINGS.read_bytes())
    tls = create_tls_context()
    connect = partial(http.client.HTTPSConnection, port=settings["client_port"], timeout=READ_SECONDS, context=tls)
    members = {member["name"]: partial(connect, member["address"]) for member in settings["members"]}
    watch = MemberWatch(members.pop(settings["name"]), list(members.values()), PROCESSES)
    volume = Volume(Path(settings["data_dir"]).parent)
    # Both import codecs at their first use, which must not be during a stall.
    is_serving(watch.local)
    volume.count_completed_writes()
    watch_probes("etcd", [volume.create_probe()], watch.kill_if_left_behind)
    return 1


if __name__ == "__main__":
    sys.exit(main())
