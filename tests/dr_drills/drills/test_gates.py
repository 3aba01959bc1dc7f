"""What keeps a drill from beginning or going on: stale plans, signatures that do not count, a cloud that is no lab."""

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
from dr_drills.drills.gates import require_executable_plan, require_lab_for_faults
from dr_drills.drills.lab_access import LabAccess
from dr_drills.drills.planning import PlannedDrill
from dr_drills.drills.resolution import PlanRequest, ResolvedScenario
from dr_drills.drills.run_approvals import (
    approve_plan,
    authorize_break_glass,
    check_resume_approvals,
    check_start_approvals,
)
from dr_drills.drills.runs import RecordedRun, compute_plan_digest, find_run, get_drills_directory, require_current_plan
from dr_drills.evidence.approvals import operator_identity
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.journal.replication import ReplicationTargets
from govcloud.errors import GateRefused
from govcloud.home import StateDirectory, get_state_directory
from lab.layout import resolve_layout
from lab.up import plan_sites
from tests.dr_drills import city
from tests.dr_drills.drills.stand import CITY_LOST, FAST, script
from tests.dr_drills.evidence.approvals.conftest import keys, public
from topology.load import load_cloud, read
from topology.model import Cloud
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite
from topology.planning.steps import PlanContext, PlanKind

__all__ = ["keys"]
NAME = "gatetown"


@dataclass(frozen=True)
class Opened:
    """As much of an open cloud as gates look at."""

    path: Path
    cloud: Cloud
    digest: str
    home: StateDirectory
    lab: LabAccess | None = None


