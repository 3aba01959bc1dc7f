"""Pulumi functions that look up one existing object by its attributes."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from stacks.engine.openstack import resource
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.specs import ApiObject, Outputs
from stacks.engine.openstack.types import KINDS
from stacks.engine.provider import ApiRejected, Properties, Unsupported

Args = Mapping[str, Any]


@dataclass(frozen=True)
class LookupFunction:
    """The definition of a Pulumi lookup function, such as `getNetwork`, that finds one object of a resource type.

    `query_keys` maps arguments to API query parameters; `filters` are applied client-side. `results` lists all outputs,
    and `extra_outputs` supplies those that the resource type lacks. `select` narrows down multiple matches.
    """

    type: str
    results: tuple[str, ...]
    query_keys: Mapping[str, str] = field(default_factory=dict)
    filters: Mapping[str, Callable[[ApiObject, Any], bool]] = field(default_factory=dict)
    fixed_query: Mapping[str, str] = field(default_factory=dict)
    extra_outputs: Callable[[ApiObject], Outputs] = lambda _raw: {}
    select: Callable[[list[ApiObject], Args], list[ApiObject]] = lambda found, _args: found
    arguments: frozenset[str] = frozenset()

    @property
    def supported_arguments(self) -> frozenset[str]:
        return self.arguments | self.query_keys.keys() | self.filters.keys() | {"region"}


def invoke_function(token: str, api: OpenStackApi, args: Args) -> Properties:
    """Return the one object that matches `args`. Raises Unsupported, or ApiRejected (404) if none or several match."""
    if token not in FUNCTIONS:
        raise Unsupported(f"function {token} is not supported")
    function, given = FUNCTIONS[token], {name: value for name, value in args.items() if value not in (None, "")}
    unknown = sorted(given.keys() - function.supported_arguments)
    if unknown:
        raise Unsupported(f"function {token}: argument {', '.join(unknown)} is not supported")
    found = function.select(_list_matches(function, api, given), given)
    if len(found) != 1:
        criteria = ", ".join(f"{name}={value}" for name, value in sorted(given.items()))
        raise ApiRejected(
            404, f"site {api.site}: {token} found {len(found)} objects for {criteria}; expected exactly one"
        )
    shown = {
        **resource.build_outputs(KINDS[function.type], api, found[0], given),
        **given,
        **function.extra_outputs(found[0]),
    }
    return {name: shown.get(name) for name in ("id", "region", *function.results)}


def _list_matches(function: LookupFunction, api: OpenStackApi, given: Args) -> list[ApiObject]:
    kind = KINDS[function.type]
    query = {key: _to_query_value(given[name]) for name, key in function.query_keys.items() if name in given} | dict(
        function.fixed_query
    )
    listed = api.list_all(kind.service, _list_path(function), kind.plural, query, kind.version)
    tests = [(test, given[name]) for name, test in function.filters.items() if name in given]
    return [raw for raw in listed if all(test(raw, value) for test, value in tests)]


def _list_path(function: LookupFunction) -> str:
    """Return the path for listing objects. Nova returns flavor details under a separate path."""
    path = KINDS[function.type].path
    return f"{path}/detail" if path == "/flavors" else path


def _to_query_value(value: Any) -> Any:
    if isinstance(value, bool):
        return str(value).lower()
    return ",".join(value) if isinstance(value, list) else value


def _make_equality_filter(key: str) -> Callable[[ApiObject, Any], bool]:
    return lambda raw, value: bool((raw.get(key) or type(value)()) == value)


def _network_outputs(raw: ApiObject) -> Outputs:
    return {
        "adminStateUp": str(raw["admin_state_up"]).lower(),
        "shared": str(raw["shared"]).lower(),
        "subnets": raw.get("subnets") or [],
    }


def _subnet_outputs(raw: ApiObject) -> Outputs:
    routes = raw.get("host_routes") or []
    return {
        "hostRoutes": [{"destinationCidr": route["destination"], "nextHop": route["nexthop"]} for route in routes],
        "subnetId": raw["id"],
    }


def _select_most_recent(found: list[ApiObject], args: Args) -> list[ApiObject]:
    """Return only the newest image if `mostRecent` is set, otherwise all of them."""
    newest = sorted(found, key=lambda raw: str(raw["created_at"]))[-1:]
    return newest if args.get("mostRecent") else found


def _has_properties(raw: ApiObject, wanted: Any) -> bool:
    return all(raw.get(key) == value for key, value in wanted.items())


FUNCTIONS: Mapping[str, LookupFunction] = {
    "openstack:networking/getNetwork:getNetwork": LookupFunction(
        "openstack:networking/network:Network",
        (
            *(
                "adminStateUp",
                "allTags",
                "availabilityZoneHints",
                "description",
                "dnsDomain",
                "external",
                "matchingSubnetCidr",
                "mtu",
                "name",
            ),
            *("networkId", "segments", "shared", "status", "subnets", "tags", "tenantId", "transparentVlan"),
        ),
        query_keys={
            "networkId": "id",
            "name": "name",
            "description": "description",
            "tenantId": "tenant_id",
            "status": "status",
            "external": "router:external",
            "mtu": "mtu",
            "tags": "tags",
        },
        extra_outputs=_network_outputs,
    ),
    "openstack:networking/getSubnet:getSubnet": LookupFunction(
        "openstack:networking/subnet:Subnet",
        (
            *("allTags", "allocationPools", "cidr", "description", "dhcpEnabled", "dnsNameservers"),
            *("dnsPublishFixedIp", "enableDhcp", "gatewayIp", "hostRoutes", "ipVersion", "ipv6AddressMode"),
            *("ipv6RaMode", "name", "networkId", "segmentId", "serviceTypes", "subnetId", "subnetpoolId", "tags"),
            "tenantId",
        ),
        query_keys={
            "subnetId": "id",
            "name": "name",
            "description": "description",
            "tenantId": "tenant_id",
            "networkId": "network_id",
            "cidr": "cidr",
            "gatewayIp": "gateway_ip",
            "ipVersion": "ip_version",
            "dhcpEnabled": "enable_dhcp",
            "subnetpoolId": "subnetpool_id",
            "tags": "tags",
        },
        extra_outputs=_subnet_outputs,
    ),
    "openstack:compute/getFlavor:getFlavor": LookupFunction(
        "openstack:compute/flavor:Flavor",
        (
            *("description", "disk", "extraSpecs", "flavorId", "isPublic", "minDisk", "minRam", "name", "ram"),
            *("rxTxFactor", "swap", "vcpus"),
        ),
        query_keys={"minDisk": "minDisk", "minRam": "minRam"},
        filters={
            **{name: _make_equality_filter(name) for name in ("name", "description", "ram", "vcpus", "disk", "swap")},
            "flavorId": _make_equality_filter("id"),
            "rxTxFactor": _make_equality_filter("rxtx_factor"),
            "isPublic": _make_equality_filter("os-flavor-access:is_public"),
        },
        fixed_query={"is_public": "None"},
    ),
    "openstack:images/getImage:getImage": LookupFunction(
        "openstack:images/image:Image",
        (
            *("checksum", "containerFormat", "createdAt", "diskFormat", "file", "hidden", "memberStatus", "metadata"),
            *("minDiskGb", "minRamMb", "mostRecent", "name", "nameRegex", "owner", "properties", "protected"),
            *("schema", "sizeBytes", "sizeMax", "sizeMin", "sort", "tag", "tags", "updatedAt", "visibility"),
        ),
        query_keys={
            "name": "name",
            "owner": "owner",
            "visibility": "visibility",
            "tag": "tag",
            "hidden": "os_hidden",
            "containerFormat": "container_format",
            "diskFormat": "disk_format",
            "memberStatus": "member_status",
            "sizeMin": "size_min",
            "sizeMax": "size_max",
            "sort": "sort",
        },
        filters={
            "nameRegex": lambda raw, value: re.search(value, raw["name"]) is not None,
            "properties": _has_properties,
            "tags": lambda raw, value: set(value) <= set(raw["tags"]),
        },
        fixed_query={"status": "active", "limit": "1000"},
        select=_select_most_recent,
        arguments=frozenset({"mostRecent"}),
    ),
    "openstack:identity/getProject:getProject": LookupFunction(
        "openstack:identity/project:Project",
        ("description", "domainId", "enabled", "isDomain", "name", "parentId", "projectId", "tags"),
        query_keys={
            "name": "name",
            "domainId": "domain_id",
            "enabled": "enabled",
            "isDomain": "is_domain",
            "parentId": "parent_id",
        },
        filters={"projectId": _make_equality_filter("id")},
        extra_outputs=lambda raw: {"projectId": raw["id"]},
    ),
    "openstack:identity/getRole:getRole": LookupFunction(
        "openstack:identity/role:Role",
        ("domainId", "name"),
        query_keys={"name": "name", "domainId": "domain_id"},
    ),
}
