"""Hosts are configured while the departments without hosts are still being built."""

from __future__ import annotations

import os
from threading import Event

import pytest

from govcloud.errors import GateRefused
from govcloud.home import get_state_directory
from govcloud.locks import hold_cloud_lock
from stacks.engine.events import Op, ResourceFailure
from stacks.rollout.deploy import deploy
from stacks.rollout.options import RunOptions
from tests.stacks.city import FakeCloud, FakeEngine, FakeTerminal, backends, write_city

SERVICE = """\
images: {debian-12: {file: debian.raw}}
services:
  packages: {kind: repository, department: roads, placement: {east: 1}, flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}}
"""
SITES = ("east", "west")
NEEDED = {f"smalltown.{site}.{name}" for site in SITES for name in ("foundation", "roads")}
OTHERS = {f"smalltown.{site}.health" for site in SITES}


@pytest.fixture
def city(tmp_path, monkeypatch):
    """A city in which only `roads`, the last department of the file, has a host."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    path = write_city(tmp_path, {"health": 4, "roads": 4})
    (tmp_path / "debian.raw").write_bytes(b"image")
    path.write_text(path.read_text() + SERVICE)
    return path


def build(path, sites, on_hosts_built):
    return deploy(
        path, RunOptions(yes=True, parallel=1), FakeTerminal(), backends(sites), on_hosts_built=on_hosts_built
    )


def test_hosts_are_configured_under_the_lock_while_others_build(city, monkeypatch):
    """The other department cannot finish until the hosts have been configured."""
    sites, configured, seen, build_stack = FakeCloud(), Event(), [], FakeEngine.build

    def build_slowly(engine, shard, run):
        assert shard.stack not in OTHERS or configured.wait(20)
        return build_stack(engine, shard, run)

    def configure(_stop, _push_state):
        seen.append(set(sites.deployed))
        configured.set()
        with pytest.raises(GateRefused), hold_cloud_lock(get_state_directory("smalltown", os.environ).lock, "other"):
            pass

    monkeypatch.setattr(FakeEngine, "build", build_slowly)
    report = build(city, sites, configure)

    assert seen == [NEEDED]
    assert (report.exit_code, set(sites.deployed)) == (0, NEEDED | OTHERS)


@pytest.mark.parametrize("failing", ["smalltown.east.roads", "smalltown.west.foundation"])
def test_hosts_wait_for_the_whole_build_if_one_of_their_stacks_fails(city, failing):
    """The caller then configures the hosts that exist, after the build."""
    sites, calls = FakeCloud(failures={failing: ResourceFailure("urn", Op.CREATE, "refused")}), []

    report = build(city, sites, lambda *given: calls.append(given))

    assert report.exit_code != 0
    assert "smalltown.east.health" in sites.deployed
    assert calls == []
