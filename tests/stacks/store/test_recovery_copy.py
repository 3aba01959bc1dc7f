"""After every deployment, the state backend holds what a machine at the DR site needs to recover."""

import os
import shutil
from pathlib import Path

import pytest

from govcloud.errors import GateRefused
from govcloud.home import get_state_directory
from govcloud.text import Text
from playbooks.controller.report import ConfigureReport
from stacks.rollout.deployed_topology import choose_approvers_file
from stacks.rollout.joining import join_backend
from stacks.rollout.options import RunOptions
from stacks.store.sharing import pull_state
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import preview, run_deployment

pytestmark = pytest.mark.usefixtures("fast_backend")
BUILD = RunOptions(yes=True, until="build")


class Machines:
    """An operator's machine that has deployed a cloud without a backend, and an empty machine at the DR site."""

    def __init__(self, root, monkeypatch):
        self.root, self.monkeypatch, self.sites = root, monkeypatch, FakeCloud()
        for name in ("main", "east", "west", "away"):
            (root / name).mkdir()
        monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "of all")
        monkeypatch.setenv("GOVCLOUD_HOME", str(root / "main-home"))
        self.topology = write_city(root / "main", {"health": 4})
        self.approvers = self.topology.with_suffix(".approvers")
        self.approvers.write_text("# li, chen\n")
        self.deploy()

    def set_backend(self):
        self.monkeypatch.setenv("GOVCLOUD_STORE", " ".join(f"file://{self.root / n}" for n in ("east", "west", "away")))

    def deploy(self, options=BUILD):
        """Deploy, and return the warnings."""
        terminal, notes = FakeTerminal(), []
        terminal.note = lambda text: notes.append(text.en)
        assert run_deployment(self.topology, options, terminal, backends(self.sites)).exit_code == 0
        return "\n".join(notes)

    def plan(self):
        preview(self.topology, BUILD, FakeTerminal(), backends(self.sites))

    def join(self):
        environ = {**os.environ, "GOVCLOUD_HOME": str(self.root / "dr-home")}
        return join_backend(f"file://{self.root / 'away'}", self.root / "dr", environ, print)

    def read_approvers_at_dr(self):
        """Return the list in force after the download with which every command starts, or None."""
        home = get_state_directory("smalltown", {"GOVCLOUD_HOME": str(self.root / "dr-home")})
        pull_state(home, f"file://{self.root / 'away'}", print)
        path = choose_approvers_file(self.root / "dr" / "smalltown.approvers", home.folder)
        return path.read_text() if path.exists() else None


@pytest.fixture
def machines(tmp_path, monkeypatch):
    return Machines(tmp_path, monkeypatch)


@pytest.fixture
def joined(machines):
    machines.set_backend()
    machines.deploy()
    machines.join()
    return machines


def list_missing(report):
    return {(error.code, Path(error.where).name) for error in report.messages if "secrets" not in error.where}


@pytest.mark.parametrize("command", ["deploy", "plan"])
@pytest.mark.parametrize("is_old_release", [False, True])
def test_backend_set_after_the_deployment_gets_the_topology(machines, command, is_old_release):
    """No OpenStack resource changes. Older releases kept no copy of the topology."""
    if is_old_release:
        shutil.rmtree(machines.root / "main-home/stacks/smalltown/topology")
        (machines.root / "main-home/stacks/smalltown/topology.json").unlink()
    machines.set_backend()
    getattr(machines, command)()

    report = machines.join()

    assert report.clouds[0].topology.read_text() == machines.topology.read_text()
    assert machines.read_approvers_at_dr() == "# li, chen\n"
    assert not list_missing(report)


def test_plan_does_not_publish_an_undeployed_change(joined):
    """Only a deployment replaces the copy."""
    joined.approvers.write_text("# li\n")
    joined.plan()

    assert joined.read_approvers_at_dr() == "# li, chen\n"


