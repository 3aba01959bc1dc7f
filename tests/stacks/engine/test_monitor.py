"""Tests of every resource option in stacks.engine.monitor, through the real SDK."""

from typing import Any

import pulumi
import pulumi_openstack as openstack
import pytest
from pulumi import Alias, InvokeOutputOptions, Output, ResourceOptions

from stacks.engine.events import Op
from stacks.engine.values import UNKNOWN, mask_secrets, reveal_secrets
from tests.stacks.engine.conftest import Bench, ops
from tests.stacks.engine.fake_cloud import GROUP, NETWORK, PROJECT, FakeCloud
from tests.stacks.engine.programs import Tenant, group, provider


def test_protect_stops_replacement_and_deletion(bench: Bench, cloud: FakeCloud) -> None:
    """The error names the protected resource, and nothing else in the same set is deleted."""

    def program(*, keep: bool) -> None:
        group("other") if keep else None
        if keep:
            openstack.networking.SecGroup(
                "safe", name="safe", opts=ResourceOptions(protect=True, provider=provider("lab2"))
            )

    bench.update(lambda: program(keep=True))

    for outcome in (bench.update(lambda: program(keep=False)), bench.run("destroy")):
        assert [failed.error for failed in outcome.failures if "protected" in failed.error]
    assert cloud.names(GROUP) == ["other", "safe"]


def test_ignore_changes_keeps_the_old_value(bench: Bench, cloud: FakeCloud) -> None:
    """An ignored input keeps its value while another input of the resource is updated."""

    def program(text: str, tag: str) -> None:
        group(description=text, tags=[tag], opts=ResourceOptions(ignore_changes=["description"]))

    bench.update(lambda: program("one", "a"))
    bench.update(lambda: program("two", "b"))

    (made,) = cloud.objects.values()
    assert (made["inputs"]["description"], made["inputs"]["tags"]) == ("one", ["b"])


def test_replace_on_changes_makes_a_new_object(bench: Bench, cloud: FakeCloud) -> None:
    """A listed input forces replacement, and an object with an explicit name is deleted first."""

    def program(text: str) -> None:
        group(description=text, opts=ResourceOptions(replace_on_changes=["description"]))

    bench.update(lambda: program("one"))
    (before,) = cloud.objects
    outcome = bench.update(lambda: program("two"))

    assert ops(outcome) == {"g": "replace"}
    assert [op for op, *_ in cloud.log] == ["create", "delete", "create"]
    assert before not in cloud.objects


@pytest.mark.parametrize(("first", "order"), [(True, ["delete", "create"]), (False, ["create", "delete"])])
def test_delete_before_replace_sets_the_order(bench: Bench, cloud: FakeCloud, *, first: bool, order: list[str]) -> None:
    """The program decides whether the old object is deleted before the new one is created."""

    def program(zone: str) -> None:
        openstack.blockstorage.Volume(
            "v",
            size=1,
            availability_zone=zone,
            opts=ResourceOptions(provider=provider(), delete_before_replace=first),
        )

    bench.update(lambda: program("a"))
    cloud.log.clear()
    outcome = bench.update(lambda: program("b"))

    assert outcome.ok
    assert [op for op, *_ in cloud.log] == order


def test_replacement_cascades_only_to_affected_dependants(bench: Bench, cloud: FakeCloud) -> None:
    """Replacing a network replaces its subnet, but not a group that only has an ordering dependency."""

    def program(owner: str) -> None:
        opts = ResourceOptions(provider=provider())
        projects = {n: openstack.identity.Project(n, name=n, opts=opts) for n in ("p1", "p2")}
        network = openstack.networking.Network("net", name="net", tenant_id=projects[owner].id, opts=opts)
        openstack.networking.Subnet("sub", name="sub", network_id=network.id, cidr="10.0.0.0/24", opts=opts)
        openstack.networking.SecGroup(
            "grp", name="grp", opts=ResourceOptions.merge(opts, ResourceOptions(depends_on=[network]))
        )

    bench.update(lambda: program("p1"))
    (group,) = (id_ for id_, o in cloud.objects.items() if o["type"] == GROUP)
    cloud.log.clear()
    foreseen = bench.preview(lambda: program("p2"))
    outcome = bench.update(lambda: program("p2"))

    assert outcome.ok, outcome.failures
    assert ops(foreseen) == ops(outcome) == {"net": "replace", "sub": "replace"}
    assert [(op, name) for op, _, name in cloud.log] == [
        ("delete", "sub"),
        ("delete", "net"),
        ("create", "net"),
        ("create", "sub"),
    ]
    assert group in cloud.objects


