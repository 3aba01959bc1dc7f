"""Neutron: routers, their interfaces and their routes."""

import threading
from collections import defaultdict

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import is_subset_of, normalize_address, normalize_cidr, normalize_set
from stacks.engine.openstack.resource import CONFLICT_SECONDS
from stacks.engine.openstack.specs import (
    ApiObject,
    Inputs,
    ObjectUpdate,
    PropertySpec,
    ResourceTypeSpec,
    TypeHooks,
    created_at,
    no_creation_time,
)
from stacks.engine.openstack.types.properties import (
    ADMIN_STATE,
    AVAILABILITY_ZONES,
    FIXED_ADDRESS,
    NAMED_PROPERTIES,
    REGION,
    TIMEOUT_MINUTES,
    make_tagged_update_hook,
    make_tagging_hook,
    read_all_tags,
)
from stacks.engine.provider import ApiRejected

_GATEWAY = frozenset({"externalNetworkId", "externalQosPolicyId", "enableSnat", "externalFixedIps"})
_ROUTER_LOCKS: defaultdict[str, threading.Lock] = defaultdict(threading.Lock)
_ROUTER_LOCKS_GUARD = threading.Lock()


def _get_router_lock(router: str) -> threading.Lock:
    """Return the process-wide lock that serializes changes to a router, some of which are read-modify-write."""
    with _ROUTER_LOCKS_GUARD:
        return _ROUTER_LOCKS[router]


def _build_gateway_info(inputs: Inputs) -> ApiObject:
    """Return Neutron's external_gateway_info, {} for no gateway."""
    if not inputs.get("externalNetworkId"):
        return {}
    info: ApiObject = {"network_id": inputs["externalNetworkId"]}
    if inputs.get("externalQosPolicyId"):
        info["qos_policy_id"] = inputs["externalQosPolicyId"]
    if inputs.get("enableSnat") is not None:
        info["enable_snat"] = inputs["enableSnat"]
    if inputs.get("externalFixedIps"):
        info["external_fixed_ips"] = [
            {api: fixed[name] for name, api in FIXED_ADDRESS.items() if fixed.get(name)}
            for fixed in inputs["externalFixedIps"]
        ]
    return info


def _router_body(_api: OpenStackApi, inputs: Inputs, body: ApiObject) -> ApiObject:
    gateway = _build_gateway_info(inputs)
    return body | ({"external_gateway_info": gateway} if gateway else {})


