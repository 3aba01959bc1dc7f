"""Gates that stop a drill from starting or resuming: stale plans, invalid approvals, faults outside a lab."""

import json
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, cast

import pytest

from dr_drills.drills import run_approvals as consents
from dr_drills.drills.drill import start_drill
from dr_drills.drills.forecast import predict_steps
from dr_drills.drills.gates import require_injectable_faults
from dr_drills.drills.guards.stop_switch import StopRequest, StopSwitch
from dr_drills.drills.lab_access import LabAccess
from dr_drills.drills.planning import DrillOptions, PlannedRun
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import (
    approve_plan,
    authorize_break_glass,
    check_resume_approvals,
    check_start_approvals,
)
from dr_drills.drills.runs import RecordedRun, build_plan_content, find_run, get_drills_directory, require_current_plan
from dr_drills.evidence.approvals import operator_identity
from dr_drills.evidence.approvals.plan_file import hash_plan
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.failover.executor import PlanRequest
from dr_drills.recovery.run import start_recovery
from govcloud.errors import GateRefused, InputInvalid
from lab.layout import resolve_layout
from lab.up import plan_sites
from playbooks.controller.deployed_cloud import DeployedCloud, open_cloud
from tests.dr_drills import city
from tests.dr_drills.drills.simulated_cloud import CITY_LOST, FAST, build_scenario
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.approvals.conftest import keys, read_public_key
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite
from topology.planning.steps import PlanContext, PlanKind

__all__ = ["keys"]
NAME = "gatetown"


@dataclass
class FakeTools:
    """The fields of `FailoverTools` that the gates read."""

    deployed: DeployedCloud
    lab: LabAccess | None = None

    def change(self, **changes: Any) -> FakeTools:
        return replace(self, deployed=replace(self.deployed, **changes))


