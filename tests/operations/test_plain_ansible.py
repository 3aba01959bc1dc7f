"""The lock, the secrets and the refusals of a plain run, with the real Ansible in an empty network namespace."""

import json
import os
import signal
import subprocess
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml

from govcloud.errors import GateRefused
from govcloud.home import get_state_directory
from govcloud.locks import hold_cloud_lock, read_lock_holder
from govcloud.polling import wait_until
from inventories.ansible import render_static_inventory
from inventories.hostkeys import HostKeys, KnownHosts
from inventories.operator_credentials import open_vault
from inventories.renewal import begin_renewal, renew_expiring
from playbooks.controller.bundle.recipe import read_bundle_recipe
from playbooks.controller.configured import ConfiguredHosts, HostConfigRecord, HostConfigStatus
from playbooks.controller.find_bundle import find_bundle
from stacks.rollout.deployed_topology import save_deployed_topology
from stacks.rollout.engines import EMBEDDED
from stacks.rollout.records import BuildRecord, BuildResult
from tests.inventories.recorded import open_inventory, record
from tests.inventories.test_hostkeys import key
from tests.playbooks.plain_ansible import PROGRAM, PlainAnsible
from tests.stacks.commands import open_workspace
from topology.editing.init import write_template

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="needs root for a network namespace")]

LOCK, DATABASE = {"govcloud_lock": {}}, "records-east-1"
ONLY_HERE = ("-i", PlainAnsible.playbooks / "inventory.py", "-i", "localhost,", "--limit", "localhost", "-c", "local")


class BuiltCloud:
    """The quick start city after `deploy --until build`. None of its hosts exists."""

    def __init__(self, folder: Path) -> None:
        write_template(folder, "quickstart", "quickstart")
        self.folder, self.path = folder, folder / "quickstart.yaml"
        self.home, self.workspace = get_state_directory("quickstart", os.environ), open_workspace(self.path, os.environ)
        self.bundle = read_bundle_recipe(self.workspace.cloud, folder).folder(folder / "cache")
        self.bundle.mkdir(parents=True)
        record(self.home, open_inventory(self.path, os.environ, print).registry, "a private key")
        for one in self.workspace.shards:
            built = BuildRecord(one.stack, one.site, one.kind, one.digest, "", EMBEDDED, BuildResult.DONE, "")
            self.workspace.records.finish(built)
        save_deployed_topology(self.workspace, print)
        self.loaded = open_inventory(self.path, os.environ, print, find_bundle)
        self.vault, self.hosts = (
            open_vault(self.loaded, os.environ, print),
            ConfiguredHosts(self.home.folder / "configured.json"),
        )
        self.ansible = PlainAnsible(folder, {**os.environ, "GOVCLOUD_TOPOLOGY": str(self.path)}, ("unshare", "--net"))

    def write_play(self, *tasks: dict, **keywords) -> Path:
        (path := self.folder / "play.json").write_text(json.dumps([{"hosts": "localhost", "tasks": tasks, **keywords}]))
        return path

    def read_state(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.home.folder.glob("*.json")}

    def edit_topology(self) -> None:
        self.path.write_text(self.path.read_text().replace("ttl: 5s", "ttl: 6s"))

    def save_inventory_and_edit(self) -> tuple[str, ...]:
        inventory = render_static_inventory(self.loaded.inventory, self.loaded.ssh_targets)
        (self.folder / "saved.json").write_text(json.dumps(inventory))
        self.edit_topology()
        save_deployed_topology(self.workspace, print)
        return "-i", "saved.json"

    def interrupt_build(self) -> None:
        self.workspace.records.begin(next(iter(self.workspace.records.read().values())))

    def configure_database(self) -> None:
        self.vault.write(renew_expiring(self.loaded.registry, None, datetime.now(UTC)))
        server = self.loaded.deployed.servers[DATABASE]
        self.hosts.put([HostConfigRecord(DATABASE, server, "", HostConfigStatus.DONE, "")])

    def answer_ssh(self, script: str) -> None:
        (ssh := self.folder / "ssh").write_text(f"#!/bin/sh\n{script}\n")
        ssh.chmod(0o755)
        self.ansible = replace(
            self.ansible, environ={**self.ansible.environ, "PATH": f"{self.folder}:{os.environ['PATH']}"}
        )

    def fence_site(self) -> None:
        self.configure_database()
        self.answer_ssh("""printf '%s\\n' '{"data": 31}' 'table inet govcloud_fence_west' '{"reply": null}'""")

    def begin_rotation(self) -> None:
        self.configure_database()
        self.vault.write(begin_renewal(self.loaded.registry, self.vault.read(()), {"passwords"}, datetime.now(UTC)))


