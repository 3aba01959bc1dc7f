"""Tests of stacks.engine.recovery, which resolves operations with an unknown outcome."""

import threading
import time
from collections.abc import Callable
from typing import Any

import pulumi
import pulumi_openstack as openstack
import pytest

from stacks.engine.events import Op
from stacks.engine.provider import UNUSABLE_KEY, ResponseLost
from tests.stacks.engine.conftest import Bench, ops
from tests.stacks.engine.fake_cloud import GROUP, NETWORK, FakeCloud, Hook, lose_answer, refuse
from tests.stacks.engine.programs import provider


def _groups(*names: str, **inputs: Any) -> None:
    site = provider()
    for name in names:
        openstack.networking.SecGroup(name, name=name, opts=pulumi.ResourceOptions(provider=site), **inputs)


def _leave_pending(bench: Bench, op: str, name: str, **changed: object) -> None:
    """Leave a pending operation, as a killed run does."""
    state = bench.state()
    (site,) = (r for r in state.live.values() if r["type"] == "pulumi:providers:openstack")
    urn = f"urn:pulumi:{state.name}::govcloud::{GROUP}::{name}"
    held = state.live.get(urn, {})
    resource = {"urn": urn, "custom": True, "type": GROUP, "provider": f"{site['urn']}::{site['id']}"}
    inputs = {**held.get("inputs", {"name": name, "__defaults": []}), **changed}
    state.record_intent(op, {**resource, **held, "inputs": inputs})
    state.close()


def _create_foreign_group(cloud: FakeCloud, monkeypatch: pytest.MonkeyPatch, hours_ago: int) -> str:
    """Create a group `g` outside the stack, at another time, and return its id."""
    with monkeypatch.context() as earlier:
        now = time.time() - hours_ago * 3600
        earlier.setattr(time, "time", lambda: now)
        return cloud.add(GROUP, name="g")


def _without_times(bench: Bench) -> None:
    state = bench.state()
    exported = state.export_deployment()
    for pending in exported["deployment"]["pending_operations"]:
        del pending["at"]
    state.import_deployment(exported)
    state.close()


@pytest.fixture
def one(bench: Bench) -> Bench:
    assert bench.update(lambda: _groups("first")).ok
    return bench


def test_interrupted_create_that_succeeded_is_adopted(one: Bench, cloud: FakeCloud) -> None:
    """The object is found and added to the state, and nothing is created again."""
    _leave_pending(one, "creating", "g")
    id_ = cloud.add(GROUP, name="g")

    outcome = one.update(lambda: _groups("first", "g"))

    assert outcome.ok
    assert [(c.op, c.id) for c in outcome.changes if c.op is Op.ADOPT] == [(Op.ADOPT, id_)]
    assert cloud.names(GROUP) == ["first", "g"]
    assert cloud.calls["create"] == 1


def test_interrupted_create_without_object_is_repeated(one: Bench, cloud: FakeCloud) -> None:
    """The pending operation is dropped and the object is created."""
    _leave_pending(one, "creating", "g")

    outcome = one.update(lambda: _groups("first", "g"))

    assert ops(outcome) == {"g": "create"}
    assert cloud.names(GROUP) == ["first", "g"]


def test_partial_create_is_completed(one: Bench, cloud: FakeCloud) -> None:
    """An adopted object that lacks some inputs is updated."""
    _leave_pending(one, "creating", "g", description="wanted")
    id_ = cloud.add(GROUP, name="g", description="")

    assert one.update(lambda: _groups("first", "g", description="wanted")).ok

    assert cloud.objects[id_]["inputs"]["description"] == "wanted"


@pytest.mark.slow
def test_late_arriving_create_is_awaited(one: Bench, cloud: FakeCloud) -> None:
    """A request in flight at the kill may arrive late, so the lookup is repeated."""
    _leave_pending(one, "creating", "g")
    late = threading.Timer(0.5, lambda: cloud.add(GROUP, name="g"))
    late.start()

    outcome = one.update(lambda: _groups("first", "g"), settle=4.0)
    late.join()

    assert outcome.ok
    assert cloud.names(GROUP) == ["first", "g"]
    assert cloud.calls["create"] == 1


