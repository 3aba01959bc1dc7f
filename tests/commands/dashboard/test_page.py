"""What the dashboard shows for a status and a journal."""

import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from commands.dashboard.page import render_dashboard
from dr_drills.drills.runs import get_drills_directory
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.report.incident import build_incident
from dr_drills.evidence.report.incident_text import describe_loss, describe_outage
from dr_drills.evidence.report.record import RunRecord
from govcloud.locks import hold_cloud_lock
from govcloud.times import localize_times
from health.probes.exporter import read_host
from health.probes.patroni import read_patroni
from tests.dr_drills import city
from tests.dr_drills.evidence.report import incidents, runs
from tests.dr_drills.evidence.report.folders import write_run
from tests.dr_drills.evidence.report.runs import attempts, site_lost, without

NO_PRIMARY = city.swapped(read_patroni, {city.PRIMARY: city.SHUT})


@pytest.fixture
def just_now(monkeypatch):
    """The synthetic runs began five minutes ago."""
    start = datetime.now(UTC) - timedelta(minutes=5)
    for module in (runs, incidents):
        monkeypatch.setattr(module, "START", start)


def render_part(monitor, name, search=""):
    return re.search(rf'<section id="{name}".*?</section>', render_dashboard(monitor, "en", search), re.DOTALL)[0]


def is_stale(monitor):
    return '<body class="stale">' in render_dashboard(monitor, "zh", "")


def test_lost_site_and_its_links_are_not_shown_as_healthy(monitor):
    """The other sites' last pings still succeeded."""
    monitor.observe(city.well())
    assert re.findall(r'class="(?:box|line) (\w+)', render_part(monitor, "sites")) == ["well"] * 6
    assert 'class="pass"' in render_part(monitor, "verdict")

    monitor.observe(city.dark("anxi"))

    drawn = render_part(monitor, "sites")
    assert (drawn.count("box lost"), drawn.count("line well")) == (1, 1)
    assert "govcloud recover" in render_part(monitor, "verdict")


def test_change_of_role_shows_before_the_next_full_round(monitor):
    """Only the status poller runs again."""
    monitor.observe(city.well())
    assert f'"{city.PRIMARY}"><b class="chip primary"' in render_part(monitor, "replicas")

    monitor.readings = city.swapped(read_patroni, {city.PRIMARY: city.patroni(city.PRIMARY, state="stopped")})
    monitor.status.refresh()

    assert f'"{city.PRIMARY}"><b class="chip down"' in render_part(monitor, "replicas")
    assert 'class="fail"' in render_part(monitor, "verdict")


@pytest.mark.parametrize("source", ["status", "probes", "sites"])
def test_page_is_stale_at_first_and_when_any_source_hangs(monitor, source):
    """The other two sources are current."""
    assert is_stale(monitor)
    monitor.observe(city.well())
    assert not is_stale(monitor)

    getattr(monitor, source)._began_at -= 120

    assert is_stale(monitor)


def test_search_finds_an_application_beyond_the_first_rows(monitor):
    """It is found by its Chinese title on the English page."""
    monitor.observe(city.well())
    title = monitor.status.value.applications[-1].view.protection.application.title

    assert title.en not in render_part(monitor, "applications")
    assert title.en in render_part(monitor, "applications", title.zh)


def test_run_without_a_controller_shows_how_to_end_it(monitor):
    """While its lock is held, the page suggests neither that nor `recover`."""
    folder = get_drills_directory(monitor.target.workspace.home) / "cut"
    write_run(folder, site_lost()[:16], attempts(until=20))

    with hold_cloud_lock(folder / "lock", "drill"):
        monitor.observe(city.dark("donghai"))
    assert "govcloud" not in render_part(monitor, "run-state") + render_part(monitor, "verdict")
    assert "bar refused" in render_part(monitor, "timeline")
    assert "await-lease" in render_part(monitor, "steps")

    monitor.observe(city.dark("donghai"))
    assert "govcloud drill heal" in render_part(monitor, "run-state")


