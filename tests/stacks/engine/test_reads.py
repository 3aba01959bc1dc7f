"""Tests of stacks.engine.reads."""

from __future__ import annotations

import pulumi
import pulumi_openstack as openstack
from pulumi import InvokeOutputOptions, Output, ResourceOptions

from stacks.engine.events import Op
from stacks.engine.values import UNKNOWN, mask_secrets, reveal_secrets
from tests.stacks.engine.conftest import Bench
from tests.stacks.engine.fake_cloud import NETWORK, FakeCloud
from tests.stacks.engine.programs import provider


def test_get_and_invoke_read_without_owning(bench: Bench, cloud: FakeCloud) -> None:
    """An object read by id and a function return outputs, and destroying the stack deletes neither."""
    id_ = cloud.add(NETWORK, name="shared")

    def program() -> None:
        opts = ResourceOptions(provider=provider())
        got = openstack.networking.Network.get("got", id_, opts=opts)
        made = openstack.networking.Network("made", name="made", opts=opts)
        found = openstack.networking.get_network_output(name=made.name, opts=InvokeOutputOptions(parent=made))
        pulumi.export("got", got.name)
        pulumi.export("found", found.id)

    assert bench.preview(program).outputs == {"got": "shared", "found": UNKNOWN}
    outcome = bench.update(program)

    (made,) = (i for i, o in cloud.objects.items() if o["inputs"]["name"] == "made")
    assert outcome.outputs == {"got": "shared", "found": made}
    assert bench.run("destroy").ok
    assert list(cloud.objects) == [id_]


def test_failed_invoke_is_reported_once(bench: Bench) -> None:
    """A function without a match fails the run with the API's message and no second error."""

    def program() -> None:
        openstack.networking.get_network(name="nothing", opts=pulumi.InvokeOptions(provider=provider()))

    outcome = bench.update(program)

    assert [failed.error for failed in outcome.failures] == [
        "openstack:networking/getNetwork:getNetwork: nothing is named nothing"
    ]


def _reads_other() -> None:
    other = pulumi.StackReference("city.lab.other")
    pulumi.export("copy", other.get_output("x"))
    pulumi.export("secret", other.get_output("s"))


def test_stack_reference_reads_outputs_and_their_secretness(bench: Bench) -> None:
    """Another stack's outputs are read, and a secret stays secret, also on disk."""
    bench.run(
        "update", lambda: pulumi.export("x", 7) or pulumi.export("s", Output.secret("canary")), stack="city.lab.other"
    )

    outcome = bench.update(_reads_other, references=lambda name: bench.state(stack=name).outputs())

    assert mask_secrets(outcome.outputs) == {"copy": 7, "secret": "[secret]"}
    assert reveal_secrets(outcome.outputs)["secret"] == "canary"
    assert "canary" not in (bench.folder / "city.lab.base.json").read_text()


def test_reference_to_missing_stack_previews_but_fails_to_update(bench: Bench) -> None:
    """An undeployed stack's outputs are unknown in a preview; an update fails with a suggested fix."""
    foreseen, outcome = bench.preview(_reads_other), bench.update(_reads_other)

    assert foreseen.ok
    assert foreseen.outputs["copy"] == UNKNOWN
    assert "city.lab.other" in outcome.failures[0].error
    assert "deploy it first" in outcome.failures[0].error


def _builds_on_other() -> None:
    sizes = pulumi.StackReference("city.lab.other").require_output("sizes")
    options = ResourceOptions(provider=provider())
    for name in ("kept", "new"):
        openstack.networking.Network(name, name=name, description=sizes[name], opts=options)


def test_reference_to_planned_stack_keeps_known_outputs(bench: Bench) -> None:
    """Only the pending outputs are unknown, so the preview shows no spurious changes."""
    bench.update(_builds_on_other, references=lambda _: {"sizes": {"kept": "small", "new": "large"}})

    foreseen = bench.preview(_builds_on_other, references=lambda _: {"sizes": {"kept": "small", "new": UNKNOWN}})

    assert foreseen.ok
    changed = [c.urn.rpartition("::")[2] for c in foreseen.changes if c.op is Op.UPDATE]
    assert changed == ["new"]
