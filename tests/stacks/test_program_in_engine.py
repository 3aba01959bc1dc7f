"""Tests of the program under the embedded engine: planning, building, updating and destroying."""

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
    """A cloud can be planned before it exists, with unknown foundation outputs."""
    outcome = engine.preview(shards[DATA], EngineOptions())

    assert outcome.failures == []
    assert objects(outcome) == {Op.CREATE: count_resources(shards[DATA].typed)}
    assert site.objects == {}


def test_engine_builds_foundation_and_department(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """The department uses the foundation's outputs and has complete outputs of its own."""
    first, second = engine.build(shards[FOUNDATION], EngineOptions()), engine.build(shards[DATA], EngineOptions())

    assert (first.failures, second.failures) == ([], [])
    assert len(site.objects) == sum(count_resources(shards[stack].typed) for stack in (FOUNDATION, DATA))
    assert [row["name"] for row in second.outputs["servers"]] == ["data-portal-1", "data-portal-2", "citizen-db-east-1"]


def test_repeated_build_changes_nothing(engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]) -> None:
    """Even the new password that each run generates is not a change."""
    for stack in (FOUNDATION, DATA):
        engine.build(shards[stack], EngineOptions())
    site.calls.clear()
    again = [engine.build(shards[stack], EngineOptions()) for stack in (FOUNDATION, DATA)]

    assert {op for outcome in again for op in objects(outcome)} == {Op.SAME}
    assert [call for call in site.calls if call[0] != "invoke"] == []


def test_changed_image_is_uploaded_and_servers_are_unchanged(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """New content creates an image and deletes the old one, with permission."""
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


def test_engine_destroys_in_dependency_order(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """Dependents are deleted first, and the builder account after everything it created."""
    for stack in (FOUNDATION, DATA):
        engine.build(shards[stack], EngineOptions())
    gone = [engine.destroy(stack, EngineOptions()) for stack in (DATA, FOUNDATION)]

    assert [outcome.failures for outcome in gone] == [[], []]
    assert site.objects == {}
    assert ("delete", USER) in site.calls


def test_department_is_planned_over_an_interrupted_foundation(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """The plan uses the outputs that the finished foundation will have."""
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


def test_older_provider_inputs_change_no_object(
    engine: EmbeddedEngine, tmp_path: Path, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """A state with a user id in the department's provider only updates that provider."""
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


def test_engine_moves_a_site_to_a_provided_external_network(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """The old network is deleted once no department's router uses it."""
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


def test_deferred_servers_are_resized_when_released(
    engine: EmbeddedEngine, site: MemorySite, shards: dict[str, Shard]
) -> None:
    """A deferred resize stays in the plan, while other changes apply at once."""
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
