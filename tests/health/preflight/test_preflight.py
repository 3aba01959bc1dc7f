"""The `preflight` command and the preflight gate of `deploy`, against a fake OpenStack."""

import json
import os
import re
from collections.abc import Iterator
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
import yaml

import cli
from commands.registration import run_cli
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.text import Text
from health.preflight.preflight import require_deployable, requirements_by_site
from stacks.rollout.workspace import Workspace
from tests.health.preflight import stock_site, town
from tests.stacks import small
from tests.stacks.commands import open_workspace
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
    """Write a small topology without anti-affinity, because the site has only one usable compute host."""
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


def record_as_deployed(found: Workspace) -> None:
    """Record every stack of the site as deployed."""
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


def test_gate_refuses_with_the_preflight_messages(site: FakeSite, topology: Path) -> None:
    """Nothing is created, and the fix names the topology key to change."""
    with pytest.raises(GateRefused) as refused:
        require_deployable(workspace(topology))
    message = refused.value.say("en")
    assert refused.value.code == "preflight-failed"
    assert re.search(r"east, roles \(P03\): .*manager.*admin, member, reader", message)
    assert "sites.east.roles: {manager: member}" in message
    assert {request.method for request in site.seen} == {"GET"}

    stock_site.instead(site, ROLES, answer(200, ALL_ROLES))
    require_deployable(workspace(topology))


def test_gate_refuses_an_address_conflict_but_not_a_name_conflict(site: FakeSite, topology: Path) -> None:
    """Planning detects name conflicts, but nothing else would detect an address conflict."""
    stock_site.instead(site, ROLES, answer(200, ALL_ROLES))
    stock_site.instead(site, "/identity/v3/projects", answer(200, {"projects": [{"name": "data", "description": ""}]}))
    require_deployable(workspace(topology))

    router = {"id": "r1", "external_gateway_info": {"enable_snat": False}}
    stock_site.instead(site, "/network/v2.0/routers", answer(200, {"routers": [router]}))
    ports = {"ports": [{"device_id": "r1", "fixed_ips": [{"subnet_id": "sub-2"}]}]}
    stock_site.instead(site, "/network/v2.0/ports", answer(200, ports))
    with pytest.raises(GateRefused, match=r"10\.64\.224\.0/24 .*\bown\b") as caught:
        require_deployable(workspace(topology))
    assert caught.value.code == "preflight-failed"


def test_gate_sends_no_request_when_everything_is_deployed(site: FakeSite, topology: Path) -> None:
    """A deployed cloud is never refused, whatever its site lacks now."""
    found = workspace(topology)
    record_as_deployed(found)
    require_deployable(found)
    assert (site.seen, site.logins) == ([], [])
    assert requirements_by_site(found)["east"].pending == ()


def test_gate_does_not_refuse_an_unreachable_site(site: FakeSite, topology: Path) -> None:
    """The other sites can be deployed in the meantime."""
    site.close()
    require_deployable(workspace(topology))


def run(capsys: pytest.CaptureFixture[str], *argv: str) -> tuple[int, str]:
    code = run_cli(cli.app, ["preflight", *argv])
    return code, capsys.readouterr().out


