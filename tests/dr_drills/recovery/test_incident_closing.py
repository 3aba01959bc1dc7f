"""An incident closes when its hosts are back without a plan. Their commands run here, on files of the test."""

import json
import time
from types import SimpleNamespace

import pytest

from dr_drills.drills.runs import RecordedRun, get_drills_directory, list_incident_journals, list_runs
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import NO_REPLICATION
from dr_drills.evidence.report.files import verify_run, write_report
from dr_drills.incidents import postgresql
from dr_drills.recovery import incidents
from dr_drills.recovery.incidents import close_incidents, list_open_incidents
from govcloud.home import get_state_directory
from playbooks.host.mysql.settings import DATA, DIVERGED
from tests.dr_drills.evidence.report import incidents as story
from tests.dr_drills.incidents.test_host_records import GROUP, LocalHosts, Server

LOST, PROMOTED, DR = "donghai", "anxi", "changle"
SAVED, HISTORY = "/var/lib/postgresql/diverged", [[1, 0]]


class Incident:
    """A forced failover to the other active site, which leaves its incident open. Each host is named after its site."""

    def __init__(self, root, monkeypatch, kind="postgresql", plan="forced-failover", *, has_record=False, errors=()):
        monkeypatch.setattr(incidents, "get_journal_replicas", lambda _: NO_REPLICATION)
        script = postgresql.INSPECT_DATA_SCRIPT.replace("$data/", "/var/lib/main/")
        monkeypatch.setattr(postgresql, "INSPECT_DATA_SCRIPT", script)
        self.hosts, self.notes = LocalHosts(root), []
        self.identity = DATA / "auto.cnf" if kind == "mysql" else "/var/lib/main/PG_VERSION"
        servers = [Server(site, kind, site) for site in (LOST, PROMOTED, DR)]
        for server in servers:
            self.hosts.write(server.name, self.identity, 15)
        home = get_state_directory("quanzhou", {"GOVCLOUD_HOME": str(root / "home")})
        fleet = SimpleNamespace(running=lambda *_: servers)
        deployed = SimpleNamespace(home=home, fleet=fleet, note=self.notes.append)
        self.tools = SimpleNamespace(deployed=deployed, ssh=self.hosts, credentials=None)
        name, now = f"{plan}-20261122T020000Z", time.time()
        facts = story.build_facts(name, PROMOTED, {"seen_down": {story.SERVICE: now}, "earlier": []}, 0.0)
        facts["script"]["courses"][0]["case"]["lost"] = [LOST]
        home.make()
        self.folder = get_drills_directory(home) / name
        reading = {"service": story.SERVICE, "commits": [now - 60], "skew_s": 0.0}
        hosts = [{**reading, "host": site, "site": site} for site in (PROMOTED, DR)]
        hosts[1] |= {"has_every_write": True} if has_record else {}
        time.sleep(0.2)  # The hosts' files are older than the incident, even if a host is slow to tell its time.
        with Journal.begin(self.folder, name, facts) as journal:
            journal.append(EventKind.HOSTS_READ, "before", hosts=hosts)
            ended = {"verdict": "unknown", "plan_verdict": "pass", "completed": not errors, "reasons": list(errors)}
            journal.append(EventKind.RUN_ENDED, "", **ended)
        assert write_report(self.folder)["incident"]["state"] == "open"

    def save(self, host, transactions, *, is_deleted=False):
        """Leave what a PostgreSQL host leaves when it has compared its WAL with the new primary's."""
        path, later = f"{SAVED}/timeline-2-{host}", time.time() + 1
        counted = {"transactions": transactions, "exact": True, "history": HISTORY, "wal_bytes": 120}
        self.hosts.write(host, f"{SAVED}/.count", {**counted, "remote": json.dumps([*HISTORY, [2, 9]])}, later)
        if transactions and not is_deleted:
            self.hosts.write(host, f"{path}/diverged.json", {**counted, "path": path}, later)

    def close(self, *, is_back=True):
        return close_incidents(self.tools, lambda _: is_back)

    def count_lost(self):
        (closed,) = self.close()
        assert closed.report["incident"]["state"] == "complete"
        return closed.report["incident"]["loss"]["transactions"]


def test_incident_closes_once_with_the_saved_transactions(tmp_path, monkeypatch):
    """Two hosts saved the same transactions. The report still verifies against the head from before the closing."""
    incident = Incident(tmp_path, monkeypatch)
    (head := tmp_path / "head.json").write_bytes((incident.folder / "head.json").read_bytes())
    incident.save(LOST, 14)
    incident.save(DR, 13)

    assert incident.close(is_back=False) == []
    assert incident.count_lost() == 14
    assert incident.close() == []
    report = json.loads((incident.folder / "report.json").read_text())
    assert (report["incident"]["state"], report["verdict"]) == ("complete", "fail")
    assert [one for one in verify_run(incident.folder, head) if one.verdict == "fail"] == []


