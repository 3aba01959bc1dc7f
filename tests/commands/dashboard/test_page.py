"""What the dashboard shows for a status and a journal."""

from __future__ import annotations

import re

import pytest

from commands.dashboard.page import render_dashboard
from dr_drills.drills.runs import get_drills_directory
from govcloud.locks import hold_cloud_lock
from health.probes.patroni import read_patroni
from tests.dr_drills import city
from tests.dr_drills.evidence.report.folders import write_run
from tests.dr_drills.evidence.report.runs import attempts, site_lost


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