def test_command_shows_verdicts_and_fixes_per_site(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The exit code is 1, and the details are available in both languages."""
    code, out = run(capsys, str(topology), "--site", "east", "--lang", "en")
    assert code == 1
    lines = {line[:20].strip(): line[20:].split() for line in out.splitlines()}
    assert lines["roles"] == ["FAIL"]
    assert "sites.east.roles: {manager: member}" in out
    assert "govcloud bundle" in out

    code, out = run(capsys, str(topology), "--site", "east", "--lang", "zh")
    assert "没有角色 manager" in out


def test_command_distinguishes_unknown_from_failed(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The exit code is 5 if nothing fails but a service is unavailable, and 0 if all checks pass."""
    monkeypatch.setattr("health.preflight.preflight.find_bundle", lambda *_: topology)
    stock_site.instead(site, ROLES, answer(200, ALL_ROLES))
    assert run(capsys, str(topology), "--site", "east")[0] == 0

    stock_site.instead(site, ROLES, answer(503, {"error": {"message": "busy"}}))
    code, out = run(capsys, str(topology), "--site", "east", "--json")
    found: dict[str, Any] = json.loads(out)
    assert (code, found["ok"], found["exit_code"]) == (5, False, 5)
    assert {check for check, row in found["sites"]["east"].items() if row["verdict"] == "unknown"} == {"P03"}
    assert re.fullmatch("identity .*503: busy", found["sites"]["east"]["P03"]["remarks"][0]["there"]["en"])


def test_command_reports_a_shared_cause_once(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """An unavailable network service affects four checks but gives one message."""
    busy = answer(503, {"message": "come back later"})
    for path in ("/network/", *(f"/network/v2.0/{kind}" for kind in ("networks", "subnets", "agents"))):
        stock_site.instead(site, path, busy)
    stock_site.instead(site, f"/network/v2.0/quotas/{PROJECT}/details.json", busy)
    for language in ("en", "zh"):
        _, out = run(capsys, str(topology), "--site", "east", "--lang", language)
        assert len(re.findall("network .*503.*come back later", out)) == out.count("come back later") == 1
        assert ("try again" if language == "en" else "请重试") in out


def test_waived_check_neither_passes_nor_stops_a_deployment(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The report gives the reason and the problem. Waiving another check, or at another site, changes nothing."""
    monkeypatch.setattr("health.preflight.preflight.find_bundle", lambda *_: topology)

    def waive(waivers: dict[str, str]) -> None:
        changes = {f"sites/{name}/waived_checks": {check: "ticket 42"} for name, check in waivers.items()}
        topology.write_text(yaml.safe_dump(town.changed(yaml.safe_load(topology.read_text()), changes)))

    waive({"east": "P04", "west": "P03"})
    with pytest.raises(GateRefused):
        require_deployable(workspace(topology))

    waive({"east": "P03", "west": "P03"})
    require_deployable(workspace(topology))
    code, out = run(capsys, str(topology), "--site", "east", "--json")
    result = json.loads(out)["sites"]["east"]["P03"]
    assert (code, result["verdict"], result["waiver"]) == (0, "waived", "ticket 42")
    assert re.search("ticket 42\n.*no role manager", run(capsys, str(topology), "--site", "east", "--lang", "en")[1])


def test_role_without_rights_fails_preflight_but_not_the_gate(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The deployment itself works at such a site."""
    stock_site.instead(site, ROLES, answer(200, ALL_ROLES))
    stock_site.instead(site, "/identity/v3/role_inferences", answer(200, {"role_inferences": []}))
    require_deployable(workspace(topology))
    assert (
        json.loads(run(capsys, str(topology), "--site", "east", "--json")[1])["sites"]["east"]["P03"]["verdict"]
        == "fail"
    )


@pytest.mark.parametrize(
    ("code", "is_refused"), [("jump-forwarding-prohibited", True), ("jump-connection-failed", False)]
)
def test_gate_refuses_only_a_jump_host_that_forbids_forwarding(
    site: FakeSite, topology: Path, monkeypatch: pytest.MonkeyPatch, code: str, *, is_refused: bool
) -> None:
    """A machine that cannot reach the jump host can still build."""
    stock_site.instead(site, ROLES, answer(200, ALL_ROLES))
    error = OutsideFailed(Text("-", "-"), code=code)
    monkeypatch.setattr("health.preflight.survey.find_access_source", lambda *_: error)
    with pytest.raises(GateRefused) if is_refused else nullcontext():
        require_deployable(workspace(topology))


def test_unusable_clouds_yaml_entry_exits_with_3(
    site: FakeSite, topology: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The file has no entry for the site `west`."""
    assert run(capsys, str(topology), "--site", "west")[0] == 3
