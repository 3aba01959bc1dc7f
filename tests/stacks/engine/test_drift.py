"""Tests of stacks.engine.refresh and drift."""

from functools import partial

from tests.stacks.engine.conftest import Bench, ops
from tests.stacks.engine.fake_cloud import NETWORK, SUBNET, FakeCloud
from tests.stacks.engine.programs import tenants


def test_refresh_records_changes_and_drops_missing_objects(bench: Bench, cloud: FakeCloud) -> None:
    """Drift is reported by key, and the next run corrects it."""
    bench.update(partial(tenants, "a", tags=["x"]))
    ids = {o["type"]: id_ for id_, o in cloud.objects.items()}
    cloud.objects[ids[NETWORK]]["inputs"]["tags"] = ["changed by hand"]
    del cloud.objects[ids[SUBNET]]

    outcome = bench.run("refresh")

    assert ops(outcome) == {"a-net": "update", "a-sub": "forget"}
    (network,) = (change for change in outcome.changes if change.type == NETWORK)
    assert "tags" in network.keys
    again = bench.update(partial(tenants, "a", tags=["x"]))
    assert ops(again) == {"a-net": "update", "a-sub": "create"}
    assert cloud.objects[ids[NETWORK]]["inputs"]["tags"] == ["x"]


def test_update_with_refresh_repairs_drift_in_one_run(bench: Bench, cloud: FakeCloud) -> None:
    """Drift goes unnoticed without a refresh; with one it is previewed and repaired."""
    program = partial(tenants, "a", tags=["x"])
    bench.update(program)
    ids = {o["type"]: id_ for id_, o in cloud.objects.items()}
    cloud.objects[ids[NETWORK]]["inputs"]["tags"] = ["changed by hand"]
    del cloud.objects[ids[SUBNET]]

    assert ops(bench.update(program)) == {}
    foreseen = bench.preview(program, refresh=True)
    repaired = bench.update(program, refresh=True)

    assert ops(foreseen) == ops(repaired)
    assert ops(repaired)["a-net"] == "update"
    assert ops(repaired)["a-sub"] == "create"
    assert cloud.objects[ids[NETWORK]]["inputs"]["tags"] == ["x"]
    assert cloud.names(SUBNET) == ["a-sub"]
