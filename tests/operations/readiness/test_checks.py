"""Each readiness check passes on a recoverable cloud, and not once its subject is broken."""

import io
import json
import os
import shutil
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from rich.cells import cell_len

from commands.status.readiness import print_readiness
from govcloud.console import Console
from govcloud.errors import GateRefused
from govcloud.files import write_atomically
from govcloud.text import Text
from health.kinds.monitoring import read_heartbeat
from health.probes.exporter import BackupAges, DivergedSpace, SystemStatus, WatchReading, parse_samples, read_host
from health.probes.mysql import read_member
from health.probes.objects import read_object_server
from health.probes.patroni import read_patroni
from inventories.fleet import Fleet
from operations.readiness.checks import CHECKS, judge_readiness
from operations.readiness.publish import PASSED_METRIC, render_readiness_metrics
from tests.dr_drills.city import PRIMARY, REMOTE, SHUT, SILENT
from tests.topology.changes import QUANZHOU_DATA
from topology.model import Cloud
from topology.model.sites import PowerOff

DR_STORE, STALE_BACKUP = "files-changle-1", BackupAges(full=86_400 * 3, archived=30)
MEMBERS = [f"content-{site}-1" for site in ("donghai", "anxi", "changle")]
NO_PASSPHRASE = GateRefused(Text("no passphrase", "没有口令"), code="passphrase-missing")
NO_COMMAND = PowerOff(command=("no-such-ipmi", "off"), query=("no-such-ipmi", "status"))


def deploy_without_dr_replica(cloud):
    (cloud.root / "away").rename(cloud.root / "gone")
    cloud.list_approvers("li.na@office {0}", "wu@office {2}")
    cloud.deploy()
    (cloud.root / "gone").rename(cloud.root / "away")


def damage_dr_replica(cloud, damage):
    for path in (cloud.root / "away" / "contents").rglob("*"):
        if path.is_file():
            damage(path)


def keep_outdated_topology(cloud):
    old = cloud.topology.read_text()
    cloud.topology.write_text(old + "# changed\n")
    cloud.deploy()
    cloud.topology.write_text(old)


def list_expiring_approver(cloud, days):
    until = datetime.now(UTC) + timedelta(days=days)
    cloud.list_approvers("li.na@office {0}", f'chen@office valid-before="{until:%Y%m%d}" {{1}}')


def require_signed_list(cloud):
    duties = cloud.evidence.workspace.cloud.duties
    parties = {name: one.model_copy(update={"keys": (cloud.keys[2],)}) for name, one in duties.supervise.items()}
    cloud.change_cloud("duties", to=duties.model_copy(update={"supervise": parties}))


def remove_host(cloud, name):
    fleet = cloud.evidence.hosts.fleet
    cloud.change_hosts(fleet=Fleet(tuple(host for host in fleet.hosts if host.name != name)))


def withdraw_approvers(cloud):
    cloud.approvers.unlink()
    cloud.deploy()


