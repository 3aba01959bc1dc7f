"""The OpenStack services that govcloud uses, and their endpoint overrides in clouds.yaml and in provider inputs."""

import json
import re
from collections.abc import Mapping
from typing import Any, NamedTuple
from urllib.parse import urlsplit

PROJECT_PLACEHOLDER = "%(project_id)s"
"""The placeholder for the token's project id in an endpoint override URL, as in keystoneauth."""
_PROJECT_IN_PATH = re.compile(r"(?<=\d/)([0-9a-f]{32}|[%$]\((project|tenant)_id\)s)$")


class OpenStackService(NamedTuple):
    """A service's types in Keystone's catalog, its API version path, and its key in `endpoint_overrides`.

    `needs_version` is whether catalog URLs usually lack the version path.
    """

    catalog_types: tuple[str, ...]
    version_path: str
    needs_version: bool
    provider_key: str


SERVICES: Mapping[str, OpenStackService] = {
    "identity": OpenStackService(("identity",), "/v3", needs_version=True, provider_key="identity"),
    "network": OpenStackService(("network",), "/v2.0", needs_version=True, provider_key="network"),
    "compute": OpenStackService(("compute",), "/v2.1", needs_version=False, provider_key="compute"),
    "image": OpenStackService(("image",), "/v2", needs_version=True, provider_key="image"),
    "block-storage": OpenStackService(
        ("block-storage", "volumev3"), "/v3", needs_version=False, provider_key="volumev3"
    ),
}


def add_version_path(service: str, url: str) -> str:
    """Return a service's URL with its API version and without a trailing slash."""
    plain, known = url.rstrip("/"), SERVICES[service]
    lacks_version = not plain.endswith(known.version_path) if known.needs_version else not urlsplit(plain).path
    return plain + known.version_path if lacks_version else plain


def read_endpoint_overrides(region: Any) -> dict[str, str]:
    """Return a CloudRegion's endpoint override URLs by service, with any project id replaced by PROJECT_PLACEHOLDER."""
    named = {service: region.get_endpoint(service) for service in SERVICES}
    # For an entry without a project, openstacksdk reports `auth_url` as Keystone's override.
    if named["identity"] == region.auth.get("auth_url") and "identity_endpoint_override" not in region.config:
        del named["identity"]
    return {
        service: _PROJECT_IN_PATH.sub(PROJECT_PLACEHOLDER, add_version_path(service, url))
        for service, url in named.items()
        if url
    }


def format_provider_overrides(overrides: Mapping[str, str], project_id: str) -> dict[str, str]:
    """Return the Pulumi provider's `endpoint_overrides` for a project. The provider needs the trailing slash."""
    return {
        SERVICES[service].provider_key: url.replace(PROJECT_PLACEHOLDER, project_id) + "/"
        for service, url in overrides.items()
    }


def parse_provider_overrides(given: str | Mapping[str, str] | None) -> dict[str, str]:
    """Return a provider's `endpoint_overrides` by service. The Pulumi SDK sends them as JSON text."""
    urls = json.loads(given) if given and isinstance(given, str) else given or {}
    return {service: urls[known.provider_key] for service, known in SERVICES.items() if urls.get(known.provider_key)}