def test_old_pending_create_is_not_awaited(one: Bench, cloud: FakeCloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """An old pending operation is resolved by the first lookup."""
    now = time.time
    monkeypatch.setattr(time, "time", lambda: now() - 3600)
    _leave_pending(one, "creating", "g")
    monkeypatch.undo()

    started = time.monotonic()
    assert one.update(lambda: _groups("first", "g"), settle=30.0).ok

    assert time.monotonic() - started < 20
    assert cloud.calls["find"] == 1


def test_create_with_several_candidates_stops_and_names_them(one: Bench, cloud: FakeCloud) -> None:
    """With two candidates, nothing is created or deleted, both ids are reported and the operation stays pending."""
    _leave_pending(one, "creating", "g")
    ids = {cloud.add(GROUP, name="g"), cloud.add(GROUP, name="g")}

    outcome = one.update(lambda: _groups("first", "g"))

    (failed,) = outcome.failures
    assert failed.unknown
    assert all(id_ in failed.error for id_ in ids)
    assert cloud.calls["create"] == 1
    assert one.state().intents


@pytest.mark.slow
@pytest.mark.parametrize("hours", [1, -1], ids=["older", "younger than the longest call"])
def test_foreign_object_with_the_same_name_is_not_adopted(
    one: Bench, cloud: FakeCloud, monkeypatch: pytest.MonkeyPatch, hours: int
) -> None:
    """An object created at another time is refused; once it is gone, the rerun creates ours."""
    foreign_id = _create_foreign_group(cloud, monkeypatch, hours)
    _leave_pending(one, "creating", "g")

    outcome = one.update(lambda: _groups("first", "g"))

    (failed,) = outcome.failures
    assert "in use" in failed.error
    assert foreign_id in failed.error
    assert not failed.unknown
    assert not [change for change in outcome.changes if change.op is Op.ADOPT]
    del cloud.objects[foreign_id]
    assert ops(one.update(lambda: _groups("first", "g"))) == {"g": "create"}
    assert not one.state().intents


def test_own_object_beside_a_foreign_one_is_adopted(
    one: Bench, cloud: FakeCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Of two objects with the name, only the one created after the operation began is ours."""
    _create_foreign_group(cloud, monkeypatch, 1)
    _leave_pending(one, "creating", "g")
    ours = cloud.add(GROUP, name="g")

    outcome = one.update(lambda: _groups("first", "g"))

    assert [change.id for change in outcome.changes if change.op is Op.ADOPT] == [ours]


def test_lost_create_response_does_not_adopt_older_object(
    bench: Bench, cloud: FakeCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Within a run too, an older object with the same name is not ours."""
    foreign_id = _create_foreign_group(cloud, monkeypatch, 1)
    cloud.hook = lose_answer("create:before")

    (failed,) = bench.update(lambda: _groups("g")).failures

    assert "in use" in failed.error
    assert foreign_id in failed.error


def test_imported_pending_create_without_time_is_adopted(one: Bench, cloud: FakeCloud) -> None:
    """Pulumi's own pending operations have no timestamp to compare with."""
    _leave_pending(one, "creating", "g")
    _without_times(one)
    id_ = cloud.add(GROUP, name="g")

    outcome = one.update(lambda: _groups("first", "g"))

    assert [change.id for change in outcome.changes if change.op is Op.ADOPT] == [id_]


def test_interrupted_create_of_undeclared_resource_is_cleaned_up(one: Bench, cloud: FakeCloud) -> None:
    """An object that the program no longer declares is deleted."""
    _leave_pending(one, "creating", "g")
    cloud.add(GROUP, name="g")

    assert one.update(lambda: _groups("first")).ok

    assert cloud.names(GROUP) == ["first"]


def test_interrupted_update_is_repeated(one: Bench, cloud: FakeCloud) -> None:
    """The object ends as declared, whether or not the first attempt arrived."""
    _leave_pending(one, "updating", "first", description="half")
    (id_,) = cloud.objects
    cloud.objects[id_]["inputs"]["description"] = "half"

    foreseen = one.preview(lambda: _groups("first"))
    assert one.update(lambda: _groups("first")).ok

    assert ops(foreseen) == {"first": "update"}
    assert "description" not in cloud.objects[id_]["inputs"]
    assert not one.state().intents


def test_rejected_repeat_of_update_reads_the_object(one: Bench, cloud: FakeCloud) -> None:
    """The rejection says nothing about the first attempt, so the object is read and then updated."""
    _leave_pending(one, "updating", "first", description="half")
    (id_,) = cloud.objects
    cloud.objects[id_]["inputs"]["description"] = "half"
    refusals = [refuse("update:before")]

    def hook(*at: str) -> None:
        if at[0] == "update:before" and refusals:
            refusals.pop()(*at)

    cloud.hook = hook
    assert one.update(lambda: _groups("first", description="wanted")).ok

    assert cloud.objects[id_]["inputs"]["description"] == "wanted"


def test_interrupted_delete_is_repeated_and_declared_object_recreated(one: Bench, cloud: FakeCloud) -> None:
    """The state never lists an object that is gone."""
    _leave_pending(one, "deleting", "first")
    cloud.objects.clear()

    foreseen = one.preview(lambda: _groups("first"))
    outcome = one.update(lambda: _groups("first"))

    assert outcome.ok
    assert ops(foreseen) == ops(outcome) == {"first": "replace"}
    assert cloud.names(GROUP) == ["first"]


def test_lost_create_response_is_resolved_in_the_same_run(bench: Bench, cloud: FakeCloud) -> None:
    """The object is looked up and adopted, and the run continues."""
    cloud.hook = lose_answer("create:after")

    outcome = bench.update(lambda: _groups("a", "b"))

    assert outcome.ok
    assert cloud.names(GROUP) == ["a", "b"]
    assert cloud.calls["create"] == 2


@pytest.mark.slow
def test_lost_create_without_object_is_resolved_by_the_rerun(bench: Bench, cloud: FakeCloud) -> None:
    """Finding nothing proves nothing, so the operation stays pending and the rerun creates the object once."""
    cloud.hook = lose_answer("create:before")

    outcome = bench.update(lambda: _groups("a"))

    (failed,) = outcome.failures
    assert failed.unknown
    assert "run again" in failed.error
    assert len(bench.state().intents) == 1
    assert bench.update(lambda: _groups("a")).ok
    assert cloud.names(GROUP) == ["a"]


@pytest.mark.parametrize(("times", "unknown"), [(1, False), (2, True)])
def test_update_with_lost_response_is_retried_once(one: Bench, cloud: FakeCloud, *, times: int, unknown: bool) -> None:
    """After two lost responses the outcome is unknown, and the rerun resolves it."""
    cloud.hook = lose_answer("update:after", times=times)

    outcome = one.update(lambda: _groups("first", description="x"))

    assert [failed.unknown for failed in outcome.failures] == ([True] if unknown else [])
    assert one.update(lambda: _groups("first", description="x")).ok
    assert not one.state().intents
    (group,) = cloud.objects.values()
    assert group["inputs"]["description"] == "x"


@pytest.mark.parametrize("times", [1, 2])
def test_delete_with_lost_response_is_retried(one: Bench, cloud: FakeCloud, times: int) -> None:
    """The object is deleted by the rerun at the latest."""
    cloud.hook = lose_answer("delete:after", times=times)

    outcome = one.run("destroy")

    assert outcome.ok is (times == 1)
    assert one.run("destroy").ok
    assert not cloud.objects
    assert not one.state().intents


def test_fault_inside_a_provider_is_an_unknown_outcome(bench: Bench, cloud: FakeCloud) -> None:
    """A provider bug after the API call neither crashes the run nor loses the object."""

    def bug(point: str, *_: str) -> None:
        if point == "create:after":
            raise KeyError("surprise")

    cloud.hook = bug
    outcome = bench.update(lambda: _groups("a"))

    assert outcome.ok
    assert cloud.names(GROUP) == ["a"]
    assert len(bench.state().live) == 3


def test_site_down_during_recovery_changes_nothing(one: Bench, cloud: FakeCloud) -> None:
    """If the lookup gets no response, the operation stays pending and nothing is created."""
    _leave_pending(one, "creating", "g")

    def down(*_: str) -> None:
        raise ResponseLost("connection refused")

    cloud.hook = down
    outcome = one.update(lambda: _groups("first", "g"))

    assert all(failed.unknown for failed in outcome.failures)
    assert outcome.failures
    assert cloud.calls["create"] == 1
    assert len(one.state().intents) == 1
    assert not cloud.names(NETWORK)


def _busy(point: str, times: int, then: Callable[[], object] = lambda: None) -> Hook:
    """Return a hook that responds "busy" a number of times; `then` is the effect the request had anyway."""
    left = [times]

    def hook(at: str, _type: str, _name: str) -> None:
        if at == point and left[0]:
            left[0] -= 1
            then()
            raise ResponseLost("HTTP 503", busy=True)

    return hook


def test_create_done_despite_busy_response_is_adopted_and_completed(bench: Bench, cloud: FakeCloud) -> None:
    """There is one object with all declared inputs, since no later run would check it."""

    def unfinished() -> None:
        (made,) = (o for o in cloud.objects.values() if o["type"] == GROUP)
        made["inputs"]["description"] = ""

    cloud.hook = _busy("create:after", 1, unfinished)

    assert bench.update(lambda: _groups("g", description="all of it")).ok
    assert cloud.names(GROUP) == ["g"]
    assert [o["inputs"]["description"] for o in cloud.objects.values()] == ["all of it"]
    assert not bench.state().intents
    assert ops(bench.preview(lambda: _groups("g", description="all of it"), refresh=True)) == {}


@pytest.mark.parametrize(("times", "well"), [(2, True), (3, False)])
def test_create_not_started_by_busy_service_is_retried(
    bench: Bench, cloud: FakeCloud, times: int, *, well: bool
) -> None:
    """It is sent at most three times, and the next run continues."""
    cloud.hook = _busy("create:before", times)

    assert bench.update(lambda: _groups("g")).ok is well
    assert cloud.calls["create"] == 3
    assert bench.update(lambda: _groups("g")).ok
    assert cloud.names(GROUP) == ["g"]


def test_adopted_broken_object_fails_the_run(bench: Bench, cloud: FakeCloud) -> None:
    """A server in ERROR whose response was lost fails the run, and the next run replaces it."""

    def ruined() -> None:
        (made,) = (o for o in cloud.objects.values() if o["type"] == GROUP)
        made["inputs"][UNUSABLE_KEY] = "no room"

    cloud.hook = _busy("create:after", 1, ruined)

    (failed,) = bench.update(lambda: _groups("g")).failures
    assert "unusable: no room" in failed.error
