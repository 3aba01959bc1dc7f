"""What Chromium shows on a phone, in each language, while the dashboard's server follows a drill or a failure."""

import re
import threading
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
import uvicorn
from playwright.sync_api import expect, sync_playwright

from commands.dashboard.access import check_access_options
from commands.dashboard.server import create_application
from dr_drills.drills.runs import get_drills_directory
from dr_drills.evidence.journal.event import EventKind
from govcloud.locks import hold_cloud_lock
from health.probes.patroni import read_patroni
from health.probes.postgresql import read_postgres
from health.probes.proxy import ProxyReading, read_proxy
from tests.browser import find_browser, list_overflowing
from tests.dr_drills import city
from tests.dr_drills.evidence.report import incidents, runs
from tests.dr_drills.evidence.report.folders import good_run, write_run
from tests.dr_drills.evidence.report.runs import FAULT, Builder, attempts, measured, site_lost

pytestmark = pytest.mark.slow

PHONE, A4_TEXT_WIDTH = {"width": 390, "height": 844}, 703
DRILL = {"en": re.compile("drill", re.IGNORECASE), "zh": re.compile("演练")}
NOT_MEASURED = {"en": "not measured", "zh": "未测得"}
LOST_ROWS = {"rule": "R02", "en": "3 of 731 acknowledged rows lost", "zh": "731 条已确认记录中丢失 3 条"}
STUCK = {"rule": "D01", "en": "promote failed: run `govcloud recover`", "zh": "提升失败：请执行 `govcloud recover`"}


@pytest.fixture(scope="module")
def browser():
    expect.set_options(timeout=60_000)
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=find_browser())
    expect.set_options(timeout=None)


@pytest.fixture(params=["en", "zh"])
def lang(request):
    return request.param


@pytest.fixture
def page(browser, monitor, lang, monkeypatch):
    """The dashboard of a healthy cloud. It never turns stale, because the test decides when the monitor polls."""
    monkeypatch.setattr(type(monitor), "is_stale", False)
    monitor.observe(city.well())
    access = check_access_options("127.0.0.1", 0, None, None, None)
    listener, url = access.listen()
    server = uvicorn.Server(uvicorn.Config(create_application(monitor, access, "en"), log_config=None, lifespan="off"))
    (thread := threading.Thread(target=server.run, args=([listener],))).start()
    try:
        with browser.new_page(viewport=PHONE) as opened:
            opened.set_default_timeout(120_000)
            opened.goto(f"{url}?lang={'zh-CN' if lang == 'zh' else 'en-GB'}")
            assert opened.get_attribute("html", "lang") == lang
            yield opened
    finally:
        server.should_exit = True
        thread.join(60)


def write(monitor, name, events, tried=()):
    return write_run(get_drills_directory(monitor.target.workspace.home) / name, events, tried)


def begin_runs(monkeypatch, seconds_ago):
    monkeypatch.setattr(runs, "START", datetime.now(UTC) - timedelta(seconds=seconds_ago))


def promoted():
    """Return the readings after the loss of donghai and the promotion of anxi."""
    alone = city.swapped(read_postgres, {city.STANDBY: replace(city.SERVER, standbys="")}, city.dark("donghai"))
    return city.swapped(read_patroni, {city.STANDBY: city.patroni(city.PRIMARY, followers=())}, alone)


def build_failed_drill(*reasons):
    run = Builder(list(site_lost({"ledger": {**measured()["ledger"], "lost": 3}})[:-1]))
    run.at(112.1, EventKind.RUN_ENDED, verdict="fail", reasons=reasons)
    return run.events


def check_layout(page):
    assert list_overflowing(page) == []
    assert "`" not in page.text_content("main")


def is_on_first_screen(page, selector):
    return page.evaluate("selector => document.querySelector(selector).getBoundingClientRect().top", selector) < 500


def test_drill_is_labelled_in_the_banner_and_in_the_list(page, monitor, lang, monkeypatch):
    """Its failover is not shown as a real one, but a site that it did not cut is."""
    begin_runs(monkeypatch, 3600)
    write(monitor, "earlier", site_lost(), attempts())
    monitor.observe(city.dark("donghai"))
    expect(page.locator("#reports li")).to_contain_text(DRILL[lang])
    expect(page.locator("#verdict.pass")).to_have_count(0)
    expect(page.locator("#verdict")).not_to_contain_text(DRILL[lang])

    begin_runs(monkeypatch, 20)
    with hold_cloud_lock(write(monitor, "cut", site_lost()[:16], attempts(until=20)) / "lock", "drill"):
        monitor.observe(promoted())
        expect(page.locator("#verdict strong").first).to_contain_text(DRILL[lang])
        expect(page.locator("#verdict")).to_contain_text("lin.wei")
        assert len(monitor.failover_log.failovers) == 1
        expect(page.locator("#failovers h2, #outages h2, .other-sites")).to_have_count(0)
        check_layout(page)

        monitor.observe(city.dark("donghai", "anxi"))
        expect(page.locator("#verdict .other-sites")).to_contain_text("anxi")
        expect(page.locator("#outages")).to_contain_text("citizen-db")


