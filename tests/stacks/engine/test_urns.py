"""Tests of stacks.engine.urns."""

from stacks.engine.urns import Alias, UrnParts, list_former_urns, make_urn, name_of, provider_urn, type_of

_STACK = "urn:pulumi:s::p::pulumi:pulumi:Stack::p-s"
_PARENT = "urn:pulumi:s::p::gov:Tenant::a"


def test_child_urn_includes_the_component_type() -> None:
    """A URN contains the types of its parents, except the stack's."""
    assert make_urn("s", "p", _STACK, "t", "n") == "urn:pulumi:s::p::t::n"
    assert make_urn("s", "p", _PARENT, "t", "n") == "urn:pulumi:s::p::gov:Tenant$t::n"


def test_urn_is_split_into_type_and_name() -> None:
    """A name may contain colons."""
    urn = make_urn("s", "p", _PARENT, "a:b/c:D", "x::y")

    assert (type_of(urn), name_of(urn)) == ("a:b/c:D", "x::y")
    assert provider_urn(f"{urn}::id-1") == urn


def test_alias_changes_only_the_given_parts() -> None:
    """An alias by name keeps the type and parent."""
    named = UrnParts("s", "p", _PARENT, "t", "new")

    assert list_former_urns(named, [Alias(name="old")], ()) == ("urn:pulumi:s::p::gov:Tenant$t::old",)


def test_alias_without_parent_drops_the_parent_types() -> None:
    """The URN of a resource without a parent has no parent type."""
    named = UrnParts("s", "p", _PARENT, "t", "n")

    assert list_former_urns(named, [Alias(no_parent=True)], ()) == ("urn:pulumi:s::p::t::n",)


def test_renamed_parent_aliases_children_named_after_it() -> None:
    """Children named after the parent get its former name; the others keep theirs."""
    old = "urn:pulumi:s::p::gov:Old::b"

    assert list_former_urns(UrnParts("s", "p", _PARENT, "t", "a-net"), (), [old]) == (
        "urn:pulumi:s::p::gov:Old$t::b-net",
    )
    assert list_former_urns(UrnParts("s", "p", _PARENT, "t", "net"), (), [old]) == ("urn:pulumi:s::p::gov:Old$t::net",)