def _update_router(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    body = dict(change.body)
    if change.changed & _GATEWAY:
        body["external_gateway_info"] = _build_gateway_info(change.new)
    with _get_router_lock(change.id):
        changed = ObjectUpdate(change.id, change.old, change.new, change.changed, body)
        return make_tagged_update_hook("/routers", "router")(api, changed)


def _external_ips(raw: ApiObject, _inputs: Inputs) -> list[ApiObject]:
    fixed = (raw.get("external_gateway_info") or {}).get("external_fixed_ips") or []
    return [{"ipAddress": ip.get("ip_address") or "", "subnetId": ip.get("subnet_id") or ""} for ip in fixed]


def _add_interface(api: OpenStackApi, inputs: Inputs) -> ApiObject:
    router = inputs["routerId"]
    what = {"port_id": inputs["portId"]} if inputs.get("portId") else {"subnet_id": inputs["subnetId"]}
    with _get_router_lock(router):
        made = api.send("PUT", "network", f"/routers/{router}/add_router_interface", what)
    return {"id": made["port_id"], "device_id": router, "fixed_ips": [{"subnet_id": made["subnet_id"]}]}


def _read_interface(api: OpenStackApi, id_: str, inputs: Inputs) -> ApiObject | None:
    answer = api.get_or_none("network", f"/ports/{id_}")
    attached = answer and (answer["port"]["device_id"] == inputs.get("routerId", answer["port"]["device_id"]))
    return dict(answer["port"]) if attached else None


def _remove_interface(api: OpenStackApi, id_: str, inputs: Inputs) -> None:
    path = f"/routers/{inputs['routerId']}/remove_router_interface"

    def remove() -> None:
        with _get_router_lock(inputs["routerId"]):
            api.send("PUT", "network", path, {"port_id": id_})

    try:
        api.retry_on_status(remove, CONFLICT_SECONDS)
    except ApiRejected as refused:
        if refused.status != 404:
            raise


def _find_interface(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    ports = api.get("network", "/ports", {"device_id": inputs["routerId"]})["ports"]
    return [
        port
        for port in ports
        if port["id"] == inputs.get("portId")
        or (not inputs.get("portId") and inputs.get("subnetId") in {ip["subnet_id"] for ip in port["fixed_ips"]})
    ]


def _interface_created_at(raw: ApiObject, inputs: Inputs) -> str:
    """Return when a router interface was created, or "" if it uses an existing port, whose timestamp is older."""
    return "" if inputs.get("portId") else created_at(raw, inputs)


def _interface_subnet(raw: ApiObject, _inputs: Inputs) -> str:
    fixed = raw.get("fixed_ips") or []
    return str(fixed[0]["subnet_id"]) if len(fixed) == 1 else ""


def _route(inputs: Inputs) -> ApiObject:
    return {"destination": inputs["destinationCidr"], "nexthop": inputs["nextHop"]}


def _parse_route_id(id_: str) -> tuple[str, ApiObject]:
    """Return router and route from an id `<router>-route-<cidr>-<next hop>`."""
    router, _, rest = id_.partition("-route-")
    destination, _, hop = rest.partition("-")
    return router, {"destination": destination, "nexthop": hop}


def _build_route_object(router: str, route: ApiObject) -> ApiObject:
    return {"id": f"{router}-route-{route['destination']}-{route['nexthop']}", "router_id": router, **route}


def _update_routes(
    api: OpenStackApi, router: str, *, add: tuple[ApiObject, ...] = (), remove: tuple[ApiObject, ...] = ()
) -> None:
    """Add or remove routes of a router. The API accepts only the complete list."""
    path = f"/routers/{router}"
    with _get_router_lock(router):
        routes = api.get("network", path, {"fields": "routes"})["router"]["routes"]
        wanted = [route for route in routes if route not in remove] + [route for route in add if route not in routes]
        if wanted != routes:
            api.send("PUT", "network", path, {"router": {"routes": wanted}})


def _add_route(api: OpenStackApi, inputs: Inputs) -> ApiObject:
    _update_routes(api, inputs["routerId"], add=(_route(inputs),))
    return _build_route_object(inputs["routerId"], _route(inputs))


def _read_route(api: OpenStackApi, id_: str, _inputs: Inputs) -> ApiObject | None:
    router, route = _parse_route_id(id_)
    answer = api.get_or_none("network", f"/routers/{router}", {"fields": "routes"})
    return _build_route_object(router, route) if answer and route in answer["router"]["routes"] else None


def _remove_route(api: OpenStackApi, id_: str, _inputs: Inputs) -> None:
    router, route = _parse_route_id(id_)
    try:
        _update_routes(api, router, remove=(route,))
    except ApiRejected as refused:
        if refused.status != 404:
            raise


def _find_route(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    shown = _build_route_object(inputs["routerId"], _route(inputs))
    return [raw for raw in [_read_route(api, shown["id"], inputs)] if raw]


def _gateway_property(name: str, key: str, type_: type) -> PropertySpec:
    return PropertySpec(
        name,
        type_,
        api="",
        computed=True,
        read=lambda raw, _: (raw.get("external_gateway_info") or {}).get(key) or type_(),
    )


KINDS = (
    ResourceTypeSpec(
        "openstack:networking/router:Router",
        "network",
        "/routers",
        "router",
        (
            *NAMED_PROPERTIES,
            ADMIN_STATE,
            AVAILABILITY_ZONES,
            PropertySpec("distributed", bool, force_new=True, computed=True),
            _gateway_property("externalNetworkId", "network_id", str),
            _gateway_property("externalQosPolicyId", "qos_policy_id", str),
            _gateway_property("enableSnat", "enable_snat", bool),
            PropertySpec(
                "externalFixedIps",
                list,
                api="",
                computed=True,
                normalize=normalize_set,
                agrees=is_subset_of,
                read=_external_ips,
            ),
        ),
        creation_time=created_at,
        natural_key=("name", "tenantId"),
        timeout_minutes=TIMEOUT_MINUTES,
        hooks=TypeHooks(
            body=_router_body, finish=make_tagging_hook("/routers"), update=_update_router, outputs=read_all_tags
        ),
    ),
    ResourceTypeSpec(
        "openstack:networking/routerInterface:RouterInterface",
        "network",
        "/ports",
        "port",
        (
            REGION,
            PropertySpec("routerId", api="device_id", force_new=True),
            PropertySpec("subnetId", api="", force_new=True, computed=True, read=_interface_subnet),
            PropertySpec("portId", api="id", force_new=True, computed=True),
        ),
        creation_time=_interface_created_at,
        natural_key=("routerId", "subnetId", "portId"),
        timeout_minutes=TIMEOUT_MINUTES,
        exclusive=(("portId", "subnetId"),),
        hooks=TypeHooks(create=_add_interface, read=_read_interface, delete=_remove_interface, find=_find_interface),
    ),
    ResourceTypeSpec(
        "openstack:networking/routerRoute:RouterRoute",
        "network",
        "/routers",
        "router",
        (
            REGION,
            PropertySpec("routerId", force_new=True),
            PropertySpec("destinationCidr", api="destination", force_new=True, normalize=normalize_cidr),
            PropertySpec("nextHop", api="nexthop", force_new=True, normalize=normalize_address),
        ),
        creation_time=no_creation_time,
        natural_key=("routerId", "destinationCidr", "nextHop"),
        hooks=TypeHooks(create=_add_route, read=_read_route, delete=_remove_route, find=_find_route),
    ),
)
