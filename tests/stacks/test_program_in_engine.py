"""Tests of the program under the embedded engine: a first plan, a build, nothing to change, a way back."""

from __future__ import annotations

import threading
from collections import Counter
from pathlib import Path

import pytest

from stacks.engine.events import Op, ProgressEvent, RunOutcome
from stacks.engine.secrets import SecretsCipher
from stacks.engine.urns import name_of
from stacks.rollout import embedded
from stacks.rollout.embedded import EmbeddedEngine
from stacks.rollout.engines import EngineOptions
from stacks.shards import Shard, count_resources, plan_shards
from tests.stacks import small
from tests.stacks.memory import USER, MemorySite
from tests.stacks.recorder import REACH

pytestmark = pytest.mark.slow

FOUNDATION, DATA = "smallcity.east.foundation", "smallcity.east.data"


@pytest.fixture
def site() -> MemorySite:
    return MemorySite()


@pytest.fixture
def shards() -> dict[str, Shard]:
    return {shard.stack: shard for shard in small.shards()}


@pytest.fixture
def engine(tmp_path: Path, site: MemorySite, monkeypatch: pytest.MonkeyPatch) -> EmbeddedEngine:
    monkeypatch.setattr(embedded, "read_site_access", lambda _: REACH)
    return EmbeddedEngine(tmp_path, SecretsCipher("a passphrase"), site.connect, tmp_path, 4)


def objects(outcome: RunOutcome) -> Counter[Op]:
    return Counter(change.op for change in outcome.changes if change.type.startswith("openstack:"))


