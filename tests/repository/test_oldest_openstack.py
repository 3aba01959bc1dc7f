"""Tests that no request needs more than Train, the oldest supported release of OpenStack."""

import json
import re

from tests.repository.sources import ROOT

TRAIN = {1: 36, 2: 79, 3: 59}
"""The newest microversions of Placement (1), Nova (2) and Cinder (3)."""
OPTIONAL = {("failure_reasons.py", "2.84"), ("reimage.py", "2.93")}
"""The newer microversions whose callers have a tested alternative."""
NEWER_INPUTS = {"stateful", "remoteAddressGroupId", "dnsPublishFixedIp"}
"""The inputs of the engine's Neutron resources that Train does not have."""
CALLERS = ("stacks", "health/preflight", "operations")


def test_microversions_newer_than_train_are_optional() -> None:
    found = {
        (path.name, int(major), int(minor))
        for folder in CALLERS
        for path in (ROOT / folder).rglob("*.py")
        for major, minor in re.findall(r'"([123])\.(\d+)"', path.read_text(encoding="utf-8"))
    }

    assert {(name, f"{major}.{minor}") for name, major, minor in found if minor > TRAIN[major]} == OPTIONAL


def test_stacks_use_no_neutron_attribute_newer_than_train() -> None:
    rows = [row for path in (ROOT / "tests/golden/stacks").glob("*.json") for row in json.loads(path.read_bytes())]
    used = {name for row in rows for name in row["inputs"]}

    assert "remoteIpPrefix" in used
    assert not used & NEWER_INPUTS
