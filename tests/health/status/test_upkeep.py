"""Packages, certificates and time sources, from a host's metrics."""

from __future__ import annotations

import pytest

from health.probes.exporter import parse_host_metrics
from health.status.upkeep import UPKEEP_RULES, UpkeepView

PAGE = """node_time_seconds 0
govcloud_release_info{release="bookworm"} 1
govcloud_package_info{package="libc6",version="2.36-9"} 1
"""


def view(line="", **offered):
    return UpkeepView({"a": parse_host_metrics(PAGE + line, 0).system}, {"bookworm": offered})


@pytest.mark.parametrize(
    ("line", "rules"),
    [
        ('govcloud_certificate_expiry_timestamp_seconds{certificate="host"} 2700000', []),
        ('govcloud_certificate_expiry_timestamp_seconds{certificate="ca"} 2500000', ["S73"]),
        ('govcloud_time_source{declared="1"} 1', []),
        ('govcloud_time_source{declared="0"} 0', []),
        ('govcloud_time_source{declared="1"} 0', ["S74"]),
    ],
)
def test_rules_fail_for_their_fault_only(line, rules):
    """A sealed cloud may have no time server to declare."""
    assert [rule.id for rule in UPKEEP_RULES for _ in rule.evaluate(view(line))] == rules


def test_host_behind_or_half_patched_is_to_patch():
    """Without a bundle it is not called up to date."""
    assert view(libc6="2.36-9").hosts_to_patch == []
    assert (
        view(libc6="2.36-10").hosts_to_patch
        == view("govcloud_patch_unfinished 1", libc6="2.36-9").hosts_to_patch
        == ["a"]
    )
    assert view().document()["a"]["behind"] is None
