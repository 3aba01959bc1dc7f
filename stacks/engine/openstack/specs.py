"""Declarative specs of OpenStack resource types and their properties."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import normalize_value

ApiObject = dict[str, Any]
"""An OpenStack object, such as a server or a port, as the JSON dictionary that its API returns."""
Inputs = Mapping[str, Any]
"""The validated input properties of a resource, with camelCase keys as in Pulumi."""
Outputs = dict[str, Any]

TIMEOUTS_META_KEY = "e2bfb730-ecaa-11e6-8f88-34363bc7c4c0"
_MINUTE_NS = 60_000_000_000


def to_snake_case(name: str) -> str:
    return re.sub(r"(?<=[a-z0-9])([A-Z])", r"_\1", name).lower()


@dataclass(frozen=True)
class PropertySpec:
    """The definition of one input property of a resource type: how it is sent, read back and compared.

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
    normalize: Callable[[Any], Any] = normalize_value
    agrees: Callable[[Any, Any], bool] | None = None
    fields: Mapping[str, str] = field(default_factory=dict)
    read: Callable[[ApiObject, Inputs], Any] | None = None

    @property
    def key(self) -> str:
        return to_snake_case(self.name) if self.api is None else self.api

    def encode(self, value: Any) -> Any:
        """Return the API value for an input. None becomes the default, or the empty value of the type."""
        if value is None:
            return self.type() if self.default is None else self.default
        return _rename_keys(value, self.fields) if self.fields else value

    def output(self, raw: ApiObject, inputs: Inputs) -> Any:
        if self.read is not None:
            return self.read(raw, inputs)
        if self.echo or not self.key:
            return inputs.get(self.name)
        value = raw.get(self.key)
        if value is None:
            return self.type()
        return _rename_keys(value, {api: name for name, api in self.fields.items()}) if self.fields else value


def _rename_keys(value: Any, names: Mapping[str, str]) -> Any:
    if isinstance(value, Mapping):
        return {names[key]: item for key, item in value.items() if key in names and item is not None}
    return [_rename_keys(item, names) for item in value]


def make_managed_keys_reader(key: str) -> Callable[[ApiObject, Inputs], Any]:
    """Return a function that reads a map property, such as metadata, from an API object.

    The function keeps only the keys that the Pulumi program sets. If the program sets none, it keeps all keys.
    """

    def read(raw: ApiObject, inputs: Inputs) -> Any:
        there, wanted = raw.get(key) or {}, inputs.get(key)
        return there if wanted is None else {name: there[name] for name in wanted if name in there}

    return read


@dataclass(frozen=True)
class ObjectUpdate:
    """An in-place update of one object. `body` is the request body built from the changed properties."""

    id: str
    old: Inputs
    new: Inputs
    changed: frozenset[str]
    body: ApiObject


@dataclass(frozen=True)
class TypeHooks:
    """Functions with which a resource type overrides the generic API calls. None selects the generic behavior.

    `body` extends the POST body. `finish` runs after creation, waits until the object is usable and returns it.
    `wait_deleted` waits after DELETE. After an interrupted create, `settle` waits until the object is ready or has
    failed, and `unusable_reason` says why it can never be used. `existing` also finds objects that `find` omits because
    no interrupted create could have produced them. `clashes` returns whether the old and new objects cannot coexist.
    `unapplied` names the inputs that need an update, given the inputs and outputs, although their values agree.
    """

    body: Callable[[OpenStackApi, Inputs, ApiObject], ApiObject] | None = None
    create: Callable[[OpenStackApi, Inputs], ApiObject] | None = None
    finish: Callable[[OpenStackApi, ApiObject, Inputs], ApiObject] | None = None
    read: Callable[[OpenStackApi, str, Inputs], ApiObject | None] | None = None
    update: Callable[[OpenStackApi, ObjectUpdate], ApiObject] | None = None
    delete: Callable[[OpenStackApi, str, Inputs], object] | None = None
    wait_deleted: Callable[[OpenStackApi, str], object] | None = None
    find: Callable[[OpenStackApi, Inputs], list[ApiObject]] | None = None
    existing: Callable[[OpenStackApi, Inputs], list[ApiObject]] | None = None
    outputs: Callable[[ApiObject, Inputs], Outputs] | None = None
    identify: Callable[[ApiObject], str] = lambda raw: str(raw["id"])
    settle: Callable[[OpenStackApi, ApiObject, Inputs], ApiObject] | None = None
    unusable_reason: Callable[[ApiObject, Inputs], str] = lambda _raw, _inputs: ""
    clashes: Callable[[Inputs, Inputs], bool] = lambda _old, _new: False
    unapplied: Callable[[Inputs, Inputs], tuple[str, ...]] = lambda _inputs, _outputs: ()


def created_at(raw: ApiObject, _inputs: Inputs) -> str:
    return str(raw.get("created_at") or "")


def no_creation_time(_raw: ApiObject, _inputs: Inputs) -> str:
    """Return "" as the creation time, for types whose API reports none.

    Crash recovery then matches such objects only by their identifying properties, such as the name.
    """
    return ""


TOKEN_DEFAULTS: Mapping[str, Callable[[OpenStackApi], str]] = {
    "tenantId": lambda api: api.project_id,
    "domainId": lambda api: api.domain_id,
}


@dataclass(frozen=True)
class ResourceTypeSpec:
    """The definition of one OpenStack resource type: its API path, its properties and its special handling.

    `natural_key` lists the inputs that identify the object of an interrupted create. If one is unset, `token_defaults`
    may supply it from the token's scope. `creation_time` returns the creation time reported by the API. `exclusive`
    lists pairs of mutually exclusive inputs.
    """

    type: str
    service: str
    path: str
    key: str
    properties: tuple[PropertySpec, ...]
    creation_time: Callable[[ApiObject, Inputs], str] = field(kw_only=True)
    natural_key: tuple[str, ...] = ("name",)
    token_defaults: Mapping[str, Callable[[OpenStackApi], str]] = field(default_factory=lambda: TOKEN_DEFAULTS)
    timeout_minutes: Mapping[str, int] = field(default_factory=dict)
    update_method: str = "PUT"
    version: str = ""
    secret: frozenset[str] = frozenset()
    exclusive: tuple[tuple[str, str], ...] = ()
    hooks: TypeHooks = field(default_factory=TypeHooks)

    @cached_property
    def by_name(self) -> Mapping[str, PropertySpec]:
        return {row.name: row for row in self.properties}

    @cached_property
    def plural(self) -> str:
        """The JSON key under which the API lists objects of this type, such as `security_groups`."""
        return self.path.rsplit("/", 1)[-1].replace("-", "_")

    @cached_property
    def meta(self) -> str:
        """The type's timeouts as the upstream pulumi-openstack provider stores them in the state, or "" if none."""
        if not self.timeout_minutes:
            return ""
        timeouts = ",".join(
            f'"{verb}":{minutes * _MINUTE_NS}' for verb, minutes in sorted(self.timeout_minutes.items())
        )
        return f'{{"{TIMEOUTS_META_KEY}":{{{timeouts}}}}}'
