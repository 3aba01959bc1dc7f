"""Gates that stop a drill from starting or resuming: stale plans, invalid approvals, faults outside a lab."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, cast

import pytest

from dr_drills.drills import run_approvals as consents
from dr_drills.drills.forecast import predict_steps
from dr_drills.drills.gates import require_executable_plan, require_injectable_faults
from dr_drills.drills.lab_access import LabAccess
from dr_drills.drills.planning import PlannedDrill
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
from govcloud.errors import GateRefused, InputInvalid
from govcloud.home import StateDirectory, get_state_directory
from lab.layout import resolve_layout
from lab.up import plan_sites
from tests.dr_drills import city
from tests.dr_drills.drills.simulated_cloud import CITY_LOST, FAST, build_scenario
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.approvals.conftest import keys, read_public_key
from topology.load import load_cloud, read
from topology.model import Cloud
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite
from topology.planning.steps import PlanContext, PlanKind

__all__ = ["keys"]
NAME = "gatetown"


@dataclass(frozen=True)
class FakeConnection:
    """The fields of a `CloudConnection` that the gates read."""

    path: Path
    cloud: Cloud
    digest: str
    state_directory: StateDirectory
    lab: LabAccess | None = None


@pytest.fixture
def connection(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeConnection:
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
    return FakeConnection(
        topology,
        load_cloud(topology),
        read(topology).digest,
        get_state_directory(NAME, {"GOVCLOUD_HOME": str(tmp_path)}),
    )


def healthy_state() -> ClusterState:
    roles = {"a": NodeRole.PRIMARY, "b": NodeRole.STANDBY, "c": NodeRole.STANDBY_LEADER}
    nodes = {site: ObservedNode(role) for site, role in roles.items()}
    sites = {site: ObservedSite() for site in roles}
    return ClusterState(sites, nodes, city=("a", "b"), dr="c", holder="a", copies=frozenset({"b"}))


def plan_drill(connection: FakeConnection, resolved: ResolvedScenario = CITY_LOST) -> Any:
    steps = predict_steps(resolved, {"citizen-db": healthy_state()})
    digest = hash_plan(build_plan_content(resolved, [one.document() for one in steps], connection.digest))
    return PlannedDrill(cast("Any", connection), resolved, steps, digest)


def write_approval(connection: FakeConnection, plan: str, who: str = "chen.jing") -> Path:
    to = connection.path.parent / f"{who}.approval"
    return approve_plan(connection.path, plan, who, connection.path.parent / "key", to, lambda _: None)[0]


def begin_run(connection: FakeConnection, resolved: ResolvedScenario = CITY_LOST, **approval: Any) -> RecordedRun:
    """Return a run that was interrupted after its start, and after its approval if one is given."""
    drill, folder = plan_drill(connection, resolved), get_drills_directory(connection.state_directory)
    steps = [one.document() for one in drill.steps]
    facts = {
        "script": resolved.document(),
        "steps": steps,
        "plan_sha256": drill.digest,
        "topology_sha256": connection.digest,
    }
    with Journal.begin(folder / "run-1", "run-1", facts) as journal:
        if approval:
            journal.append(EventKind.APPROVAL, "second-person", **approval)
    return find_run(folder, "run-1")


def test_valid_approval_allows_data_loss_steps(connection: FakeConnection) -> None:
    """Both the approval and --allow-data-loss are required."""
    drill = plan_drill(connection)
    file = write_approval(connection, drill.digest)
    approvals = check_start_approvals(drill, file, allow_data_loss=True)

    assert approvals.allows_data_loss_steps
    assert approvals.approval is not None
    assert approvals.approval.who == "chen.jing"
    with raises_code(GateRefused, "approval-required"):
        check_start_approvals(drill, file, allow_data_loss=False)
    with raises_code(GateRefused, "approval-required"):
        check_start_approvals(drill, None, allow_data_loss=True)


def test_approval_in_directory_is_found_by_plan_digest(connection: FakeConnection) -> None:
    """Approvals of other plans and unrelated files in the directory are ignored."""
    drill, folder = plan_drill(connection), connection.path.parent / "approvals"
    folder.mkdir()
    (folder / "notes.txt").write_text("call chen.jing", encoding="utf-8")
    write_approval(connection, "e" * 64).rename(folder / "other.approval")
    with raises_code(GateRefused, "approval-required"):
        check_start_approvals(drill, folder, allow_data_loss=True)
    approve_plan(connection.path, drill.digest, "chen.jing", connection.path.parent / "key", folder, lambda _: None)
    approvals = check_start_approvals(drill, folder, allow_data_loss=True)

    assert approvals.approval is not None
    assert approvals.approval.approval.parsed_statement.plan_sha256 == drill.digest
    assert len(list(folder.iterdir())) == 3


def test_approval_for_other_topology_is_refused(connection: FakeConnection) -> None:
    """A changed topology gives the same scenario a different plan digest."""
    drill = plan_drill(connection)
    file = write_approval(connection, drill.digest)
    other = plan_drill(replace(connection, digest="e" * 64))

    assert other.digest != drill.digest
    with raises_code(GateRefused, "approval-rejected", "different plan"):
        check_start_approvals(other, file, allow_data_loss=True)


def test_approval_by_operator_is_refused(connection: FakeConnection, monkeypatch: pytest.MonkeyPatch) -> None:
    """The operator is recognised by name, and by the keys in ~/.ssh."""
    drill = plan_drill(connection)
    file = write_approval(connection, drill.digest)
    (connection.path.parent / ".ssh").mkdir()
    (connection.path.parent / ".ssh" / "mine.pub").write_bytes((connection.path.parent / "key.pub").read_bytes())
    with raises_code(GateRefused, "approval-rejected", "own keys"):
        check_start_approvals(drill, file, allow_data_loss=True)
    monkeypatch.setenv("LOGNAME", "chen.jing")
    with raises_code(GateRefused, "approval-rejected", "signer"):
        check_start_approvals(drill, file, allow_data_loss=True)


def test_recorded_approval_is_valid_only_for_its_run(connection: FakeConnection) -> None:
    """It is accepted when that run resumes, and refused for a new run."""
    file = write_approval(connection, plan_drill(connection).digest)
    kept = json.loads(file.read_text(encoding="utf-8"))
    run = begin_run(connection, **kept)

    assert check_resume_approvals(cast("Any", connection), run, None).allows_data_loss_steps
    with raises_code(GateRefused, "approval-rejected", "another run"):
        check_start_approvals(plan_drill(connection), file, allow_data_loss=True)


def test_tampered_approval_in_journal_is_refused(connection: FakeConnection) -> None:
    """The signature is verified again when the run resumes."""
    file = write_approval(connection, plan_drill(connection).digest)
    kept = json.loads(file.read_text(encoding="utf-8"))
    run = begin_run(connection, **{**kept, "statement": kept["statement"].replace("chen.jing", "chen.jin")})

    with raises_code(GateRefused, "approval-signature-invalid"):
        check_resume_approvals(cast("Any", connection), run, None)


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
    connection: FakeConnection, keys: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A person with two keys counts once."""
    lines = {"li.na": "li.na", "li.na@office": "other", "lin.wei": "lin.wei"}
    with (connection.path.parent / "city.approvers").open("a", encoding="utf-8") as file:
        file.writelines(f"{who} {read_public_key(keys(key))}\n" for who, key in lines.items())
    broken, city = EtcdWithoutQuorum(monkeypatch), cast("Any", connection)

    def signed(who: str) -> Path:
        to = connection.path.parent / f"{who}.approval"
        return approve_plan(connection.path, "d" * 64, who, keys(lines[who]), to, lambda _: None)[0]

    honest = [write_approval(connection, "d" * 64), signed("li.na")]
    authorize_break_glass(city, get_drills_directory(connection.state_directory), "run-1", honest)
    assert [one.who for one in broken.signed] == ["chen.jing", "li.na"]
    assert [one["who"] for one in broken.facts["signatures"]] == ["chen.jing", "li.na"]
    authorize_break_glass(
        city, get_drills_directory(connection.state_directory), "run-1", [signed("li.na"), signed("li.na@office")]
    )
    assert [one.who for one in broken.signed] == ["li.na"]
    with raises_code(GateRefused, "approval-rejected", "signer") as refused:
        authorize_break_glass(
            city, get_drills_directory(connection.state_directory), "run-1", [*honest, signed("lin.wei")]
        )
    assert refused.value.where == "lin.wei"


