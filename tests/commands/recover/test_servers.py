"""`recover` and `protect failback` for whole servers, as typed, with real signatures and fake sites."""

import json
import shlex
import shutil
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import cli
from commands.recover import run as recover
from commands.recover.execution import RecoverResult
from commands.registration import run_cli
from dr_drills.evidence.report.files import verify_run
from health.verdicts import Verdict
from operations.protection import failover_plan
from stacks.recovery_points.failover_site import STARTING, FailoverSite
from stacks.recovery_points.fencing import stop_server
from tests.lab.serve.approvers import create_approvers
from tests.operations.protection.moving_town import APPLICATION, GUESTS, NOTHING_LOST, MovingTown
from topology.derived.estate import estate_path

RUN = ("--site", "east", "--yes", "--allow-data-loss")
SIGNED = (*RUN, "--vouched", "off", "--approval", "approval")


class Operator:
    def __init__(self, town: MovingTown, capsys: pytest.CaptureFixture[str]) -> None:
        self.town, self.path, self._capsys = town, town.fleet.deployed.path, capsys

    def type(self, *words: str | Path) -> tuple[int, str]:
        return run_cli(cli.app, [str(word) for word in words]), self._capsys.readouterr().out

    def recover(self, *options: str) -> dict[str, Any]:
        return json.loads(self.type("recover", self.path, "--json", *options)[1])

    def sign(self, *options: str, who: str = "li.na") -> None:
        plan, signer = self.recover("--plan-only", *options)["whole_servers"]["plan_file"], ("--as", who, "--key", who)
        self.type("approve", self.path, "--plan", plan, *signer, "--output", "approval")
        self.type("vouch", self.path, "--site", "east", *signer, "--output", "off")

    def read_refusal(self, *options: str) -> str:
        self.town.changes_left = 0
        code = self.recover(*options)["error"]["code"]
        self.town.changes_left = float("inf")
        return code