def test_outage_replaces_the_finished_drill_and_says_what_to_run(monitor, just_now):
    """The drill shows its age before, and stays in the list of reports."""
    write_run(get_drills_directory(monitor.target.workspace.home) / "old", site_lost(), attempts())
    monitor.observe(city.well())
    assert "3 min ago" in render_part(monitor, "run-state")
    assert "rows lost: 0" in render_part(monitor, "timeline")
    assert "<h2>" not in render_part(monitor, "outages")

    monitor.observe(NO_PRIMARY)

    assert re.search(r'class="fail".*citizen-db.*last seen serving', render_part(monitor, "outages"), re.DOTALL)
    assert "govcloud recover" in render_part(monitor, "outage-action")
    assert not re.search("PASS|rows lost", render_part(monitor, "run-state") + render_part(monitor, "timeline"))
    assert "reports/old" in render_part(monitor, "reports")


def test_city_that_was_silent_from_the_start_is_unknown_for_at_least_some_time(monitor):
    """It is neither called down nor given a start, in either language."""
    monitor.observe(city.dark("donghai", "anxi"))

    panel = render_part(monitor, "outages")
    assert re.search(r'class="unknown".*at least.*citizen-db', panel, re.DOTALL)
    assert not re.search("chip down|last seen", panel)
    assert "至少" in render_dashboard(monitor, "zh", "")
    assert "another machine" not in render_part(monitor, "outage-action")
    monitor.other_runs.error = city.SILENT.reason
    assert "another machine" in render_part(monitor, "outage-action")


@pytest.mark.parametrize(("fault_in_s", "is_shown"), [(-300, False), (300, True)])
def test_running_drill_explains_only_an_outage_after_its_fault(monitor, monkeypatch, fault_in_s, is_shown):
    """A drill that nobody runs any more explains none."""
    monkeypatch.setattr(runs, "START", datetime.now(UTC) + timedelta(seconds=fault_in_s - runs.FAULT_T))
    folder = write_run(
        get_drills_directory(monitor.target.workspace.home) / "cut", site_lost()[:16], attempts(until=20)
    )
    monitor.observe(NO_PRIMARY)
    assert "citizen-db" in render_part(monitor, "outages")

    with hold_cloud_lock(folder / "lock", "drill"):
        monitor.progress.refresh()

    assert ("citizen-db" in render_part(monitor, "outages")) == is_shown


def test_saved_writes_stay_until_their_host_reports_them_reviewed(monitor):
    """They survive the loss of that host, and are not repeated among the problems."""
    reading, path = city.well().of(read_host)[city.STANDBY], "/var/lib/postgresql/diverged/one"
    saved = replace(reading, watches=replace(reading.watches, diverged={path: 37}))

    for readings in (city.swapped(read_host, {city.STANDBY: saved}), city.dark("anxi"), city.dark("anxi")):
        monitor.observe(readings)
        assert re.findall(rf"{city.STANDBY}.*37 .*{path}", render_part(monitor, "saved-writes")) != []
        assert path not in render_part(monitor, "problems")

    monitor.observe(city.well())
    assert path not in render_dashboard(monitor, "en", "")


def test_recovery_shows_the_users_outage_and_loss_and_not_its_test_clients(monitor, just_now):
    """Its clients saw 6 s and lost 0 of 731 rows. The failback adds the saved copy."""
    folder, failover = get_drills_directory(monitor.target.workspace.home), incidents.build_failover()

    for name, events in (("first", failover), ("second", incidents.build_failback(failover))):
        write_run(folder / name, without(events, EventKind.STEP_INTENT), ())
        monitor.observe(city.well())
        incident = build_incident(RunRecord(events))
        for part in (render_part(monitor, "run-state"), render_part(monitor, "reports")):
            assert "Incident" in part
            assert describe_outage(incident).en in part
            assert localize_times(describe_loss(incident).en, lambda: ZoneInfo("Asia/Shanghai")) in part
        assert "rows lost" not in render_dashboard(monitor, "en", "")
        assert "丢失记录" not in render_dashboard(monitor, "zh", "")

    assert incidents.PATH in render_part(monitor, "run-state")