@pytest.fixture
def tools(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeTools:
    """Quanzhou under a name that no lab has, operated by lin.wei, with an approvers file that lists chen.jing."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("LOGNAME", "lin.wei")
    topology = tmp_path / "city.yaml"
    text = city.QUANZHOU.read_text(encoding="utf-8").replace("cloud: quanzhou\n", f"cloud: {NAME}\n")
    topology.write_text(text, encoding="utf-8")
    key = tmp_path / "key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", str(key)], check=True, timeout=20)
    public = (tmp_path / "key.pub").read_text(encoding="utf-8")
    (tmp_path / "city.approvers").write_text(f"chen.jing {public}", encoding="utf-8")
    return FakeTools(open_cloud(topology, lambda _: None))


def healthy_state() -> ClusterState:
    roles = {"a": NodeRole.PRIMARY, "b": NodeRole.STANDBY, "c": NodeRole.STANDBY_LEADER}
    nodes = {site: ObservedNode(role) for site, role in roles.items()}
    sites = {site: ObservedSite() for site in roles}
    return ClusterState(sites, nodes, city=("a", "b"), dr="c", holder="a", copies=frozenset({"b"}))


def plan_drill(tools: FakeTools, resolved: ResolvedScenario = CITY_LOST) -> Any:
    steps = predict_steps(resolved, {"citizen-db": healthy_state()})
    digest = hash_plan(build_plan_content(resolved, [one.document() for one in steps], tools.deployed.digest))
    return PlannedRun(cast("Any", tools), resolved, steps, digest)


def write_approval(tools: FakeTools, plan: str, who: str = "chen.jing") -> Path:
    to = tools.deployed.path.parent / f"{who}.approval"
    return approve_plan(tools.deployed, plan, who, tools.deployed.path.parent / "key", to)[0]


def begin_run(tools: FakeTools, resolved: ResolvedScenario = CITY_LOST, **approval: Any) -> RecordedRun:
    """Return a run that was interrupted after its start, and after its approval if one is given."""
    drill, folder = plan_drill(tools, resolved), get_drills_directory(tools.deployed.home)
    steps = [one.document() for one in drill.steps]
    facts = {
        "script": resolved.document(),
        "steps": steps,
        "plan_sha256": drill.digest,
        "topology_sha256": tools.deployed.digest,
    }
    with Journal.begin(folder / "run-1", "run-1", facts) as journal:
        if approval:
            journal.append(EventKind.APPROVAL, "second-person", **approval)
    return find_run(folder, "run-1")


def test_valid_approval_allows_data_loss_steps(tools: FakeTools) -> None:
    """Both the approval and --allow-data-loss are required."""
    drill = plan_drill(tools)
    file = write_approval(tools, drill.digest)
    approvals = check_start_approvals(drill, file, allow_data_loss=True)

    assert approvals.allows_data_loss_steps
    assert approvals.approval is not None
    assert approvals.approval.who == "chen.jing"
    with raises_code(GateRefused, "approval-required"):
        check_start_approvals(drill, file, allow_data_loss=False)
    with raises_code(GateRefused, "approval-required"):
        check_start_approvals(drill, None, allow_data_loss=True)


def test_approval_in_directory_is_found_by_plan_digest(tools: FakeTools) -> None:
    """Approvals of other plans and unrelated files in the directory are ignored."""
    drill, folder = plan_drill(tools), tools.deployed.path.parent / "approvals"
    folder.mkdir()
    (folder / "notes.txt").write_text("call chen.jing", encoding="utf-8")
    write_approval(tools, "e" * 64).rename(folder / "other.approval")
    with raises_code(GateRefused, "approval-required"):
        check_start_approvals(drill, folder, allow_data_loss=True)
    approve_plan(tools.deployed, drill.digest, "chen.jing", tools.deployed.path.parent / "key", folder)
    approvals = check_start_approvals(drill, folder, allow_data_loss=True)

    assert approvals.approval is not None
    assert approvals.approval.approval.parsed_statement.plan_sha256 == drill.digest
    assert len(list(folder.iterdir())) == 3


def test_approval_for_other_topology_is_refused(tools: FakeTools) -> None:
    """A changed topology gives the same scenario a different plan digest."""
    drill = plan_drill(tools)
    file = write_approval(tools, drill.digest)
    other = plan_drill(tools.change(digest="e" * 64))

    assert other.digest != drill.digest
    with raises_code(GateRefused, "approval-rejected", "different plan"):
        check_start_approvals(other, file, allow_data_loss=True)


def test_approval_by_operator_is_refused(tools: FakeTools, monkeypatch: pytest.MonkeyPatch) -> None:
    """The operator is recognised by name, and by the keys in ~/.ssh."""
    drill = plan_drill(tools)
    file = write_approval(tools, drill.digest)
    (tools.deployed.path.parent / ".ssh").mkdir()
    (tools.deployed.path.parent / ".ssh" / "mine.pub").write_bytes(
        (tools.deployed.path.parent / "key.pub").read_bytes()
    )
    with raises_code(GateRefused, "approval-rejected", "own keys"):
        check_start_approvals(drill, file, allow_data_loss=True)
    monkeypatch.setenv("LOGNAME", "chen.jing")
    with raises_code(GateRefused, "approval-rejected", "signer"):
        check_start_approvals(drill, file, allow_data_loss=True)


def test_recorded_approval_is_valid_only_for_its_run(tools: FakeTools) -> None:
    """It is accepted when that run resumes, and refused for a new run."""
    file = write_approval(tools, plan_drill(tools).digest)
    kept = json.loads(file.read_text(encoding="utf-8"))
    run = begin_run(tools, **kept)

    assert check_resume_approvals(tools.deployed, run, None).allows_data_loss_steps
    with raises_code(GateRefused, "approval-rejected", "another run"):
        check_start_approvals(plan_drill(tools), file, allow_data_loss=True)


def test_tampered_approval_in_journal_is_refused(tools: FakeTools) -> None:
    """The signature is verified again when the run resumes."""
    file = write_approval(tools, plan_drill(tools).digest)
    kept = json.loads(file.read_text(encoding="utf-8"))
    run = begin_run(tools, **{**kept, "statement": kept["statement"].replace("chen.jing", "chen.jin")})

    with raises_code(GateRefused, "approval-signature-invalid"):
        check_resume_approvals(tools.deployed, run, None)


class EtcdWithoutQuorum:
    """A fake etcd without quorum. `signed` and `facts` record the arguments of the break-glass request."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.signed: list[Any] = []
        self.facts: dict[str, Any] = {}
        monkeypatch.setattr(consents, "get_journal_replicas", lambda _: ReplicationTargets(cast("Any", self)))
        monkeypatch.setattr(consents, "resume_without_quorum", self.go_on)

    def go_on(self, _folder: Path, _quorum: Any, signed: list[Any], facts: dict[str, Any]) -> Any:
        self.signed, self.facts = signed, facts
        return self

    def close(self) -> None:
        """Do nothing."""


def test_break_glass_counts_distinct_signers_and_refuses_operator(
    tools: FakeTools, keys: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A person with two keys counts once."""
    lines = {"li.na": "li.na", "li.na@office": "other", "lin.wei": "lin.wei"}
    with (tools.deployed.path.parent / "city.approvers").open("a", encoding="utf-8") as file:
        file.writelines(f"{who} {read_public_key(keys(key))}\n" for who, key in lines.items())
    broken, city = EtcdWithoutQuorum(monkeypatch), cast("Any", tools)

    def signed(who: str) -> Path:
        to = tools.deployed.path.parent / f"{who}.approval"
        return approve_plan(tools.deployed, "d" * 64, who, keys(lines[who]), to)[0]

    honest = [write_approval(tools, "d" * 64), signed("li.na")]
    authorize_break_glass(city, get_drills_directory(tools.deployed.home), "run-1", honest)
    assert [one.who for one in broken.signed] == ["chen.jing", "li.na"]
    assert [one["who"] for one in broken.facts["signatures"]] == ["chen.jing", "li.na"]
    authorize_break_glass(
        city, get_drills_directory(tools.deployed.home), "run-1", [signed("li.na"), signed("li.na@office")]
    )
    assert [one.who for one in broken.signed] == ["li.na"]
    with raises_code(GateRefused, "approval-rejected", "signer") as refused:
        authorize_break_glass(city, get_drills_directory(tools.deployed.home), "run-1", [*honest, signed("lin.wei")])
    assert refused.value.where == "lin.wei"


def test_anonymous_root_cannot_run_data_loss_plan(tools: FakeTools, monkeypatch: pytest.MonkeyPatch) -> None:
    """Plans that cannot lose data are still allowed."""
    for name in ("LOGNAME", "USER", "LNAME", "USERNAME"):
        monkeypatch.setenv(name, "root")
    monkeypatch.delenv("SUDO_USER", raising=False)
    monkeypatch.setattr(operator_identity, "LOGINUID_FILE", Path("/none"))
    monkeypatch.setattr("os.getuid", lambda: 0)

    with raises_code(GateRefused, "operator-anonymous"):
        check_start_approvals(plan_drill(tools), None, allow_data_loss=True)
    assert check_start_approvals(plan_drill(tools, FAST), None, allow_data_loss=False).operator == "root"


def test_unapproved_run_resumes_without_data_loss_steps(tools: FakeTools) -> None:
    """Resuming does not imply an approval."""
    assert not check_resume_approvals(tools.deployed, begin_run(tools), None).allows_data_loss_steps


def test_run_with_stale_plan_cannot_resume(tools: FakeTools) -> None:
    """A different topology, plan digest or step list is refused."""
    run = begin_run(tools, FAST)
    plan = str(run.events[0].data["plan_sha256"])
    require_current_plan(run, tools.deployed.digest)
    require_current_plan(run, tools.deployed.digest, plan)
    with raises_code(GateRefused, "plan-stale", "topology"):
        require_current_plan(run, "e" * 64)
    with raises_code(GateRefused, "plan-stale", "--plan"):
        require_current_plan(run, tools.deployed.digest, "e" * 64)
    first = run.events[0]
    changed = replace(first, data={**first.data, "steps": first.data["steps"][1:]})
    with raises_code(GateRefused, "plan-stale", "digest"):
        require_current_plan(replace(run, events=(changed,)), tools.deployed.digest)


def test_run_resumes_only_with_the_loss_that_was_stated(tools: FakeTools) -> None:
    """The journal records the statement, because the digest covers it."""
    run, loss = begin_run(tools, CITY_LOST), {"after": None, "lines": [{"en": "all", "zh": "全部"}]}
    facts = {**run.events[0].data, "plan_sha256": plan_drill(tools).with_stated_loss(loss).digest}

    require_current_plan(
        replace(run, events=(replace(run.events[0], data=facts | {"stated_loss": loss}),)), tools.deployed.digest
    )
    with raises_code(GateRefused, "plan-stale", "digest"):
        require_current_plan(replace(run, events=(replace(run.events[0], data=facts),)), tools.deployed.digest)


def test_recovery_without_steps_is_refused(tools: FakeTools) -> None:
    """The other site is already a synchronous standby."""
    mending = build_scenario("reprotect", (), [PlanRequest(PlanKind.REPROTECT, PlanContext(("b",), "a"))])

    with raises_code(GateRefused, "nothing-to-recover"), start_recovery(plan_drill(tools, mending), DrillOptions()):
        pass


def test_recovery_starts_although_drills_are_stopped(tools: FakeTools, monkeypatch: pytest.MonkeyPatch) -> None:
    """The same plan is refused as a drill, by the guard that also checks windows and blackouts."""
    monkeypatch.setattr("dr_drills.drills.active_run.get_journal_replicas", lambda _: ReplicationTargets())
    monkeypatch.setattr("dr_drills.drills.gates._check_step_requirements", lambda _: None)
    switch = StopSwitch(tools.deployed.home, ())
    switch.store_locally(StopRequest.create("typhoon"))
    monkeypatch.setattr("dr_drills.drills.guards.policy.open_stop_switch", lambda _: switch)
    move = [PlanRequest(PlanKind.SWITCHOVER, PlanContext((), "b"))]
    drill, recovery = (build_scenario(name, (), move) for name in ("switchover-and-back", "switchover"))
    tools = tools.change(cloud=tools.deployed.cloud.model_copy(update={"rehearsals": None}))

    with raises_code(GateRefused, "drills-stopped"), start_drill(plan_drill(tools, drill), DrillOptions()):
        pass
    with start_recovery(plan_drill(tools, recovery), DrillOptions()) as run:
        assert run.journal.events[0].data["scenario"] == "switchover"


def test_faults_without_local_lab_are_refused(tools: FakeTools) -> None:
    """A drill without faults does not need a lab."""
    with raises_code(GateRefused, "lab-required"):
        require_injectable_faults(plan_drill(tools))
    calm = replace(
        FAST, faults=(), courses=(replace(FAST.courses[0], kind=PlanKind.SWITCHOVER, case=PlanContext((), "b")),)
    )
    require_injectable_faults(plan_drill(tools, calm))


@pytest.mark.parametrize(("url", "refused"), [("https://keystone.example:5000/v3", True), ("", False)])
def test_faults_are_refused_when_credentials_point_elsewhere(
    tools: FakeTools, monkeypatch: pytest.MonkeyPatch, url: str, *, refused: bool
) -> None:
    """A clouds.yaml entry for another cloud stops the drill, and so does an invalid file; a missing entry does not."""
    entries = (
        {site.openstack: {"auth": {"auth_url": url}} for site in tools.deployed.cloud.sites.values()} if url else {}
    )
    clouds = tools.deployed.path.parent / "clouds.yaml"
    clouds.write_text(json.dumps({"clouds": entries}), encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(clouds))
    sites = plan_sites(
        tools.deployed.cloud, resolve_layout(NAME), 9, {name: n for n, name in enumerate(tools.deployed.cloud.sites)}
    )
    not_opted_in = tools.deployed.cloud.model_copy(update={"rehearsals": None})
    here = plan_drill(replace(tools.change(cloud=not_opted_in), lab=LabAccess(cast("Any", None), lambda: sites)))
    if not refused:
        require_injectable_faults(here)
        return
    with raises_code(GateRefused, "cloud-not-lab", "keystone.example"):
        require_injectable_faults(replace(here))
    clouds.write_text(json.dumps({"clouds": entries})[:-1], encoding="utf-8")
    with raises_code(InputInvalid, "clouds-yaml-invalid"):
        require_injectable_faults(replace(here))
    no_password = {site.entry: {"auth": {"auth_url": site.auth_url, "username": "admin"}} for site in sites}
    clouds.write_text(json.dumps({"clouds": no_password}), encoding="utf-8")
    with raises_code(InputInvalid, "clouds-entry-invalid"):
        require_injectable_faults(replace(here))