def test_anonymous_root_cannot_run_data_loss_plan(connection: FakeConnection, monkeypatch: pytest.MonkeyPatch) -> None:
    """Plans that cannot lose data are still allowed."""
    for name in ("LOGNAME", "USER", "LNAME", "USERNAME"):
        monkeypatch.setenv(name, "root")
    monkeypatch.delenv("SUDO_USER", raising=False)
    monkeypatch.setattr(operator_identity, "LOGINUID_FILE", Path("/none"))
    monkeypatch.setattr("os.getuid", lambda: 0)

    with raises_code(GateRefused, "operator-anonymous"):
        check_start_approvals(plan_drill(connection), None, allow_data_loss=True)
    assert check_start_approvals(plan_drill(connection, FAST), None, allow_data_loss=False).operator == "root"


def test_unapproved_run_resumes_without_data_loss_steps(connection: FakeConnection) -> None:
    """Resuming does not imply an approval."""
    assert not check_resume_approvals(cast("Any", connection), begin_run(connection), None).allows_data_loss_steps


def test_run_with_stale_plan_cannot_resume(connection: FakeConnection) -> None:
    """A different topology, plan digest or step list is refused."""
    run = begin_run(connection, FAST)
    plan = str(run.events[0].data["plan_sha256"])
    require_current_plan(run, connection.digest)
    require_current_plan(run, connection.digest, plan)
    with raises_code(GateRefused, "plan-stale", "topology"):
        require_current_plan(run, "e" * 64)
    with raises_code(GateRefused, "plan-stale", "--plan"):
        require_current_plan(run, connection.digest, "e" * 64)
    first = run.events[0]
    changed = replace(first, data={**first.data, "steps": first.data["steps"][1:]})
    with raises_code(GateRefused, "plan-stale", "digest"):
        require_current_plan(replace(run, events=(changed,)), connection.digest)


