"""Versions are ordered as dpkg orders them."""

import shutil
import subprocess
from itertools import product

import pytest

from playbooks.controller.bundle.updates import parse_advisories
from playbooks.controller.bundle.versions import is_newer, outdated_packages

VERSIONS = ("1", "1-0", "1~rc1", "1a", "1+b1", "1.0", "1.00-1", "1:0.5", "1.9-2", "1.10-2~deb12u1", "1.10-2", "1-2-3")


@pytest.mark.skipif(not shutil.which("dpkg"), reason="needs dpkg")
def test_order_is_that_of_dpkg():
    """Epochs, tildes, letters, revisions."""
    for one, other in product(VERSIONS, repeat=2):
        ended = subprocess.run(["dpkg", "--compare-versions", one, "gt", other], check=False, timeout=10)
        assert is_newer(one, other) is (ended.returncode == 0), (one, other)


def test_host_ahead_of_the_bundle_is_not_behind():
    """An image may be newer than the bundle."""
    assert outdated_packages({"a": "1", "b": "3", "c": "1"}, {"a": "2", "b": "2"}) == {"a": ("1", "2")}


def test_advisories_are_those_of_newer_entries_only():
    """What the old version had closed is not named again."""
    log = "".join(f"web ({n}-1) bookworm; urgency=high\n\n  * Fix CVE-2026-000{n}.\n\n" for n in (3, 2, 1))

    assert parse_advisories(log, "1-1") == ("CVE-2026-0002", "CVE-2026-0003")
