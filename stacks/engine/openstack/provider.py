"""The provider for `openstack:` resources, which implements the engine's interface from the resource type specs."""

import secrets
from collections.abc import Mapping, Sequence
from typing import Any

from stacks.engine.openstack import functions, resource
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.client import OpenStackClient, RequestCallback, SiteLimiter
from stacks.engine.openstack.identity import get_token_cache
from stacks.engine.openstack.login import check_inputs
from stacks.engine.openstack.specs import PropertySpec, ResourceTypeSpec
from stacks.engine.openstack.types import KINDS
from stacks.engine.provider import (
    UNUSABLE_KEY,
    CloudObject,
    CreationWindow,
    InputDiff,
    Properties,
    ProviderFactory,
    Unsupported,
)

PACKAGE = "openstack"
SECRET_OUTPUTS: Mapping[str, frozenset[str]] = {type_: kind.secret for type_, kind in KINDS.items() if kind.secret}
_HEX_DIGITS = 7


class OpenStackProvider:
    """The ResourceProvider for one account and scope at one OpenStack site."""

    SECRET_OUTPUTS = SECRET_OUTPUTS

    def __init__(self, client: OpenStackClient) -> None:
        self._client = client

    @property
    def calls(self) -> int:
        """The number of HTTP requests sent so far, including logins."""
        return self._client.calls

    def check(self, type_: str, inputs: Mapping[str, Any], old: Mapping[str, Any] | None, urn: str) -> Properties:
        return check_resource_inputs(_get_type_spec(type_), inputs, old, urn)

    def diff(self, type_: str, old: Mapping[str, Any], new: Mapping[str, Any], outputs: Mapping[str, Any]) -> InputDiff:
        return diff_inputs(_get_type_spec(type_), old, new, outputs)

    def create(self, type_: str, inputs: Mapping[str, Any], seconds: float) -> CloudObject:
        return resource.create(_get_type_spec(type_), self._api(seconds), inputs)

    def read(self, type_: str, id_: str, inputs: Mapping[str, Any], seconds: float) -> Properties | None:
        return resource.read(_get_type_spec(type_), self._api(seconds), id_, inputs)

    def update(
        self,
        type_: str,
        id_: str,
        old: Mapping[str, Any],
        new: Mapping[str, Any],
        changed: Sequence[str],
        seconds: float,
    ) -> Properties:
        return resource.update(_get_type_spec(type_), self._api(seconds), id_, old, new, changed)

    def delete(
        self, type_: str, id_: str, inputs: Mapping[str, Any], outputs: Mapping[str, Any], seconds: float
    ) -> None:
        resource.delete(_get_type_spec(type_), self._api(seconds), id_, {**outputs, **inputs})

    def find(
        self,
        type_: str,
        inputs: Mapping[str, Any],
        known: frozenset[str],
        seconds: float,
        window: CreationWindow | None = None,
    ) -> list[CloudObject]:
        return resource.find(_get_type_spec(type_), self._api(seconds), inputs, known, window)

    def find_existing(
        self, type_: str, inputs: Mapping[str, Any], known: frozenset[str], seconds: float
    ) -> list[CloudObject]:
        return resource.find_existing(_get_type_spec(type_), self._api(seconds), inputs, known)

    def invoke(self, token: str, args: Mapping[str, Any], seconds: float) -> Properties:
        return functions.invoke_function(token, self._api(seconds), args)

    def _api(self, seconds: float) -> OpenStackApi:
        return OpenStackApi(self._client, seconds)


class OpenStackProviderFactory:
    """Creates OpenStack providers that share one limit on concurrent requests per site."""

    def __init__(self, limits: Mapping[str, int], counted: RequestCallback) -> None:
        self._limiter, self._counted = SiteLimiter(limits), counted

    def __call__(self, package: str, inputs: Mapping[str, Any]) -> OpenStackProvider:
        if package != PACKAGE:
            raise Unsupported(f"the embedded engine has no provider for package {package}")
        check_inputs(inputs)
        return OpenStackProvider(OpenStackClient(inputs, get_token_cache(inputs), self._limiter, self._counted))