@pytest.fixture
def cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> BuiltCloud:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("GOVCLOUD_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "for tests")
    return BuiltCloud(tmp_path)


REFUSALS = {
    "no bundle": ("bundle-missing", lambda cloud: cloud.bundle.rmdir()),
    "edited topology": ("topology-not-built", BuiltCloud.edit_topology),
    "interrupted build": ("topology-not-built", BuiltCloud.interrupt_build),
    "saved inventory": ("inventory-stale", BuiltCloud.save_inventory_and_edit),
    "data move": ("inventory-stale", lambda _: ("-e", "disk_move=true")),
    "rotation": ("rotation-in-progress", BuiltCloud.begin_rotation),
    "fence": ("playbook-site-fenced", BuiltCloud.fence_site),
    "lost database": ("playbook-database-unreachable", BuiltCloud.configure_database),
    "check of a new host": ("playbook-check-of-new-host", lambda _: ("--check",)),
    "lock skipped": ("playbook-not-locked", lambda _: ("--skip-tags", "always")),
}


@pytest.mark.parametrize(("code", "arrange"), REFUSALS.values(), ids=REFUSALS)
def test_refused_run_names_its_cause_and_changes_nothing(cloud: BuiltCloud, code, arrange) -> None:
    """Ansible would exit with 4 if it had tried to reach a host."""
    options, before = arrange(cloud) or (), cloud.read_state()

    assert f'"code": "{code}"' in cloud.ansible.run("dns.yml", *options, expect=2).output
    assert cloud.read_state() == before


def test_run_without_the_passphrase_fails_with_any_configuration(cloud: BuiltCloud) -> None:
    """By default, Ansible would succeed without an inventory."""
    (empty := cloud.folder / "empty.cfg").touch()
    environ = {name: value for name, value in cloud.ansible.environ.items() if "PASSPHRASE" not in name}
    defaults = replace(cloud.ansible, environ=environ | {"ANSIBLE_CONFIG": str(empty)})

    assert "PASSPHRASE" in replace(cloud.ansible, environ=environ).run("dns.yml", expect=1).output
    assert "PASSPHRASE" in defaults.run("site.yml", "-i", defaults.playbooks / "inventory.py", expect=2).output


def test_run_is_refused_during_another_command_and_in_another_order(cloud: BuiltCloud) -> None:
    """Deployments, drills and recoveries all hold this lock."""
    with hold_cloud_lock(cloud.home.lock, "deploy"):
        assert "cloud-locked" in cloud.ansible.run("site.yml", expect=2).output
    assert "playbook-settings-unsupported" in cloud.ansible.run(cloud.write_play(LOCK, serial=1), expect=2).output


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_lock_and_secrets_end_with_ansible(cloud: BuiltCloud, number) -> None:
    """Until then, tasks get the secrets that the run has created, but cannot show them."""
    fail = {"govcloud_run": {"argv": ["sh", "-c", f"cat {cloud.folder}/copy; exit 1"]}, "ignore_errors": True}
    copy = {"copy": {"dest": str(cloud.folder / "copy"), "content": "{{ backup_passphrase }}"}}
    play = cloud.write_play(LOCK, copy, fail, {"name": "Waiting", "govcloud_run": {"argv": ["sleep", "20"]}})
    with cloud.ansible.start(play, *ONLY_HERE) as run:
        run.wait_for("TASK [Waiting]")
        with pytest.raises(GateRefused), hold_cloud_lock(cloud.home.lock, "deploy"):
            pass
        (decrypted,) = cloud.loaded.folder.glob("*/variables.json")
        run.send(number)

    assert wait_until(lambda: not (decrypted.exists() or read_lock_holder(cloud.home.lock)), 30, 0.1)
    assert (secret := (cloud.folder / "copy").read_text()) in cloud.vault.read(()).passwords.values()
    assert secret not in run.output


def test_check_run_previews_an_unbuilt_topology_and_stores_nothing(cloud: BuiltCloud) -> None:
    """It has the secrets, but no lock while its tasks run."""
    cloud.edit_topology()
    before, is_free = cloud.read_state(), {"govcloud_run": {"argv": ["flock", "-n", str(cloud.home.lock), "true"]}}
    play = cloud.write_play(LOCK, {"assert": {"that": "base_tls is defined"}}, is_free | {"check_mode": False})

    cloud.ansible.run(play, "--check", *ONLY_HERE)

    assert cloud.read_state() == before


@pytest.mark.parametrize("options", [(), ("--skip-tags", "dns")])
def test_only_hosts_that_ran_every_task_are_recorded(cloud: BuiltCloud, options) -> None:
    """Of three hosts, one fails and one is unreachable in an earlier play."""
    hosts = ("entrance-east-1", "entrance-west-1", "entrance-remote-1")
    servers = {
        host: (cloud.loaded.registry.by_name[host].address, cloud.loaded.deployed.servers[host]) for host in hosts
    }
    KnownHosts(cloud.home.folder / "known_hosts").store([HostKeys(host, *servers[host], (key(1),)) for host in hosts])
    cloud.answer_ssh("date +%s; echo 9000000")
    tasks = [LOCK, {"fail": {}, "when": "'west' in inventory_hostname"}]
    tasks.append(
        {"raw": "true", "when": "'remote' in inventory_hostname", "vars": {"ansible_ssh_executable": "/usr/bin/ssh"}}
    )
    last_play = yaml.safe_load((cloud.ansible.playbooks / "site.yml").read_text())[-1]
    (play := cloud.folder / "plays.json").write_text(json.dumps([{"hosts": "all", "tasks": tasks}, last_play]))

    cloud.ansible.run(play, "--limit", ",".join(hosts), *options, expect=4)

    is_done = {host: entry.standing is HostConfigStatus.DONE for host, entry in cloud.hosts.read().items()}
    assert is_done == dict(zip(hosts, (not options, False, False), strict=True))


@pytest.mark.parametrize(
    ("variables", "code"), [("scenario=typo", "scenario-unknown"), ("site=east", "playbook-scenario-required")]
)
def test_drill_playbook_refuses_an_unknown_or_missing_scenario(cloud: BuiltCloud, variables, code) -> None:
    """No run is started."""
    assert f'"code": "{code}' in cloud.ansible.run("drill.yml", "-e", variables, expect=2).output
    assert not list(cloud.home.folder.rglob("journal.jsonl"))


def test_ansible_doc_describes_every_action_and_role() -> None:
    """It only warns about a plugin that it cannot read."""
    environ = {**os.environ, "ANSIBLE_CONFIG": str(PlainAnsible.playbooks / "ansible.cfg"), "LC_ALL": "C.UTF-8"}
    for kind, pattern in (("module", "action_plugins/*.py"), ("vars", "vars_plugins/*.py"), ("role", "roles/*")):
        names = {path.stem for path in PlainAnsible.playbooks.glob(pattern)}
        argv = [PROGRAM.with_name("ansible-doc"), "--json", "-t", kind, *names]
        assert (
            set(json.loads(subprocess.check_output(argv, env=environ, stdin=subprocess.DEVNULL, timeout=120))) == names
        )
