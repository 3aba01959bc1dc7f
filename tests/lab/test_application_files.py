"""An application's files on a lab city: ransomware in Redmine, single paths, loading, and a folder through a site loss.

GOVCLOUD_TEST_TOPOLOGY names a running lab, as in test_applications.py.
"""

import json
import os
import secrets
import shlex
import time
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from lab.layout import resolve_layout
from lab.shell import build_shell_argv
from playbooks.host.applications.files import write_file
from tests.lab.application_city import ApplicationCity, list_ready_instances
from tests.lab.command import Govcloud, RunningCommand
from tests.lab.ransomware import DESTROY, restore_with_approval
from tests.lab.serve.approvers import create_approvers
from tests.lab.serve.on_call import OnCallOperator
from tests.playbooks.host.object_store.cluster import wait_for
from tests.playbooks.host.object_store.folder_workload import WORKER, Workload, start_host
from topology.load import load_cloud

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

REDMINE, FOLDER = "petitions-hotline", "/var/lib/redmine/default/files"
DAMAGE = "UPDATE issues SET subject = 'locked'; DELETE FROM attachments WHERE id % 2 = 0; DELETE FROM issues WHERE id % 3 = 0"
# It creates a number of issues with attachments, and prints every issue with the checksum of what Redmine serves.
REDMINE_CLIENT = r"""
import hashlib, json, os, sys, urllib.request
key = json.load(open("/etc/govcloud/application/active.json"))["secrets"]["probe_key"]
def call(path, body=None, kind="application/json"):
    headers = {"X-Redmine-API-Key": key, "Content-Type": kind}
    return urllib.request.urlopen(urllib.request.Request("http://127.0.0.1:3000" + path, body, headers), timeout=60).read()
for number in range(int(sys.argv[1])):
    upload = json.loads(call("/uploads.json?filename=scan.pdf", os.urandom(1000 << number % 12), "application/octet-stream"))
    issue = {"project_id": "probe", "subject": "信访 " + os.urandom(4).hex(), "uploads": [upload["upload"]]}
    call("/issues.json", json.dumps({"issue": issue}).encode())
issues = json.loads(call("/issues.json?status_id=*&limit=100&include=attachments"))["issues"]
def digest(attachment):
    try:
        return hashlib.sha256(call("/attachments/download/%d" % attachment["id"])).hexdigest()
    except OSError as error:
        return str(error)
print(json.dumps({issue["id"]: [issue["subject"], *map(digest, issue["attachments"])] for issue in issues}))
"""
# Listing a directory would take one request for each file, so this asks for every twentieth.
COUNT_FILES = r"""
import os, sys
print(sum(os.path.exists(f"{sys.argv[1]}/{number}") for number in range(0, 240, 20)) * 20)
"""
THROUGHPUT = r"""
import json, os, pathlib, sys, time
folder, action = pathlib.Path(sys.argv[1]), sys.argv[2]
folder.mkdir(exist_ok=True)
def measure(count, size):
    content, began = os.urandom(size), time.monotonic()
    for number in range(count):
        file = folder / f"{size}-{number}"
        assert (file.write_bytes(content) if action == "write" else len(file.read_bytes())) == size
    return count / (time.monotonic() - began)
print(f"{action}: {measure(100, 16 << 10):.1f} files of 16 KiB a second, {measure(3, 64 << 20) * 64:.0f} MiB/s in 64 MiB files")
"""


@pytest.fixture(scope="module")
def city(application_city: ApplicationCity) -> ApplicationCity:
    application_city.add_application("petitions", "hotline", "redmine")
    return application_city


@pytest.fixture(autouse=True)
def _begin_healthy(city: ApplicationCity) -> None:
    city.wait_until_healthy()


def run_python(city: ApplicationCity, site: str, script: str, *argv: str) -> str:
    return city.run_on(f"{REDMINE}-{site}-1", "python3", "-c", script, *argv)


def shell(city: ApplicationCity, site: str, line: str) -> str:
    return city.run_on(f"{REDMINE}-{site}-1", "env", "-C", FOLDER, "bash", "-ec", line)


def read_issues(city: ApplicationCity, site: str, created: int = 0) -> dict[str, Any]:
    return dict(json.loads(run_python(city, site, REDMINE_CLIENT, str(created))))


def mark_time() -> str:
    return datetime.now(UTC).isoformat()


