"""Neutron: ports and floating IPs."""

import json
from collections.abc import Mapping
from typing import Any

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import is_subset_of, normalize_address, normalize_set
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
    COMMON_PROPERTIES,
    FIXED_ADDRESS,
    NAMED_PROPERTIES,
    REGION,
    TIMEOUT_MINUTES,
    make_tagged_update_hook,
    make_tagging_hook,
    read_all_tags,
)
from stacks.engine.provider import ApiRejected

_PAIR = {"ipAddress": "ip_address", "macAddress": "mac_address"}
_DHCP = {"name": "opt_name", "value": "opt_value", "ipVersion": "ip_version"}


def _port_body(_api: OpenStackApi, inputs: Inputs, body: ApiObject) -> ApiObject:
    return body | _build_binding_fields(inputs) | _build_cleared_fields(inputs)


def _build_cleared_fields(inputs: Inputs) -> ApiObject:
    none_of_it = {"fixed_ips": "noFixedIp", "security_groups": "noSecurityGroups"}
    return {key: [] for key, name in none_of_it.items() if inputs.get(name)}


def _build_binding_fields(inputs: Inputs) -> ApiObject:
    binding = inputs.get("binding") or {}
    sent = {"binding:host_id": binding.get("hostId"), "binding:vnic_type": binding.get("vnicType")}
    if binding.get("profile"):
        sent["binding:profile"] = json.loads(binding["profile"])
    return {key: value for key, value in sent.items() if value}


