"""Every interrupted operation is named with the command that finishes it, and that command works with a site lost."""

import os
from dataclasses import replace
from pathlib import Path

import pytest

from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from govcloud.home import StateDirectory
from govcloud.locks import hold_cloud_lock
from health.status.unfinished import list_unfinished_operations
from inventories import ssh_keys
from inventories.credentials import CloudSecrets
from inventories.operator_credentials import read_cloud_secrets
from playbooks.controller.selection import ConfigureOptions
from tests.playbooks.controller import test_configure
from tests.playbooks.controller.fakes import HOSTS, FakeAnsible, run_configure

pytestmark, home, memory = test_configure.pytestmark, test_configure.home, test_configure.memory
SITE_BY_HOST = {host.name: host.site for host in HOSTS.hosts}
RENEW, DEPLOY = "govcloud secrets renew city.yaml", "govcloud deploy city.yaml"
OPTIONS = {RENEW: ConfigureOptions(yes=True, secrets_only=True, stages=3), DEPLOY: ConfigureOptions(yes=True)}


def list_commands(home: StateDirectory) -> list[str]:
    return [one.command for one in list_unfinished_operations(home, Path("city.yaml"), SITE_BY_HOST)]


class RotatedHosts(FakeAnsible):
    """Remembers the secrets that each host got. In round `dies_in`, one site is configured and the command dies."""

    def __init__(self, home: StateDirectory) -> None:
        super().__init__()
        self.home, self.secrets, self.dies_in = home, dict[str, CloudSecrets](), -1

    def lose(self, site: str) -> None:
        self.fails = {"Base": {host for host, at in SITE_BY_HOST.items() if at == site}}

    def __call__(self, run, *arguments):
        stored = read_cloud_secrets(self.home, os.environ, print)
        reached = [host for host in run.limit if host not in self.fails.get("Base", ())]
        self.dies_in -= 1
        self.secrets |= dict.fromkeys(reached if self.dies_in else reached[: len(reached) // 2], stored)
        if not self.dies_in:
            raise KeyboardInterrupt
        return super().__call__(run, *arguments)

    def assert_trust(self) -> None:
        """Any host can reach any other by TLS, and the operator every host by SSH and with some password."""
        stored = read_cloud_secrets(self.home, os.environ, print)
        for own in {id(one): one for one in (*self.secrets.values(), stored)}.values():
            assert all(own.authority in other.authorities for other in self.secrets.values())
            assert set(stored.ssh_keys) & set(own.ssh_keys)
            assert own.passwords["restapi"] in {stored.passwords["restapi"], stored.other_passwords.get("restapi")}

    def can_replicate(self, without: str = "") -> bool:
        present = (one for host, one in self.secrets.items() if SITE_BY_HOST[host] != without)
        return len({one.passwords["replication"] for one in present}) == 1


@pytest.mark.parametrize("site", sorted(set(SITE_BY_HOST.values())))
@pytest.mark.parametrize(
    ("kinds", "stage"), [(("certificates",), 1), *((("authority", "passwords", "ssh-key"), n) for n in (1, 2, 3))]
)
def test_interrupted_rotation_can_be_finished_with_a_site_lost(
    home: StateDirectory, monkeypatch: pytest.MonkeyPatch, kinds: tuple[str, ...], stage: int, site: str
) -> None:
    """The named command restores replication among the surviving sites, and later with the lost one."""
    monkeypatch.setattr(ssh_keys, "derive_public_key", str)  # The recorded cloud's key pairs are not real keys.
    hosts = RotatedHosts(home)
    run_configure(hosts)
    before, hosts.dies_in = dict(hosts.secrets), stage
    assert list_commands(home) == []
    with pytest.raises(KeyboardInterrupt):
        run_configure(hosts, replace(OPTIONS[RENEW], renew=kinds))
    hosts.assert_trust()
    assert hosts.can_replicate() == (stage != 2)

    for lost in (site, ""):
        hosts.lose(lost)
        (command,) = list_commands(home)
        run_configure(hosts, OPTIONS[command])
        hosts.assert_trust()
        assert hosts.can_replicate(without=lost)

    assert list_commands(home) == []
    assert all(one.hosts[host] != before[host].hosts[host] for host, one in hosts.secrets.items())


@pytest.mark.parametrize(("mends", "command"), [(True, "recover city.yaml"), (False, "drill heal city.yaml run")])
def test_run_is_unfinished_from_its_controllers_death_to_its_end(tmp_path: Path, command: str, *, mends: bool) -> None:
    """While the controller lives, it holds the cloud's lock."""
    (state := StateDirectory(tmp_path, "city")).make()
    with Journal.begin(state.folder / "drills/run", "run", {"script": {"scenario": {"mends": mends}}}) as journal:
        with hold_cloud_lock(state.lock, "govcloud drill run"):
            assert list_commands(state) == []
        assert list_commands(state) == [f"govcloud {command}"]
        journal.append(EventKind.RUN_ENDED, "")
    assert list_commands(state) == []