def attack(city: ApplicationCity) -> tuple[str, dict[str, Any]]:
    """Create issues and destroy them. Return the time before the attack, and the issues at that time."""
    issues, at = read_issues(city, "north", created=12), mark_time()
    assert all(len(issue) == 2 and len(issue[1]) == 64 for issue in issues.values())
    run_python(city, "south", DESTROY, DAMAGE)
    damaged = read_issues(city, "north")
    assert not any(damaged.get(number, [None])[1:] == issue[1:] for number, issue in issues.items())
    return at, issues


def test_one_restore_undoes_ransomware(city: ApplicationCity) -> None:
    """Every site serves every issue with its attachment again, and the intruder's own files are gone."""
    at, issues = attack(city)

    restore_with_approval(city.run, city.path, city.scratch, "--application", REDMINE, "--at", at)

    assert [read_issues(city, site) for site in ("north", "south", "away")] == [issues] * 3
    assert shell(city, "north", "find . -name ransom -o -name '*.locked'") == ""
    assert (
        city.run("restore", "--application", REDMINE, "--at", at, "--path", FOLDER, "--json").document["changes"] == []
    )


def test_files_are_loaded_and_one_path_is_restored(city: ApplicationCity, tmp_path: Path) -> None:
    """A missing file comes back without an approval, and a changed one can be read beside the live one."""
    name = secrets.token_hex(4)
    (tmp_path / name / "2019").mkdir(parents=True)
    for file in ("案卷.pdf", "notes"):
        (tmp_path / name / "2019" / file).write_text(file)
        os.utime(tmp_path / name / "2019" / file, (1_550_000_000, 1_550_000_000))
    assert city.run("app load", REDMINE, "attachments", "--from", tmp_path, "--json").document["loaded"] == 2
    at = mark_time()
    shell(city, "south", f"rm {name}/2019/案卷.pdf; echo new > {name}/2019/notes")
    selection = ("--application", REDMINE, "--at", at, "--json", "--path")

    city.run("restore", *selection, f"{FOLDER}/{name}/2019/案卷.pdf", "--put-back", "--yes")
    [beside] = city.run("restore", *selection, f"attachments/{name}", "--beside").document["beside"]

    assert (
        shell(city, "north", f"cd {name}/2019; cat 案卷.pdf; stat -c ' %Y' 案卷.pdf; cat notes")
        == "案卷.pdf 1550000000\nnew"
    )
    assert shell(city, "north", f"cat {beside}/{name}/2019/notes; rm -r {beside}") == "notes"
    again = city.run("app load", REDMINE, "attachments", "--from", tmp_path, "--json", expect=1).document
    assert (again["same"], again["conflicts"]) == (1, 1)
    city.run("restore", *selection[:2], "--at", "2020-01-01T00:00Z", expect=3)


def remove_numbered_files(city: ApplicationCity, directory: str, count: int) -> None:
    for first in range(0, count, 40):
        shell(city, "south", f"cd {directory}; seq {first} {first + 39} | xargs -n 5 -P 8 rm")


def test_a_restore_survives_its_own_death_and_the_loss_of_its_site(city: ApplicationCity, tmp_path: Path) -> None:
    """The first run is killed, and the second loses the server on which it works. No file is ever damaged."""
    name, count = secrets.token_hex(4), 240
    for number in range(count):
        write_file(tmp_path / name / str(number), f"{number}\n".encode())
    city.run("app load", REDMINE, "attachments", "--from", tmp_path)
    at = mark_time()
    remove_numbered_files(city, name, count)
    options = ("--application", REDMINE, "--at", at, "--path", f"attachments/{name}", "--put-back", "--yes")

    def count_files() -> int:
        return int(run_python(city, "south", COUNT_FILES, f"{FOLDER}/{name}"))

    killed = RunningCommand(("restore", str(city.path), *options), city.environ)
    wait_for(count_files, 120)
    killed.process.kill()
    killed.wait(30)
    time.sleep(5)
    stopped_at = count_files()
    second = RunningCommand(("restore", str(city.path), *options), city.environ)
    wait_for(lambda: count_files() > stopped_at, 120)
    city.run("lab cut", "--site", "north")
    try:
        ended = second.wait(600)
    finally:
        city.run("lab heal")

    assert (ended.code, 0 < stopped_at < count) == (0, True), ended.text
    assert "files-north-1" in ended.err
    assert shell(city, "south", f"cd {name}; seq 0 {count - 1} | xargs cat").split() == list(map(str, range(count)))
    # The ransomware tests damage every file in the folder, and would need minutes for these.
    remove_numbered_files(city, name, count)


