"""Real nftables drop exactly the traffic of each cut, on established connections too, until the lease runs out."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

# Root needs no user namespace, and cannot have one in a chroot.
NAMESPACES = ("unshare", "--net", *(("--user", "--map-root-user") if os.geteuid() else ()))
EVERYONE = {"controller", "same-site", "other-site", "dr-site", "ipv6", "other-ssh"}
WORKING = {
    "all": {"session"},
    "outside": {"session", "same-site"},
    "networks": {"session", *EVERYONE} - {"other-site"},
    "ssh": {"session", *EVERYONE} - {"other-ssh"},
    "renewed": set(),
    "expired": EVERYONE,
}


@pytest.mark.slow
def test_cuts_drop_their_traffic_in_both_directions_and_expire() -> None:
    """The controller is inside the site's network here, and still only its one session gets through."""
    if not shutil.which("nft") or subprocess.run([*NAMESPACES, "true"], check=False, timeout=30).returncode:
        pytest.skip("this machine lacks nft or user namespaces")
    argv = [*NAMESPACES, sys.executable, "-m", "tests.dr_drills.faults.cut_experiment"]
    output = subprocess.check_output(argv, cwd=Path(__file__).parents[3], timeout=120)

    assert json.loads(output) == {case: {"in": sorted(names), "out": sorted(names)} for case, names in WORKING.items()}