def test_real_failover_replaces_the_last_drill_and_stays_in_the_history(page, monitor, lang, monkeypatch):
    """The drill passed minutes before, and does not return to the top when the cloud is healthy again."""
    begin_runs(monkeypatch, 300)
    write(monitor, "earlier", site_lost(), attempts())
    monitor.observe(city.well())
    expect(page.locator("#run-state .pass")).to_have_count(1)

    monitor.observe(city.dark("donghai"))
    expect(page.locator("#run")).to_have_text("")
    monitor.observe(promoted())
    expect(page.locator("#failovers")).to_contain_text(f"{city.PRIMARY} → {city.STANDBY}")
    expect(page.locator("#failovers")).to_contain_text("UTC+08:00")
    expect(page.locator("#run")).to_have_text("")
    assert is_on_first_screen(page, "#failovers")
    check_layout(page)

    monitor.observe(city.well())
    expect(page.locator("#verdict.pass")).to_have_count(1)
    expect(page.locator("#reports li:has(.real)")).to_contain_text(f"{city.PRIMARY} → {city.STANDBY}")
    expect(page.locator("#reports li:has(.real)")).not_to_contain_text(DRILL[lang])
    expect(page.locator("#run")).to_have_text("")


def test_outage_of_a_killed_drill_is_not_measured(page, monitor, lang, monkeypatch):
    """Its clients saw 1.5 s of the outage. That figure shows only while they run."""
    begin_runs(monkeypatch, 60)
    run = Builder(list(site_lost()[:10]))
    folder = write(monitor, "killed", run.events, attempts(until=15.5))
    with hold_cloud_lock(folder / "lock", "drill"):
        monitor.observe(city.dark("donghai"))
        expect(page.locator(".outage")).to_contain_text("1.5")

    monitor.observe(city.dark("donghai"))
    expect(page.locator(".outage")).to_contain_text(NOT_MEASURED[lang])
    expect(page.locator("#verdict strong").first).to_contain_text(DRILL[lang])
    check_layout(page)

    run.at(28.0, EventKind.RESUMED)
    run.at(29.0, EventKind.HEALED, "cut-site", **FAULT, ok=True)
    run.at(29.1, EventKind.RUN_ENDED, verdict="unknown", reasons=[])
    (folder / "journal.jsonl").write_bytes(b"".join(event.to_line() for event in run.events))
    monitor.observe(city.well())
    expect(page.locator("#reports li")).to_contain_text(NOT_MEASURED[lang])
    expect(page.locator(".outage")).to_contain_text(NOT_MEASURED[lang])


def test_silent_primary_is_an_outage_once_the_proxies_have_no_backend(page, monitor):
    """While they still route to it, the state is unknown."""
    silent = city.swapped(read_patroni, {city.PRIMARY: city.SILENT})
    monitor.observe(silent)
    expect(page.locator("#outages.unknown")).to_contain_text("citizen-db")

    empty = dict.fromkeys(silent.of(read_proxy), ProxyReading({"citizen-db-write": ()}))
    monitor.observe(city.swapped(read_proxy, empty, silent))

    expect(page.locator("#outages.fail tr:has(.down)").first).to_contain_text("citizen-db")
    expect(page.locator("#outages .unknown")).to_have_count(0)
    expect(page.locator("#outage-action code")).to_contain_text("govcloud recover")
    assert is_on_first_screen(page, "#outages")
    check_layout(page)


def test_failed_drill_gives_its_reasons_and_its_report_fits_a_phone_and_a4(page, monitor, lang, monkeypatch):
    """The titles in the list keep whole lines."""
    begin_runs(monkeypatch, 300)
    write(monitor, "failed", build_failed_drill(STUCK, LOST_ROWS), attempts())
    monitor.observe(city.well())
    for part in ("#run-state", "#reports"):
        expect(page.locator(part)).to_contain_text(LOST_ROWS[lang])
        expect(page.locator(f"{part} code")).to_have_text("govcloud recover")
    assert page.evaluate("document.querySelector('#reports a').getClientRects().length") == 1
    check_layout(page)

    page.click("#reports a")
    page.wait_for_selector(".stamp.fail")
    check_layout(page)
    page.emulate_media(media="print")
    page.set_viewport_size({"width": A4_TEXT_WIDTH, "height": 1000})
    check_layout(page)


@pytest.mark.parametrize("lang", ["zh"])
def test_older_reports_unfold_and_an_incident_report_fits_a_phone(page, monitor):
    """The incident is the oldest of twelve runs."""
    write(monitor, "incident", incidents.build_failover())
    first = good_run(get_drills_directory(monitor.target.workspace.home) / "drill")
    for number in range(10):
        (copy := first.with_name(f"drill-{number}")).mkdir()
        (copy / "journal.jsonl").hardlink_to(first / "journal.jsonl")
    monitor.observe(city.well())
    expect(page.locator("#reports a:visible")).to_have_count(10)

    page.click("#reports summary")
    expect(page.locator("#reports a:visible")).to_have_count(12)
    page.click("a[href$=incident]")
    page.wait_for_selector(".stamp")
    check_layout(page)