def test_the_restore_test_includes_files(city: ApplicationCity) -> None:
    """Each site's replica is tested."""
    read_issues(city, "north", created=1)

    ended = city.run("restore", "--rehearse", "--json").document

    assert {one["host"] for one in ended["files"]} == {f"files-{site}-1" for site in ("north", "south", "away")}
    reasons = json.loads(Path(ended["report"]).read_text())["reasons"]
    assert {one["rule"]: one["verdict"] for one in reasons}["B05"] == "pass"


def test_no_closed_write_is_lost_or_stale_through_a_site_loss(city: ApplicationCity) -> None:
    """North and south work in the folder, then south and the DR site without north, and then north again at once."""
    cloud, directory = load_cloud(city.path), f"{FOLDER}/{secrets.token_hex(4)}"
    layout, workload = resolve_layout(cloud.name, city.environ), Workload(54)
    shell(city, "north", f"mkdir {directory}")
    with ExitStack() as stack:
        north, south, away = (
            stack.enter_context(
                start_host(build_shell_argv(cloud, layout, f"{REDMINE}-{site}-1", ("python3", "-c", WORKER, directory)))
            )
            for site in ("north", "south", "away")
        )
        workload.run([north, south], 100)
        city.run("lab cut", "--site", "north")
        try:
            workload.run([south, away], 100)
        finally:
            city.run("lab heal")
        workload.run([north, south], 100)
        workload.verify([north, south, away])
    shell(city, "south", f"rm -r {shlex.quote(directory)}")

    print(dict(workload.counts))
    assert workload.faults == []
    assert workload.counts["refused"] > 0


def test_postgis_is_installed_wherever_the_database_is_restored(city: ApplicationCity) -> None:
    """That is on the repository hosts for a restore, and in the network of a test failover."""
    with city.edit_applications("petitions") as applications:
        applications["hotline"]["needs"]["db"]["extensions"] = ["postgis"]
        applications["hotline"]["drills"] = {"allow": ["test-failover"]}
    city.run("bundle")
    city.deploy()
    with city.connect(city.read_values(REDMINE)[0]) as database:
        database.execute("INSERT INTO spatial_ref_sys (srid) VALUES (990001) ON CONFLICT DO NOTHING")
        database.execute("CREATE TABLE IF NOT EXISTS plots AS SELECT st_point(118.6, 24.9, 990001) AS corner")

    read_issues(city, "north", created=1)

    tables = city.run("restore", "--rehearse", "--json").document["copies"]
    tested = city.run("drill test-failover", "--application", REDMINE, "--json").document

    assert {one["state"] for copy in tables for one in copy["tables"] if one["table"] == "public.plots"} == {"same"}
    assert {copy["need"]: copy["items"] > 0 for copy in tested["copies"]} == {"db": True, "attachments": True}


@pytest.mark.bench
def test_folder_throughput_is_measured_across_two_sites(city: ApplicationCity) -> None:
    """Prints the rate of one writer, and of one reader at another site."""
    directory = f"{FOLDER}/{secrets.token_hex(4)}"
    for site, action in (("north", "write"), ("south", "read")):
        print(run_python(city, site, THROUGHPUT, directory, action))
    assert shell(city, "north", f"ls {directory} | wc -l; rm -r {directory}") == "103"


@pytest.mark.last
def test_the_dr_site_alone_undoes_ransomware(city: ApplicationCity, tmp_path: Path) -> None:
    """Both active sites lose power after the attack. The DR site restores, and its result survives the failback."""
    at, issues = attack(city)
    govcloud = Govcloud(Path(), Path())
    govcloud.environ = city.environ
    people = create_approvers(city.scratch, city.path, ("li.na", "chen.jing"))
    city.run("lab power off", "--site", "north", "--site", "south")
    OnCallOperator(govcloud, city.path, people).recover(1, "north", "south")

    restore_with_approval(city.run, city.path, city.scratch, "--application", REDMINE, "--at", at)

    wait_for(lambda: list_ready_instances(city.read_application(REDMINE)), 300)
    assert read_issues(city, "away") == issues

    operator = OnCallOperator(govcloud, city.path, create_approvers(tmp_path, city.path, ("li.na", "chen.jing")))
    city.run("lab power on", "--site", "north", "--site", "south")
    city.run("lab up")
    operator.recover(0, signed=True)
    city.wait_until_healthy()
    assert read_issues(city, "north") == issues
