"""Notifies the site's edge router of changes in Neutron, so that it resyncs only when a host is affected."""

from __future__ import annotations

import re
import socket
from collections.abc import Iterator
from typing import Any

from neutron_lib.callbacks import events, registry, resources
from oslo_config import cfg

OPTIONS = [cfg.StrOpt("nudge", default="", help="the datagram socket of the site's edge router")]
WATCHED = (
    resources.NETWORK,
    resources.SUBNET,
    resources.ROUTER,
    resources.ROUTER_INTERFACE,
    resources.ROUTER_GATEWAY,
    resources.FLOATING_IP,
    resources.SECURITY_GROUP,
    resources.SECURITY_GROUP_RULE,
)
CHANGES = (events.AFTER_CREATE, events.AFTER_UPDATE, events.AFTER_DELETE)
RELEVANT_PORT_FIELDS = (
    "fixed_ips",
    "security_groups",
    "allowed_address_pairs",
    "port_security_enabled",
    "mac_address",
    "device_id",
)
UUID = re.compile(r"^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$")


class ChangeNotifier:
    """Sends the IDs of changed Neutron objects to the site's edge router, in one datagram per change.

    If a datagram is lost, the edge router's resync is delayed by up to three minutes.
    """

    def __init__(self) -> None:
        cfg.CONF.register_opts(OPTIONS, group="govlab")
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.setblocking(False)
        for event in CHANGES:
            registry.subscribe(self._on_port_changed, resources.PORT, event)
            for resource in WATCHED:
                registry.subscribe(self._on_resource_changed, resource, event)

    def _on_resource_changed(self, _resource: str, _event: str, _trigger: Any, payload: Any) -> None:
        self._send({payload.resource_id, *_find_uuids(payload.states), *_find_uuids(payload.metadata)})

    def _on_port_changed(self, _resource: str, event: str, _trigger: Any, payload: Any) -> None:
        """Notify the edge router of a changed port: send the IDs of the port, its device and its security groups.

        The ID of the port's network is not sent, because the network is not affected.
        """
        states = [state for state in payload.states if isinstance(state, dict)]
        if event == events.AFTER_UPDATE and len(states) > 1 and not _has_relevant_change(states[0], states[-1]):
            return
        members = {f"member:{group}" for state in states for group in state.get("security_groups") or ()}
        owners = {state.get("device_id") for state in states}
        self._send({payload.resource_id, *owners, *members})

    def _send(self, ids: set[str | None]) -> None:
        try:
            self._socket.sendto(" ".join(sorted(filter(None, ids))).encode(), cfg.CONF.govlab.nudge)
        except OSError:
            return  # the edge router also resyncs every three minutes


def _has_relevant_change(before: dict[str, Any], after: dict[str, Any]) -> bool:
    return any(before.get(key) != after.get(key) for key in RELEVANT_PORT_FIELDS)


def _find_uuids(value: Any) -> Iterator[str]:
    """Yield every UUID found in nested dicts, lists, tuples and sets."""
    if isinstance(value, str):
        if UUID.match(value):
            yield value
    elif isinstance(value, dict):
        for part in value.values():
            yield from _find_uuids(part)
    elif isinstance(value, list | tuple | set):
        for part in value:
            yield from _find_uuids(part)
