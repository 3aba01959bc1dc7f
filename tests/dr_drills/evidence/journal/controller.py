"""A controller in a process of its own: begins or resumes a run, says so, then dies as told; argv is its orders."""

from __future__ import annotations

import os
import sys
import time
from pathlib import Path

from dr_drills.evidence.journal import lock_holder
from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import ReplicationTargets
from health.probes import etcd
from health.probes.credentials import ProbeCredentials


def main(folder: str, keys: str, port: str, addresses: str, ttl: str, boot: str, fate: str) -> None:
    """Write a fault's intent; then `die` by kill -9, or `stay`. A `boot` of its own makes it another machine."""
    etcd.PORT = int(port)
    if boot:
        setattr(lock_holder, "read_boot_id", lambda: boot)  # noqa: B010 - the name is one that the module only imports
    authority, certificate, key = (
        Path(keys, name).read_text(encoding="ascii") for name in ("ca", "operator", "operator-key")
    )
    elsewhere = ReplicationTargets(
        EtcdClient("quorum", tuple(addresses.split(",")), ProbeCredentials(authority, certificate, key)), ttl_s=int(ttl)
    )
    journal = Journal.begin(Path(folder), Path(folder).name, {}, targets=elsewhere)
    journal.append(EventKind.FAULT_INTENT, "cut-site", fault="cut", target={"kind": "site", "name": "donghai"})
    sys.stdout.write("written\n")
    sys.stdout.flush()
    if fate == "die":
        os.kill(os.getpid(), 9)
    time.sleep(120)


if __name__ == "__main__":
    main(*sys.argv[1:])
