"""Chromium watches the dashboard while the primary's site is cut off."""

import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from playwright.sync_api import Page

from govcloud.parallel import NoAnswer
from govcloud.polling import poll
from lab.injector import LabInjector
from tests.browser import open_page, run_dashboard
from tests.lab.serve.deployed_city import HEALTH_TIMEOUT_S, DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_production_drills import move_primary_north

pytestmark = [*LAB, pytest.mark.timeout(1200)]

MAX_DELAY_S = 5.0
SIGNS = {
    "failure": "body:not(.stale):has(#verdict:not(.pass)):has(#replicas [data-site=north] .unknown)",
    "primary": "body:not(.stale) #replicas [data-site=south] .primary",
    "lost site": "#sites [data-site=north] .lost",
}
OUTAGE = "#run:has(#run-state .primary):has(.timeline .fault) .bar:is(.refused, .indeterminate)"
RECORD_SIGNS = """signs => {
  window.seen = Object.fromEntries(Object.keys(signs).map(name => [name, []]));
  new MutationObserver(() => {
    for (const name in signs) if (document.querySelector(signs[name])) seen[name].push(Date.now() / 1000);
  }).observe(document.body, {subtree: true, childList: true});
}"""


@pytest.fixture
def page(small_city: DeployedCity) -> Iterator[Page]:
    """The dashboard of a healthy city whose primary is at north."""
    small_city.wait_until_healthy()
    move_primary_north(small_city)
    with run_dashboard(small_city.govcloud, small_city.path) as (url, _), open_page(url) as opened:
        opened.wait_for_selector("body:has(#verdict.pass) #replicas [data-site=north] .primary")
        yield opened
    small_city.wait_until_healthy()


def list_shown_secrets(small_city: DeployedCity, page: Page) -> list[str]:
    content = page.content()
    return [name for name, secret in small_city.credentials.passwords.items() if secret in content]


def wait_for_promotion(small_city: DeployedCity, host: str) -> float:
    """Return the Unix time at which Patroni first called the host primary."""
    for _ in poll(120.0, 0.2):
        with suppress(NoAnswer):
            if (
                small_city.web.get(f"https://{small_city.fleet.get_host(host).address}:8008/patroni").parse_json()[
                    "role"
                ]
                == "primary"
            ):
                return time.time()
    raise AssertionError(f"{host} was not promoted")


def test_page_shows_a_site_cut_and_the_new_primary_within_five_seconds(small_city: DeployedCity, page: Page) -> None:
    """No drill runs: with its clients too, two cores are overloaded and the delays would measure the machine."""
    injector = LabInjector(small_city.cloud, small_city.layout)
    page.evaluate(RECORD_SIGNS, SIGNS)
    try:
        injector.inject("cut", "site", "north")
        cut_at = time.time()
        promoted_at = wait_for_promotion(small_city, "records-south-1")
        for sign in SIGNS.values():
            page.wait_for_selector(sign)
        page.wait_for_selector("#failovers:has-text('records-north-1 → records-south-1')")
        assert list_shown_secrets(small_city, page) == []
    finally:
        injector.heal("cut", "site", "north")
    page.wait_for_selector("#verdict.pass", timeout=1000 * HEALTH_TIMEOUT_S)

    page.wait_for_selector("#reports li:has(.real):has-text('records-north-1 → records-south-1')")

    seen = page.evaluate("seen")
    delays = min(at for at in seen["failure"] if at > cut_at) - cut_at, seen["primary"][0] - promoted_at
    print(f"the failure showed after {delays[0]:.1f} s, and the new primary after {delays[1]:.1f} s")
    assert seen["primary"][0] > cut_at
    assert max(delays) <= MAX_DELAY_S


@pytest.mark.extended
def test_page_shows_the_outage_during_a_drill_and_then_its_report(small_city: DeployedCity, page: Page) -> None:
    """Two slow cores may not be enough: the drill is inconclusive if its clients wait for a processor."""
    options = ("site-network-loss-unattended", "--site", "north", "--json")
    drill = small_city.govcloud.start("drill", "run", small_city.path, *options)
    try:
        drill.wait_for_stderr("injected")
        page.wait_for_selector(OUTAGE, state="attached")
        page.wait_for_selector("#verdict .drill")
        assert list_shown_secrets(small_city, page) == []
    finally:
        ended = drill.wait(600.0)

    assert ended.code == 0, ended.text
    page.wait_for_selector("#verdict.pass")
    page.click(f"#reports a[href$='{Path(ended.document['folder']).name}']")
    page.wait_for_selector(".stamp.pass")