def test_alias_renamed_resource_is_the_same_object(bench: Bench, cloud: FakeCloud) -> None:
    """An aliased resource and the children of a renamed component keep their objects."""

    def before() -> None:
        Tenant("old", provider())

    class Renamed(Tenant):
        def __init__(self) -> None:
            site = provider()
            pulumi.ComponentResource.__init__(
                self, "gov:tenancy:Tenant", "new", None, ResourceOptions(providers=[site], aliases=[Alias(name="old")])
            )
            openstack.identity.Project("new-prj", name="old-prj", opts=ResourceOptions(parent=self))

    bench.update(before)
    (project,) = (id_ for id_, o in cloud.objects.items() if o["type"] == PROJECT)
    foreseen = bench.preview(Renamed)
    outcome = bench.update(Renamed)

    assert outcome.ok, outcome.failures
    assert "new-prj" not in ops(outcome)
    assert "new-prj" not in ops(foreseen)
    assert list(cloud.objects) == [project]
    assert ops(foreseen) == ops(outcome)


def test_import_adopts_an_object_without_modifying_it(bench: Bench, cloud: FakeCloud) -> None:
    """A manually created object is imported, is unchanged on the next run and is deleted with the stack."""
    id_ = cloud.add(GROUP, name="g", description="by hand")

    def program(**options: Any) -> None:
        group(description="by hand", opts=ResourceOptions(**options))

    outcome = bench.update(lambda: program(import_=id_))

    assert ops(outcome) == {"g": "import"}
    assert cloud.calls["create"] == 0
    assert ops(bench.update(lambda: program(import_=id_))) == {}
    assert ops(bench.update(program)) == {}
    bench.run("destroy")
    assert not cloud.objects


def test_import_object_that_differs_is_refused_by_key(bench: Bench, cloud: FakeCloud) -> None:
    """The error names the inputs that differ, and nothing is imported."""
    id_ = cloud.add(GROUP, name="g", description="by hand")

    outcome = bench.update(lambda: group(description="other", opts=ResourceOptions(import_=id_)))

    assert "description" in outcome.failures[0].error
    assert not [r for r in bench.state().live.values() if r["type"] == GROUP]


def test_retain_on_delete_leaves_the_object(bench: Bench, cloud: FakeCloud) -> None:
    """A retained object is removed from the state but stays in the cloud."""
    bench.update(lambda: group(opts=ResourceOptions(retain_on_delete=True)))
    bench.update(lambda: None)

    assert cloud.names(GROUP) == ["g"]
    assert not bench.state().live.keys() & {"g"}
    assert cloud.calls["delete"] == 0


@pytest.mark.slow
def test_deleted_with_skips_the_delete_call(bench: Bench, cloud: FakeCloud) -> None:
    """An object that is deleted with another gets no delete call of its own."""

    def program() -> None:
        opts = ResourceOptions(provider=provider())
        network = openstack.networking.Network("net", name="net", opts=opts)
        _with = ResourceOptions.merge(opts, ResourceOptions(deleted_with=network))
        openstack.networking.SecGroup("grp", name="grp", opts=_with)

    bench.update(program)
    outcome = bench.run("destroy")

    assert outcome.ok
    assert [name for op, _, name in cloud.log if op == "delete"] == ["net"]


def test_custom_timeouts_bound_the_calls(bench: Bench) -> None:
    """A resource's timeout overrides the caller's, also for a delete in a later run."""
    timeouts: list[tuple[str, float]] = []

    class Timed:
        def __init__(self, inner: Any) -> None:
            self._inner = inner

        def __getattr__(self, name: str) -> Any:
            inner = getattr(self._inner, name)

            def call(*args: Any) -> Any:
                timeouts.append((name, args[-1]))
                return inner(*args)

            return call if name in {"create", "delete"} else inner

    connect = bench.connect
    limits = pulumi.CustomTimeouts(create="90s", delete="2m")
    for mode, program in (
        ("update", lambda: group(opts=ResourceOptions(custom_timeouts=limits))),
        ("destroy", None),
    ):
        bench.run(mode, program, connect=lambda *a: Timed(connect(*a)), budgets=lambda *_: 7.0)

    assert timeouts == [("create", 90.0), ("delete", 120.0)]


def test_default_provider_takes_its_config(bench: Bench) -> None:
    """A resource without an explicit provider uses the one from the config."""
    outcome = bench.update(
        lambda: openstack.networking.Network("n", name="n"), config={"openstack:cloud": "from-config"}
    )

    assert outcome.ok, outcome.failures
    assert [inputs["cloud"] for _, inputs in bench.connect.connections] == ["from-config"]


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
