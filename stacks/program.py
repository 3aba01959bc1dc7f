"""The Pulumi program that builds one stack. The embedded engine and the Pulumi CLI both run this same program."""

from collections.abc import Collection, Mapping
from importlib import import_module
from pathlib import Path

import pulumi

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks import names
from stacks.access import SiteAccess, read_site_access
from stacks.department import build_department
from stacks.foundation import Foundation
from stacks.image_files import image_hashes, require_images
from stacks.inputs import FoundationInputs, ShardInputs
from stacks.marks import mark_resources
from stacks.shard_inputs import department_inputs, foundation_inputs
from topology.addressing.addresses import AddressPlan
from topology.model import Cloud

PROVIDER_MODULES = ("blockstorage", "compute", "identity", "images", "networking")
_INSTANCE = "openstack:compute/instance:Instance"


def import_resources() -> None:
    """Import the provider's modules up front. The package loads them lazily, which is not thread-safe."""
    for part in PROVIDER_MODULES:
        getattr(import_module(f"pulumi_openstack.{part}"), "anything", None)


def build(
    cloud: Cloud, addresses: AddressPlan, site: str, shard: str, topology_dir: Path, withheld: Collection[str] = ()
) -> None:
    """Declare the resources of one stack at `site`: the shared ones if `shard` is `foundation`, else a department's.

    Raises InputInvalid if the topology has no such stack.
    """
    contents = image_hashes(cloud, topology_dir) if shard == names.FOUNDATION else {}
    if contents:
        require_images(cloud, contents, topology_dir)
    build_shard(read_shard_inputs(cloud, addresses, site, shard, contents, withheld), topology_dir)


def build_shard(inputs: ShardInputs, topology_dir: Path, site_access: SiteAccess | None = None) -> None:
    """Declare one stack's resources from its inputs and export its outputs. Image files are under `topology_dir`.

    `site_access` is read from clouds.yaml unless given.
    """
    pulumi.runtime.register_stack_transformation(mark_resources(inputs.stack))
    if isinstance(inputs, FoundationInputs):
        outputs = Foundation(inputs, topology_dir).outputs
    else:
        outputs = build_department(inputs, site_access or read_site_access(inputs.openstack))
    for name, value in outputs.items():
        pulumi.export(name, value)


def read_shard_inputs(
    cloud: Cloud,
    addresses: AddressPlan,
    site: str,
    shard: str,
    contents: Mapping[str, str],
    withheld: Collection[str] = (),
) -> ShardInputs:
    """Return the program inputs of the stack named by `site` and `shard`. Raises InputInvalid if there is none."""
    if site in cloud.sites and shard == names.FOUNDATION:
        return foundation_inputs(cloud, addresses, site, contents)
    department = next((d for d in cloud.departments if names.department_shard(d) == shard), None)
    if site not in cloud.sites or department is None or site not in cloud.sites_of(department):
        raise InputInvalid(
            Text(f"{cloud.name} has no shard {shard} at site {site}", f"{cloud.name} 在站点 {site} 没有分片 {shard}"),
            code="shard-not-found",
            where=names.stack_name(cloud.name, site, shard),
            fix=Text("specify a site and a department that is placed there", "请指定数据中心及位于该中心的部门"),
        )
    return department_inputs(cloud, addresses, site, department, withheld)


def defer_resize(servers: Collection[str]) -> pulumi.ResourceTransformation:
    """Return a Pulumi transformation that ignores flavor changes of the named servers, so they are not resized yet.

    The transformation works with both the embedded engine and the Pulumi CLI.
    """

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        if args.type_ != _INSTANCE or args.name not in servers:
            return None
        keep_flavor = pulumi.ResourceOptions(ignore_changes=["flavor_id"])
        return pulumi.ResourceTransformationResult(args.props, pulumi.ResourceOptions.merge(args.opts, keep_flavor))

    return transform
