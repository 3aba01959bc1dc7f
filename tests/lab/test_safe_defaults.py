"""On one small lab: a diverged etcd member, the logins of monitoring, and a restore while an application writes."""

import re
import signal
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from health.probes import etcd
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from lab.injector import LabInjector
from tests.lab.command import CommandResult, RunningCommand
from tests.lab.conftest import add_third_party_application
from tests.lab.ransomware import restore_with_approval
from tests.lab.serve.deployed_city import (
    SMALL_CITY,
    THIRD_PARTY_APPLICATION,
    THIRD_PARTY_FOLDER,
    DeployedCity,
    deployed,
)
from tests.lab.single_site import LAB
from topology.kinds.monitoring import ALERTMANAGER, PROMETHEUS

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(2400)]

HOST, SWITCH, TALLY = f"{THIRD_PARTY_APPLICATION}-south-1", "/etc/tally-on", f"{THIRD_PARTY_FOLDER}/tally"
SQL = '. /etc/powerdns/database.env; psql -XAtq "$DATABASE_URL" -c'
WRITER = f"""#!/bin/sh
trap 'stop=1' TERM
while [ -z "$stop" ]; do
  if [ -e {SWITCH} ]; then {SQL} 'INSERT INTO tally DEFAULT VALUES' && echo >> {TALLY}; fi
  sleep 0.1
done
"""
"""A part of the program that adds a line to a file for each row that it adds."""
WITHOUT_HOLD = """
import runpy, sys
from operations.restore import write_hold
write_hold.WriteHold.begin = lambda _: None
sys.argv.pop(0)
runpy.run_path(sys.argv[0], run_name="__main__")
"""
PRINT_STATUSES = """
import http.client, ssl, sys
for path in sys.argv[2:]:
    connection = http.client.HTTPSConnection(sys.argv[1], context=ssl._create_unverified_context())
    connection.request("GET", path)
    print(connection.getresponse().status)
"""
CHANGE_VALUE = """
import pathlib
file = pathlib.Path("/var/lib/etcd/quorum/member/snap/db")
file.write_bytes(file.read_bytes().replace(b"original-value", b"modified-value"))
"""


def add_monitoring_and_writer(city: DeployedCity) -> None:
    add_third_party_application(city)
    with city.edit() as data:
        del data["services"]["permits"]
        data["services"]["watch"] = {"kind": "monitoring", "department": "town-hall", "placement": {"south": 1}}
        program = data["departments"]["network-office"]["applications"]["zones"]["program"]
        program["units"].append("tally.service")
    files = city.folder / program["files"]
    (files / "opt/powerdns/tally").write_text(WRITER)
    (files / "opt/powerdns/tally").chmod(0o755)
    (files / "etc/systemd/system").mkdir(parents=True, exist_ok=True)
    unit = "[Service]\nUser=pdns\nKillMode=mixed\nExecStart=/opt/powerdns/tally\n"
    (files / "etc/systemd/system/tally.service").write_text(unit)


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    with deployed(DeployedCity(tmp_path_factory.mktemp("defaults"), SMALL_CITY), add_monitoring_and_writer) as made:
        yield made


def run_on(city: DeployedCity, host: str, *argv: str) -> str:
    return LabInjector(city.cloud, city.layout).enter(host, argv, 120.0).strip()


def shell(city: DeployedCity, line: str) -> str:
    return run_on(city, HOST, "sh", "-ec", line)


def test_monitoring_admits_only_those_with_a_certificate(city: DeployedCity, tmp_path: Path) -> None:
    """The viewer's certificate does not open etcd. The deployment's smoke tests have used the product's own readers."""
    city.govcloud.run("secrets", "viewer", city.path, "--output", tmp_path / "viewer.pem")
    anonymous = ProbeCredentials(city.credentials.ca_certificate)
    viewer = ProbeClient(replace(anonymous, certificate=(tmp_path / "viewer.pem").read_text()), 20)
    address = city.fleet.get_host("watch-south-1").address

    for port in (PROMETHEUS, ALERTMANAGER):
        assert viewer.get(f"https://{address}:{port}/metrics").status == 200
        with pytest.raises(NoAnswer):
            ProbeClient(anonymous, 20).get(f"https://{address}:{port}/metrics")
    query = f"https://{address}:{PROMETHEUS}/api/v1/query?query=etcd_mvcc_current_revision"
    assert len(viewer.get(query).parse_json()["data"]["result"]) >= 3
    with pytest.raises(NoAnswer):
        etcd.get(viewer, city.fleet.get_host("quorum-south-1").address, "/")