def test_removed_approver_is_withdrawn_on_a_machine_that_joined_earlier(joined):
    """That holds without another join, which then updates the outdated files."""
    local = joined.root / "dr" / "smalltown.approvers"
    joined.approvers.write_text("# li\n")
    joined.deploy()
    assert (joined.read_approvers_at_dr(), local.read_text()) == ("# li\n", "# li, chen\n")

    joined.approvers.unlink()
    assert "approvers" in joined.deploy()
    assert joined.read_approvers_at_dr() is None

    assert list_missing(joined.join()) == {("join-file-missing", "smalltown.approvers")}
    assert not local.exists()


def test_new_list_at_the_dr_site_is_usable_without_a_deployment(joined):
    """An expired list must be replaceable during a disaster."""
    (joined.root / "dr" / "smalltown.approvers").write_text("# renewed\n")

    assert joined.read_approvers_at_dr() == "# renewed\n"


def test_deploying_an_earlier_list_restores_it_with_a_warning(joined):
    """The operator may have an old checkout."""
    joined.approvers.write_text("# li\n")
    assert not joined.deploy()
    joined.approvers.write_text("# li, chen\n")

    assert "approvers" in joined.deploy()
    assert joined.read_approvers_at_dr() == "# li, chen\n"


def test_change_to_hosts_alone_arrives_only_once_it_is_confirmed(joined, monkeypatch):
    """The build has nothing to do, so the confirmation comes after it."""

    def decline(*_):
        raise GateRefused(Text("no", "否"), code="not-confirmed")

    joined.topology.write_text(joined.topology.read_text() + "# changed\n")
    monkeypatch.setattr("operations.deploy.configure", decline)
    with pytest.raises(GateRefused):
        joined.deploy(RunOptions(until="configure"))
    assert "# changed" not in joined.join().clouds[0].topology.read_text()

    monkeypatch.setattr("operations.deploy.configure", lambda *_: ConfigureReport("smalltown", (), (), 0))
    joined.deploy(RunOptions(until="configure"))
    assert "# changed" in joined.join().clouds[0].topology.read_text()


def test_join_names_the_files_that_the_backend_cannot_hold(joined):
    """The size limit applies to images, not to the topology itself."""
    (joined.root / "main" / "big.raw").write_bytes(bytes(2**20 + 1))
    (joined.root / "main" / "link.tmp").write_bytes(b"odd")
    images = "images: {debian-12: {file: big.raw}, odd: {file: link.tmp}}\n"
    joined.topology.write_text(joined.topology.read_text() + images + ("#" * 1023 + "\n") * 1025)
    joined.deploy()

    report = joined.join()

    assert list_missing(report) == {("join-file-omitted", name) for name in ("big.raw", "link.tmp")}
    assert report.clouds[0].topology.read_text() == joined.topology.read_text()


def test_join_says_that_the_backend_has_no_topology(machines):
    """An older release filled the backend."""
    home = get_state_directory("smalltown", os.environ)
    shutil.rmtree(home.folder / "topology")
    (home.folder / "topology.json").unlink()
    write_city(machines.root / "main", {"health": 8})
    machines.set_backend()
    machines.plan()

    assert list_missing(machines.join()) == {("join-topology-missing", "smalltown")}


def test_deployment_without_the_dr_replica_says_that_its_copy_is_stale(joined):
    """The warning ends once the replica has caught up."""
    (joined.root / "away").rename(joined.root / "gone")
    joined.approvers.write_text("# li\n")
    stale = [line for line in joined.deploy().splitlines() if "stale" in line]
    (joined.root / "gone").rename(joined.root / "away")

    assert [str(joined.root / "away") in line for line in stale] == [True]
    assert "stale" not in joined.deploy()
    assert joined.read_approvers_at_dr() == "# li\n"


def test_deployment_that_bypasses_the_backend_says_that_its_copy_is_stale(joined, monkeypatch):
    """That is the only way to deploy while the whole backend is unreachable."""
    monkeypatch.setenv("GOVCLOUD_STORE", "local")

    assert "stale" in joined.deploy()