def test_unfinished_recovery_is_shown_with_the_outage_and_does_not_explain_it(monitor, just_now):
    """While it runs, nobody is told to start another. Once it is interrupted, `recover` continues it."""
    folder = get_drills_directory(monitor.target.workspace.home) / "first"
    write_run(folder, incidents.build_failover()[:4], ())

    with hold_cloud_lock(folder / "lock", "recover"):
        monitor.observe(NO_PRIMARY)
    assert "citizen-db" in render_part(monitor, "outages")
    assert "lin.wei" in render_part(monitor, "outage-action")
    assert str(monitor.path) not in render_part(monitor, "outage-action") + render_part(monitor, "run-state")

    monitor.observe(NO_PRIMARY)
    assert re.findall(r"<code>govcloud (\w+) ", render_part(monitor, "run-state")) == ["recover"]


def test_healed_site_gets_no_advice_from_the_poll_of_its_outage(monitor):
    """Only the roles, and then the hosts, are probed again. An API that still fails in a new poll does get advice."""
    monitor.silent_apis = ("anxi",)
    monitor.observe(city.dark("anxi"))
    assert "govcloud recover" in render_part(monitor, "verdict")
    assert monitor.sites.interval_s == monitor.probes.interval_s

    monitor.readings = city.well()
    monitor.probes.refresh()
    monitor.status.refresh()
    assert re.search(r'class="unknown".*anxi', render_part(monitor, "verdict"), re.DOTALL)
    assert "govcloud" not in render_part(monitor, "verdict")
    assert "anxi API" not in render_part(monitor, "problems")

    monitor.observe(city.well())
    assert "govcloud preflight" in render_part(monitor, "verdict")


@pytest.mark.parametrize(
    ("search", "expected"),
    [
        ("donghai", ["east"]),
        ("安溪", ["west"]),
        ("2026-11-22", ["east"]),
        ("11月23日", ["west"]),
        ("DRILL anxi 2026-11", ["west"]),
        ("donghai 2026-11-23", []),
    ],
)
def test_search_finds_reports_by_site_and_local_date(monitor, monkeypatch, search, expected):
    """The second drill began at 18:00 UTC, which is the next day in the cloud's zone."""
    folder = get_drills_directory(monitor.target.workspace.home)
    write_run(folder / "east", site_lost(), ())
    monkeypatch.setattr(runs, "START", runs.START + timedelta(hours=16))
    monkeypatch.setitem(runs.FAULT, "target", {"kind": "site", "name": "anxi"})
    write_run(folder / "west", site_lost(target={}), ())
    monitor.observe(city.well())

    assert re.findall(r"reports/(\w+)", render_part(monitor, "reports", search)) == expected


def test_planned_switchover_is_not_called_a_drill(monitor):
    """`drill run` carries out both."""
    events = site_lost(script=incidents.build_failover()[0].data["script"])
    write_run(get_drills_directory(monitor.target.workspace.home) / "planned", events, ())
    monitor.observe(city.well())

    assert "reports/planned" in render_part(monitor, "reports")
    assert "drill" not in render_part(monitor, "reports").lower()


@pytest.mark.parametrize(
    ("second", "source", "is_real"), [(15, city.PRIMARY, False), (15, city.STANDBY, True), (200, city.PRIMARY, True)]
)
def test_recorded_failover_belongs_to_a_drill_only_by_time_and_target(monitor, second, source, is_real):
    """The drill cut donghai from second 13 and ended at 112, and was reopened later. The dashboard was not running."""
    (run := runs.Builder(list(site_lost()))).at(900.0, EventKind.RESUMED)
    write_run(get_drills_directory(monitor.target.workspace.home) / "cut", run.events, ())
    at = (runs.START + timedelta(seconds=second)).isoformat()
    monitor.failover_log.add_records([{"at": at, "service": "citizen-db", "from": source, "to": "b", "cause": None}])
    monitor.observe(city.well())

    assert (source in render_part(monitor, "reports")) is is_real
    assert source not in render_part(monitor, "failovers")