@pytest.fixture
def opened(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Opened:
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
    return Opened(
        topology,
        load_cloud(topology),
        read(topology).digest,
        get_state_directory(NAME, {"GOVCLOUD_HOME": str(tmp_path)}),
    )


def world() -> ClusterState:
    roles = {"a": NodeRole.PRIMARY, "b": NodeRole.STANDBY, "c": NodeRole.STANDBY_LEADER}
    nodes = {site: ObservedNode(role) for site, role in roles.items()}
    sites = {site: ObservedSite() for site in roles}
    return ClusterState(sites, nodes, city=("a", "b"), dr="c", holder="a", copies=frozenset({"b"}))


def planned(opened: Opened, script: ResolvedScenario = CITY_LOST) -> Any:
    steps = predict_steps(script, {"citizen-db": world()})
    digest = compute_plan_digest(script, [one.document() for one in steps], opened.digest)
    return PlannedDrill(cast("Any", opened), script, steps, digest)


def approved(opened: Opened, plan: str, who: str = "chen.jing") -> Path:
    to = opened.path.parent / f"{who}.approval"
    return approve_plan(opened.path, plan, who, opened.path.parent / "key", to, lambda _: None)[0]


def begun(opened: Opened, script: ResolvedScenario = CITY_LOST, **approval: Any) -> RecordedRun:
    """Return a run that died after it began, and after it was approved where that is given."""
    found, folder = planned(opened, script), get_drills_directory(opened.home)
    steps = [one.document() for one in found.steps]
    facts = {"script": script.document(), "steps": steps, "plan_sha256": found.digest, "topology_sha256": opened.digest}
    with Journal.begin(folder / "run-1", "run-1", facts) as journal:
        if approval:
            journal.append(EventKind.APPROVAL, "second-person", **approval)
    return find_run(folder, "run-1")


def test_approval_of_the_plan_lets_a_run_begin(opened: Opened) -> None:
    """Who signed, with which key, goes into the run; without --allow-data-loss nothing may be lost all the same."""
    found = planned(opened)
    file = approved(opened, found.digest)
    consents = check_start_approvals(found, file, allow_data_loss=True)

    assert consents.allows_data_loss_steps
    assert consents.agreement is not None
    assert consents.agreement.who == "chen.jing"
    with pytest.raises(GateRefused, match="second person"):
        check_start_approvals(found, file, allow_data_loss=False)
    with pytest.raises(GateRefused, match="second person"):
        check_start_approvals(found, None, allow_data_loss=True)


def test_approval_in_a_folder_is_found_by_its_plan(opened: Opened) -> None:
    """What a timer is given: other plans' approvals and other files there neither count nor stop a run."""
    found, folder = planned(opened), opened.path.parent / "approvals"
    folder.mkdir()
    (folder / "notes.txt").write_text("call chen.jing", encoding="utf-8")
    approved(opened, "e" * 64).rename(folder / "other.approval")
    with pytest.raises(GateRefused, match="second person"):
        check_start_approvals(found, folder, allow_data_loss=True)
    approve_plan(opened.path, found.digest, "chen.jing", opened.path.parent / "key", folder, lambda _: None)
    consents = check_start_approvals(found, folder, allow_data_loss=True)

    assert consents.agreement is not None
    assert consents.agreement.approval.parsed_statement.plan_sha256 == found.digest
    assert len(list(folder.iterdir())) == 3


def test_approval_of_another_topology_is_refused(opened: Opened) -> None:
    """The same words with another line in the topology are another plan."""
    found = planned(opened)
    file = approved(opened, found.digest)
    other = planned(replace(opened, digest="e" * 64))

    assert other.digest != found.digest
    with pytest.raises(GateRefused, match="stale"):
        check_start_approvals(other, file, allow_data_loss=True)


def test_approval_by_the_operator_is_refused(opened: Opened, monkeypatch: pytest.MonkeyPatch) -> None:
    """Neither by name, nor with a key that lies in the operator's own folder of keys."""
    found = planned(opened)
    file = approved(opened, found.digest)
    (opened.path.parent / ".ssh").mkdir()
    (opened.path.parent / ".ssh" / "mine.pub").write_bytes((opened.path.parent / "key.pub").read_bytes())
    with pytest.raises(GateRefused, match="own"):
        check_start_approvals(found, file, allow_data_loss=True)
    monkeypatch.setenv("LOGNAME", "chen.jing")
    with pytest.raises(GateRefused, match="operator"):
        check_start_approvals(found, file, allow_data_loss=True)


def test_approval_in_the_journal_of_a_dead_run_is_checked_again(opened: Opened) -> None:
    """It counts for the run that goes on, for no other one, and not when somebody wrote it in."""
    file = approved(opened, planned(opened).digest)
    kept = json.loads(file.read_text(encoding="utf-8"))
    run = begun(opened, **kept)

    assert check_resume_approvals(cast("Any", opened), run, None).allows_data_loss_steps
    with pytest.raises(GateRefused, match="another run"):
        check_start_approvals(planned(opened), file, allow_data_loss=True)


def test_approval_written_into_a_journal_by_hand_is_refused(opened: Opened) -> None:
    """A dead run that nobody approved goes on without a second person; a forged line stops it."""
    file = approved(opened, planned(opened).digest)
    kept = json.loads(file.read_text(encoding="utf-8"))
    run = begun(opened, **{**kept, "statement": kept["statement"].replace("chen.jing", "chen.jin")})

    with pytest.raises(GateRefused, match="forged"):
        check_resume_approvals(cast("Any", opened), run, None)


class Broken:
    """Takes the place of a store without a majority; `signed` and `facts` are what it was asked with."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.signed: list[Any] = []
        self.facts: dict[str, Any] = {}
        monkeypatch.setattr(consents, "get_journal_replicas", lambda _: ReplicationTargets(cast("Any", self)))
        monkeypatch.setattr(consents, "resume_without_quorum", self.go_on)

    def go_on(self, _folder: Path, _quorum: Any, signed: list[Any], facts: dict[str, Any]) -> Any:
        self.signed, self.facts = signed, facts
        return self

    def close(self) -> None:
        """Nothing is open."""


def test_two_who_break_the_glass_are_two_and_not_the_operator(
    opened: Opened, keys: Callable[[str], Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A second line or key makes no second person of anybody, and the operator is refused by name."""
    lines = {"li.na": "li.na", "li.na@office": "other", "lin.wei": "lin.wei"}
    with (opened.path.parent / "city.approvers").open("a", encoding="utf-8") as file:
        file.writelines(f"{who} {public(keys(key))}\n" for who, key in lines.items())
    broken, city = Broken(monkeypatch), cast("Any", opened)

    def signed(who: str) -> Path:
        to = opened.path.parent / f"{who}.approval"
        return approve_plan(opened.path, "d" * 64, who, keys(lines[who]), to, lambda _: None)[0]

    honest = [approved(opened, "d" * 64), signed("li.na")]
    authorize_break_glass(city, get_drills_directory(opened.home), "run-1", honest)
    assert [one.who for one in broken.signed] == ["chen.jing", "li.na"]
    assert [one["who"] for one in broken.facts["signatures"]] == ["chen.jing", "li.na"]
    authorize_break_glass(city, get_drills_directory(opened.home), "run-1", [signed("li.na"), signed("li.na@office")])
    assert [one.who for one in broken.signed] == ["li.na"]
    with pytest.raises(GateRefused, match="the operator") as refused:
        authorize_break_glass(city, get_drills_directory(opened.home), "run-1", [*honest, signed("lin.wei")])
    assert refused.value.where == "lin.wei"


def test_root_without_a_name_runs_nothing_that_may_lose(opened: Opened, monkeypatch: pytest.MonkeyPatch) -> None:
    """What loses nothing he may run."""
    for name in ("LOGNAME", "USER", "LNAME", "USERNAME"):
        monkeypatch.setenv(name, "root")
    monkeypatch.delenv("SUDO_USER", raising=False)
    monkeypatch.setattr(operator_identity, "LOGINUID_FILE", Path("/none"))
    monkeypatch.setattr("os.getuid", lambda: 0)

    with pytest.raises(GateRefused, match="not a person"):
        check_start_approvals(planned(opened), None, allow_data_loss=True)
    assert check_start_approvals(planned(opened, FAST), None, allow_data_loss=False).operator == "root"


def test_run_that_nobody_approved_goes_on_without_a_second_person(opened: Opened) -> None:
    """Nothing is assumed."""
    assert not check_resume_approvals(cast("Any", opened), begun(opened), None).allows_data_loss_steps


def test_run_of_a_stale_plan_does_not_go_on(opened: Opened) -> None:
    """Another topology, another plan named, other steps or other rules: each is refused, the same plan is not."""
    run = begun(opened, FAST)
    plan = str(run.events[0].data["plan_sha256"])
    require_current_plan(run, opened.digest)
    require_current_plan(run, opened.digest, plan)
    with pytest.raises(GateRefused, match="topology"):
        require_current_plan(run, "e" * 64)
    with pytest.raises(GateRefused, match="named"):
        require_current_plan(run, opened.digest, "e" * 64)
    first = run.events[0]
    changed = replace(first, data={**first.data, "steps": first.data["steps"][1:]})
    with pytest.raises(GateRefused, match="digest"):
        require_current_plan(replace(run, events=(changed,)), opened.digest)


def test_drill_that_mends_is_refused_where_there_is_nothing_to_put_right(opened: Opened) -> None:
    """The other site is a copy already: no step is left, and nothing is claimed to have been done."""
    mending = script("reprotect", (), [PlanRequest(PlanKind.REPROTECT, PlanContext(("b",), "a"))])

    with pytest.raises(GateRefused, match="nothing to put right"):
        require_executable_plan(planned(opened, mending), "")


def test_faults_without_a_lab_on_this_machine_are_refused(opened: Opened) -> None:
    """A drill that breaks nothing is not asked for a lab."""
    with pytest.raises(GateRefused, match="lab"):
        require_lab_for_faults(planned(opened))
    calm = replace(
        FAST, faults=(), courses=(replace(FAST.courses[0], kind=PlanKind.SWITCHOVER, case=PlanContext((), "b")),)
    )
    require_lab_for_faults(planned(opened, calm))


@pytest.mark.parametrize(("url", "refused"), [("https://keystone.example:5000/v3", True), ("", False)])
def test_faults_with_credentials_of_another_cloud_are_refused(
    opened: Opened, monkeypatch: pytest.MonkeyPatch, url: str, *, refused: bool
) -> None:
    """An entry of the topology's that leads elsewhere stops the drill; no credentials at all lead nowhere."""
    entries = {site.openstack: {"auth": {"auth_url": url}} for site in opened.cloud.sites.values()} if url else {}
    clouds = opened.path.parent / "clouds.yaml"
    clouds.write_text(json.dumps({"clouds": entries}), encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(clouds))
    sites = plan_sites(opened.cloud, resolve_layout(NAME), 9, {name: n for n, name in enumerate(opened.cloud.sites)})
    here = planned(replace(opened, lab=LabAccess(cast("Any", None), lambda: sites)))
    if not refused:
        require_lab_for_faults(here)
        return
    with pytest.raises(GateRefused, match="not the lab"):
        require_lab_for_faults(here)
