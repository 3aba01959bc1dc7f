"""Packages, certificates and time sources, from a host's metrics."""

import pytest

from health.probes.exporter import parse_host_metrics
from health.status.upkeep import UPKEEP_RULES, HostMaintenanceView
from playbooks.controller.host_package import read_host_package_version

PAGE = """node_time_seconds 0
govcloud_release_info{release="bookworm"} 1
govcloud_package_info{package="libc6",version="2.36-9"} 1
"""


def view(line="", **offered):
    return HostMaintenanceView({"a": parse_host_metrics(PAGE + line, 0).system}, {"bookworm": offered})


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
def test_each_upkeep_rule_fails_only_for_its_own_fault(line, rules):
    """An air-gapped cloud may have no time server to declare."""
    assert [rule.id for rule in UPKEEP_RULES for _ in rule.evaluate(view(line))] == rules


def test_outdated_or_partly_patched_host_needs_patching():
    """Without a bundle to compare with, the number of outdated packages is unknown."""
    assert view(libc6="2.36-9").hosts_to_patch == []
    assert (
        view(libc6="2.36-10").hosts_to_patch
        == view("govcloud_patch_unfinished 1", libc6="2.36-9").hosts_to_patch
        == ["a"]
    )
    assert view().document()["a"]["behind"] is None


@pytest.mark.parametrize("version", [None, "0123456789ab"])
def test_host_with_another_host_package_is_shown(version):
    """A host that a release without a host package configured reports none."""
    metric = 'govcloud_host_package_info{{version="{}"}} 1'.format
    other, current = view(metric(version) if version else ""), view(metric(read_host_package_version()))

    assert other.document()["a"]["host_package"] == version
    assert read_host_package_version() in current.summary().en
    assert other.summary() != current.summary()
