"""The hold of a restore, between the controller and the hosts' real program. The lab tests add systemd and writes."""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from threading import Thread
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.errors import GateRefused
from govcloud.polling import wait_until
from operations.restore.write_hold import WriteHold
from playbooks.host.applications.agent import read_hold
from playbooks.host.applications.health import READY, STARTING, Health, HealthServer
from playbooks.host.applications.settings import HostPaths
from playbooks.host.applications.supervisor import Hold
from tests.dr_drills.error_codes import raises_code
from tests.inventories import clouds
from tests.playbooks.host.applications.hosts import build_document, build_topology
from tests.playbooks.host.local_calls import FROM_SOURCE, LocalHosts

HOST = "roads-desk-east-1"
ROOTED = "from playbooks.host.applications import settings as s; s.HostPaths.__init__.__defaults__ = (s.Path({!r}),)"


class ApplicationHosts(LocalHosts):
    """Only HOST is reachable."""

    def _build_login(self, host, argv):
        return argv if host == HOST else ["sh", "-c", "exit 255"]


@pytest.fixture
def service(tmp_path: Path) -> Iterator[Any]:
    """An application whose host HOST has an agent that obeys the hold. Its other hosts are unreachable."""
    registry, paths, notes = clouds.hosts(build_topology()), HostPaths(tmp_path), []
    for folder in (paths.configuration, paths.restore_lock.parent):
        folder.mkdir(parents=True)
    hosts = ApplicationHosts(lambda: [sys.executable], f"{FROM_SOURCE}; {ROOTED.format(str(tmp_path))}")

    with HealthServer(
        "127.0.0.1", 0, lambda: Health(STARTING, is_held=True) if read_hold(paths) else Health(READY)
    ) as agent:
        document = build_document(registry)
        document["instance"] |= {"address": "127.0.0.1", "health_port": agent.server_address[1]}
        paths.active.write_text(json.dumps(document))
        Thread(target=agent.serve_forever, daemon=True).start()
        yield SimpleNamespace(
            name="roads-desk",
            cloud=registry.cloud,
            note=notes.append,
            notes=notes,
            paths=paths,
            hosts=hosts,
            deployed=SimpleNamespace(registry=registry),
        )
        agent.shutdown()


def test_hold_lasts_until_its_end_and_names_unreachable_hosts(service) -> None:
    """A lost site does not block the restore."""
    with WriteHold(service) as hold:
        hold.begin()
        assert read_hold(service.paths) is Hold.RESTORING
        hold.end()
        assert read_hold(service.paths) is None

    others = {host.name for host in service.deployed.registry.of_service("roads-desk")} - {HOST}
    assert {note.en.split()[0] for note in service.notes[1:]} == others != set()


def test_hold_ends_when_the_controller_is_gone(service) -> None:
    """Its connection closes without a release."""
    with WriteHold(service) as hold:
        hold.begin()
        hold._calls[HOST].process.stdin.close()

        assert wait_until(lambda: read_hold(service.paths) is None, 60, 0.05)


def test_program_that_keeps_running_refuses_the_swap(service) -> None:
    """The host is released again."""
    service.paths.cgroup.mkdir(parents=True)
    (service.paths.cgroup / "cgroup.events").write_text("populated 1\n")

    with raises_code(GateRefused, "restore-program-not-stopped"), WriteHold(service) as hold:
        hold.begin()

    assert read_hold(service.paths) is None