def test_engine_first_plan_without_a_foundation_counts_everything(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """A city that is not there yet can be planned: what the foundation will say is unknown, and nothing is made."""
    outcome = engine.preview(shards[DATA], EngineOptions())

    assert outcome.failures == []
    assert objects(outcome) == {Op.CREATE: count_resources(shards[DATA].typed)}
    assert site.objects == {}


def test_engine_builds_foundation_and_department(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """The department stands on what the foundation says, and its outputs are whole."""
    first, second = engine.build(shards[FOUNDATION], EngineOptions()), engine.build(shards[DATA], EngineOptions())

    assert (first.failures, second.failures) == ([], [])
    assert len(site.objects) == sum(count_resources(shards[stack].typed) for stack in (FOUNDATION, DATA))
    assert [row["name"] for row in second.outputs["servers"]] == ["data-portal-1", "data-portal-2", "citizen-db-east-1"]


def test_engine_built_again_changes_nothing(engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]) -> None:
    """Neither the new password that each run offers nor anything else is a change."""
    for stack in (FOUNDATION, DATA):
        engine.build(shards[stack], EngineOptions())
    site.calls.clear()
    again = [engine.build(shards[stack], EngineOptions()) for stack in (FOUNDATION, DATA)]

    assert {op for outcome in again for op in objects(outcome)} == {Op.SAME}
    assert [call for call in site.calls if call[0] != "invoke"] == []


def test_engine_uploads_a_changed_image_and_leaves_servers_as_they_are(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """Another content is planned as a new image and the end of the old, which must be named; servers keep running."""
    for stack in (FOUNDATION, DATA):
        engine.build(shards[stack], EngineOptions())
    cloud, addresses = small.planned()
    changed = {shard.stack: shard for shard in plan_shards(cloud, addresses, {"debian-12": "f" * 64})}
    foreseen = engine.preview(changed[FOUNDATION], EngineOptions())
    (old,) = (change for change in foreseen.changes if change.op is Op.DELETE)
    built = [engine.build(changed[stack], EngineOptions(allow=frozenset({old.urn}))) for stack in (FOUNDATION, DATA)]

    assert old.type == "openstack:images/image:Image"
    assert [outcome.failures for outcome in built] == [[], []]
    assert {(op, n) for op, n in objects(built[0]).items() if op is not Op.SAME} == {(Op.CREATE, 1), (Op.DELETE, 1)}
    assert set(objects(built[1])) == {Op.SAME}
    assert [inputs["name"] for type_, inputs in site.objects.values() if type_ == old.type] == ["debian-12"]


def test_engine_destroys_in_an_order_that_a_site_accepts(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """What uses a thing goes before it, and the account that builds goes last of all it built."""
    for stack in (FOUNDATION, DATA):
        engine.build(shards[stack], EngineOptions())
    gone = [engine.destroy(stack, EngineOptions()) for stack in (DATA, FOUNDATION)]

    assert [outcome.failures for outcome in gone] == [[], []]
    assert site.objects == {}
    assert ("delete", USER) in site.calls


def test_engine_plans_departments_over_a_foundation_that_was_cut_short(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """What the foundation will say once it is finished is what its departments are planned with."""
    stop = threading.Event()

    def listen(progress: ProgressEvent) -> None:
        if progress.phase == "done" and progress.change.type.startswith("openstack:"):
            stop.set()

    engine.build(shards[FOUNDATION], EngineOptions(listen=listen, stop=stop))
    assert 0 < len(site.objects) < count_resources(shards[FOUNDATION].typed)

    foundation, department = (
        engine.preview(shards[FOUNDATION], EngineOptions()),
        engine.preview(shards[DATA], EngineOptions()),
    )

    assert (foundation.failures, department.failures) == ([], [])
    assert objects(department) == {Op.CREATE: count_resources(shards[DATA].typed)}


def test_engine_over_a_state_whose_account_was_told_otherwise_changes_no_object(
    engine: EmbeddedEngine, tmp_path: Path, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """A state from before, with the account's id in the department's provider, is that provider's change alone."""
    for stack in (FOUNDATION, DATA):
        engine.build(shards[stack], EngineOptions())
    file = tmp_path / f"{DATA}.json"
    text = file.read_text(encoding="utf-8")
    file.write_text(text.replace('"userName":', '"userId":'), encoding="utf-8")
    site.calls.clear()
    again = engine.build(shards[DATA], EngineOptions())

    assert file.read_text(encoding="utf-8").count('"userName":') == text.count('"userName":') > 0
    assert again.failures == []
    assert set(objects(again)) == {Op.SAME}
    assert [change.type for change in again.changes if change.op is Op.UPDATE] == ["pulumi:providers:openstack"]
    assert [call for call in site.calls if call[0] != "invoke"] == []


def test_engine_moves_a_site_to_its_own_external_network(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """The plan names the network that goes; it goes once no department has its gateway there any more."""
    for stack in (FOUNDATION, DATA):
        engine.build(shards[stack], EngineOptions())
    data = small.topology()
    data["sites"]["east"]["external"] = {"edge": {"network": "provider net"}}
    moved = {shard.stack: shard for shard in small.shards(data)}
    going = [c for c in engine.preview(moved[FOUNDATION], EngineOptions()).changes if c.op is Op.DELETE]
    allowed = EngineOptions(allow=frozenset(change.urn for change in going))
    early, department, late = (engine.build(moved[stack], allowed) for stack in (FOUNDATION, DATA, FOUNDATION))

    assert sorted(change.type.rpartition(":")[2] for change in going) == ["Network", "Subnet"]
    assert [failed.op for failed in early.failures] == [Op.DELETE]
    assert (department.failures, late.failures) == ([], [])
    assert "smallcity-edge" not in {inputs.get("name") for _, inputs in site.objects.values()}


def test_engine_resizes_servers_when_they_are_let_go(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """Held, a server keeps its flavor, and the next plan still has it; everything else of the stack is done at once."""
    for stack in (FOUNDATION, DATA):
        engine.build(shards[stack], EngineOptions())
    data = small.topology()
    data["templates"]["web"] |= {"flavor": {"vcpus": 4, "ram_gb": 8, "disk_gb": 40}, "volume_gb": 30}
    changed = {shard.stack: shard for shard in small.shards(data)}
    engine.build(changed[FOUNDATION], EngineOptions())
    both = {"data-portal-1", "data-portal-2"}

    def resized(held: set[str]) -> set[str]:
        outcome = engine.build(changed[DATA], EngineOptions(held=frozenset(held)))
        assert outcome.failures == []
        return {name_of(c.urn) for c in outcome.changes if c.op is Op.UPDATE and "flavorId" in c.keys}

    assert resized(both) == set()
    assert {i["size"] for type_, i in site.objects.values() if type_.endswith(":Volume") and i["size"] < 50} == {30}
    assert objects(engine.preview(changed[DATA], EngineOptions()))[Op.UPDATE] == 2
    assert resized({"data-portal-2"}) == {"data-portal-1"}
    assert resized(set()) == {"data-portal-2"}
