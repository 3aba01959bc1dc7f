"""A controller that injects faults as on production and renews them until it is killed.

Usage: python -m tests.lab.serve.fault_controller TOPOLOGY FAULT/KIND/NAME...
"""

import json
import sys
import time
from pathlib import Path

from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.injector import build_host_fault_injector
from playbooks.controller.deployed_cloud import open_cloud

LIFETIME_S = 300.0


def main(topology: str, *names: str) -> None:
    faults = [ActiveFault(*name.split("/")) for name in names]
    with build_host_fault_injector(open_cloud(Path(topology), lambda _: None).inventory) as injector:
        injector.prepare(faults)
        began = time.monotonic()
        for fault in faults:
            injector.inject(*fault)
        print(json.dumps({"seconds": time.monotonic() - began, **injector.get_evidence(faults[-1])}), flush=True)
        time.sleep(LIFETIME_S)


if __name__ == "__main__":
    main(*sys.argv[1:])
