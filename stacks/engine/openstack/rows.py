"""Declarative specs of OpenStack resource types and their properties."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from stacks.engine.openstack.api import Api
from stacks.engine.openstack.canonical import plain

Raw = dict[str, Any]
"""An object as returned by its API."""
Inputs = Mapping[str, Any]
"""Checked inputs of a resource, camelCase."""
Outputs = dict[str, Any]

META = "e2bfb730-ecaa-11e6-8f88-34363bc7c4c0"
_MINUTE = 60_000_000_000


def snake(name: str) -> str:
    return re.sub(r"(?<=[a-z0-9])([A-Z])", r"_\1", name).lower()


@dataclass(frozen=True)
class Property:
    """Spec of one resource input: how it is sent, read back and compared.

    `api` is its key in request bodies: None for the name in snake case, "" if it is sent some other way.
    `computed`: the API fills it in, so omitting it from the program is not a change.
    `echo`: the API does not return it, so only inputs are compared and the output repeats the input.
    `normalize` returns the canonical form for comparison. `read` overrides how the output is built.
    `agrees` returns whether an output with extra data or in another format satisfies the input.
    `fields` maps the keys of nested objects to their API names.
    """

    name: str
    type: type = str
    api: str | None = None
    force_new: bool = False
    computed: bool = False
    autoname: bool = False
    default: Any = None
    echo: bool = False
    same: Callable[[Any], Any] = plain
    agrees: Callable[[Any, Any], bool] | None = None
    fields: Mapping[str, str] = field(default_factory=dict)
    read: Callable[[Raw, Inputs], Any] | None = None

    @property
    def key(self) -> str:
        return snake(self.name) if self.api is None else self.api

    def encode(self, value: Any) -> Any:
        """Return the API value for an input. None becomes the default, or the empty value of the type."""
        if value is None:
            return self.type() if self.default is None else self.default
        return _renamed(value, self.fields) if self.fields else value

    def output(self, raw: Raw, inputs: Inputs) -> Any:
        if self.read is not None:
            return self.read(raw, inputs)
        if self.echo or not self.key:
            return inputs.get(self.name)
        value = raw.get(self.key)
        if value is None:
            return self.type()
        return _renamed(value, {api: name for name, api in self.fields.items()}) if self.fields else value


def _renamed(value: Any, names: Mapping[str, str]) -> Any:
    if isinstance(value, Mapping):
        return {names[key]: item for key, item in value.items() if key in names and item is not None}
    return [_renamed(item, names) for item in value]


def wanted_keys(key: str) -> Callable[[Raw, Inputs], Any]:
    """Return a reader for a map property that keeps only the keys the program sets, or all if it sets none."""

    def read(raw: Raw, inputs: Inputs) -> Any:
        there, wanted = raw.get(key) or {}, inputs.get(key)
        return there if wanted is None else {name: there[name] for name in wanted if name in there}

    return read


@dataclass(frozen=True)
class Change:
    """An in-place update of one object. `body` is the request body built from the changed properties."""

    id: str
    old: Inputs
    new: Inputs
    changed: frozenset[str]
    body: Raw


@dataclass(frozen=True)
class Special:
    """Per-type overrides of the generic POST, GET, PUT and DELETE handling. None selects the generic behavior.

    `body` extends the POST body. `finish` runs after creation, waits until the object is usable and returns it.
    `wait_deleted` waits after DELETE. After an interrupted create, `settle` waits until the object is ready or has
    failed, and `unusable_reason` says why it can never be used. `existing` also finds objects that `find` omits because
    no interrupted create could have produced them. `clashes` returns whether the old and new objects cannot coexist.
    """

    body: Callable[[Api, Inputs, Raw], Raw] | None = None
    create: Callable[[Api, Inputs], Raw] | None = None
    finish: Callable[[Api, Raw, Inputs], Raw] | None = None
    read: Callable[[Api, str, Inputs], Raw | None] | None = None
    update: Callable[[Api, Change], Raw] | None = None
    delete: Callable[[Api, str, Inputs], object] | None = None
    gone: Callable[[Api, str], object] | None = None
    find: Callable[[Api, Inputs], list[Raw]] | None = None
    existing: Callable[[Api, Inputs], list[Raw]] | None = None
    outputs: Callable[[Raw, Inputs], Outputs] | None = None
    identify: Callable[[Raw], str] = lambda raw: str(raw["id"])
    settle: Callable[[Api, Raw, Inputs], Raw] | None = None
    broken: Callable[[Raw, Inputs], str] = lambda _raw, _inputs: ""
    clashes: Callable[[Inputs, Inputs], bool] = lambda _old, _new: False


def created_at(raw: Raw, _inputs: Inputs) -> str:
    return str(raw.get("created_at") or "")


def untold(_raw: Raw, _inputs: Inputs) -> str:
    """Return "" for types whose API reports no creation time; recovery then relies on the natural key alone."""
    return ""


OWN: Mapping[str, Callable[[Api], str]] = {
    "tenantId": lambda api: api.project_id,
    "domainId": lambda api: api.domain_id,
}


@dataclass(frozen=True)
class Kind:
    """Spec of one OpenStack resource type.

    `natural_key` lists the inputs that identify the object of an interrupted create. If one is unset, `token_defaults`
    may supply it from the token's scope. `creation_time` returns the creation time reported by the API. `exclusive`
    lists pairs of mutually exclusive inputs.
    """

    type: str
    service: str
    path: str
    key: str
    properties: tuple[Property, ...]
    made: Callable[[Raw, Inputs], str] = field(kw_only=True)
    natural_key: tuple[str, ...] = ("name",)
    own: Mapping[str, Callable[[Api], str]] = field(default_factory=lambda: OWN)
    minutes: Mapping[str, int] = field(default_factory=dict)
    update_method: str = "PUT"
    version: str = ""
    secret: frozenset[str] = frozenset()
    exclusive: tuple[tuple[str, str], ...] = ()
    special: Special = field(default_factory=Special)

    @cached_property
    def by_name(self) -> Mapping[str, Property]:
        return {row.name: row for row in self.properties}

    @cached_property
    def plural(self) -> str:
        """The key of list responses: the last segment of the collection path, in snake case."""
        return self.path.rsplit("/", 1)[-1].replace("-", "_")

    @cached_property
    def meta(self) -> str:
        """The timeouts in the bridged provider's state format, or "" if the type has none."""
        if not self.minutes:
            return ""
        told = ",".join(f'"{verb}":{minutes * _MINUTE}' for verb, minutes in sorted(self.minutes.items()))
        return f'{{"{META}":{{{told}}}}}'
