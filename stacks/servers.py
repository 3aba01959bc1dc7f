"""Builds the servers of one application or service, with their anti-affinity group, ports, volumes and floating IPs."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import pulumi
from pulumi_openstack import Provider, blockstorage, compute, networking

from stacks import inputs
from stacks.network import ZoneNetwork

SPREAD_POLICY = "anti-affinity"
"""Strict anti-affinity, so that one hypervisor failure takes down at most one server of a service or application.

Creating a server fails if there are too few hypervisors.
"""


@dataclass(frozen=True)
class ServerDependencies:
    """The resources that a department's servers depend on, by name."""

    provider: Provider
    networks: Mapping[str, ZoneNetwork]
    groups: Mapping[str, networking.SecGroup]
    shared_groups: pulumi.Output[dict[str, str]]
    flavors: pulumi.Output[dict[str, str]]
    images: pulumi.Output[dict[str, str]]
    key: compute.Keypair
    edge_network: pulumi.Input[str] | None


class ServerGroup(pulumi.ComponentResource):
    """The identical servers of one application or service. `outputs` has one entry per server."""

    def __init__(
        self, spec: inputs.DepartmentInputs, servers: inputs.ServerSet, dependencies: ServerDependencies
    ) -> None:
        kind = "Application" if servers.service is None else "Service"
        super().__init__(f"govcloud:stacks:{kind}", servers.name)
        self._spec, self._set, self._ground = spec, servers, dependencies
        self._zone = dependencies.networks[servers.zone]
        self._options = pulumi.ResourceOptions(parent=self, provider=dependencies.provider)
        self._instances: list[compute.Instance] = []
        self.outputs = self._servers()
        self.register_outputs({"servers": self.outputs})

    def _servers(self) -> list[dict[str, Any]]:
        if not self._set.servers:
            return []
        # Create the group even for a single server, because joining a group later would re-create the server.
        anti_affinity_group = compute.ServerGroup(
            self._set.name, name=self._set.name, policies=SPREAD_POLICY, opts=self._options
        )
        return [self._server(server, anti_affinity_group) for server in self._set.servers]

    def _server(self, server: inputs.ServerInput, anti_affinity_group: compute.ServerGroup) -> dict[str, Any]:
        # A separate port keeps its address and lets security groups change without re-creating the server.
        port = self._port(server)
        self._instances.append(instance := self._instance(server, port, anti_affinity_group))
        floating_ip = self._floating(server, port) if self._set.floating or self._set.entered else None
        volumes = [self._volume(server, instance)] if self._set.volume_gb else []
        return {
            "name": server.name,
            "id": instance.id,
            "address": server.address or port.all_fixed_ips[0],
            "floating": floating_ip if self._set.floating else None,
            "entrance": floating_ip if self._set.entered else None,
            "application": self._set.application,
            "service": self._set.service,
            "kind": self._set.service_kind,
            "tier": self._set.tier,
            "zone": self._set.zone,
            "department": self._spec.department,
            "site": self._spec.site,
            "volumes": volumes,
        }

    def _port(self, server: inputs.ServerInput) -> networking.Port:
        fixed = networking.PortFixedIpArgs(subnet_id=self._zone.subnet.id, ip_address=server.address)
        return networking.Port(
            server.name,
            name=server.name,
            network_id=self._zone.network.id,
            admin_state_up=True,
            fixed_ips=[fixed],
            security_group_ids=[self._security_group(name) for name in self._set.groups],
            opts=self._options,
        )

    def _security_group(self, name: str) -> pulumi.Output[str]:
        own = self._ground.groups.get(name)
        return self._ground.shared_groups[name] if own is None else own.id

    def _instance(
        self, server: inputs.ServerInput, port: networking.Port, anti_affinity_group: compute.ServerGroup
    ) -> compute.Instance:
        # Changing the image or the kind of root disk would erase that disk, so both apply only to new servers.
        ignore_root = pulumi.ResourceOptions(ignore_changes=["image_id", "block_devices"])
        image = self._ground.images[self._set.image]
        # The router can be what serves a guest its SSH key. Nova can put servers that it schedules at the same moment
        # on one hypervisor in spite of their group, so each waits for the one before it.
        waits = pulumi.ResourceOptions(depends_on=[*self._zone.routed, *self._instances[-1:]])
        return compute.Instance(
            server.name,
            name=server.name,
            flavor_id=self._ground.flavors[self._set.flavor],
            image_id=None if self._set.root_volume_gb else image,
            block_devices=[self._root_volume(image)] if self._set.root_volume_gb else None,
            key_pair=self._ground.key.name,
            availability_zone=self._spec.availability_zone,
            networks=[compute.InstanceNetworkArgs(port=port.id)],
            scheduler_hints=[compute.InstanceSchedulerHintArgs(group=anti_affinity_group.id)],
            metadata=self._metadata(),
            opts=self._options.merge(ignore_root).merge(waits),
        )

    def _root_volume(self, image: pulumi.Output[str]) -> compute.InstanceBlockDeviceArgs:
        """Return a root volume that Nova creates and deletes with its server, as it does a local disk."""
        return compute.InstanceBlockDeviceArgs(
            source_type="image",
            uuid=image,
            destination_type="volume",
            volume_size=self._set.root_volume_gb,
            volume_type=self._set.volume_type,
            boot_index=0,
            delete_on_termination=True,
        )

    def _metadata(self) -> dict[str, str]:
        metadata = {
            "department": self._spec.department,
            "application": self._set.application,
            "tier": self._set.tier,
            "govcloud_service": self._set.service,
            "govcloud_kind": self._set.service_kind,
        }
        return {key: value for key, value in metadata.items() if value is not None}

    def _floating(self, server: inputs.ServerInput, port: networking.Port) -> pulumi.Output[str]:
        address = networking.FloatingIp(
            server.name, pool=self._ground.edge_network, description=server.name, opts=self._options
        )
        waits = pulumi.ResourceOptions(depends_on=self._zone.routed)
        networking.FloatingIpAssociate(
            server.name,
            floating_ip=address.address,
            port_id=port.id,
            opts=pulumi.ResourceOptions.merge(self._options, waits),
        )
        return address.address

    def _volume(self, server: inputs.ServerInput, instance: compute.Instance) -> pulumi.Output[str]:
        # Changing the zone would replace the volume and lose its data, so a new zone applies only to new volumes.
        ignore_zone = pulumi.ResourceOptions(ignore_changes=["availability_zone"])
        volume = blockstorage.Volume(
            server.name,
            name=server.name,
            size=self._set.volume_gb,
            volume_type=self._set.volume_type,
            availability_zone=self._spec.volume_zone,
            enable_online_resize=True,
            opts=pulumi.ResourceOptions.merge(self._options, ignore_zone),
        )
        compute.VolumeAttach(server.name, instance_id=instance.id, volume_id=volume.id, opts=self._options)
        return volume.id
