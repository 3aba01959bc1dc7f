"""Tests of `govcloud discover` against simulated sites."""

import json
import os
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

import cli
from commands.registration import run_cli
from operations.discovery import run
from tests.operations.discovery.simulated_site import PASSWORD, PATHS, SimulatedSite, serve_sites
from tests.stacks.engine.openstack.fake_site import PROJECT, answer, reset, slow
from topology.addressing.ledger import load_address_plan
from topology.derived.estate import estate_path, read_estate
from topology.editing.yaml_text import render_flow
from topology.load import load_cloud
from topology.validate import validate

SITES = ("--site", "east=east", "--site", "remote")
Run = Callable[..., dict[str, Any]]


@pytest.fixture
def sites(tmp_path: Path) -> Iterator[tuple[SimulatedSite, SimulatedSite]]:
    with serve_sites(tmp_path) as served:
        yield served


@pytest.fixture
def east(sites: tuple[SimulatedSite, SimulatedSite]) -> SimulatedSite:
    return sites[0]


@pytest.fixture
def health(east: SimulatedSite) -> str:
    """A project with the servers db, mail and web, which fill two pages."""
    project = east.add_project("health")
    for name in ("db", "mail", "web"):
        east.add_server(project, name)
    return project


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "city.yaml"


@pytest.fixture
def govcloud(path: Path, capsys: pytest.CaptureFixture[str]) -> Run:
    def run_json(command: str, *options: str, on: Path = path) -> dict[str, Any]:
        code = run_cli(cli.app, [command, str(on), *options, "--json"])
        document: dict[str, Any] = json.loads(capsys.readouterr().out)
        assert document["exit_code"] == code
        return document

    return run_json


def list_servers(path: Path) -> dict[str, tuple[str, ...]]:
    departments = load_cloud(path).departments.items()
    return {f"{name}-{key}": one.servers for name, owner in departments for key, one in owner.applications.items()}


def test_first_run_drafts_a_topology_that_can_be_assessed(
    east: SimulatedSite, health: str, path: Path, govcloud: Run
) -> None:
    for number in range(2):
        east.add("server_groups", name=f"empty{number}", members=[])
    pair = [east.add_server(health, name) for name in ("node1", "node2")]
    east.add("server_groups", name="cluster", members=pair)

    found = govcloud("discover", *SITES)
    cloud, assessed = load_cloud(path), govcloud("assess")

    assert (found["exit_code"], found["sites"]["east"]["counts"]["servers"]) == (0, 5)
    assert list_servers(path).keys() == {"health-db", "health-mail", "health-web", "health-cluster"}
    assert list_servers(path)["health-cluster"] == tuple(pair)
    assert cloud.departments["health"].existing == {"east": health}
    assert cloud.sites["east"].capacity.model_dump() == {"vcpus": 64 + 10, "ram_gb": 256 + 20, "disk_tb": 5}
    assert assessed["exit_code"] in {1, 6}
    assert {one["path"] for one in assessed["estate_findings"]} == {
        "sites",
        "sites.east",
        "sites.remote",
        "links",
        "tiers.unknown",
    }
    assert not validate([path]).failed


@pytest.mark.usefixtures("health")
def test_only_the_login_and_gets_are_sent_and_no_secret_is_kept(east: SimulatedSite, path: Path, govcloud: Run) -> None:
    output = json.dumps(govcloud("discover", *SITES))

    assert (len(east.logins), {seen.method for seen in east.seen}) == (1, {"GET"})
    details = [seen for seen in east.seen if seen.path.startswith(PATHS["servers"])]
    assert len(details) == 2
    assert not any("openstack-api-version" in seen.headers for seen in details)  # Nova would add user data
    assert PASSWORD not in output + path.read_text() + estate_path(path).read_text()


def test_number_of_requests_does_not_depend_on_the_projects(sites: tuple[SimulatedSite, ...], govcloud: Run) -> None:
    for site, count in zip(sites, (30, 1), strict=True):
        site.page_size = 1000
        for number in range(count):
            site.add_server(site.add_project(f"p{number}"), "web")

    govcloud("discover", *SITES)

    assert sorted(sites[0].requests()) == sorted(sites[1].requests())


def test_resources_of_govcloud_are_left_out(east: SimulatedSite, health: str, path: Path, govcloud: Run) -> None:
    east.add_server(east.add_project("built", "10.64.0.0/26", tags=["govcloud", "other"]), "records-east-1")
    east.add("projects", id=PROJECT, name="operators", tags=[])
    east.add_server(PROJECT, "mover", metadata={"govcloud_service": "mover"})
    east.add_server(PROJECT, "bastion")
    for mark in ("govcloud city.east.foundation", "govcloud-test-failover city test-boot-1"):
        east.add("subnets", tenant_id=PROJECT, network_id="n", cidr="10.1.0.0/24", description=mark)
    east.add_server(health, "govcloud-lookalike", metadata={"govcloud_service": "mover"})

    govcloud("discover", *SITES)
    estate = read_estate(path)["east"]

    assert {one.name for one in estate.servers.values()} == {"db", "mail", "web", "bastion", "govcloud-lookalike"}
    assert [str(one.cidr) for one in estate.subnets.values()] == ["192.168.0.0/24"]
    assert len(estate.ports) == len(list_servers(path)) == 5


