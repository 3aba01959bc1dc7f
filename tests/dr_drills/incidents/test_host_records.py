"""Reading the hosts' records. The hosts' commands run here, in a shell, on files of the test."""

import json
import os
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import pytest

from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import RunLog
from dr_drills.incidents import mysql
from dr_drills.incidents.host_records import HostRecordReader
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from playbooks.host.mysql.settings import DIVERGED, STATE
from tests.dr_drills.evidence.report.incidents import CITY, SECOND_RUN, SERVICE, build_facts

GROUP = "00000001-0000-4000-8000-000000000001"


class Server(NamedTuple):
    name: str
    kind: str
    site: str = CITY[0]
    service: str = SERVICE


@dataclass
class LocalHosts:
    """Runs a host's commands below its folder in `root`. A host without a folder does not answer."""

    root: Path
    ahead_s: float = 0.0

    def run(self, host, argv, seconds):
        if not (self.root / host).is_dir():
            raise NoAnswer(Text("no answer", "无应答"))
        if argv[0] == "date":
            return str(time.time() + self.ahead_s)
        moved = [word.replace("/var/lib/", f"{self.root / host}/var/lib/") for word in argv]
        return subprocess.run(moved, capture_output=True, text=True, timeout=seconds, check=True).stdout

    def write(self, host, path, document, at=None):
        file = self.root / host / str(path).lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps(document), encoding="utf-8")
        os.utime(file, at and (at, at))


def read_saved(hosts, kind, names):
    facts = build_facts(SECOND_RUN, CITY[0], {"seen_down": {}, "earlier": []}, 0.0)
    with Journal.begin(hosts.root / "run", "run", facts) as journal:
        reader = HostRecordReader([Server(name, kind) for name in names], hosts, None)
        reader.record_saved_copies(RunLog(journal, lambda _: None, time.monotonic))
        return journal.events[-1].data["services"][SERVICE]


@pytest.mark.parametrize("ahead_s", [0.0, -3600.0, 3600.0])
def test_postgresql_copies_of_this_incident_are_counted_once(tmp_path, ahead_s):
    """A copy from before the incident is left out, whatever the host's clock shows."""
    hosts, now = LocalHosts(tmp_path, ahead_s), time.time() + ahead_s
    for host, name, count, at in (("a", "new", 29, now + 60), ("b", "new", 30, now + 60), ("b", "old", 99, now - 60)):
        path = f"/var/lib/postgresql/diverged/{name}"
        manifest = {"path": path, "transactions": count, "exact": True, "history": [[1, 0]]}
        hosts.write(host, f"{path}/diverged.json", manifest, at)

    saved = read_saved(hosts, "postgresql", "ab")

    assert (saved["transactions"], saved["exact"]) == (30, True)
    assert [(one["host"], one["transactions"]) for one in saved["copies"]] == [("a", 29), ("b", 30)]


def test_silent_host_makes_the_count_unknown(tmp_path):
    """It may hold the only saved copy."""
    (tmp_path / "a").mkdir()

    saved = read_saved(LocalHosts(tmp_path), "postgresql", "ab")

    assert (saved["transactions"], list(saved["errors"])) == (None, ["b"])


def test_mysql_records_of_old_and_new_hosts_are_read(tmp_path):
    """Both members saved the same transactions, and one also has a file of an earlier incident."""
    hosts, later = LocalHosts(tmp_path), time.time() + 60
    name = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(later))
    record = {"path": f"{DIVERGED}/{name}.sql", "gtids": f"{GROUP}:101-130", "transactions": 30}
    earlier = {"path": f"{DIVERGED}/20200101T000000Z.sql", "gtids": f"{GROUP}:1-9", "transactions": 9}
    hosts.write("a", STATE / "saved.json", [earlier, record])
    hosts.write("b", DIVERGED / "x.json", {**record, "saved_at": later, "first_commit_at": 1.0, "last_commit_at": 2.0})

    saved = read_saved(hosts, "mysql", "ab")

    assert (saved["transactions"], saved["exact"]) == (30, True)
    assert [(one["host"], one["commits"]) for one in saved["copies"]] == [("a", []), ("b", [1.0, 2.0])]


@pytest.mark.parametrize(("other", "total"), [("3-7", (10, True)), ("21-25", (15, True)), ("8-12", (10, False))])
def test_mysql_files_are_added_up_only_if_they_share_nothing(other, total):
    """A partial overlap gives only a minimum."""
    copies = [
        {"gtids": f"{GROUP}:{ids}", "transactions": count, "exact": True} for ids, count in ((other, 5), ("1-10", 10))
    ]

    assert mysql.count_transactions(copies) == total
