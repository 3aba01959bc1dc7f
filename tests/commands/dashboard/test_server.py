"""The dashboard's routes, its TLS and token, and its page in a browser."""

import asyncio
import signal
import ssl
from datetime import UTC, datetime

import httpx
import pytest

from commands.dashboard.access import check_access_options
from commands.dashboard.server import create_application
from dr_drills.drills.runs import get_drills_directory
from inventories.certificates import create_ca, issue_certificate
from tests.browser import open_page, run_dashboard
from tests.dr_drills import city
from tests.dr_drills.evidence.report.folders import good_run
from tests.lab.serve.deployed_city import SMALL_CITY, DeployedCity

MARKUP = '<img src=x onerror="alert(1)">{{ 7 * 7 }}'


def send(monitor, *paths, method="GET"):
    async def send_all():
        access = check_access_options("127.0.0.1", 0, None, None, None)
        transport = httpx.ASGITransport(create_application(monitor, access, "en"))
        async with httpx.AsyncClient(transport=transport, base_url=f"http://localhost{access.root}") as client:
            return await asyncio.gather(*(client.request(method, path) for path in paths))

    return asyncio.run(send_all())


@pytest.fixture
def undeployed(tmp_path):
    """A topology without credentials, so that the dashboard contacts nothing."""
    (made := DeployedCity(tmp_path, SMALL_CITY)).copy_topology()
    (tmp_path / "clouds.yaml").write_text("clouds: {}\n")
    return made


def test_fifty_viewers_cause_no_probe(monitor):
    """Each searches for something else, and none can send anything."""
    monitor.observe(city.well())

    responses = send(monitor, *(f"/?q={number}" for number in range(50)))

    assert ({one.status_code for one in responses}, monitor.probe_count) == ({200}, 2)
    assert send(monitor, "/", method="POST")[0].status_code == 405


def test_no_route_is_served_without_the_generated_token(monitor):
    """The refusal says where the token is."""
    responses = send(monitor, *(f"http://localhost/{path}" for path in ("", "dashboard.js", "reports/one")))

    assert [(one.status_code, one.text.count("govcloud dashboard")) for one in responses] == [(403, 2)] * 3


def test_only_the_reports_of_known_runs_are_served(monitor):
    """A damaged journal beside them hides nothing."""
    folder = good_run(get_drills_directory(monitor.target.workspace.home) / "one")
    (good_run(folder.with_name("damaged")) / "journal.jsonl").write_bytes(b"\xff\n")
    (folder.parents[1] / "report.html").write_text("not a report")
    monitor.observe(city.well())

    page, report, *others = send(monitor, "/", "/reports/one", "/reports/%2E%2E", "/reports/one/journal.jsonl")

    assert 'href="reports/one"' in page.text
    assert 'class="stamp pass"' in report.text
    assert "sandbox" in report.headers["Content-Security-Policy"]
    assert [one.status_code for one in others] == [404, 404]


@pytest.mark.slow
def test_every_route_needs_the_token_over_tls(undeployed, tmp_path):
    """The client verifies the certificate."""
    ca, token, options = create_ca("test", datetime.now(UTC)), "t" * 32, []
    pair = issue_certificate(ca, "dashboard", ["127.0.0.1"], datetime.now(UTC), 1)
    for option, text in {"token-file": token, "tls-cert": pair.certificate, "tls-key": pair.key}.items():
        (tmp_path / option).write_text(text)
        options += [f"--{option}", tmp_path / option]
    trust, paths = ssl.create_default_context(cadata=ca.certificate), ("", "dashboard.js", "reports/x")

    with (
        run_dashboard(undeployed.govcloud, undeployed.path, *options) as (url, _),
        httpx.Client(base_url=url, verify=trust, trust_env=False, timeout=60) as client,
    ):
        assert url.startswith("https:")
        assert [client.get(path).status_code for path in paths] == [401, 401, 401]
        assert [client.get(path, auth=("any", token)).status_code for path in paths] == [200, 200, 404]


@pytest.mark.slow
def test_page_shows_markup_as_text_and_turns_stale_while_the_server_hangs(undeployed):
    """It also fits a phone, in Chinese."""
    with undeployed.edit() as data:
        data["title"] = data["sites"]["north"]["title"] = {"zh": MARKUP}

    with run_dashboard(undeployed.govcloud, undeployed.path) as (url, running), open_page(url) as page:
        page.set_viewport_size({"width": 360, "height": 740})
        page.click("nav a")
        page.wait_for_selector("html[lang=zh] #verdict.unknown")
        page.wait_for_load_state()  # The elements exist before the stylesheet has arrived.
        assert (page.inner_text("h1"), page.locator("img, .well, .pass").count()) == (MARKUP, 0)
        assert page.evaluate("document.documentElement.scrollWidth") <= 360

        running.signal(signal.SIGSTOP)
        page.wait_for_selector("#stale")
        assert not page.is_visible("#verdict")
        running.signal(signal.SIGCONT)
        page.wait_for_selector("#verdict")
