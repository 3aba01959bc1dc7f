"""Configuring a cloud: only changed hosts, continuing after failures, and recording each host's result."""

import shutil
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from govcloud.home import StateDirectory, get_state_directory
from inventories.ansible import SshTarget
from inventories.runtime import file_system_type
from playbooks.controller import configure as configure_module
from playbooks.controller import login
from playbooks.controller.application_data import DataPlan, StoredData, read_data_record
from playbooks.controller.configure import ConfigureBackends, configure
from playbooks.controller.configured import ConfiguredHosts, HostConfigStatus
from playbooks.controller.events import AnsibleEvent, PlayStarted, RunFinished, TaskOutcome, TaskResult
from playbooks.controller.login import HostAccessBackends
from playbooks.controller.plays import Play
from playbooks.controller.readiness import SshProbeResult
from playbooks.controller.report import ConfigureReport, HostVerdict
from playbooks.controller.runner import AnsibleRun
from playbooks.controller.selection import ConfigureOptions
from tests.inventories import recorded
from tests.inventories.recorded import record
from tests.inventories.test_boot import CONSOLES
from tests.inventories.test_hostkeys import block, key
from tests.playbooks.controller import fakes
from tests.playbooks.controller.fakes import (
    APP,
    BASE,
    ETCD,
    ETCDS,
    HOSTS,
    SERVERS,
    FakeAnsible,
    FakeConsole,
    consoles,
    enter,
    run_configure,
)

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(file_system_type(Path("/dev/shm")) != "tmpfs", reason="no tmpfs at /dev/shm"),
]


@pytest.fixture(autouse=True)
def memory(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Keep the runtime keys in a folder private to this test."""
    folder = Path(tempfile.mkdtemp(dir="/dev/shm", prefix="govcloud-test-"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(folder))
    yield
    shutil.rmtree(folder)


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> StateDirectory:
    """Return the state directory of a cloud whose servers are all built and whose bundle exists."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "for tests")
    monkeypatch.setattr(configure_module, "read_plays", lambda: (BASE, ETCD, APP))
    made = get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(tmp_path)})
    record(made, HOSTS, "a private key")
    return made


def verdicts(report: ConfigureReport) -> dict[str, HostVerdict]:
    return {end.host: end.verdict for end in report.hosts}


def test_new_cloud_has_every_host_configured(home: StateDirectory) -> None:
    """One run configures all hosts and records each with its server id."""
    ansible = FakeAnsible()
    report = run_configure(ansible)

    assert report.exit_code == 0
    assert set(verdicts(report).values()) == {HostVerdict.CONFIGURED}
    assert [plays for plays, _ in ansible.runs] == [["base", "etcd", "app", "configured"]]
    entries = ConfiguredHosts(home.folder / "configured.json").read()
    assert {e.server for e in entries.values()} == set(SERVERS)
    assert {e.standing for e in entries.values()} == {HostConfigStatus.DONE}


def test_later_phases_see_the_secrets_and_hosts_of_a_configuration(home: StateDirectory) -> None:
    """What the cloud had loaded earlier is stale after the first configuration, and again after a key rotation."""
    cloud, backends = fakes.open_quanzhou(), ConfigureBackends(HostAccessBackends(consoles, enter), FakeAnsible())
    assert (cloud.operator, cloud.configured_fleet.hosts) == (None, ())

    configure(cloud, ConfigureOptions(yes=True), FakeConsole(), backends)
    assert len(cloud.configured_fleet.hosts) == len(SERVERS)
    before = cloud.operator.passwords["certificates"]

    configure(cloud, ConfigureOptions(yes=True, renew=("passwords",), stages=3), FakeConsole(), backends)
    assert cloud.operator.passwords["certificates"] != before
    assert not cloud.operator.other_passwords


def test_configure_a_second_time_touches_no_host(home: StateDirectory) -> None:
    """Nothing has changed, so Ansible is not even started."""
    run_configure(FakeAnsible())
    ansible = FakeAnsible()
    report = run_configure(ansible)

    assert ansible.runs == []
    assert set(verdicts(report).values()) == {HostVerdict.UNCHANGED}
    assert report.exit_code == 0


