"""Tests of stacks.engine.adopt, which rebuilds a lost state from existing resources."""

import shutil
from collections import Counter
from collections.abc import Sequence
from functools import partial

import pulumi
import pytest
from pulumi import Output

from stacks.engine.events import Op, RunOutcome
from stacks.engine.provider import CloudObject
from stacks.engine.record import ResourceError
from stacks.engine.request import RecoveredValues
from stacks.engine.values import reveal_secrets
from tests.stacks.engine.conftest import Bench, ops
from tests.stacks.engine.fake_cloud import GROUP, NETWORK, FakeCloud, refuse
from tests.stacks.engine.programs import group, tenants


def counts(outcome: RunOutcome) -> Counter[Op]:
    return Counter(change.op for change in outcome.changes if change.type.startswith("openstack:"))


def lose_state(bench: Bench, cloud: FakeCloud) -> None:
    """Delete the state of everything that has been deployed."""
    shutil.rmtree(bench.folder)
    cloud.calls.clear()


def test_lost_state_is_rebuilt_from_existing_objects(bench: Bench, cloud: FakeCloud) -> None:
    """Every object is adopted unmodified, and the next update changes nothing."""
    built = bench.update(partial(tenants, "a", "b"))
    before = bench.state().live
    lose_state(bench, cloud)
    found = bench.run("recover", partial(tenants, "a", "b"))

    assert found.failures == []
    assert counts(found) == {Op.ADOPT: 10}
    assert set(cloud.calls) == {"find"}
    assert found.outputs == built.outputs
    after = bench.state().live
    assert {urn: held.get("id") for urn, held in after.items() if held["type"].startswith("openstack:")} == {
        urn: held.get("id") for urn, held in before.items() if held["type"].startswith("openstack:")
    }
    assert ops(bench.preview(partial(tenants, "a", "b"))) == {}


def test_missing_object_is_created_by_the_next_update(bench: Bench, cloud: FakeCloud) -> None:
    """Its dependants are missing too, and the next update creates only these."""
    bench.update(partial(tenants, "a", "b"))
    lose_state(bench, cloud)
    for id_ in [id_ for id_, o in cloud.objects.items() if o["inputs"].get("name") in {"a-net", "a-sub"}]:
        cloud.effect(id_, NETWORK, None)
    found = bench.run("recover", partial(tenants, "a", "b"))

    assert counts(found) == {Op.ADOPT: 8, Op.CREATE: 2}
    assert "a" not in found.outputs
    assert ops(bench.update(partial(tenants, "a", "b"))) == {"a-net": "create", "a-sub": "create"}


def test_drifted_object_is_adopted_unchanged(bench: Bench, cloud: FakeCloud) -> None:
    """The next update corrects the difference; the recovery does not."""
    bench.update(partial(group, description="old"))
    lose_state(bench, cloud)
    bench.run("recover", partial(group, description="new"))

    assert "update" not in cloud.calls
    (change,) = [c for c in bench.preview(partial(group, description="new")).changes if c.type == GROUP]
    assert (change.op, change.keys) == (Op.UPDATE, ("description",))


def test_ambiguous_match_fails_when_the_chooser_refuses(bench: Bench, cloud: FakeCloud) -> None:
    """The failure carries the message of the callback that refused to choose."""
    cloud.add(GROUP, name="g")
    cloud.add(GROUP, name="g")

    def choose(type_: str, name: str, found: Sequence[CloudObject]) -> CloudObject | None:
        raise ResourceError(f"{len(found)} could be {name}")

    (failed,) = bench.run("recover", group, choose=choose).failures
    assert (failed.error, failed.unknown) == ("2 could be g", False)


def test_secret_known_only_to_the_state_is_reset(bench: Bench, cloud: FakeCloud) -> None:
    """The rest of the object is unchanged, and the state has the new secret."""
    bench.update(lambda: group(description=Output.secret("lost"), tags=["a"]))
    lose_state(bench, cloud)
    bench.run("recover", lambda: group(description=Output.secret("fresh"), tags=["a"]))

    ((_, held),) = cloud.objects.items()
    assert (cloud.calls["update"], held["inputs"]["description"]) == (1, "fresh")
    state = bench.state()
    (kept,) = (state.secrets.decrypt(r) for r in state.live.values() if r["type"] == GROUP)
    assert reveal_secrets(kept["inputs"])["description"] == "fresh"
    assert "fresh" not in (bench.folder / "city.lab.base.json").read_text()


def test_rejected_secret_leaves_the_stack_unrecovered(bench: Bench, cloud: FakeCloud) -> None:
    """The rejection is reported."""
    cloud.add(GROUP, name="g")
    cloud.hook = refuse("update:before")
    (failed,) = bench.run("recover", lambda: group(description=Output.secret("fresh"))).failures
    assert "refused on purpose" in failed.error


@pytest.mark.parametrize("anew", [False, True])
def test_create_only_output_is_restored(bench: Bench, cloud: FakeCloud, *, anew: bool) -> None:
    """The output is restored, or the object is re-created if the old one is unusable."""
    old = cloud.add(GROUP, name="g")
    recalled = RecoveredValues({"privateKey": "a key"}, {"description": "its half"} if anew else {})

    def program() -> None:
        made = group()
        pulumi.export("id", made.id)

    found = bench.run("recover", program, recall=lambda *_: recalled)

    assert found.failures == []
    (id_,) = cloud.objects
    assert (id_ != old, found.outputs["id"] == id_) == (anew, True)
    assert (cloud.calls["create"], cloud.calls["delete"]) == (int(anew), int(anew))
    state = bench.state()
    (kept,) = (r for r in state.live.values() if r["type"] == GROUP)
    assert "a key" not in str(kept)
    assert reveal_secrets(state.secrets.decrypt(kept)["outputs"])["privateKey"] == "a key"
    assert ops(bench.preview(program)) == {}
