"""Tests of the quota check before a test failover."""

from dataclasses import replace

import pytest

from govcloud.errors import GateRefused
from stacks.isolated_network.quota import count_needed_quota, require_quota
from tests.stacks.isolated_network.fake_site import FakeSite, build_spec, build_test

NEUTRON = {
    "networks": "network",
    "subnets": "subnet",
    "ports": "port",
    "secgroups": "security_group",
    "secgroup-rules": "security_group_rule",
    "floating-ips": "floatingip",
}
OTHERS = {
    "instances": ("maxTotalInstances", "totalInstancesUsed"),
    "cores": ("maxTotalCores", "totalCoresUsed"),
    "ram": ("maxTotalRAMSize", "totalRAMUsed"),
    "volumes": ("maxTotalVolumes", "totalVolumesUsed"),
    "gigabytes": ("maxTotalVolumeGigabytes", "totalGigabytesUsed"),
}


@pytest.mark.parametrize("name", count_needed_quota(build_spec()))
def test_quota_that_is_one_short_is_refused(name: str) -> None:
    """An exact fit passes, and the fix names the limit that would."""
    site, spec = FakeSite(), build_spec()
    enough = 7 + count_needed_quota(spec)[name]

    def set_limit(limit: int) -> None:
        if name in NEUTRON:
            site.quota[NEUTRON[name]] = {"limit": limit, "used": 6, "reserved": 1}
        else:
            site.limits |= dict(zip(OTHERS[name], (limit, 7), strict=True))

    set_limit(enough)
    require_quota(site, spec)
    set_limit(enough - 1)
    with pytest.raises(GateRefused) as caught:
        require_quota(site, spec)
    assert caught.value.code == "test-failover-quota-short"
    assert f"--{name} {enough} " in caught.value.fix.en
    assert site.count() == 0


def test_needed_quota_covers_what_the_build_creates() -> None:
    """The peak counts, since default rules exist until they are deleted."""
    site, spec, peaks = FakeSite(), build_spec(), dict.fromkeys(NEUTRON, 0)

    def record_peaks(_method: str, _path: str) -> None:
        peaks.update({name: max(peaks[name], len(site.rows[f"{kind}s"])) for name, kind in NEUTRON.items()})

    site.before = record_peaks
    build_test(site, spec)
    needed = count_needed_quota(spec)
    assert all(0 < peak <= needed[name] for name, peak in peaks.items()), peaks


def test_root_volumes_are_counted_and_go_with_their_servers() -> None:
    site, spec = FakeSite(), build_spec()
    copy = replace(spec.copies[0], root_volume_gb=10, volume_type="luks")
    spec = replace(spec, access=replace(spec.access, root_volume_gb=8), copies=(copy,))

    build_test(site, spec)

    assert [count_needed_quota(spec)[name] for name in ("volumes", "gigabytes")] == [3, 23]
    assert not any("imageRef" in server for server in site.rows["servers"].values())
    roots = [server["block_device_mapping_v2"][0] for server in site.rows["servers"].values()]
    keys = ("destination_type", "volume_size", "volume_type", "delete_on_termination")
    assert [[*map(root.get, keys)] for root in roots] == [["volume", 8, None, True], ["volume", 10, "luks", True]]
