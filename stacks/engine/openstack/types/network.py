"""Neutron: networks, subnets, security groups and rules, quotas and RBAC policies."""

import ipaddress
from collections.abc import Callable
from typing import Any

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import (
    is_subset_of,
    normalize_address,
    normalize_addresses,
    normalize_case,
    normalize_cidr,
    normalize_set,
    normalize_value,
)
from stacks.engine.openstack.specs import (
    ApiObject,
    Inputs,
    ObjectUpdate,
    Outputs,
    PropertySpec,
    ResourceTypeSpec,
    TypeHooks,
    created_at,
    no_creation_time,
)
from stacks.engine.openstack.types.properties import (
    ADMIN_STATE,
    AVAILABILITY_ZONES,
    NAME,
    NAMED_PROPERTIES,
    REGION,
    TAGS,
    TENANT,
    TIMEOUT_MINUTES,
    make_tagged_update_hook,
    make_tagging_hook,
    read_all_tags,
)
from stacks.engine.openstack.types.quota import make_quota_spec

_SEGMENT = {
    "networkType": "provider:network_type",
    "physicalNetwork": "provider:physical_network",
    "segmentationId": "provider:segmentation_id",
}
_RULE_FILTERS = ("protocol", "remote_ip_prefix", "remote_group_id", "remote_address_group_id")
_RULE_KEY = (
    *("securityGroupId", "direction", "ethertype", "protocol", "portRangeMin", "portRangeMax"),
    *("remoteIpPrefix", "remoteGroupId", "remoteAddressGroupId"),
)
_POOL = {"start": "start", "end": "end"}
_QUOTAS = (
    *("floatingip", "network", "port", "rbacPolicy", "router", "securityGroup", "securityGroupRule"),
    *("subnet", "subnetpool"),
)


def _read_segments(raw: ApiObject, _inputs: Inputs) -> list[ApiObject]:
    listed = raw.get("segments") or ([raw] if raw.get("provider:network_type") else [])
    return [
        {
            "networkType": segment.get("provider:network_type") or "",
            "physicalNetwork": segment.get("provider:physical_network") or "",
            "segmentationId": segment.get("provider:segmentation_id") or 0,
        }
        for segment in listed
    ]


def _network_body(_api: OpenStackApi, inputs: Inputs, body: ApiObject) -> ApiObject:
    """Add a network's provider segments to its create request.

    A single segment is sent as top-level fields, because not every Neutron driver has the multi-segment extension.
    """
    segments = [
        {api: segment[name] for name, api in _SEGMENT.items() if segment.get(name) not in {None, ""}}
        for segment in inputs.get("segments") or []
    ]
    return body | (segments[0] if len(segments) == 1 else {"segments": segments} if segments else {})