def test_mysql_incident_closes_with_the_saved_transactions(tmp_path, monkeypatch):
    """The member saved them when it rejoined the group by itself."""
    incident = Incident(tmp_path, monkeypatch, "mysql")
    record = {"path": f"{DIVERGED}/x.sql", "gtids": f"{GROUP}:1-14", "transactions": 14, "saved_at": time.time() + 1}
    incident.hosts.write(LOST, DIVERGED / "x.json", record)

    assert incident.count_lost() == 14


@pytest.mark.parametrize(
    ("saved", "has_record", "expected"),
    [
        ({LOST: 0}, False, 0),
        ({}, False, None),
        ({LOST: 1}, False, 1),
        ({LOST: 1}, True, 0),
        ({LOST: 15, DR: 14}, True, 15),
    ],
    ids=["compared", "perhaps a snapshot", "no proof", "never acknowledged", "the standby with the record had more"],
)
def test_zero_needs_a_comparison_that_could_have_failed(tmp_path, monkeypatch, saved, has_record, expected):
    """`has_record` says that every commit waited for the DR standby."""
    incident = Incident(tmp_path, monkeypatch, has_record=has_record)
    for host, transactions in saved.items():
        incident.save(host, transactions)

    assert incident.count_lost() == expected


@pytest.mark.parametrize(("kind", "plan"), [("mysql", "forced-failover"), ("postgresql", "serve-alone")])
@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_rebuilt_host_closes_the_incident_with_an_unknown_loss(tmp_path, monkeypatch, kind, plan, is_rebuilt):
    """It had nothing to save only because it came back empty."""
    incident = Incident(tmp_path, monkeypatch, kind, plan)
    if is_rebuilt:
        (tmp_path / LOST / str(incident.identity).lstrip("/")).unlink()
        time.sleep(1.1)  # Creation times are whole seconds.
        incident.hosts.write(LOST, incident.identity, 15)

    assert incident.count_lost() == (None if is_rebuilt else 0)


def test_deleted_copy_is_not_taken_for_no_loss(tmp_path, monkeypatch):
    """The runbook lets an operator delete a copy after reviewing it."""
    incident = Incident(tmp_path, monkeypatch, has_record=True)
    incident.save(DR, 14, is_deleted=True)

    assert incident.count_lost() is None


def test_incident_stays_open_while_a_host_cannot_be_read(tmp_path, monkeypatch):
    """It closes later, and the failure of its plan stays in the report."""
    error = {"rule": "D01", "en": "a step failed", "zh": "步骤失败"}
    incident = Incident(tmp_path, monkeypatch, errors=[error])
    (tmp_path / LOST).rename(tmp_path / "off")

    assert (incident.close(), len(incident.notes)) == ([], 1)
    (tmp_path / "off").rename(tmp_path / LOST)
    (closed,) = incident.close()
    assert (closed.report["incident"]["state"], error in closed.reasons) == ("complete", True)


def test_copies_of_a_later_incident_are_left_out(tmp_path, monkeypatch):
    """Both incidents close, although nobody ran `recover` in between."""
    incident = Incident(tmp_path, monkeypatch)
    name, facts = "forced-failover-2", dict(list_runs(incident.folder.parent)[0].events[0].data)
    with Journal.begin(incident.folder.with_name(name), name, {**facts, "run": name}) as journal:
        journal.append(EventKind.RUN_ENDED, "", verdict="unknown", completed=True, reasons=[])
    incident.save(LOST, 14)

    assert [one.report["incident"]["loss"]["transactions"] for one in incident.close()] == [None, 14]


def test_only_the_journals_of_incidents_are_listed(tmp_path, monkeypatch):
    """The other journal merely mentions the word."""
    incident = Incident(tmp_path, monkeypatch)
    Journal.begin(incident.folder.with_name("drill"), "drill", {"scenario": "incident"}).close()

    assert [run.folder for run in list_incident_journals(incident.folder.parent)] == [incident.folder]


def test_incident_that_a_failback_completed_is_not_open(tmp_path):
    """Its first run's own report is never completed, and must not be closed a second time."""
    first = story.build_failover()
    runs = [
        RecordedRun(story.FIRST_RUN, tmp_path, first),
        RecordedRun(story.SECOND_RUN, tmp_path, story.build_failback(first)),
    ]

    assert [len(list(list_open_incidents(runs[:count]))) for count in (1, 2)] == [1, 0]