@pytest.fixture
def operator(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Operator:
    (town := MovingTown(tmp_path, monkeypatch)).copy()
    monkeypatch.chdir(tmp_path)
    people = create_approvers(tmp_path, town.fleet.deployed.path, ("li.na", "wang.fang"))
    Path("li.na.key").symlink_to(people["li.na"])
    return Operator(town, capsys)


def test_printed_commands_recover_a_lost_site_and_fence_it_when_it_returns(operator: Operator) -> None:
    town = operator.town
    assert operator.recover()["exit_code"] == 0
    town.lose_source()

    code, output = operator.type("recover", operator.path, "--yes")
    commands = [line for line in output.replace("\\\n", "").splitlines() if line.startswith("      govcloud")]
    assert (code, town.list_running("db")) == (1, [])
    assert [operator.type(*shlex.split(line)[1:])[0] for line in commands] == [0, 0, 0]
    town.assert_serves(town.west)
    (journal,) = town.folder.glob("home/**/failover-*/journal.jsonl")
    assert "li.na" in journal.read_text()
    assert not [finding for finding in verify_run(journal.parent) if finding.verdict is Verdict.FAIL]

    town.east.is_down, town.original["db"]["status"] = False, "ACTIVE"
    assert operator.recover("--plan-only")["whole_servers"]["unfenced"] == sorted(GUESTS.values())
    assert town.original["db"]["status"] == "ACTIVE"
    fenced = operator.recover()
    assert (fenced["exit_code"], sorted(fenced["whole_servers"]["fenced"])) == (0, sorted(GUESTS.values()))
    assert town.original["db"]["status"] == "SHUTOFF"


def test_report_of_a_failover_is_listed_shown_and_verified(operator: Operator) -> None:
    operator.town.lose_source()
    operator.sign()
    folder = Path(operator.recover(*SIGNED)["whole_servers"]["run"]["journal"]).parent
    verify = ("report", "verify", folder, "--head", shutil.copy(folder / "head.json", "kept.json"))

    (listed,) = json.loads(operator.type("drill", "history", operator.path, "--json")[1])["runs"]
    report = json.loads(operator.type("report", "show", listed["run"], "--json")[1])
    assert (listed["verdict"], report["verdict"], operator.type(*verify)[0]) == ("pass", "pass", 0)
    people = {(one["role"], one["who"]) for one in report["decisions"]}
    assert people == {("operator", "wang.fang"), ("approver", "li.na"), ("witness", "li.na")}
    point, page = operator.town.list_points("db")[-1].id, (folder / "report.html").read_text()
    for text in (page, operator.type("report", "show", listed["run"])[1]):
        assert all(fact in text for fact in (point, "li.na", "192.168.7.0/24"))

    stored = json.loads((folder / "report.json").read_text())
    stored["whole_servers"][0]["tested"] = "pass"
    (folder / "report.json").write_text(json.dumps(stored))
    assert operator.type(*verify)[0] == 1


def test_failover_needs_a_second_person_a_witness_and_a_confirmation(operator: Operator) -> None:
    operator.town.lose_source()
    assert operator.read_refusal(*RUN) == "approval-required"
    operator.sign(who="wang.fang")
    assert operator.read_refusal(*SIGNED) == "approval-rejected"
    operator.sign()

    assert operator.read_refusal(*RUN, "--approval", "approval") == "attestation-required"
    assert operator.read_refusal(*(one for one in SIGNED if one != "--allow-data-loss")) == "approval-required"
    assert operator.read_refusal(*(one for one in SIGNED if one != "--yes")) == "confirmation-needs-terminal"
    assert operator.read_refusal(*SIGNED, "--plan", "0" * 64) == "plan-stale"
    assert operator.type("recover", operator.path, "--watch", *SIGNED[2:])[0] == 1
    assert not operator.town.list_running("db")
    assert operator.recover(*SIGNED[2:])["exit_code"] == 0


def test_approval_is_bound_to_its_points_and_serves_once(operator: Operator) -> None:
    at = "--at", datetime.now(UTC).isoformat()
    operator.sign("--site", "east", *at)
    operator.town.copy()
    assert operator.read_refusal(*SIGNED, "--at", datetime.now(UTC).isoformat()) == "approval-rejected"

    assert operator.recover(*SIGNED, *at)["exit_code"] == 0
    operator.town.fail_back()

    assert operator.read_refusal(*SIGNED, *at) == "approval-rejected"


def test_planned_move_and_failback_need_no_second_person(operator: Operator) -> None:
    town, selected = operator.town, ("--application", APPLICATION, "--yes")
    assert operator.recover(*selected)["whole_servers"]["plan_sha256"] is None
    assert operator.read_refusal(*selected, "--to", "east") == "options-conflict"

    assert operator.recover(*selected, "--to", "west")["exit_code"] == 0
    assert operator.type("protect", "failback", operator.path, APPLICATION, "--plan-only")[0] == 0
    town.assert_serves(town.west)
    assert operator.type("protect", "failback", operator.path, APPLICATION, "--yes")[0] == 0

    town.assert_serves(town.east)
    assert town.count_lost_writes() == NOTHING_LOST
    assert operator.type("protect", "failback", operator.path, APPLICATION, "--yes")[0] == 4


def test_plain_recover_names_an_interrupted_move_and_resumes_a_recorded_one(operator: Operator) -> None:
    town = operator.town
    stop_server(town.east, GUESTS["web"])
    found = operator.recover("--yes")
    assert (found["exit_code"], bool(found["whole_servers"]["servers"][GUESTS["web"]]["problem"])) == (1, True)

    for name, server in GUESTS.items():
        FailoverSite(town.west, "oldtown").record_phase(server, town.list_points(name)[-1], STARTING)

    assert operator.recover("--yes")["exit_code"] == 0
    town.assert_serves(town.west)


def test_plan_names_the_discovered_servers_that_stay_behind(operator: Operator) -> None:
    network = operator.town.east.list_ports(GUESTS["db"])[0]["network_id"]
    places = {"printer": "192.168.7.20", "elsewhere": "192.168.8.20"}
    found = {
        "read_at": "2027-01-05T00:00:00Z",
        "servers": {name: {"name": name, "project": "p", "status": "ACTIVE", "flavor": "f"} for name in places},
        "ports": {name: {"server": name, "network": network, "addresses": [at]} for name, at in places.items()},
    }
    estate_path(operator.path).write_text(json.dumps({"format": 1, "sites": {"east": found}}))
    operator.town.lose_source()

    output = operator.type("recover", operator.path, "--plan-only")[1]

    assert [text in output for text in (*places.values(), "192.168.7.9")] == [True, False, False]


def test_servers_wait_for_the_database_that_they_need(operator: Operator, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(failover_plan, "_list_databases", lambda _: ["citizen-db"])
    operator.town.lose_source()

    found = operator.recover(*RUN)

    assert found["exit_code"] == 1
    assert all("citizen-db" in one["problem"]["en"] for one in found["whole_servers"]["servers"].values())


@pytest.mark.parametrize(("running_sites", "is_planned"), [((), True), (("east",), False)])
def test_site_whose_hosts_answer_is_not_lost(
    operator: Operator, monkeypatch: pytest.MonkeyPatch, running_sites: tuple[str, ...], *, is_planned: bool
) -> None:
    deployed = operator.town.fleet.deployed
    with_services = replace(deployed, cloud=deployed.cloud.model_copy(update={"services": {"dns": None}}))
    command = SimpleNamespace(result=RecoverResult(), running_sites=running_sites)
    monkeypatch.setattr("playbooks.controller.deployed_cloud.open_cloud", lambda *_: with_services)
    monkeypatch.setattr(recover, "_recover_services", lambda *_: (command, 0))
    operator.town.lose_source()

    found = operator.recover()

    assert (found["exit_code"], bool(found["whole_servers"]["plan_sha256"])) == (int(is_planned), is_planned)


@pytest.mark.parametrize(
    "options",
    [("--at", "1h ago"), ("--site", "west"), ("--application", "health-archive"), ("--site", "east", "--alone")],
)
def test_wrong_selection_is_a_usage_error(operator: Operator, options: tuple[str, ...]) -> None:
    assert operator.recover(*options)["exit_code"] == 2