def make_provider_factory(
    limits: Mapping[str, int] | None = None, counted: RequestCallback = lambda _site: None
) -> OpenStackProviderFactory:
    """Return a provider factory. `limits` maps each clouds.yaml entry to its maximum number of concurrent requests.

    An account given by URL shares the limit of the entry with the same Keystone. `counted` is called with the site's
    name once per request.
    """
    return OpenStackProviderFactory(limits or {}, counted)


connect: ProviderFactory = make_provider_factory()


def _get_type_spec(type_: str) -> ResourceTypeSpec:
    try:
        return KINDS[type_]
    except KeyError:
        raise Unsupported(f"resource type {type_} is not supported") from None


def check_resource_inputs(
    spec: ResourceTypeSpec, inputs: Mapping[str, Any], old: Mapping[str, Any] | None, urn: str
) -> Properties:
    """Validate a resource's inputs and return them with defaults and an autogenerated name added.

    The added keys are listed under `__defaults`. Raises Unsupported for unknown or mutually exclusive inputs.
    """
    given = {
        name: _convert_whole_floats(value)
        for name, value in inputs.items()
        if value is not None and not name.startswith("__")
    }
    unknown = sorted(given.keys() - spec.by_name.keys())
    if unknown:
        raise Unsupported(f"{spec.type}: input {', '.join(unknown)} is not supported")
    for one, other in spec.exclusive:
        if given.get(one) and given.get(other):
            raise Unsupported(f"{spec.type}: {one} and {other} are mutually exclusive")
    filled = {
        row.name: _generate_name(row.name, old or {}, urn) if row.autoname else row.default
        for row in spec.properties
        if row.name not in given and (row.autoname or row.default is not None)
    }
    return {**given, **filled, "__defaults": sorted(filled)}


def _generate_name(key: str, old: Mapping[str, Any], urn: str) -> str:
    """Return the name that was generated for the resource earlier, or generate one with a random suffix."""
    if old.get(key) and key in old.get("__defaults", ()):
        return str(old[key])
    return f"{urn.rsplit('::', 1)[-1]}-{secrets.token_hex(4)[:_HEX_DIGITS]}"


def _convert_whole_floats(value: Any) -> Any:
    """Convert whole floats to int, because some APIs reject 4.0 in place of 4."""
    if isinstance(value, float) and value.is_integer():
        return int(value)
    if isinstance(value, Mapping):
        return {key: _convert_whole_floats(item) for key, item in value.items()}
    return [_convert_whole_floats(item) for item in value] if isinstance(value, list) else value


def diff_inputs(
    spec: ResourceTypeSpec, old: Mapping[str, Any], new: Mapping[str, Any], outputs: Mapping[str, Any]
) -> InputDiff:
    """Return the changed inputs. An input also counts as changed if its actual value in `outputs` differs."""
    unapplied = spec.hooks.unapplied(new, outputs)
    changed = tuple(r.name for r in spec.properties if r.name in unapplied or _has_changed(r, old, new, outputs))
    replace = tuple(name for name in changed if spec.by_name[name].force_new)
    if outputs.get(UNUSABLE_KEY):
        name = spec.natural_key[0]
        changed, replace = tuple(dict.fromkeys((*changed, name))), tuple(dict.fromkeys((*replace, name)))
    return InputDiff(changed, replace, bool(replace) and _must_delete_first(spec, old, new))


def _has_changed(row: PropertySpec, old: Mapping[str, Any], new: Mapping[str, Any], outputs: Mapping[str, Any]) -> bool:
    wanted, had, actual = (row.normalize(values.get(row.name)) for values in (new, old, outputs))
    if new.get(row.name) is None:
        return not row.computed and bool(wanted != had)
    if row.echo or outputs.get(row.name) is None:
        return bool(wanted != had)
    if row.agrees is None:
        return bool(wanted != actual)
    # Old inputs may have been copied from the API, in which case they differ only by what the API added.
    replaced = had not in (wanted, actual)
    return replaced or not row.agrees(new[row.name], outputs[row.name])


def _must_delete_first(spec: ResourceTypeSpec, old: Mapping[str, Any], new: Mapping[str, Any]) -> bool:
    """Return whether a replacement must delete the old object first, because both need the same unique value."""
    named = any(row.autoname and row.name not in new.get("__defaults", ()) for row in spec.properties)
    return named or spec.hooks.clashes(old, new)