def _update_network(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    body = _network_body(api, change.new, change.body) if "segments" in change.changed else change.body
    changed = ObjectUpdate(change.id, change.old, change.new, change.changed, body)
    return make_tagged_update_hook("/networks", "network")(api, changed)


def _subnet_body(_api: OpenStackApi, inputs: Inputs, body: ApiObject) -> ApiObject:
    return body | ({"gateway_ip": None} if inputs.get("noGateway") else {})


def _update_subnet(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    body = dict(change.body)
    if change.changed & {"gatewayIp", "noGateway"}:
        body["gateway_ip"] = None if change.new.get("noGateway") else change.new.get("gatewayIp")
    changed = ObjectUpdate(change.id, change.old, change.new, change.changed, body)
    return make_tagged_update_hook("/subnets", "subnet")(api, changed)


def _subnets_overlap(old: Inputs, new: Inputs) -> bool:
    """Return whether the old and new subnets may overlap in one network, which Neutron rejects."""
    if old.get("networkId") != new.get("networkId"):
        return False
    try:
        return ipaddress.ip_network(old["cidr"]).overlaps(ipaddress.ip_network(new["cidr"]))
    except KeyError, ValueError, TypeError:
        return True


def _reset_default_rules(api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> ApiObject:
    """Reset a new security group to Neutron's standard rules (allow all egress), then tag the group.

    With `deleteDefaultRules`, all rules are deleted instead. A site can customize the rules of new groups, which would
    otherwise leave the group without egress or with rules that the Pulumi program does not declare.
    """
    wanted = set() if inputs.get("deleteDefaultRules") else {"IPv4", "IPv6"}
    rules = raw.get("security_group_rules")
    for rule in rules or []:
        is_stock = rule.get("direction") == "egress" and not any(rule.get(key) for key in _RULE_FILTERS)
        if is_stock and rule["ethertype"] in wanted:
            wanted.remove(rule["ethertype"])
        else:
            api.delete("network", f"/security-group-rules/{rule['id']}")
    # govcloud's networks have no IPv6, so a missing IPv6 egress rule is not restored.
    if rules is not None and "IPv4" in wanted:
        rule = {"security_group_id": raw["id"], "direction": "egress", "ethertype": "IPv4"}
        api.send("POST", "network", "/security-group-rules", {"security_group_rule": rule})
    return make_tagging_hook("/security-groups")(api, raw, inputs)


def _is_duplicate_rule(old: Inputs, new: Inputs) -> bool:
    """Return whether two rules differ at most in their description, which Neutron rejects as a duplicate."""
    return all(old.get(name) == new.get(name) for name in _RULE_KEY)


def _rule_property(
    name: str, type_: type = str, *, computed: bool = False, same: Callable[[Any], Any] = normalize_value
) -> PropertySpec:
    return PropertySpec(name, type_, force_new=True, computed=computed, normalize=same)


def _rbac_owner(raw: ApiObject, _inputs: Inputs) -> Outputs:
    return {"projectId": raw.get("project_id") or ""}


KINDS = (
    ResourceTypeSpec(
        "openstack:networking/network:Network",
        "network",
        "/networks",
        "network",
        (
            *NAMED_PROPERTIES,
            ADMIN_STATE,
            AVAILABILITY_ZONES,
            PropertySpec("shared", bool, computed=True),
            PropertySpec("external", bool, api="router:external", computed=True),
            PropertySpec(
                "segments",
                list,
                api="",
                computed=True,
                normalize=normalize_set,
                agrees=is_subset_of,
                read=_read_segments,
            ),
            PropertySpec("transparentVlan", bool, api="vlan_transparent", force_new=True, computed=True),
            PropertySpec("portSecurityEnabled", bool, computed=True),
            PropertySpec("mtu", int, computed=True),
            PropertySpec("dnsDomain", computed=True),
            PropertySpec("qosPolicyId", computed=True),
        ),
        creation_time=created_at,
        natural_key=("name", "tenantId"),
        timeout_minutes=TIMEOUT_MINUTES,
        hooks=TypeHooks(
            body=_network_body, finish=make_tagging_hook("/networks"), update=_update_network, outputs=read_all_tags
        ),
    ),
    ResourceTypeSpec(
        "openstack:networking/subnet:Subnet",
        "network",
        "/subnets",
        "subnet",
        (
            *NAMED_PROPERTIES,
            PropertySpec("networkId", force_new=True),
            PropertySpec("cidr", force_new=True, computed=True, normalize=normalize_cidr),
            PropertySpec("prefixLength", int, api="prefixlen", force_new=True, echo=True),
            PropertySpec("allocationPools", list, computed=True, normalize=normalize_set, fields=_POOL),
            PropertySpec("gatewayIp", computed=True, normalize=normalize_address),
            PropertySpec("noGateway", bool, api="", read=lambda raw, _: not raw.get("gateway_ip")),
            PropertySpec("ipVersion", int, force_new=True, default=4),
            PropertySpec("enableDhcp", bool, default=True),
            PropertySpec("dnsNameservers", list, normalize=normalize_addresses),
            PropertySpec("dnsPublishFixedIp", bool),
            PropertySpec("ipv6AddressMode", api="ipv6_address_mode", force_new=True, computed=True),
            PropertySpec("ipv6RaMode", api="ipv6_ra_mode", force_new=True, computed=True),
            PropertySpec("segmentId"),
            PropertySpec("subnetpoolId", force_new=True),
            PropertySpec("serviceTypes", list, computed=True),
        ),
        creation_time=created_at,
        natural_key=("name", "networkId", "cidr"),
        timeout_minutes=TIMEOUT_MINUTES,
        exclusive=(("gatewayIp", "noGateway"), ("cidr", "prefixLength")),
        hooks=TypeHooks(
            body=_subnet_body,
            finish=make_tagging_hook("/subnets"),
            update=_update_subnet,
            outputs=read_all_tags,
            clashes=_subnets_overlap,
        ),
    ),
    ResourceTypeSpec(
        "openstack:networking/secGroup:SecGroup",
        "network",
        "/security-groups",
        "security_group",
        (
            REGION,
            NAME,
            PropertySpec("description", computed=True),
            TENANT,
            TAGS,
            PropertySpec("deleteDefaultRules", bool, api="", force_new=True, echo=True),
            PropertySpec("stateful", bool, computed=True),
        ),
        creation_time=created_at,
        natural_key=("name", "tenantId"),
        timeout_minutes={"delete": 10},
        hooks=TypeHooks(
            finish=_reset_default_rules,
            update=make_tagged_update_hook("/security-groups", "security_group"),
            outputs=read_all_tags,
        ),
    ),
    ResourceTypeSpec(
        "openstack:networking/secGroupRule:SecGroupRule",
        "network",
        "/security-group-rules",
        "security_group_rule",
        (
            REGION,
            PropertySpec("description", force_new=True),
            TENANT,
            _rule_property("securityGroupId"),
            _rule_property("direction"),
            _rule_property("ethertype"),
            _rule_property("protocol", same=normalize_case),
            _rule_property("portRangeMin", int),
            _rule_property("portRangeMax", int),
            _rule_property("remoteIpPrefix", computed=True, same=normalize_cidr),
            _rule_property("remoteGroupId", computed=True),
            _rule_property("remoteAddressGroupId", computed=True),
        ),
        creation_time=created_at,
        natural_key=_RULE_KEY,
        timeout_minutes={"delete": 10},
        exclusive=(
            ("remoteIpPrefix", "remoteGroupId"),
            ("remoteIpPrefix", "remoteAddressGroupId"),
            ("remoteGroupId", "remoteAddressGroupId"),
        ),
        hooks=TypeHooks(clashes=_is_duplicate_rule),
    ),
    ResourceTypeSpec(
        "openstack:networking/rbacPolicyV2:RbacPolicyV2",
        "network",
        "/rbac-policies",
        "rbac_policy",
        (
            REGION,
            PropertySpec("action", force_new=True),
            PropertySpec("objectType", force_new=True),
            PropertySpec("objectId", force_new=True),
            PropertySpec("targetTenant"),
        ),
        creation_time=no_creation_time,
        natural_key=("action", "objectType", "objectId", "targetTenant"),
        hooks=TypeHooks(outputs=_rbac_owner),
    ),
    make_quota_spec("openstack:networking/quotaV2:QuotaV2", "network", "/quotas", "quota", _QUOTAS),
)