def test_powerdns_publishes_no_statistics_without_its_key(city: DeployedCity) -> None:
    """The readiness path stays open."""
    address = city.fleet.get_host(HOST).address
    paths = ("/", "/metrics", "/api/v1/servers/localhost/statistics", "/style.css")

    statuses = run_on(city, HOST, "python3", "-c", PRINT_STATUSES, address, *paths)

    assert statuses.split() == ["403", "403", "401", "200"]


def test_diverged_etcd_member_fails_status_until_the_named_repair(city: DeployedCity) -> None:
    """A value is changed in one member's file. A switchover is refused meanwhile."""
    member, web = city.fleet.get_host("quorum-away-1"), ProbeClient(city.credentials, 20)
    etcd.put(web, member.address, "/govcloud/test/value", "original-value")
    run_on(city, member.name, "systemctl", "stop", "etcd")
    run_on(city, member.name, "python3", "-c", CHANGE_VALUE)
    run_on(city, member.name, "systemctl", "start", "etcd")
    assert etcd.get(web, member.address, "/govcloud/test/value") == "modified-value"

    status = city.govcloud.run("status", city.path, "--json", expect=None)
    refused = city.govcloud.run("switchover", city.path, "--plan-only", "--json", expect=4)

    (finding,) = (one for one in status.document["remarks"] if one["rule"] == "S29")
    assert (status.document["ok"], finding["verdict"], finding["where"]) == (False, "fail", member.name)
    assert refused.document["error"]["code"] == "etcd-members-differ"
    command = re.findall(r"`(sudo [^`]*)`", finding["message"]["en"])[0]
    run_on(city, member.name, "sh", "-ec", command.replace("sudo ", ""))
    city.govcloud.run("recover", city.path, "--yes", limit=600)
    assert etcd.get(web, member.address, "/govcloud/test/value") == "original-value"
    city.assert_etcd_members_agree()


def count_rows_and_lines(city: DeployedCity) -> tuple[int, int]:
    rows, lines = shell(city, f"{SQL} 'SELECT count(*) FROM tally'; wc -l < {TALLY}").split()
    return int(rows), int(lines)


def restore_under_writes(city: DeployedCity, scratch: Path, mode: str) -> tuple[int, int]:
    """Restore to a moment with no rows and no lines, and return how many of each exist once the writer has paused."""

    def run(command: str, *options: str | Path, expect: int | None = 0) -> CommandResult:
        words, is_real = (*command.split(), str(city.path), *map(str, options)), "--approval" in options
        through = (sys.executable, "-c", WITHOUT_HOLD) if mode == "unheld" else ()
        running = RunningCommand(words, city.govcloud.environ, through)
        if mode == "killed" and is_real:
            running.wait_for_stderr("stopping the program")
            assert wait_until(lambda: not is_writer_running(city), 120, 0.1)
            running.signal(signal.SIGKILL)
            running.wait(60)
            raise InterruptedError
        ended = running.wait(900)
        assert ended.code == expect, ended.text
        return ended

    shell(city, f"{SQL} 'DROP TABLE IF EXISTS tally; CREATE TABLE tally (id serial)'; : > {TALLY}; chown pdns {TALLY}")
    time.sleep(1)
    at = datetime.now(UTC).isoformat()
    try:
        shell(city, f"sleep 1; touch {SWITCH}")
        restore_with_approval(run, city.path, scratch, "--application", THIRD_PARTY_APPLICATION, "--at", at)
        assert wait_until(lambda: count_rows_and_lines(city)[0], 60, 0.5)
    finally:
        shell(city, f"rm -f {SWITCH}; sleep 5")
    print(f"{mode}: rows and lines {(counts := count_rows_and_lines(city))}")
    return counts


def is_writer_running(city: DeployedCity) -> bool:
    return shell(city, "systemctl is-active tally || true") == "active"


def test_rows_and_files_agree_after_a_restore_under_writes(city: DeployedCity, tmp_path: Path) -> None:
    """The program writes before the swap and after it."""
    rows, lines = restore_under_writes(city, tmp_path, "held")

    assert rows == lines


def test_rows_and_files_disagree_without_the_hold(city: DeployedCity, tmp_path: Path) -> None:
    """This is the negative control: the restore reverts the lines of rows that were added just after the swap."""
    rows, lines = restore_under_writes(city, tmp_path, "unheld")

    assert rows != lines


def test_program_starts_again_after_the_restore_is_killed(city: DeployedCity, tmp_path: Path) -> None:
    """Nobody has to release the hold."""
    with pytest.raises(InterruptedError):
        restore_under_writes(city, tmp_path, "killed")

    assert wait_until(lambda: is_writer_running(city), 120, 1)
