"""Chromium watches the dashboard while a drill cuts off the primary's site."""

from __future__ import annotations

import time
from contextlib import suppress
from datetime import datetime
from pathlib import Path

import pytest

from dr_drills.evidence.journal.file import read_events
from govcloud.parallel import NoAnswer
from govcloud.polling import poll
from tests.browser import open_page, run_dashboard
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_production_drills import move_primary_north

pytestmark = [*LAB, pytest.mark.timeout(1200)]

MAX_DELAY_S = 5.0
SIGNS = {
    "failure": "body:not(.stale):has(#verdict:not(.pass)):has(#replicas [data-site=north] .unknown)",
    "primary": "body:not(.stale) #replicas [data-site=south] .primary",
    "lost site": "#sites [data-site=north] .lost",
    "outage": "#run:has(#run-state .primary):has(.timeline .fault) .bar:is(.refused, .indeterminate)",
}
RECORD_SIGNS = """signs => {
  window.seen = Object.fromEntries(Object.keys(signs).map(name => [name, []]));
  new MutationObserver(() => {
    for (const name in signs) if (document.querySelector(signs[name])) seen[name].push(Date.now() / 1000);
  }).observe(document.body, {subtree: true, childList: true});
}"""


def wait_for_promotion(stage: DeployedCity, host: str) -> float:
    """Return the Unix time at which Patroni first called the host primary."""
    for _ in poll(120.0, 0.2):
        with suppress(NoAnswer):
            if (
                stage.web.get(f"https://{stage.fleet.get_host(host).address}:8008/patroni").parse_json()["role"]
                == "primary"
            ):
                return time.time()
    raise AssertionError(f"{host} was not promoted")


def test_page_shows_a_site_cut_and_the_new_primary_within_five_seconds(stage: DeployedCity) -> None:
    """It also shows the clients' outage during the drill, and the report afterwards, but no secret."""
    stage.wait_until_healthy()
    move_primary_north(stage)
    with run_dashboard(stage.govcloud, stage.path) as (url, _), open_page(url) as page:
        page.wait_for_selector("body:has(#verdict.pass) #replicas [data-site=north] .primary")
        page.evaluate(RECORD_SIGNS, SIGNS)
        drill = stage.govcloud.start(
            "drill", "run", stage.path, "site-network-loss-unattended", "--site", "north", "--json"
        )
        try:
            drill.wait_for_stderr("injected")
            promoted_at = wait_for_promotion(stage, "records-south-1")
            page.wait_for_selector(SIGNS["failure"])
            during = page.content()
        finally:
            ended = drill.wait(600.0)
        assert ended.code == 0, ended.text
        folder, seen = Path(ended.document["folder"]), page.evaluate("seen")
        page.wait_for_selector("#verdict.pass")
        page.click(f"#reports a[href$='{folder.name}']")
        page.wait_for_selector(".stamp.pass")

    (cut_at,) = (datetime.fromisoformat(e.at).timestamp() for e in read_events(folder) if e.kind == "fault-injected")
    first = {name: next((at for at in times if at > cut_at), None) for name, times in seen.items()}
    assert None not in first.values(), first
    delays = first["failure"] - cut_at, first["primary"] - promoted_at
    print(f"the failure showed after {delays[0]:.1f} s, and the new primary after {delays[1]:.1f} s")
    assert max(delays) <= MAX_DELAY_S
    assert min(seen["primary"]) > cut_at
    assert [name for name, secret in stage.credentials.passwords.items() if secret in during] == []