TITLES = [
    "户籍管理系统",
    "户籍管理系统",
    "OA办公",
    "no",
    "007",
    "1e5",
    "a: b # c",
    "{{ 7*7 }}",
    "[x",
    "*a",
    '"q\\',
    "Ünï",
]
UNPRINTABLE = ["\x1b[2Jx\nservers: []", "a\u202eb\ufffd\ud800", "", "\u3000", "长" * 255]


def test_arbitrary_names_become_valid_names_and_stay_titles(east: SimulatedSite, path: Path, govcloud: Run) -> None:
    east.page_size = 1000
    for name in (*TITLES, *UNPRINTABLE):
        east.add_server(east.add_project(name), name)
        east.add_server(east.rows["projects"][0]["id"], name)

    govcloud("discover", *SITES)
    departments = load_cloud(path).departments.values()

    assert sorted(key for keys in list_servers(path).values() for key in keys) == sorted(
        row["id"] for row in east.rows["servers"]
    )
    assert {one.title.say("zh") for one in departments} >= {*TITLES}
    assert {app.title.say("zh") for one in departments for app in one.applications.values()} >= {*TITLES}
    assert "\x1b" not in path.read_text() + estate_path(path).read_text()


@pytest.mark.usefixtures("health")
def test_department_avoids_the_name_of_a_project_at_another_site(
    sites: tuple[SimulatedSite, ...], path: Path, govcloud: Run
) -> None:
    sites[1].add_project("Health")

    govcloud("discover", *SITES)

    (name,) = load_cloud(path).departments
    assert name.startswith("health-")


def test_second_run_keeps_every_edit_and_reports_the_changes(
    east: SimulatedSite, health: str, path: Path, govcloud: Run
) -> None:
    db, mail, web = (row["id"] for row in east.rows["servers"])
    tax = east.add_project("tax")
    east.add_server(tax, "old")
    govcloud("discover", *SITES)
    lines = [
        line for line in path.read_text().partition("  tax:")[0].splitlines() if mail not in line and web not in line
    ]
    edited = (
        "\n".join(lines)
        .replace(f"{render_flow(db)}]}}", f"{db}, {web}]}}  # 先启动数据库")
        .replace("  health:", "  clinic:\n    renamed_from: health")
    )
    path.write_text(edited)
    new, school = east.add_server(health, "db"), east.add_server(east.add_project("school"), "exams")
    in_deleted_department = east.add_server(tax, "newer")
    east.rows["servers"][0]["status"] = "SHUTOFF"
    del east.rows["servers"][2]

    second = govcloud("discover")
    text = path.read_text()
    third = govcloud("discover", *SITES)

    assert text.startswith(edited)
    assert sorted(list_servers(path).values()) == sorted([(db, web), (new,), (school,)])
    assert {one["id"]: one["change"] for one in second["changes"] if one["listing"] == "servers"} == {
        db: "changed",
        web: "vanished",
        **dict.fromkeys((new, school, in_deleted_department), "appeared"),
    }
    assert (third["changes"], third["added"], path.read_text()) == ([], [], text)


def test_server_that_a_failback_created_is_not_new(east: SimulatedSite, health: str, path: Path, govcloud: Run) -> None:
    govcloud("discover", *SITES)
    east.rows["servers"][0]["metadata"] = {"govcloud_replaced_by": east.add_server(health, "db")}

    assert govcloud("discover")["added"] == []
    assert "T954" not in {one.id for one in validate([path]).findings}


def test_handwritten_folder_is_extended_in_the_departments_own_file(
    east: SimulatedSite, health: str, tmp_path: Path, govcloud: Run
) -> None:
    folder, size = tmp_path / "city", {"vcpus": 9, "ram_gb": 9}
    folder.mkdir()
    site = {"role": "active", "city": "home", "openstack": "east", "capacity": size | {"disk_tb": 1}}
    main = {"cloud": "city", "sites": {"main": site}, "zones": {"core": {"cidr": "10.64.0.0/12"}}}
    (folder / "cloud.yaml").write_text(json.dumps(main))
    department = f'departments:\r\n  卫生: 0\r\n    existing: {{main: "{health}"}}\r\n    quota: {json.dumps(size | {"disk_gb": 9})}\r\n'
    (folder / "clinic.yaml").write_bytes(department.replace("卫生: 0", "clinic:  # 卫生").encode("utf-16"))
    east.add_server(east.add_project("tax"), "portal")

    assert govcloud("discover", on=folder)["exit_code"] == 0

    assert list_servers(folder).keys() == {"clinic-db", "clinic-mail", "clinic-web", "tax-portal"}
    assert "mail" in (folder / "clinic.yaml").read_text("utf-16")
    assert read_estate(folder).keys() == {"main"}