def _update_port(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    body = dict(change.body)
    if change.changed & {"noFixedIp", "noSecurityGroups"}:
        body |= _build_cleared_fields(change.new)
    if "binding" in change.changed:
        body |= _build_binding_fields(change.new)
    if "extraDhcpOptions" in change.changed:
        body["extra_dhcp_opts"] = _dhcp_changes(change)
    changed = ObjectUpdate(change.id, change.old, change.new, change.changed, body)
    return make_tagged_update_hook("/ports", "port")(api, changed)


def _dhcp_changes(change: ObjectUpdate) -> list[ApiObject]:
    """Return the desired DHCP options, plus the removed ones with a null value, as Neutron requires."""
    row = PORT.by_name["extraDhcpOptions"]
    wanted = row.encode(change.new.get(row.name) or [])
    kept = {option["opt_name"] for option in wanted}
    gone = [option for option in row.encode(change.old.get(row.name) or []) if option["opt_name"] not in kept]
    return [*wanted, *({**option, "opt_value": None} for option in gone)]


def _read_binding(raw: ApiObject, inputs: Inputs) -> ApiObject | None:
    if "binding:vnic_type" not in raw:
        return inputs.get("binding")
    details = raw.get("binding:vif_details") or {}
    return {
        "hostId": raw.get("binding:host_id") or "",
        "profile": json.dumps(raw.get("binding:profile") or {}, separators=(",", ":")),
        "vifDetails": {key: item if isinstance(item, str) else json.dumps(item) for key, item in details.items()},
        "vifType": raw.get("binding:vif_type") or "",
        "vnicType": raw["binding:vnic_type"],
    }


def _binding_matches(wanted: Any, shown: Any) -> bool:
    """Return whether the port binding matches the input. Profiles are compared as parsed JSON."""
    expected = {**wanted, "profile": json.loads(wanted.get("profile") or "{}")}
    return is_subset_of(expected, {**shown, "profile": json.loads(shown.get("profile") or "{}")})


def _read_security_groups(raw: ApiObject, inputs: Inputs) -> Any:
    """Return the port's security groups, or None if the program sets none (Neutron then assigns `default`)."""
    return None if inputs.get("securityGroupIds") is None else raw.get("security_groups") or []


def _read_fixed_ips(raw: ApiObject, inputs: Inputs) -> Any:
    """Return a port's fixed IPs: as the program declares them if they match, otherwise as Neutron reports them."""
    wanted = inputs.get("fixedIps")
    shown = [{name: ip.get(api) for name, api in FIXED_ADDRESS.items()} for ip in raw.get("fixed_ips") or []]
    if wanted is None or len(shown) != len(wanted):
        return None if wanted is None else shown
    left = list(shown)
    for given in wanted:
        same = [ip for ip in left if _fixed_ip_matches(ip, given)]
        if not same:
            return shown
        left.remove(same[0])
    return [dict(given) for given in wanted]


def _fixed_ip_matches(shown: Mapping[str, Any], given: Mapping[str, Any]) -> bool:
    return all(
        normalize_address(shown[name]) == normalize_address(given[name]) for name in FIXED_ADDRESS if given.get(name)
    )


def _port_outputs(raw: ApiObject, inputs: Inputs) -> Outputs:
    return {
        "allFixedIps": [ip["ip_address"] for ip in raw.get("fixed_ips") or []],
        "allSecurityGroupIds": raw.get("security_groups") or [],
        "dnsAssignments": raw.get("dns_assignment") or [],
        **read_all_tags(raw, inputs),
    }


def _have_same_address(old: Inputs, new: Inputs) -> bool:
    """Return whether the old and new ports request the same IP or MAC address."""
    named = [old.get("macAddress"), *(ip.get("ipAddress") for ip in old.get("fixedIps") or [])]
    wanted = [new.get("macAddress"), *(ip.get("ipAddress") for ip in new.get("fixedIps") or [])]
    return bool({value for value in named if value} & {value for value in wanted if value})


def _pool_id(api: OpenStackApi, pool: str) -> str:
    """Return the ID of the external network with this name or ID."""
    found = api.get("network", "/networks", {"name": pool, "router:external": "true", "fields": "id"})["networks"]
    found = found or api.get("network", "/networks", {"id": pool, "fields": "id"})["networks"]
    if len(found) != 1:
        raise ApiRejected(404, f"site {api.site}: expected one external network named {pool}, found {len(found)}")
    return str(found[0]["id"])


def _floating_body(api: OpenStackApi, inputs: Inputs, body: ApiObject) -> ApiObject:
    """Add the external network's ID to a floating IP create request. Of several subnets, the first is used."""
    subnet = {"subnet_id": inputs["subnetIds"][0]} if inputs.get("subnetIds") else {}
    return body | subnet | {"floating_network_id": _pool_id(api, inputs["pool"])}


def _update_floating(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    body = dict(change.body)
    if change.changed & {"portId", "fixedIp"}:
        body["port_id"] = change.new.get("portId") or None
        body.pop("fixed_ip_address", None)
        if change.new.get("fixedIp") and body["port_id"]:
            body["fixed_ip_address"] = change.new["fixedIp"]
    changed = ObjectUpdate(change.id, change.old, change.new, change.changed, body)
    return make_tagged_update_hook("/floatingips", "floatingip")(api, changed)


def _list_pool_floating_ips(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    query = {"floating_network_id": _pool_id(api, inputs["pool"]), "tenant_id": api.project_id}
    return list(api.get("network", "/floatingips", query)["floatingips"])


def _find_floating(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    """Find floating IPs by description, pool and the other inputs, because they have no name."""
    query = {
        "floating_network_id": _pool_id(api, inputs["pool"]),
        "tenant_id": inputs.get("tenantId") or api.project_id,
        "description": inputs.get("description") or "",
        "floating_ip_address": inputs.get("address"),
        "port_id": inputs.get("portId"),
    }
    listed = api.get("network", "/floatingips", {key: value for key, value in query.items() if value})["floatingips"]
    return [
        raw for raw in listed if raw["description"] == query["description"] and (query["port_id"] or not raw["port_id"])
    ]


PORT = ResourceTypeSpec(
    "openstack:networking/port:Port",
    "network",
    "/ports",
    "port",
    (
        *NAMED_PROPERTIES,
        ADMIN_STATE,
        PropertySpec("networkId", force_new=True),
        PropertySpec("macAddress", force_new=True, computed=True),
        PropertySpec("deviceOwner", force_new=True, computed=True),
        PropertySpec("deviceId", force_new=True, computed=True),
        PropertySpec("fixedIps", list, fields=FIXED_ADDRESS, read=_read_fixed_ips),
        PropertySpec("noFixedIp", bool, api="", echo=True),
        PropertySpec(
            "securityGroupIds", list, api="security_groups", normalize=normalize_set, read=_read_security_groups
        ),
        PropertySpec("noSecurityGroups", bool, api="", echo=True),
        PropertySpec("allowedAddressPairs", list, echo=True, normalize=normalize_set, fields=_PAIR),
        PropertySpec("extraDhcpOptions", list, api="extra_dhcp_opts", echo=True, normalize=normalize_set, fields=_DHCP),
        PropertySpec("portSecurityEnabled", bool, computed=True),
        PropertySpec("binding", dict, api="", computed=True, agrees=_binding_matches, read=_read_binding),
        PropertySpec("dnsName", computed=True),
        PropertySpec("qosPolicyId", computed=True),
    ),
    creation_time=created_at,
    natural_key=("name", "networkId", "tenantId"),
    timeout_minutes=TIMEOUT_MINUTES,
    exclusive=(("fixedIps", "noFixedIp"), ("securityGroupIds", "noSecurityGroups")),
    hooks=TypeHooks(
        body=_port_body,
        finish=make_tagging_hook("/ports"),
        update=_update_port,
        outputs=_port_outputs,
        clashes=_have_same_address,
    ),
)
FLOATING_IP = ResourceTypeSpec(
    "openstack:networking/floatingIp:FloatingIp",
    "network",
    "/floatingips",
    "floatingip",
    (
        *COMMON_PROPERTIES,
        PropertySpec("pool", api="", force_new=True, echo=True),
        PropertySpec("address", api="floating_ip_address", force_new=True, computed=True, normalize=normalize_address),
        PropertySpec("portId", computed=True),
        PropertySpec("fixedIp", api="fixed_ip_address", computed=True, normalize=normalize_address),
        PropertySpec("subnetId", computed=True, echo=True),
        PropertySpec("subnetIds", list, api="", echo=True),
        PropertySpec("dnsName", force_new=True, computed=True),
        PropertySpec("dnsDomain", force_new=True, computed=True),
    ),
    creation_time=created_at,
    natural_key=("description", "pool", "tenantId", "address", "portId"),
    timeout_minutes=TIMEOUT_MINUTES,
    exclusive=(("subnetId", "subnetIds"),),
    hooks=TypeHooks(
        body=_floating_body,
        finish=make_tagging_hook("/floatingips"),
        update=_update_floating,
        find=_find_floating,
        existing=_list_pool_floating_ips,
        outputs=read_all_tags,
        clashes=lambda old, new: bool(new.get("address")) and old.get("address") == new.get("address"),
    ),
)


def _associate(api: OpenStackApi, inputs: Inputs) -> ApiObject:
    found = api.get("network", "/floatingips", {"floating_ip_address": inputs["floatingIp"]})["floatingips"]
    if len(found) != 1:
        raise ApiRejected(404, f"site {api.site}: floating IP {inputs['floatingIp']} does not exist")
    return _set_floating_ip_port(api, found[0]["id"], inputs)


def _set_floating_ip_port(api: OpenStackApi, id_: str, inputs: Inputs) -> ApiObject:
    body: ApiObject = {"port_id": inputs["portId"]}
    if inputs.get("fixedIp"):
        body["fixed_ip_address"] = inputs["fixedIp"]
    return dict(api.send("PUT", "network", f"/floatingips/{id_}", {"floatingip": body})["floatingip"])


def _read_association(api: OpenStackApi, id_: str, _inputs: Inputs) -> ApiObject | None:
    answer = api.get_or_none("network", f"/floatingips/{id_}")
    return dict(answer["floatingip"]) if answer and answer["floatingip"]["port_id"] else None


def _find_association(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    query = {"floating_ip_address": inputs["floatingIp"], "port_id": inputs["portId"]}
    return list(api.get("network", "/floatingips", query)["floatingips"])


def _dissociate(api: OpenStackApi, id_: str, _inputs: Inputs) -> None:
    try:
        api.send("PUT", "network", f"/floatingips/{id_}", {"floatingip": {"port_id": None}})
    except ApiRejected as refused:
        if refused.status != 404:
            raise


ASSOCIATION = ResourceTypeSpec(
    "openstack:networking/floatingIpAssociate:FloatingIpAssociate",
    "network",
    "/floatingips",
    "floatingip",
    (
        REGION,
        PropertySpec("floatingIp", api="floating_ip_address", force_new=True, normalize=normalize_address),
        PropertySpec("portId"),
        PropertySpec("fixedIp", api="fixed_ip_address", computed=True, normalize=normalize_address),
    ),
    creation_time=no_creation_time,
    natural_key=("floatingIp", "portId"),
    hooks=TypeHooks(
        create=_associate,
        read=_read_association,
        update=lambda api, change: _set_floating_ip_port(api, change.id, change.new),
        delete=_dissociate,
        find=_find_association,
        clashes=lambda _old, _new: True,
    ),
)
KINDS = (PORT, FLOATING_IP, ASSOCIATION)
