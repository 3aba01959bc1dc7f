"""Hosts are configured while the departments without hosts are still being built."""

import os
from threading import Event

import pytest

from govcloud.errors import GateRefused
from govcloud.home import get_state_directory
from govcloud.locks import hold_cloud_lock
from playbooks.controller.report import ConfigureReport
from stacks.engine.events import Op, ResourceFailure
from stacks.rollout.options import RunOptions
from tests.stacks.city import FakeCloud, FakeEngine, FakeTerminal, backends, write_city
from tests.stacks.commands import deploy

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


NO_HOSTS = ConfigureReport("smalltown", (), (), 0.0)


def build(path, sites):
    return deploy(path, RunOptions(yes=True, parallel=1, until="configure"), FakeTerminal(), backends(sites))


def test_hosts_are_configured_under_the_lock_while_others_build(city, monkeypatch):
    """The other department cannot finish until the hosts have been configured."""
    sites, configured, seen, build_stack = FakeCloud(), Event(), [], FakeEngine.build

    def build_slowly(engine, shard, run):
        assert shard.stack not in OTHERS or configured.wait(20)
        return build_stack(engine, shard, run)

    def configure(*_):
        seen.append(set(sites.deployed))
        configured.set()
        with pytest.raises(GateRefused), hold_cloud_lock(get_state_directory("smalltown", os.environ).lock, "other"):
            pass
        return NO_HOSTS

    monkeypatch.setattr(FakeEngine, "build", build_slowly)
    monkeypatch.setattr("operations.deploy.configure_with_lock", configure)
    report = build(city, sites)

    assert seen == [NEEDED]
    assert (report.exit_code, set(sites.deployed)) == (0, NEEDED | OTHERS)


@pytest.mark.parametrize("failing", ["smalltown.east.roads", "smalltown.west.foundation"])
def test_hosts_wait_for_the_whole_build_if_one_of_their_stacks_fails(city, failing, monkeypatch):
    """The hosts that exist are then configured after the build."""
    sites, calls = FakeCloud(failures={failing: ResourceFailure("urn", Op.CREATE, "refused")}), []

    monkeypatch.setattr("operations.deploy.configure_with_lock", lambda *_: calls.append("during"))
    monkeypatch.setattr("operations.deploy.configure", lambda *_: calls.append("after") or NO_HOSTS)

    report = build(city, sites)

    assert report.exit_code != 0
    assert "smalltown.east.health" in sites.deployed
    assert calls == ["after"]
