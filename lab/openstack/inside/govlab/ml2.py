"""An ML2 mechanism driver without agents: every port binds immediately, on any host, and becomes ACTIVE."""

from __future__ import annotations

from typing import Any

from neutron.db.models_v2 import Port
from neutron_lib import constants
from neutron_lib.api.definitions import portbindings
from neutron_lib.callbacks import events, registry, resources
from neutron_lib.plugins import constants as plugin_constants
from neutron_lib.plugins import directory
from neutron_lib.plugins.ml2 import api

from govlab.nudge import ChangeNotifier

ROUTED = ("network:router", "network:floatingip")


class InstantMechanismDriver(api.MechanismDriver):
    """A mechanism driver that immediately sets the status that an agent would report a moment later."""

    def initialize(self) -> None:
        self._nudges = ChangeNotifier()
        for event in (events.AFTER_CREATE, events.AFTER_UPDATE):
            registry.subscribe(self._on_floating_ip_changed, resources.FLOATING_IP, event)

    def _on_floating_ip_changed(self, _resource: str, _event: str, _trigger: Any, payload: Any) -> None:
        """Set a floating IP's status, as an L3 agent would."""
        latest = payload.latest_state or {}
        bound = latest.get("port_id") or latest.get("fixed_port_id")
        status = constants.FLOATINGIP_STATUS_ACTIVE if bound else constants.FLOATINGIP_STATUS_DOWN
        plugin = directory.get_plugin(plugin_constants.L3)
        identity = payload.resource_id or latest.get("id") or latest["floating_ip_id"]
        plugin.update_floatingip_status(payload.context.elevated(), identity, status)

    @property
    def connectivity(self) -> str:
        return portbindings.CONNECTIVITY_L2

    def create_port_precommit(self, context: Any) -> None:
        """Mark a router's port ACTIVE at creation; doing it later would cost another read and write."""
        port = context.current
        if port["device_owner"].startswith(ROUTED):
            rows = context.plugin_context.session.query(Port).filter_by(id=port["id"])
            rows.update({"status": constants.PORT_STATUS_ACTIVE})

    def update_port_precommit(self, context: Any) -> None:
        if context.current["device_owner"] != context.original["device_owner"]:
            self.create_port_precommit(context)

    def bind_port(self, context: Any) -> None:
        if context.current[portbindings.VNIC_TYPE] != portbindings.VNIC_NORMAL or not context.segments_to_bind:
            return
        context.set_binding(
            context.segments_to_bind[0][api.ID],
            portbindings.VIF_TYPE_OVS,
            {portbindings.CAP_PORT_FILTER: True},
            status=constants.PORT_STATUS_ACTIVE,
        )
