"""Tests of stacks.engine.finder: a lost state is built anew from what stands."""

from __future__ import annotations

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


def lose(bench: Bench, cloud: FakeCloud) -> None:
    """Lose the state of everything that was built so far."""
    shutil.rmtree(bench.folder)
    cloud.calls.clear()


def test_lost_state_is_built_from_what_stands(bench: Bench, cloud: FakeCloud) -> None:
    """Every object is taken in, none is touched, and there is nothing to change afterwards."""
    built = bench.update(partial(tenants, "a", "b"))
    before = bench.state().live
    lose(bench, cloud)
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


def test_object_that_is_gone_stays_to_be_made(bench: Bench, cloud: FakeCloud) -> None:
    """What hangs on it is missing too; the next update makes just these."""
    bench.update(partial(tenants, "a", "b"))
    lose(bench, cloud)
    for id_ in [id_ for id_, o in cloud.objects.items() if o["inputs"].get("name") in {"a-net", "a-sub"}]:
        cloud.effect(id_, NETWORK, None)
    found = bench.run("recover", partial(tenants, "a", "b"))

    assert counts(found) == {Op.ADOPT: 8, Op.CREATE: 2}
    assert "a" not in found.outputs
    assert ops(bench.update(partial(tenants, "a", "b"))) == {"a-net": "create", "a-sub": "create"}


def test_object_that_differs_is_taken_in_as_it_is(bench: Bench, cloud: FakeCloud) -> None:
    """The difference is for the next update, not for the recovery."""
    bench.update(partial(group, description="old"))
    lose(bench, cloud)
    bench.run("recover", partial(group, description="new"))

    assert "update" not in cloud.calls
    (change,) = [c for c in bench.preview(partial(group, description="new")).changes if c.type == GROUP]
    assert (change.op, change.keys) == (Op.UPDATE, ("description",))


def test_several_that_could_be_it_are_nobodys_choice(bench: Bench, cloud: FakeCloud) -> None:
    """Who is asked to choose may refuse; then it is a failure, with his words."""
    cloud.add(GROUP, name="g")
    cloud.add(GROUP, name="g")

    def choose(type_: str, name: str, found: Sequence[CloudObject]) -> CloudObject | None:
        raise ResourceError(f"{len(found)} could be {name}")

    (failed,) = bench.run("recover", group, choose=choose).failures
    assert (failed.error, failed.unknown) == ("2 could be g", False)


def test_secret_that_was_in_the_state_alone_is_set_anew(bench: Bench, cloud: FakeCloud) -> None:
    """Nothing else of the object is changed, and the state has what was set."""
    bench.update(lambda: group(description=Output.secret("lost"), tags=["a"]))
    lose(bench, cloud)
    bench.run("recover", lambda: group(description=Output.secret("fresh"), tags=["a"]))

    ((_, held),) = cloud.objects.items()
    assert (cloud.calls["update"], held["inputs"]["description"]) == (1, "fresh")
    state = bench.state()
    (kept,) = (state.secrets.decrypt(r) for r in state.live.values() if r["type"] == GROUP)
    assert reveal_secrets(kept["inputs"])["description"] == "fresh"
    assert "fresh" not in (bench.folder / "city.lab.base.json").read_text()


def test_secret_that_is_refused_leaves_the_stack_unrecovered(bench: Bench, cloud: FakeCloud) -> None:
    """The refusal is told."""
    cloud.add(GROUP, name="g")
    cloud.hook = refuse("update:before")
    (failed,) = bench.run("recover", lambda: group(description=Output.secret("fresh"))).failures
    assert "refused on purpose" in failed.error


@pytest.mark.parametrize("anew", [False, True])
def test_output_that_was_told_once_is_recalled(bench: Bench, cloud: FakeCloud, *, anew: bool) -> None:
    """Put back as it was, or with an object made anew where the old one is of no use."""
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
