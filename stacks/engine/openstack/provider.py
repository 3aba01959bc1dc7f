"""The provider for `openstack:` resources, which implements the engine's interface from the resource type specs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from stacks.engine.openstack import diff, functions, resource
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.client import OpenStackClient, RequestCallback, SiteLimiter
from stacks.engine.openstack.identity import get_token_cache
from stacks.engine.openstack.login import check_inputs
from stacks.engine.openstack.specs import ResourceTypeSpec
from stacks.engine.openstack.types import KINDS
from stacks.engine.provider import CloudObject, CreationWindow, InputDiff, Properties, ProviderFactory, Unsupported

PACKAGE = "openstack"
SECRET_OUTPUTS: Mapping[str, frozenset[str]] = {type_: kind.secret for type_, kind in KINDS.items() if kind.secret}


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
        return diff.check_resource_inputs(_get_type_spec(type_), inputs, old, urn)

    def diff(self, type_: str, old: Mapping[str, Any], new: Mapping[str, Any], outputs: Mapping[str, Any]) -> InputDiff:
        return diff.diff_inputs(_get_type_spec(type_), old, new, outputs)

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