FAULTS: dict[str, tuple[str, Callable[[SimulatedSite], object]]] = {
    "refused": ("volumes", lambda site: site.faults.update(volumes=lambda _: answer(403, {"message": "policy"}))),
    "cut": ("servers", lambda site: site.faults.update(servers=lambda start: reset if start else None)),
    "garbled": ("subnets", lambda site: site.faults.update(subnets=lambda _: answer(200, {"login": "required"}))),
    "truncated": ("projects", lambda site: site.faults.update(projects=lambda _: answer(200, {"projects": [], "truncated": True}))),
    "cell-down": ("servers", lambda site: (site.rows["servers"].pop(), site.down_cell.append({"status": "UNKNOWN"}))),
    "no-admin": ("volumes", lambda site: (site.rows["volumes"].clear(), site.roles.clear())),
    "no-login": ("servers", lambda site: setattr(site, "login_status", 503)),
}  # fmt: skip


@pytest.mark.usefixtures("health")
@pytest.mark.parametrize("fault", FAULTS)
def test_incomplete_listing_is_unknown_and_drops_nothing(
    fault: str, east: SimulatedSite, path: Path, govcloud: Run
) -> None:
    listing, inject = FAULTS[fault]
    govcloud("discover", *SITES)
    before = read_estate(path)["east"]
    inject(east)

    found = govcloud("discover")

    assert (found["exit_code"], found["changes"], found["sites"]["east"]["counts"][listing]) == (6, [], None)
    assert found["sites"]["remote"]["unknown"] == {}
    assert read_estate(path)["east"].model_copy(update={"read_at": before.read_at, "unknown": {}}) == before
    assert "T952" in {one.id for one in validate([path]).findings}


@pytest.mark.usefixtures("health")
def test_servers_wait_until_their_project_can_be_listed(east: SimulatedSite, govcloud: Run) -> None:
    east.faults["projects"] = lambda _: answer(403)
    first = govcloud("discover", *SITES)
    east.faults.clear()

    assert (first["added"], len(govcloud("discover")["added"])) == ([], 3)


@pytest.mark.usefixtures("health")
def test_run_that_ends_between_its_two_writes_loses_no_server(
    path: Path, govcloud: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(run, "write_estate", lambda *_: signal.default_int_handler(signal.SIGINT, None))
        assert govcloud("discover", *SITES)["exit_code"] == 130

    assert govcloud("discover")["added"] == []
    assert len(list_servers(path)) == len(read_estate(path)["east"].servers) == 3


def test_ctrl_c_ends_a_slow_listing_and_writes_nothing(east: SimulatedSite, path: Path, govcloud: Run) -> None:
    east.faults["servers"] = lambda _: os.kill(os.getpid(), signal.SIGINT) or slow(2, answer(500))
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        assert govcloud("discover", *SITES)["exit_code"] == 130
    finally:
        signal.signal(signal.SIGINT, previous)

    assert (path.exists(), estate_path(path).exists()) == (False, False)


@pytest.mark.usefixtures("sites")
@pytest.mark.parametrize(("options", "code"), [((), 2), (("--site", "East=east"), 2), (("--site", "east=typo"), 3)])
def test_wrong_sites_on_the_first_run_write_nothing(
    options: tuple[str, ...], code: int, path: Path, govcloud: Run
) -> None:
    assert govcloud("discover", *options)["exit_code"] == code
    assert not path.exists()


@pytest.mark.usefixtures("health")
def test_unreadable_estate_file_is_refused_and_kept(path: Path, govcloud: Run) -> None:
    govcloud("discover", *SITES)
    newer = estate_path(path).read_text().replace('"format": 1', '"format": 2')
    estate_path(path).write_text(newer)

    assert govcloud("discover")["error"]["code"] == "estate-unreadable"
    assert estate_path(path).read_text() == newer


def test_drafted_zone_avoids_the_existing_subnets(east: SimulatedSite, path: Path, govcloud: Run) -> None:
    east.add_server(east.add_project("health", "10.128.0.0/9"), "db")

    govcloud("discover", *SITES)

    (subnet,) = read_estate(path)["east"].subnets.values()
    assert not load_address_plan(load_cloud(path), path).site_block("govcloud", "east").overlaps(subnet.cidr)
