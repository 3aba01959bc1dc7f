"""Splits a cloud into shards, each deployed as one Pulumi stack.

Each site has one shard for its shared resources (the foundation) and one for each department.
"""

import json
from collections.abc import Collection, Iterator, Mapping
from dataclasses import asdict, dataclass
from functools import cached_property
from hashlib import sha256
from typing import Literal

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks import names
from stacks.inputs import DepartmentInputs, FoundationInputs, PlainData, ServerSet, ShardInputs
from stacks.shard_inputs import department_inputs, foundation_inputs
from topology.addressing.addresses import AddressPlan
from topology.model import Cloud

MAX_SHARD_RESOURCES = 500


@dataclass(frozen=True)
class Shard:
    """The definition of one Pulumi stack: either a site's shared resources or one department at one site.

    `needs` are the stacks that must be built first. `typed` holds the inputs of the stack's Pulumi program.
    """

    stack: str
    site: str
    kind: Literal["foundation", "department"]
    department: str | None
    needs: tuple[str, ...]
    typed: ShardInputs

    @cached_property
    def inputs(self) -> PlainData:
        """Everything that this stack's Pulumi program reads, as plain data."""
        return asdict(self.typed)

    @cached_property
    def digest(self) -> str:
        """The SHA-256 of the stack's `inputs` as canonical JSON, used to detect that the stack has changed."""
        canonical = json.dumps(self.inputs, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
        return sha256(canonical.encode()).hexdigest()

    @property
    def name(self) -> str:
        """The last part of the stack's name; the value of the config key `govcloud:shard`."""
        return names.FOUNDATION if self.department is None else names.department_shard(self.department)


def plan_shards(
    cloud: Cloud,
    addresses: AddressPlan,
    contents: Mapping[str, str],
    departments: Collection[str] = (),
    withheld: Collection[str] = (),
) -> tuple[Shard, ...]:
    """Return the definitions of all stacks, each site's shared foundation stack first.

    Raises InputInvalid if a stack would have too many resources.

    `contents` maps each image name to the SHA-256 of its file. With `departments`, the other departments are left out.
    At the sites in `withheld`, the supervisors get no role.
    """
    selected = sorted(departments or cloud.departments)
    shards = tuple(
        shard for site in cloud.sites for shard in _site_shards(cloud, addresses, site, contents, selected, withheld)
    )
    for shard in shards:
        _refuse_oversize(shard)
    return shards


def _site_shards(
    cloud: Cloud,
    addresses: AddressPlan,
    site: str,
    contents: Mapping[str, str],
    departments: list[str],
    withheld: Collection[str],
) -> Iterator[Shard]:
    base = names.stack_name(cloud.name, site, names.FOUNDATION)
    yield Shard(base, site, "foundation", None, (), foundation_inputs(cloud, addresses, site, contents))
    for department in departments:
        if site in cloud.sites_of(department):
            stack = names.stack_name(cloud.name, site, names.department_shard(department))
            typed = department_inputs(cloud, addresses, site, department, withheld)
            yield Shard(stack, site, "department", department, (base,), typed)


def count_resources(inputs: ShardInputs) -> int:
    """Return the number of OpenStack resources that the program creates for these inputs."""
    return _count_foundation(inputs) if isinstance(inputs, FoundationInputs) else _count_department(inputs)


def _count_foundation(inputs: FoundationInputs) -> int:
    nets = len(inputs.edges) + len(inputs.zones)
    shared = 2 + len(inputs.base_group.openings)
    return len(inputs.groups) + len(inputs.flavors) + len(inputs.images) + 2 * nets + shared


def _count_department(inputs: DepartmentInputs) -> int:
    identity = 5 + len(inputs.access)
    quotas = 3
    per_net = 4 if inputs.edge_network else 2
    groups = sum(1 + len(group.openings) for group in inputs.security_groups)
    key = 1 if any(s.servers for s in inputs.sets) else 0
    return identity + quotas + per_net * len(inputs.nets) + groups + key + sum(_count_set(s) for s in inputs.sets)


def _count_set(servers: ServerSet) -> int:
    each = 2 + 2 * bool(servers.volume_gb) + 2 * (servers.floating or servers.entered)
    return int(bool(servers.servers)) + each * len(servers.servers)


def _refuse_oversize(shard: Shard) -> None:
    count = count_resources(shard.typed)
    if count > MAX_SHARD_RESOURCES:
        raise InputInvalid(
            Text(
                f"stack {shard.stack} would hold {count} resources, at most {MAX_SHARD_RESOURCES} are allowed",
                f"堆栈 {shard.stack} 将有 {count} 个资源，上限为 {MAX_SHARD_RESOURCES}",
            ),
            code="shard-too-large",
            where=shard.stack,
            fix=Text("split the department, or give it fewer servers", "请拆分部门或减少服务器"),
        )
