"""Builds a site's foundation, which all departments share: groups, flavors, images, external and zone networks."""

from pathlib import Path
from typing import Any

import pulumi
from pulumi_openstack import Provider, compute, identity, images, networking

from stacks import inputs, names
from stacks.network import build_security_group

DIGEST_DIGITS = 12


class Foundation(pulumi.ComponentResource):
    """The shared resources of one site. `outputs` holds their ids by name, for the department stacks."""

    def __init__(self, spec: inputs.FoundationInputs, topology_dir: Path) -> None:
        super().__init__("govcloud:stacks:Foundation", spec.site)
        provider = Provider(spec.site, cloud=spec.openstack, opts=pulumi.ResourceOptions(parent=self))
        self._options = pulumi.ResourceOptions(parent=self, provider=provider)
        self._domain_id = self._find_domain(spec.domain, provider) if spec.domain else None
        self.outputs: dict[str, Any] = {
            "roles": {name: self._role(name, provider) for name in spec.roles},
            "groups": {name: self._group(name) for name in spec.groups},
            "flavors": {flavor.name: self._flavor(flavor, dict(spec.flavor_properties)) for flavor in spec.flavors},
            "images": {image.name: self._image(image, topology_dir) for image in spec.images}
            | {image.name: self._provided_image(image.image, provider) for image in spec.provided_images},
            "external": {edge.net.zone: self._edge(edge) for edge in spec.edges}
            | {edge.zone: self._provided_edge(edge, provider) for edge in spec.provided_edges},
            "zones": {net.zone: self._zone(net) for net in spec.zones},
            "shared_groups": {spec.base_group.name: self._shared_group(spec.base_group, provider)},
        }
        if self._domain_id is not None:
            self.outputs["domain"] = self._domain_id
        self.register_outputs(self.outputs)

    @staticmethod
    def _find_domain(name: str, provider: Provider) -> pulumi.Output[str]:
        """Return a domain's id. The provider has no lookup for domains, but Keystone also lists them as projects."""
        options = pulumi.InvokeOutputOptions(provider=provider)
        return identity.get_project_output(name=name, is_domain=True, opts=options).id

    @staticmethod
    def _role(name: str, provider: Provider) -> pulumi.Output[str]:
        found = identity.get_role_output(name=name, opts=pulumi.InvokeOutputOptions(provider=provider))
        return found.id

    def _group(self, name: str) -> pulumi.Output[str]:
        group = identity.GroupV3(name, name=name, domain_id=self._domain_id, opts=self._options)
        return group.id

    def _flavor(self, flavor: inputs.FlavorInput, properties: dict[str, str]) -> pulumi.Output[str]:
        made = compute.Flavor(
            flavor.name,
            name=flavor.name,
            vcpus=flavor.vcpus,
            ram=flavor.ram_gb * 1024,
            disk=flavor.disk_gb,
            is_public=True,
            extra_specs=properties or None,
            opts=self._options,
        )
        return made.id

    def _image(self, image: inputs.ImageInput, topology_dir: Path) -> pulumi.Output[str]:
        # An image is identified by its content hash. The local path is ignored because it differs between machines.
        options = pulumi.ResourceOptions.merge(
            self._options, pulumi.ResourceOptions(ignore_changes=["local_file_path"])
        )
        made = images.Image(
            f"{image.name}-{image.content[:DIGEST_DIGITS]}",
            name=image.name,
            local_file_path=str((topology_dir / image.file).resolve()),
            container_format="bare",
            disk_format=image.disk_format,
            min_disk_gb=image.min_disk_gb,
            min_ram_mb=image.min_ram_mb,
            visibility="public",
            properties=names.CONFIG_DRIVE_PROPERTIES,
            opts=options,
        )
        return made.id

    @staticmethod
    def _provided_image(image: str, provider: Provider) -> pulumi.Input[str]:
        """Return the id of an existing image. If several public images have this name, the newest is used.

        Only public images count, because an administrator also sees private ones, which any tenant can give this name.
        """
        if names.is_uuid(image):
            return image
        options = pulumi.InvokeOutputOptions(provider=provider)
        return images.get_image_output(name=image, visibility="public", most_recent=True, opts=options).id

    def _shared_group(self, group: inputs.SecurityGroup, provider: Provider) -> pulumi.Output[str]:
        made = build_security_group(group, provider, self)
        shared = networking.RbacPolicyV2(
            group.name,
            action="access_as_shared",
            object_type="security_group",
            object_id=made.id,
            target_tenant="*",
            opts=self._options,
        )
        # Make departments wait for the RBAC policy: Neutron rejects use of the group before it is shared.
        return pulumi.Output.all(made.id, shared.id).apply(lambda ids: str(ids[0]))

    def _edge(self, edge: inputs.EdgeNetworkInput) -> dict[str, Any]:
        net = edge.net
        network = networking.Network(
            net.name,
            name=net.name,
            external=True,
            admin_state_up=True,
            segments=[
                networking.NetworkSegmentArgs(
                    network_type="flat" if edge.vlan is None else "vlan",
                    physical_network=edge.physical_network,
                    segmentation_id=edge.vlan,
                )
            ],
            opts=self._options,
        )
        subnet = self._subnet(net, network, dhcp=False)
        return {"id": network.id, "name": net.name, "subnet": subnet.id}

    @staticmethod
    def _provided_edge(edge: inputs.ProvidedEdge, provider: Provider) -> dict[str, Any]:
        by_id = names.is_uuid(edge.network)
        found = networking.get_network_output(
            network_id=edge.network if by_id else None,
            name=None if by_id else edge.network,
            external=True,
            opts=pulumi.InvokeOutputOptions(provider=provider),
        )
        return {"id": found.id, "name": found.name}

    def _zone(self, net: inputs.NetworkInput) -> dict[str, Any]:
        network = networking.Network(net.name, name=net.name, shared=True, admin_state_up=True, opts=self._options)
        subnet = self._subnet(net, network, dhcp=True)
        return {"id": network.id, "name": net.name, "subnet": subnet.id}

    def _subnet(self, net: inputs.NetworkInput, network: networking.Network, *, dhcp: bool) -> networking.Subnet:
        return networking.Subnet(
            net.name,
            name=net.name,
            network_id=network.id,
            cidr=net.cidr,
            ip_version=4,
            gateway_ip=net.gateway,
            enable_dhcp=dhcp,
            dns_nameservers=list(net.dns_servers) or None,
            allocation_pools=[networking.SubnetAllocationPoolArgs(start=net.first, end=net.last)],
            opts=self._options,
        )
