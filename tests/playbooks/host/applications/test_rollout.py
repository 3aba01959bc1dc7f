"""The order of a rolling update in real Ansible, and what a host refuses because of its peers' health."""

import json
import os
import re
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from playbooks.host.applications.files import write_file
from playbooks.host.applications.health import FAILED, READY, STANDBY, Health, HealthServer
from playbooks.host.applications.reporting import InstallFailed
from playbooks.host.applications.rollout import Rollout, rank_instance
from playbooks.host.applications.settings import HostPaths
from tests.playbooks.host.applications.hosts import build_settings

PLAYBOOKS = Path(__file__).parents[4] / "playbooks"
HOST_COMMAND = """#!/bin/sh
[ "$1" = update ] && echo {host} >> {log}
[ "$1" = "{fails}" ] && exit 1
echo '{{"next": "{next}", "rank": {rank}, "changed": true}}'
"""


def test_instances_with_fewer_clients_are_updated_earlier() -> None:
    """The broken one is first, and the ready one at an active site is last."""
    order = [
        (Health(FAILED), False),
        (Health(STANDBY), True),
        (Health(STANDBY), False),
        (Health(READY), True),
        (Health(READY), False),
    ]

    ranks = [rank_instance(health, is_dr=is_dr) for health, is_dr in order]

    assert ranks == sorted(set(ranks))


@pytest.mark.slow
def test_each_application_rolls_in_order_and_stops_at_its_first_failure(tmp_path: Path) -> None:
    """A failure, also while preparing, stops only that application; a first installation takes no turns."""
    plans = {
        "a1": ("update", 5, ""),
        "a2": ("update", 1, ""),
        "a3": ("verify", 0, ""),
        "a4": ("none", 4, ""),
        "b1": ("update", 5, ""),
        "b2": ("update", 2, "update"),
        "c1": ("update", 1, ""),
        "c2": ("update", 5, "prepare"),
        "d1": ("verify", 0, ""),
    }
    hosts = {}
    for host, (step, rank, fails) in plans.items():
        script = HOST_COMMAND.format(host=host, log=tmp_path / f"{host[0]}.log", fails=fails, next=step, rank=rank)
        write_file(tmp_path / host, script.encode(), 0o755)
        peers = [{"name": peer} for peer in plans if peer != host and peer[0] == host[0]]
        hosts[host] = {
            "application_name": host[0],
            "application_peers": peers,
            "govcloud_jobs": f"{tmp_path}/jobs-{host}",
        }
    (tmp_path / "hosts.json").write_text(json.dumps({"runs_application": {"hosts": hosts}}))
    variables = {"application_command": f"{tmp_path}/{{{{ inventory_hostname }}}}"}
    role = {"ansible.builtin.import_role": {"name": "application", "tasks_from": "roll_out"}}
    (tmp_path / "play.json").write_text(json.dumps([{"hosts": "runs_application", "tasks": [role]}]))

    output = subprocess.run(
        [
            *(Path(sys.executable).with_name("ansible-playbook"), "-c", "local", "-i", tmp_path / "hosts.json"),
            *("-e", json.dumps(variables), tmp_path / "play.json"),
        ],
        env={**os.environ, "ANSIBLE_CONFIG": str(PLAYBOOKS / "ansible.cfg"), "ANSIBLE_NOCOLOR": "1"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=240,
        check=False,
    ).stdout

    updated = {path.stem: path.read_text().split() for path in tmp_path.glob("*.log")}
    assert updated == {"a": ["a3", "a2", "a1"], "b": ["b2"]}, output
    assert re.findall(r"^(\w+) +:.*failed=1", output, re.MULTILINE) == ["b1", "b2", "c1", "c2"]


@contextmanager
def open_rollout(folder: Path, peer: Health) -> Iterator[Rollout]:
    """Yield the rollout of a single instance whose only peer reports this health."""
    paths, document = HostPaths(folder), dict(build_settings(run="one").document)
    with HealthServer("127.0.0.1", 0, lambda: peer) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        document["instance"] |= {"health_port": server.server_address[1]}
        document["peers"] = [{"name": "west", "address": "127.0.0.1"}]
        write_file(paths.desired, json.dumps(document).encode())
        try:
            yield Rollout(paths, "first")
        finally:
            server.shutdown()


def test_version_that_failed_on_a_peer_is_refused(tmp_path: Path) -> None:
    """Another version may be installed, since it may be the repair."""
    failed = Health(FAILED, version=build_settings().version)
    with open_rollout(tmp_path, failed) as rollout, pytest.raises(InstallFailed, match="west"):
        rollout._check_peers()
    with open_rollout(tmp_path, replace(failed, version="earlier")) as rollout:
        assert rollout._check_peers() == []
    with open_rollout(tmp_path, replace(failed, state=STANDBY)) as rollout:
        assert rollout._check_peers() == ["west"]


def test_lease_is_not_moved_while_a_peer_uses_another_database(tmp_path: Path) -> None:
    """Two leases would have two holders."""
    peer = Health(READY, lease_database="citizen-db/earlier")
    with open_rollout(tmp_path, peer) as rollout, pytest.raises(InstallFailed, match="citizen-db/earlier"):
        rollout._refuse_second_lease()
    with open_rollout(tmp_path, replace(peer, lease_database="citizen-db/roads_desk_db")) as rollout:
        rollout._refuse_second_lease()