FAULTS = {
    "backend fail none-set": lambda c: os.environ.update(GOVCLOUD_STORE="local"),
    "backend fail missed-deployment": deploy_without_dr_replica,
    "backend fail secrets-not-uploaded": lambda c: (c.home.folder / "secrets.json").write_text("new"),
    "backend fail files-lost": lambda c: damage_dr_replica(c, lambda path: path.unlink()),
    "backend fail files-corrupt": lambda c: damage_dr_replica(c, lambda path: path.write_bytes(b"x" * 99)),
    "backend fail emptied": lambda c: shutil.rmtree(c.root / "away" / "keys"),
    "backend unknown unreachable": lambda c: shutil.rmtree(c.root / "away"),
    "topology fail no-copy": lambda c: shutil.rmtree(c.home.folder / "topology"),
    "topology fail outdated": keep_outdated_topology,
    "topology fail undeployed-approvers": lambda c: c.list_approvers("wu@office {2}"),
    "secrets fail no-passphrase": lambda c: setattr(c, "evidence", replace(c.evidence, probed=NO_PASSPHRASE)),
    "approvers fail no-file": withdraw_approvers,
    "approvers fail expired": lambda c: list_expiring_approver(c, -2),
    "approvers warning expiring": lambda c: list_expiring_approver(c, 20),
    "approvers fail bad-line": lambda c: c.list_approvers("li.na@office {0}", "chen@office {1}", "wu@office ssh-rsa"),
    "approvers fail dashes": lambda c: c.list_approvers(
        "li.na@office {0}", 'chen@office valid-before="2099-06-30" {1}'
    ),
    "approvers fail not-yet": lambda c: c.list_approvers("li.na@office {0}", 'chen@office valid-after="20990630" {1}'),
    "approvers fail unsigned": require_signed_list,
    "approvers fail operator": lambda c: c.list_approvers("li.na@office {0}", "zhao.min@office {1}"),
    "approvers fail operator-key": lambda c: write_atomically(c.root / ".ssh/id.pub", c.keys[1]),
    "approvers fail one-person": lambda c: c.list_approvers("li.na@office {0}", "li.na@other {1}", "alias {1}"),
    "power-off fail no-witness": withdraw_approvers,
    "power-off warning not-installed": lambda c: c.change_cloud("sites", "anxi", power_off=NO_COMMAND),
    "ssh fail refused": lambda c: c.change_hosts(logins={REMOTE: SHUT}),
    "ssh fail no-dr-host": lambda c: c.change_hosts(logins={}),
    "nova fail no-login": lambda c: c.change_hosts(servers={REMOTE: SILENT}),
    "nova fail server-off": lambda c: c.change_hosts(servers={REMOTE: "SHUTOFF"}),
    "replicas fail not-streaming": lambda c: c.answer(read_patroni, REMOTE, streams=False),
    "replicas fail mysql-behind": lambda c: c.answer(read_member, MEMBERS[2], lag_s=300),
    "replicas fail not-placed": lambda c: c.change_cloud("services", "citizen-db", placement={"anxi": 2}),
    "replicas unknown silent": lambda c: c.answer(read_patroni, REMOTE, SILENT),
    "backups fail old": lambda c: c.answer(read_host, DR_STORE, backups={"citizen-db": STALE_BACKUP}),
    "backups fail none": lambda c: c.answer(read_host, DR_STORE, backups={}),
    "backups fail no-repository": lambda c: remove_host(c, DR_STORE),
    "backups unknown silent": lambda c: c.answer(read_host, DR_STORE, SILENT),
    "backups fail mysql-old": lambda c: [c.answer(read_member, host, backup={"until": 1}) for host in MEMBERS],
    "backups fail mysql-unreplicated": lambda c: c.answer(read_object_server, "files-anxi-1", in_sync=False),
    "backups unknown mysql-silent": lambda c: [c.answer(read_member, host, SILENT) for host in MEMBERS],
    "restores fail old": lambda c: c.wait(35),
    "restores fail never": lambda c: shutil.rmtree(c.home.folder / "restores/content-rehearsal-1"),
    "restores fail last-failed": lambda c: c.add_restore_test("content", "fail", days=0),
    "restores unknown inconclusive": lambda c: c.add_restore_test("citizen-db", "unknown", days=0),
    "restores fail not-from-dr": lambda c: c.add_restore_test("citizen-db", repository="files-anxi-1"),
    "space fail full": lambda c: c.answer(read_host, PRIMARY, watches=WatchReading(diverged_space=DivergedSpace(6, 5))),
    "space unknown old-host": lambda c: c.answer(read_host, MEMBERS[0], watches=WatchReading()),
    "protection fail unprotected": lambda c: c.change_cloud(
        "departments", to=Cloud.model_validate(QUANZHOU_DATA).departments
    ),
    "renewal fail stopped": lambda c: c.wait(4),
    "renewal fail never": lambda c: (c.home.folder / "last-renewal").unlink(),
    "renewal fail expiring": lambda c: c.answer(read_host, PRIMARY, system=SystemStatus("12", days_left={"host": 9})),
    "drills fail none-passed": lambda c: c.write_drill_report(verdict="fail"),
    "drills fail only-tabletop": lambda c: c.write_drill_report(level="tabletop"),
    "drills fail missed": lambda c: c.wait(40),
    "drills fail refused": lambda c: c.add_scheduled_run("refused"),
    "drills warning not-due-yet": lambda c: shutil.rmtree(c.home.folder / "scheduled-runs"),
    "alerts fail no-webhook": lambda c: c.change_cloud("services", "watch", webhook=None),
    "alerts fail no-heartbeat": lambda c: c.answer(read_heartbeat, "watch-anxi-1", response=False),
}


def test_recoverable_cloud_passes_every_check(ready):
    """This is the control for the faults, of which each check has one that fails it."""
    report = judge_readiness(ready.evidence)

    assert [problem for result in report.results for problem in result.problems] == []
    assert report.exit_code == 0
    assert {name.split()[0] for name in FAULTS if " fail " in name} == {check.name for check in CHECKS}


@pytest.mark.parametrize("fault", FAULTS)
def test_check_notices_its_broken_subject(ready, fault):
    """Each problem says what to do."""
    name, verdict, _ = fault.split()
    FAULTS[fault](ready)

    result = ready.judge(name)

    assert result.verdict == verdict, result.problems
    assert name == "secrets" or all(problem.fix.en and problem.fix.zh for problem in result.problems)


def test_power_off_commands_replace_the_witnesses(ready):
    """Only commands that are installed do."""
    withdraw_approvers(ready)
    for site in ("donghai", "anxi"):
        ready.change_cloud("sites", site, power_off=PowerOff(command=("true",), query=("false",)))
    assert ready.judge("power-off").verdict == "pass"

    ready.change_cloud("sites", "anxi", power_off=NO_COMMAND)
    assert ready.judge("power-off").verdict == "fail"


def test_checks_of_the_hosts_are_unknown_without_the_secrets(ready):
    """The metrics, which raise the alert, count those as not passed."""
    report = judge_readiness(replace(ready.evidence, probed=NO_PASSPHRASE))
    samples = parse_samples(render_readiness_metrics(report, "dr", 1), PASSED_METRIC)
    unknown = {result.check.name for result in report.results if result.verdict == "unknown"}

    assert unknown == {"ssh", "nova", "replicas", "backups", "restores", "space", "renewal", "alerts"}
    assert {labels["check"] for _, labels, value in samples if not value} == {*unknown, "secrets"}


@pytest.mark.parametrize(
    ("fault", "code"), [("approvers warning expiring", 0), ("space unknown old-host", 5), ("space fail full", 1)]
)
def test_exit_code_is_as_in_status(ready, fault, code):
    """The JSON document has the same code and names the check."""
    FAULTS[fault](ready)
    ready.deploy()
    out = io.StringIO()

    assert print_readiness(Console(as_json=True, out=out), judge_readiness(ready.evidence)) == code
    document = json.loads(out.getvalue())
    assert (document["exit_code"], document["checks"][fault.split()[0]]["verdict"]) == (code, fault.split()[1])


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_report_with_problems_fits_100_columns(ready, lang):
    """It still has the commands to run."""
    for fault in ("topology fail outdated", "backend unknown unreachable", "space fail full", "drills fail missed"):
        FAULTS[fault](ready)
    out = io.StringIO()

    print_readiness(Console(lang, out=out), judge_readiness(ready.evidence))

    assert max(map(cell_len, out.getvalue().splitlines())) <= 100
    assert "govcloud join" in out.getvalue()
