"""The command and the gate of deploy, over a local OpenStack."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

import cli
from commands.registration import run_cli
from govcloud.errors import GateRefused
from health.preflight.preflight import require_deployable, requirements_by_site
from stacks.rollout.workspace import Workspace, open_workspace
from tests.health.preflight import stock_site, town
from tests.stacks import small
from tests.stacks.engine.openstack.fake_site import PROJECT, FakeSite, answer

ROLES = "/identity/v3/roles"
ALL_ROLES = {"roles": [{"name": name} for name in ("admin", "manager", "member", "reader")]}


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeSite]:
    """A site that lacks the role manager, as entry `east` of clouds.yaml."""
    fake = stock_site.stock_site()
    auth = {"auth_url": f"{fake.url}/identity/v3", "username": "admin", "password": "a", "project_name": "admin"}
    entry = {"auth": {**auth, "user_domain_name": "Default", "project_domain_name": "Default"}, "region_name": "east"}
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {"east": entry}}))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("GOVCLOUD_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr("health.preflight.survey.find_access_source", lambda *_: town.seen("10.250.0.7"))
    yield fake
    fake.close()


@pytest.fixture
def topology(tmp_path: Path) -> Path:
    """The small city without anti-affine servers: the site has but one compute host that takes them."""
    quorum = {"kind": "etcd", "department": "data", "placement": dict.fromkeys(("east", "west", "far"), 1)}
    data = town.changed(
        small.topology(),
        {
            "sites/east/external": {"edge": town.EDGE},
            "templates/web/count": 1,
            "images/debian-12/file": "disk.raw",
            "services": {"quorum": quorum},
        },
    )
    (tmp_path / "disk.raw").write_bytes(b"\0" * 510 + b"\x55\xaa")
    path = tmp_path / "smallcity.yaml"
    path.write_text(yaml.safe_dump(data, allow_unicode=True))
    return path


def workspace(topology: Path) -> Workspace:
    return open_workspace(topology, os.environ, ("east",))


def built(found: Workspace) -> None:
    """Note every stack of the site as built."""
    found.home.make()
    for shard in found.shards:
        record = {
            "stack": shard.stack,
            "site": shard.site,
            "kind": shard.kind,
            "result": "done",
            "digest": "",
            "at": "",
        }
        found.records.path(shard.stack).write_text(json.dumps({**record, "program": "", "engine": "embedded"}))


def test_gate_refuses_with_the_messages_of_preflight(site: FakeSite, topology: Path) -> None:
    """Exit code 4 before anything is made, and the remedy in the topology's own keys."""
    with pytest.raises(GateRefused) as refused:
        require_deployable(workspace(topology))
    told = refused.value.say("en")
    assert "east, roles: there is no role manager; there are admin, member, reader" in told
    assert "sites.east.roles: {manager: member}" in told
    assert {seen.method for seen in site.seen} == {"GET"}

    stock_site.instead(site, ROLES, answer(200, ALL_ROLES))
    require_deployable(workspace(topology))


def test_gate_refuses_a_range_in_use_and_leaves_taken_names_to_the_plan(site: FakeSite, topology: Path) -> None:
    """Nothing else notices the one before traffic goes astray; of the other the plan builds what it can."""
    stock_site.instead(site, ROLES, answer(200, ALL_ROLES))
    stock_site.instead(site, "/identity/v3/projects", answer(200, {"projects": [{"name": "data", "description": ""}]}))
    require_deployable(workspace(topology))

    router = {"id": "r1", "external_gateway_info": {"enable_snat": False}}
    stock_site.instead(site, "/network/v2.0/routers", answer(200, {"routers": [router]}))
    ports = {"ports": [{"device_id": "r1", "fixed_ips": [{"subnet_id": "sub-2"}]}]}
    stock_site.instead(site, "/network/v2.0/ports", answer(200, ports))
    with pytest.raises(GateRefused, match=r"10\.64\.224\.0/24 is in use by the subnet own"):
        require_deployable(workspace(topology))


def test_gate_asks_nothing_where_all_is_built(site: FakeSite, topology: Path) -> None:
    """A city that stands is never refused, whatever its site lacks by now."""
    found = workspace(topology)
    built(found)
    require_deployable(found)
    assert (site.seen, site.logins) == ([], [])
    assert requirements_by_site(found)["east"].pending == ()


def test_gate_leaves_a_dead_site_to_the_deployment(site: FakeSite, topology: Path) -> None:
    """The others are built meanwhile."""
    site.close()
    require_deployable(workspace(topology))


def run(capsys: pytest.CaptureFixture[str], *words: str) -> tuple[int, str]:
    code = run_cli(cli.app, ["preflight", *words])
    return code, capsys.readouterr().out


def test_command_shows_a_column_per_site_and_what_does_not_pass(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Exit code 1; the details say in both languages what to do."""
    code, out = run(capsys, str(topology), "--site", "east", "--lang", "en")
    assert code == 1
    lines = {line[:20].strip(): line[20:].split() for line in out.splitlines()}
    assert lines["roles"] == ["FAIL"]
    assert "sites.east.roles: {manager: member}" in out
    assert "govcloud bundle" in out

    code, out = run(capsys, str(topology), "--site", "east", "--lang", "zh")
    assert "没有角色 manager" in out


def test_command_tells_unknown_apart_from_failed(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Exit code 5 where nothing fails and a service does not answer, 0 where all is well."""
    monkeypatch.setattr("health.preflight.preflight.find_bundle", lambda *_: topology)
    stock_site.instead(site, ROLES, answer(200, ALL_ROLES))
    assert run(capsys, str(topology), "--site", "east")[0] == 0

    stock_site.instead(site, ROLES, answer(503, {"error": {"message": "busy"}}))
    code, out = run(capsys, str(topology), "--site", "east", "--json")
    found: dict[str, Any] = json.loads(out)
    assert (code, found["ok"], found["exit_code"]) == (5, False, 5)
    assert {check for check, row in found["sites"]["east"].items() if row["verdict"] == "unknown"} == {"P03"}
    assert found["sites"]["east"]["P03"]["remarks"][0]["there"]["en"] == "identity answers 503: busy"


def test_command_tells_what_stops_several_checks_once(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A network service that is busy keeps four checks from an answer: one message, with what to do."""
    busy = answer(503, {"message": "come back later"})
    for path in ("/network/", *(f"/network/v2.0/{kind}" for kind in ("networks", "subnets", "agents"))):
        stock_site.instead(site, path, busy)
    stock_site.instead(site, f"/network/v2.0/quotas/{PROJECT}/details.json", busy)
    for language, told in (("en", "network answers 503: come back later"), ("zh", "network 应答 503：come back later")):
        _, out = run(capsys, str(topology), "--site", "east", "--lang", language)
        assert out.count(told) == 1
        assert ("try again" if language == "en" else "请重试") in out
