"""Names of resources: URNs, provider references, aliases."""

from collections.abc import Iterable
from dataclasses import dataclass

STACK_TYPE = "pulumi:pulumi:Stack"
PROVIDER_PREFIX = "pulumi:providers:"


def make_urn(stack: str, project: str, parent: str, type_: str, name: str) -> str:
    """Return a resource's URN. It includes the types of its parents, except the stack's type."""
    above = qualified_type(parent) if parent else ""
    chain = type_ if above in {"", STACK_TYPE} else f"{above}${type_}"
    return f"urn:pulumi:{stack}::{project}::{chain}::{name}"


def qualified_type(urn: str) -> str:
    return urn.split("::", 3)[2]


def type_of(urn: str) -> str:
    return qualified_type(urn).rpartition("$")[2]


def name_of(urn: str) -> str:
    return urn.split("::", 3)[3]


def package_of(type_: str) -> str:
    return type_.partition(":")[0]


def provider_urn(reference: str) -> str:
    """Return the URN in a provider reference `<urn>::<id>`."""
    return reference.rpartition("::")[0]


@dataclass(frozen=True)
class Alias:
    """A former name of a resource (a Pulumi alias): a full URN, or the parts that differ from the current URN."""

    urn: str = ""
    name: str = ""
    type: str = ""
    stack: str = ""
    project: str = ""
    parent: str = ""
    no_parent: bool = False


@dataclass(frozen=True)
class UrnParts:
    """The components of a resource's URN."""

    stack: str
    project: str
    parent: str
    type: str
    name: str

    @property
    def urn(self) -> str:
        return make_urn(self.stack, self.project, self.parent, self.type, self.name)


def list_former_urns(named: UrnParts, aliases: Iterable[Alias], parent_aliases: Iterable[str]) -> tuple[str, ...]:
    """Return the URNs that a resource may have in an older state: its own aliases first, then inherited ones."""
    own = [_resolve_alias(named, alias) for alias in aliases]
    inherited = [
        _inherit_alias(named.parent, parent, base)
        for parent in parent_aliases
        for base in (named.urn, *own)
    ]  # fmt: skip
    return tuple(dict.fromkeys(urn for urn in (*own, *inherited) if urn != named.urn))


def _resolve_alias(named: UrnParts, alias: Alias) -> str:
    if alias.urn:
        return alias.urn
    parent = "" if alias.no_parent else alias.parent or named.parent
    return make_urn(
        alias.stack or named.stack,
        alias.project or named.project,
        parent,
        alias.type or named.type,
        alias.name or named.name,
    )


def _inherit_alias(parent: str, former_parent: str, urn: str) -> str:
    # If a child's name starts with its parent's name, it was renamed together with the parent.
    name, parent_name = name_of(urn), name_of(parent)
    if name.startswith(parent_name):
        name = name_of(former_parent) + name.removeprefix(parent_name)
    stack, project = former_parent.removeprefix("urn:pulumi:").split("::", 2)[:2]
    return make_urn(stack, project, former_parent, type_of(urn), name)
