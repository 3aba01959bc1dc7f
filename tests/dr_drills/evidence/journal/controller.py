"""A drill controller that tests run as a subprocess: it starts a journal, prints a line, then dies or waits."""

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


def main(folder: str, keys: str, port: str, addresses: str, ttl: str, boot: str, ending: str) -> None:
    """Journal a fault intent, then `die` by SIGKILL or `stay`. A `boot` id simulates another machine."""
    etcd.PORT = int(port)
    if boot:
        setattr(lock_holder, "read_boot_id", lambda: boot)  # noqa: B010 - the name is one that the module only imports
    authority, certificate, key = (
        Path(keys, name).read_text(encoding="ascii") for name in ("ca", "operator", "operator-key")
    )
    targets = ReplicationTargets(
        EtcdClient("quorum", tuple(addresses.split(",")), ProbeCredentials(authority, certificate, key)), ttl_s=int(ttl)
    )
    journal = Journal.begin(Path(folder), Path(folder).name, {}, targets=targets)
    journal.append(EventKind.FAULT_INTENT, "cut-site", fault="cut", target={"kind": "site", "name": "donghai"})
    sys.stdout.write("written\n")
    sys.stdout.flush()
    if ending == "die":
        os.kill(os.getpid(), 9)
    time.sleep(120)


if __name__ == "__main__":
    main(*sys.argv[1:])