def test_run_resumes_only_with_the_loss_that_was_stated(connection: FakeConnection) -> None:
    """The journal records the statement, because the digest covers it."""
    run, loss = begin_run(connection, CITY_LOST), {"after": None, "lines": [{"en": "all", "zh": "全部"}]}
    facts = {**run.events[0].data, "plan_sha256": plan_drill(connection).with_stated_loss(loss).digest}

    require_current_plan(
        replace(run, events=(replace(run.events[0], data=facts | {"stated_loss": loss}),)), connection.digest
    )
    with raises_code(GateRefused, "plan-stale", "digest"):
        require_current_plan(replace(run, events=(replace(run.events[0], data=facts),)), connection.digest)


def test_recovery_without_steps_is_refused(connection: FakeConnection) -> None:
    """The other site is already a synchronous standby."""
    mending = build_scenario("reprotect", (), [PlanRequest(PlanKind.REPROTECT, PlanContext(("b",), "a"))])

    with raises_code(GateRefused, "nothing-to-recover"):
        require_executable_plan(plan_drill(connection, mending), "")


def test_faults_without_local_lab_are_refused(connection: FakeConnection) -> None:
    """A drill without faults does not need a lab."""
    with raises_code(GateRefused, "lab-required"):
        require_injectable_faults(plan_drill(connection))
    calm = replace(
        FAST, faults=(), courses=(replace(FAST.courses[0], kind=PlanKind.SWITCHOVER, case=PlanContext((), "b")),)
    )
    require_injectable_faults(plan_drill(connection, calm))


@pytest.mark.parametrize(("url", "refused"), [("https://keystone.example:5000/v3", True), ("", False)])
def test_faults_are_refused_when_credentials_point_elsewhere(
    connection: FakeConnection, monkeypatch: pytest.MonkeyPatch, url: str, *, refused: bool
) -> None:
    """A clouds.yaml entry for another cloud stops the drill, and so does an invalid file; a missing entry does not."""
    entries = {site.openstack: {"auth": {"auth_url": url}} for site in connection.cloud.sites.values()} if url else {}
    clouds = connection.path.parent / "clouds.yaml"
    clouds.write_text(json.dumps({"clouds": entries}), encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(clouds))
    sites = plan_sites(
        connection.cloud, resolve_layout(NAME), 9, {name: n for n, name in enumerate(connection.cloud.sites)}
    )
    not_opted_in = connection.cloud.model_copy(update={"rehearsals": None})
    here = plan_drill(replace(connection, cloud=not_opted_in, lab=LabAccess(cast("Any", None), lambda: sites)))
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
