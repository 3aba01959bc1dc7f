"""Plays a round in which a database server restarts from a snapshot that lacks the latest writes."""

import time
from contextlib import ExitStack
from dataclasses import dataclass
from functools import singledispatch

from tests.soak.city import LabCity
from tests.soak.cluster import Roles
from tests.soak.faults import FaultRound
from tests.soak.load import Load
from tests.soak.schedule import PRIMARY, STANDBY_LATE, PlannedFault

HEAD_START_S = 15.0
"""Long enough for the reverted primary to start and take the lead, if nothing prevents that."""
TAKE_SNAPSHOT = """
set -e; trap 'systemctl kill --signal=CONT {server}' EXIT
for folder in {folders}; do rm -rf "$folder.snapshot"; sync --file-system "$folder"; done
systemctl kill --signal=STOP {server}
for folder in {folders}; do cp --archive --reflink=auto "$folder" "$folder.snapshot"; done
"""
"""The server is paused during the copy, which is then as consistent as a snapshot of the volume."""
REVERT = """
set -e; systemctl kill --signal=KILL {server} || true; systemctl stop {server} {agent}
for folder in {folders}; do rm -r "$folder"; mv "$folder.snapshot" "$folder"; done
systemctl start {server} {agent}
"""


@dataclass(frozen=True)
class ServerFiles:
    """The unit of a database server, the folders that a snapshot holds, and another unit that writes to them."""

    server: str
    folders: str
    agent: str = ""


@singledispatch
def locate_server(city: LabCity) -> ServerFiles:
    return ServerFiles("patroni", "/var/lib/postgresql/*/main")


def play_reverted_volume(load: Load, played: FaultRound, before: Roles, fault: PlannedFault) -> None:
    """Another server has every write that the snapshot lacks, so the checker must find none lost. Raises NotReady."""
    city, files = load.city, vars(locate_server(load.city))
    host = (before.primary if fault.targets == (PRIMARY,) else before.standby).name
    city.run_on(host, "sh", "-c", TAKE_SNAPSHOT.format(**files))
    played.log.append(f"{time.strftime('%H:%M:%S')} snapshot of {host}")
    time.sleep(fault.periods[0][1])
    load.wait_until_flowing()
    with ExitStack() as undo:
        if fault.unit == STANDBY_LATE:
            # Only Patroni is paused, so the standby keeps confirming commits but cannot be promoted.
            signal = (before.standby.name, "systemctl", "kill", "--kill-who=main", "patroni")
            undo.callback(city.run_on, *signal, "--signal=CONT")
            city.run_on(*signal, "--signal=STOP")
        city.run_on(host, "sh", "-c", REVERT.format(**files))
        played.log.append(f"{time.strftime('%H:%M:%S')} {fault.kind} {fault.unit} {host}")
        played.injected.append(fault)
        time.sleep(HEAD_START_S)