def test_wrong_clock_keeps_only_a_configured_host_from_ansible(home: StateDirectory) -> None:
    """The base role synchronises a new host."""
    hour_behind = HostAccessBackends(consoles, lambda *target: replace(enter(*target), out=f"{time.time() - 3600:.0f}"))
    assert run_configure(FakeAnsible(), access=hour_behind).exit_code == 0

    ansible = FakeAnsible()
    report = run_configure(ansible, ConfigureOptions(refresh=True, yes=True), access=hour_behind)
    assert (ansible.runs, report.exit_code) == ([], 5)


def test_refresh_configures_every_host(home: StateDirectory) -> None:
    """Unchanged hosts are included."""
    run_configure(FakeAnsible())
    ansible = FakeAnsible()
    run_configure(ansible, ConfigureOptions(refresh=True, yes=True))

    assert len(ansible.runs[0][1]) == 21


def test_changed_role_configures_only_the_hosts_of_its_play(
    home: StateDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The other hosts are skipped."""
    run_configure(FakeAnsible())
    changed = Play(ETCD.name, ETCD.file, ETCD.groups, "another digest")
    monkeypatch.setattr(configure_module, "read_plays", lambda: (BASE, changed, APP))
    ansible = FakeAnsible()
    run_configure(ansible)

    assert set(ansible.runs[0][1]) == ETCDS


def test_recreated_server_is_configured_again(home: StateDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    """A new server id means a new host with new host keys."""
    run_configure(FakeAnsible())
    old = recorded.server_of
    monkeypatch.setattr(recorded, "server_of", lambda h: "new-id" if h.name == "files-anxi-1" else old(h))
    record(home, HOSTS, "a private key")
    ansible = FakeAnsible()
    report = run_configure(ansible, access=HostAccessBackends(lambda _: lambda _: block(key(99)), enter))

    assert ansible.runs[0][1] == ["files-anxi-1"]
    assert verdicts(report)["files-anxi-1"] is HostVerdict.CONFIGURED
    assert f"{key(99)} files-anxi-1 new-id" in (home.folder / "known_hosts").read_text(encoding="utf-8")


def test_failed_host_does_not_stop_the_others(home: StateDirectory) -> None:
    """The exit code is 5, the error names host, task, reason and fix, and the next run retries only that host."""
    ansible = FakeAnsible()
    ansible.fails = {"Etcd": {"quorum-anxi-1"}}
    report = run_configure(ansible)

    assert report.exit_code == 5
    (error,) = report.messages
    assert (error.where, error.what.en) == ("quorum-anxi-1", "Etcd, task 'Act': no room")
    (failure,) = (host["error"] for host in report.document()["hosts"] if host["error"])
    assert failure == {"code": "ansible-task-failed", "what": error.what.en, "next": error.fix.en}
    again = FakeAnsible()
    assert run_configure(again).exit_code == 0
    assert again.runs == [(["base", "etcd", "configured"], ["quorum-anxi-1"])]


def test_later_plays_run_after_a_whole_play_fails(home: StateDirectory) -> None:
    """Ansible stops when all hosts of a play fail; the other hosts still get their later plays."""
    ansible = FakeAnsible()
    ansible.fails = {"Etcd": ETCDS}
    report = run_configure(ansible)

    assert [plays for plays, _ in ansible.runs] == [["base", "etcd", "app", "configured"], ["app", "configured"]]
    assert {host for host, verdict in verdicts(report).items() if verdict is HostVerdict.FAILED} == ETCDS
    assert sum(verdict is HostVerdict.CONFIGURED for verdict in verdicts(report).values()) == 17
    assert not set(ansible.runs[1][1]) & ETCDS


def test_tracks_run_at_the_same_time_and_fail_separately(home: StateDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each of the two tracks waits here for the other. A host that fails in one stage is left out of the next."""
    plays = (BASE, *(replace(play, stage="services", track=play.name) for play in (ETCD, APP)))
    monkeypatch.setattr(configure_module, "read_plays", lambda: plays)
    ansible, meeting = FakeAnsible(), threading.Barrier(2, timeout=60)
    ansible.before = lambda: len(ansible.runs) > 1 and meeting.wait()
    ansible.fails = {"Base": {"quorum-anxi-1"}, "App": {"certificates-anxi-1"}}

    report = run_configure(ansible)

    unconfigured = {host for host, verdict in verdicts(report).items() if verdict is not HostVerdict.CONFIGURED}
    assert unconfigured == {"quorum-anxi-1", "certificates-anxi-1"}
    assert {plays[0]: set(hosts) for plays, hosts in ansible.runs}["etcd"] == ETCDS - {"quorum-anxi-1"}


def test_hosts_of_a_killed_run_are_configured_again(home: StateDirectory) -> None:
    """Hosts are recorded as unfinished before the run starts."""

    class Killed(BaseException):
        pass

    def die() -> None:
        raise Killed

    ansible = FakeAnsible()
    ansible.before = die
    with pytest.raises(Killed):
        run_configure(ansible, ConfigureOptions(limit=("quorum",), yes=True))
    entries = ConfiguredHosts(home.folder / "configured.json").read()
    assert {e.standing for e in entries.values()} == {HostConfigStatus.IN_PROGRESS}

    again = FakeAnsible()
    run_configure(again, ConfigureOptions(limit=("service_quorum",), yes=True))
    assert set(again.runs[0][1]) == {"quorum-donghai-1", "quorum-anxi-1", "quorum-changle-1"}


def test_unreachable_hosts_are_reported_and_skipped(home: StateDirectory) -> None:
    """Ansible does not wait for a host that accepts no SSH login."""
    silent = HOSTS.by_name["files-changle-1"].address

    def knock(address: str, door: SshTarget) -> SshProbeResult:
        return (
            SshProbeResult(255, "", "Host key verification failed.", 0, 0)
            if address == silent
            else enter(address, door)
        )

    ansible = FakeAnsible()
    report = run_configure(
        ansible, ConfigureOptions(limit=("files",), yes=True), access=HostAccessBackends(consoles, knock)
    )

    assert report.exit_code == 5
    assert verdicts(report)["files-changle-1"] is HostVerdict.FAILED
    assert "files-changle-1" not in ansible.runs[0][1]


def test_host_without_an_address_is_diagnosed_from_its_console(
    home: StateDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The console shows its host keys; SSH alone would suggest that it is off."""
    monkeypatch.setattr(login, "BOOT_TIMEOUT_S", 0.0)
    cut_off = HOSTS.by_name["files-changle-1"]

    def read(server: str) -> str:
        return (CONSOLES["no-address"][-1] if SERVERS[server] == cut_off else "") + consoles("")(server)

    def knock(address: str, door: SshTarget) -> SshProbeResult:
        timeout = SshProbeResult(255, "", "Connection timed out", 0, 0)
        return timeout if address == cut_off.address else enter(address, door)

    report = run_configure(
        FakeAnsible(), ConfigureOptions(limit=("files",), yes=True), access=HostAccessBackends(lambda _: read, knock)
    )

    error = next(host.error for host in report.hosts if host.host == cut_off.name)
    assert error is not None
    assert "Connection timed out" in error.what.en
    assert "DHCP" in error.what.en


def test_configure_makes_secrets_once_and_keeps_them(home: StateDirectory) -> None:
    """The second run reads what the first made."""
    run_configure(FakeAnsible())
    before = (home.folder / "secrets.json").read_bytes()
    run_configure(FakeAnsible(), ConfigureOptions(refresh=True, yes=True))

    assert (home.folder / "secrets.json").read_bytes() == before


def test_configure_without_the_secrets_of_running_hosts_is_refused(home: StateDirectory) -> None:
    """No new secrets are generated, and Ansible does not run."""
    run_configure(FakeAnsible())
    (home.folder / "secrets.json").unlink()
    ansible = FakeAnsible()

    with pytest.raises(GateRefused, match="21 host"):
        run_configure(ansible)
    assert ansible.runs == []
    assert not (home.folder / "secrets.json").exists()


def test_configure_with_the_wrong_passphrase_is_refused(home: StateDirectory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Nothing is touched."""
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "another")
    ansible = FakeAnsible()

    with pytest.raises(InputInvalid, match="passphrase"):
        run_configure(ansible)
    assert ansible.runs == []


def test_configure_without_a_bundle_names_the_command_that_makes_one(
    home: StateDirectory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without a bundle, hosts could not install packages."""
    monkeypatch.setattr(fakes, "find_bundle", lambda _, __: None)

    with pytest.raises(InputInvalid) as caught:
        run_configure(FakeAnsible())
    assert caught.value.code == "bundle-missing"
    assert "govcloud bundle" in caught.value.fix.en


def test_declined_confirmation_touches_no_host(home: StateDirectory) -> None:
    """The question states the number of hosts."""
    console, ansible = FakeConsole(answer=False), FakeAnsible()

    with pytest.raises(GateRefused) as caught:
        run_configure(ansible, ConfigureOptions(limit=("quorum",)), console)
    assert caught.value.code == "not-confirmed"
    (question,) = console.asked
    assert "quanzhou" in question
    assert "3 host" in question
    assert ansible.runs == []


def test_unknown_limit_target_is_wrong_usage(home: StateDirectory) -> None:
    """A misspelt name must not look like success."""
    with pytest.raises(WrongUsage, match=r"quorums") as caught:
        run_configure(FakeAnsible(), ConfigureOptions(limit=("quorums",), yes=True))
    assert caught.value.code == "limit-target-unknown"


def test_unbuilt_cloud_reports_every_host_and_creates_no_secret(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The servers must be built first."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    ansible = FakeAnsible()
    report = run_configure(ansible)

    assert set(verdicts(report).values()) == {HostVerdict.NOT_TRIED}
    assert report.exit_code == 5
    assert ansible.runs == []
    assert not (tmp_path / "passphrase").exists()


def test_secret_in_a_failure_reason_is_redacted(home: StateDirectory) -> None:
    """This holds even if a role does not hide its result."""
    told: list[str] = []

    def run(run: AnsibleRun, folder: Path, hear: Callable[[AnsibleEvent], None], stop: threading.Event) -> RunFinished:
        secret = run.secrets["database_passwords"]["citizen-db"]["superuser"]["__ansible_unsafe"]
        told.append(secret)
        hear(PlayStarted("Base"))
        for host in run.limit:
            hear(TaskResult(host, "Act", TaskOutcome.FAILED, f"password {secret} is too long"))
        return RunFinished("failed", 2)

    report = configure(
        fakes.open_quanzhou(),
        ConfigureOptions(("files",), yes=True),
        FakeConsole(),
        ConfigureBackends(HostAccessBackends(consoles, enter), run),
    )

    assert told[0] not in repr(report.document())
    assert "password [secret] is too long" in report.messages[0].what.en


def test_dropped_data_stops_configuration_until_named(home: StateDirectory) -> None:
    """No host is touched, and the data counts as retired only after a confirmed run."""
    dropped = StoredData("database", "citizen-db", "gone_db", "petitions-gone", "db")
    DataPlan(record=(dropped,)).save(home)
    ansible, named = FakeAnsible(), frozenset({dropped.name})
    for options in (ConfigureOptions(yes=True), ConfigureOptions(retire_data=named)):
        with pytest.raises(GateRefused):
            run_configure(ansible, options, FakeConsole(answer=False))
    assert (ansible.runs, read_data_record(home)) == ([], (dropped,))

    run_configure(ansible, ConfigureOptions(yes=True, retire_data=named))

    assert [data.name for data in read_data_record(home) if data.is_retired] == [dropped.name]
    assert run_configure(ansible).exit_code == 0
