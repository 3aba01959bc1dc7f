"""Tests of the status of a cloud's sites."""

import json
import socket
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from commands.status.health import build_site_row
from govcloud.errors import GovcloudError, SiteUnreachable
from govcloud.text import Text
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import StackStatus
from stacks.rollout.status import SiteObservation, count_queries, count_site_resources
from stacks.sites import Connection, query_sites
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import deploy, status
from tests.stacks.engine.openstack.fake_site import FakeSite, answer

Query = Callable[[str, Connection], bool]


@pytest.fixture
def city(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    return write_city(tmp_path, {"health": 4, "roads": 4})


@pytest.fixture
def closed_port() -> Iterator[int]:
    """Yield a local port that is reserved and refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


def all_unreachable(
    sites: Mapping[str, str], _question: Query, _seconds: Mapping[str, float]
) -> Mapping[str, bool | GovcloudError]:
    return {site: SiteUnreachable(Text("silent", "无应答"), where=site) for site in sites}


def all_reachable(
    sites: Mapping[str, str], _question: Query, _seconds: Mapping[str, float]
) -> Mapping[str, bool | GovcloudError]:
    return dict.fromkeys(sites, True)


def test_unreachable_site_shows_only_local_status(city: Path) -> None:
    """Its counts are unknown rather than zero, and the local records are shown."""
    deploy(city, RunOptions(yes=True), FakeTerminal(), backends(FakeCloud()))
    report = status(city, all_unreachable)
    assert report.exit_code == 5
    for site in report.sites:
        assert site.error
        assert (site.observation.servers, site.observation.projects) == (None, None)
        assert site.stacks[StackStatus.UNCHANGED] == 3
        assert site.deployed
    assert report.document()["sites"]["east"]["servers"] == {"active": None, "total": None}


def test_status_uses_the_timeout_of_each_site(city: Path) -> None:
    """The timeout comes from `limits.api` in the topology."""
    given: list[Mapping[str, float]] = []
    text = city.read_text(encoding="utf-8")
    city.write_text(
        text.replace("openstack: small-east,", "openstack: small-east, limits: {api: 45s},"), encoding="utf-8"
    )

    def ask(sites: Mapping[str, str], question: Query, seconds: Mapping[str, float]) -> Any:
        given.append(seconds)
        return all_unreachable(sites, question, seconds)

    status(city, ask)
    assert given == [{"east": 45.0, "west": 10.0}]


def test_slow_site_is_reported_with_its_latency(city: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A login of more than a second makes a site slow, not unknown."""
    slow_site, quick = FakeSite(), FakeSite()
    slow_site.login_seconds = 1.2
    clouds = {}
    for entry, site in (("small-east", slow_site), ("small-west", quick)):
        site.on("GET", "/identity/v3/projects", answer(200, {"projects": [{}], "links": {"next": None}}))
        site.on("GET", "/compute/servers", answer(200, {"servers": [{}, {}]}))
        given = site.inputs()
        auth = {
            "auth_url": given["authUrl"],
            "username": "a",
            "password": "b",
            "project_name": "c",
            "user_domain_id": "d",
        }
        clouds[entry] = {"region_name": "east", "auth": {**auth, "project_domain_id": "d"}}
    (tmp_path / "clouds.yaml").write_text(json.dumps({"clouds": clouds}))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    report = status(city)
    slow_site.close()
    quick.close()

    east, west = report.sites
    assert report.exit_code == 0
    assert (east.is_slow, west.is_slow) == (True, False)
    assert (east.observation.projects, east.observation.servers, east.observation.active) == (1, 2, 2)
    assert report.document()["sites"]["east"]["seconds"] >= 1.2
    assert "slow" in build_site_row(report.sites[0])[2].en


def test_status_counts_stacks_by_status(city: Path, tmp_path: Path) -> None:
    """Unchanged, changed, new and removed stacks are counted separately."""
    deploy(city, RunOptions(yes=True), FakeTerminal(), backends(FakeCloud()))
    write_city(tmp_path, {"health": 5, "schools": 4})
    east = status(city, all_reachable).sites[0]
    assert dict(east.stacks) == {
        StackStatus.UNCHANGED: 1,
        StackStatus.CHANGED: 1,
        StackStatus.NEW: 1,
        StackStatus.REMOVED: 1,
    }


def test_status_before_the_first_deploy_shows_new_stacks(city: Path) -> None:
    """There is no deploy time, and every stack is new."""
    east = status(city, all_reachable).sites[0]
    assert (east.deployed, east.stacks[StackStatus.NEW]) == ("", 3)


class Pages:
    """A fake session that returns the given pages in order and records the requests."""

    def __init__(self, *pages: Mapping[str, Any]) -> None:
        self._pages, self.asked = list(pages), list[tuple[str, Mapping[str, str]]]()

    def get(self, url: str, params: Mapping[str, str]) -> SimpleNamespace:
        self.asked.append((url, params))
        page = self._pages.pop(0)
        return SimpleNamespace(json=lambda: page)


@pytest.mark.parametrize(
    "link",
    [
        {"servers_links": [{"rel": "next", "href": "http://other/2?marker=m"}]},
        {"links": {"next": "http://other/2?marker=m"}},
    ],
)
def test_servers_on_more_than_one_page_are_all_counted(link: Mapping[str, Any]) -> None:
    """The next page is requested at the listing's own URL, with the link's query."""
    pages = Pages({"servers": [{}, {}], **link}, {"servers": [{}], "links": {"next": None}})
    observation = SiteObservation()

    count_site_resources(pages, "http://nova/v2.1", count_queries("quanzhou")[2], observation)

    assert observation.active == 3
    url, query = "http://nova/v2.1/servers", {"all_tenants": "true", "status": "ACTIVE"}
    asked = [(url, query), (url, {**query, "marker": ["m"]})]
    assert pages.asked == asked


@pytest.mark.parametrize("url", ["http://keystone", "http://keystone/v3", "http://keystone/v3/"])
def test_projects_are_counted_by_the_tags_of_the_cloud(url: str) -> None:
    """Other clouds' projects are excluded, and the catalog URL may omit the version."""
    pages = Pages({"projects": [{}]})
    observation = SiteObservation()

    count_site_resources(pages, url, count_queries("quanzhou")[0], observation)

    assert (observation.projects, pages.asked) == (1, [("http://keystone/v3/projects", {"tags": "govcloud,quanzhou"})])


@pytest.mark.slow
def test_query_sites_times_out_a_hanging_site(monkeypatch: pytest.MonkeyPatch) -> None:
    """All sites share one deadline, and the fast site's response is kept."""
    monkeypatch.setattr("stacks.budget.SITE_CONNECT_TIMEOUT_S", 0.0)
    monkeypatch.setattr("stacks.sites.connect", lambda *_: None)

    def question(site: str, _: Connection) -> str:
        if site == "b":
            time.sleep(5)
        return "well"

    query_sites({}, question, {})
    began = time.monotonic()
    answers = query_sites({"a": "quick", "b": "slow"}, question, {"a": 1.0, "b": 1.0})
    assert time.monotonic() - began < 3
    assert answers["a"] == "well"
    assert isinstance(answers["b"], SiteUnreachable)


def test_missing_clouds_entry_is_invalid_input(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The error mentions OS_CLIENT_CONFIG_FILE instead of an unreachable site."""
    (tmp_path / "clouds.yaml").write_text("clouds: {}\n")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    answer = query_sites({"a": "none"}, lambda *_: True, {"a": 10.0})["a"]
    assert isinstance(answer, GovcloudError)
    assert answer.exit_code == 3
    assert "OS_CLIENT_CONFIG_FILE" in answer.say("en")


def test_site_at_a_closed_port_is_unreachable(
    closed_port: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A refused connection counts as an unreachable site."""
    auth = f"{{auth_url: 'http://127.0.0.1:{closed_port}/v3', username: a, password: b, project_name: c}}"
    (tmp_path / "clouds.yaml").write_text(f"clouds:\n  shut: {{auth: {auth}, region_name: r}}\n")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    answer = query_sites({"a": "shut"}, lambda _, c: bool(c.session.get_token()), {"a": 20.0})["a"]
    assert isinstance(answer, SiteUnreachable)


def test_status_warns_about_missing_state(city: Path) -> None:
    """The warning does not change the exit code."""

    def ask(sites: Mapping[str, str], question: Query, _seconds: Any) -> Mapping[str, bool | GovcloudError]:
        endpoints = {"identity": [{"url": "http://keystone/v3"}]}
        access = SimpleNamespace(service_catalog=SimpleNamespace(get_endpoints=lambda **_: endpoints))
        page = SimpleNamespace(json=lambda: {"projects": [{}, {}]}, status_code=200)
        session = SimpleNamespace(auth=SimpleNamespace(get_access=lambda _: access), get=lambda *_, **__: page)
        config = SimpleNamespace(
            get_interface=lambda: None, region_name=None, get_endpoint=lambda _: None, auth={}, config={}
        )
        for site in sites:
            question(site, SimpleNamespace(session=session, config=config))
        return dict.fromkeys(sites, True)

    unknown = status(city, ask)
    deploy(city, RunOptions(yes=True), FakeTerminal(), backends(FakeCloud()))
    known = status(city, ask)

    (warning,) = unknown.messages
    assert warning.code == "state-missing"
    assert "east (2), west (2)" in warning.say("en")
    assert (unknown.exit_code, known.exit_code, known.messages) == (0, 0, ())
    assert unknown.document()["sites"]["east"]["departments"] == {"expected": 2, "found": 2, "known": 0}
