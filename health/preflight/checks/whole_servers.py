"""The preflight check of what copying whole servers needs at a source or a target."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from govcloud.text import Text, abbreviate_names
from health.preflight.check import PreflightCheck, PreflightFinding, failed
from health.preflight.facts import CopyFacts, ServerSize, SiteFacts, require_fact
from health.preflight.requirements import SiteRequirements
from stacks.inputs import DepartmentInputs
from stacks.isolated_network.quota import DEFAULT_EGRESS_RULES, MIB_PER_GIB
from stacks.recovery_points.catalogue import count_kept
from topology.derived.whole_servers import ProtectedApplication
from topology.model import Cloud

PARALLEL = 8
"""How many servers `protect run` copies at a time by default."""


def _list_sizes(cloud: Cloud, one: ProtectedApplication, sites: Sequence[str], facts: CopyFacts) -> list[ServerSize]:
    """Return the sizes of an application's servers at these sites."""
    if one.spec.servers:
        known = require_fact(facts.sizes)
        return [known[server] for server in one.spec.servers if server in known]
    template = cloud.templates[one.spec.template or ""]
    flavor = template.flavor
    size = ServerSize(
        flavor.vcpus, flavor.ram_gb * MIB_PER_GIB, tuple(filter(None, (flavor.disk_gb, template.volume_gb)))
    )
    return [size] * sum(cloud.count_instances(one.spec, site) for site in sites)


def count_needed_quota(needs: SiteRequirements, facts: CopyFacts, mover: ServerSize) -> Counter[str]:
    """Return what the account's own project needs, by the name of the option of `openstack quota set`."""
    cloud, site, users = needs.cloud, needs.site, needs.protected
    needed: Counter[str] = Counter()
    received = [
        (one, size) for one in users if one.protect.to == site for size in _list_sizes(cloud, one, one.sources, facts)
    ]
    # The prober of a test boot is built like a mover.
    count = len({one.department for one in users} - facts.movers) + bool(received)
    for size in (*[mover] * count, *(size for _, size in received)):  # a failover may start all servers at once
        needed.update({"instances": 1, "cores": size.vcpus, "ram": size.ram_mb, "ports": 1})
    rules = len(cloud.management_at(site)) + max(DEFAULT_EGRESS_RULES, 2 * (len(cloud.sites) - 1))
    needed.update(
        {"secgroups": count, "secgroup-rules": count * rules, "floating-ips": count * needs.declared.access.floating}
    )
    for one, size in received:
        # Each disk has its points, the one being made, a warm volume, and a volume to verify, test or fail over.
        points, disks = count_kept(one.protect.keep) + 1, len(size.disks_gb)
        needed.update(volumes=2 * disks, snapshots=points * disks, gigabytes=(2 + points) * sum(size.disks_gb))
    sent = [size for one in users if site in one.sources for size in _list_sizes(cloud, one, [site], facts)]
    counts, sizes_gb = sorted(len(size.disks_gb) for size in sent), sorted(sum(size.disks_gb) for size in sent)
    # A server that is being read has a snapshot and a volume of each disk. A diff from Ceph needs the last snapshot.
    busy, busy_gb, with_ceph = sum(counts[-PARALLEL:]), sum(sizes_gb[-PARALLEL:]), bool(needs.declared.ceph)
    needed.update(
        volumes=busy, snapshots=busy + sum(counts) * with_ceph, gigabytes=2 * busy_gb + sum(sizes_gb) * with_ceph
    )
    return needed


def _list_planned(needs: SiteRequirements) -> dict[tuple[str, str], ServerSize | None]:
    """Return the networks, images and flavors that a deployment has yet to create, by kind and name."""
    planned: dict[tuple[str, str], ServerSize | None] = {}
    for typed in (shard.typed for shard in needs.pending):
        if isinstance(typed, DepartmentInputs):
            planned |= {("network", net.name): None for net in typed.nets}
        else:
            planned |= {("network", net.name): None for net in (*typed.zones, *(edge.net for edge in typed.edges))}
            planned |= {("image", image.name): None for image in typed.images}
            planned |= {("flavor", one.name): ServerSize(one.vcpus, one.ram_gb * MIB_PER_GIB) for one in typed.flavors}
    return planned


def _find_problems(needs: SiteRequirements, facts: CopyFacts | None) -> Iterator[PreflightFinding]:
    if facts is None:
        observed = Text("the service catalog has no block-storage", "服务目录中没有 block-storage")
        yield failed(observed, Text("Cinder, whose snapshots carry the copies", "Cinder，复制依靠其快照"))
        return
    planned, mover = _list_planned(needs), facts.flavor
    for kind, error in facts.unresolved.items():
        if (key := (kind, getattr(needs.declared.movers, kind))) in planned:
            mover = mover or planned[key]
        else:
            yield failed(
                error.what, Text(f"one {kind} for {error.where}", f"{error.where} 须对应唯一的 {kind}"), fix=error.fix
            )
    existing = [one for one in needs.protected if one.spec.servers and needs.site in one.sources]
    for project in sorted(
        {needs.cloud.departments[one.department].existing[needs.site] for one in existing} - facts.projects
    ):
        command = f"openstack role add --user ACCOUNT --project {project} member"
        yield failed(
            Text(f"the account has no role in the project {project}", f"该账户在项目 {project} 中没有角色"),
            Text("a role there, with which a failback creates servers", "该项目中的角色，回切时用于创建服务器"),
            Text(command, command),
        )
    if missing := [
        server for one in existing for server in one.spec.servers if server not in require_fact(facts.sizes)
    ]:
        names = abbreviate_names(missing)
        yield failed(
            Text(f"Nova does not list {names.en}", f"Nova 中没有 {names.zh}"),
            Text("every server in `servers`", "`servers` 中的每台服务器"),
            fix=Text("run `govcloud discover`, and correct `servers`", "请执行 `govcloud discover` 并更正 `servers`"),
        )
    needed = count_needed_quota(needs, facts, mover or ServerSize(0, 0))
    short = {
        name: (limit, used)
        for name, (limit, used) in facts.quota.items()
        if needed[name] and 0 <= limit < used + needed[name]
    }
    if short:
        free = ", ".join(f"{name} {max(0, limit - used):,}" for name, (limit, used) in short.items())
        wanted = ", ".join(f"{name} {needed[name]:,}" for name in short)
        options = " ".join(f"--{name} {used + needed[name]}" for name, (_, used) in short.items())
        command = f"openstack quota set {options} {facts.project}"
        yield failed(
            Text(f"the quota of the account's own project leaves only: {free}", f"该账户自己项目的配额仅剩：{free}"),
            Text(f"{wanted}, for movers, points and a failover", f"{wanted}，用于复制代理、恢复点和切换"),
            Text(command, command),
        )


def _check_copies(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    return (replace(one, stops_deploy=False) for one in _find_problems(needs, require_fact(facts.copies)))


COPY_CHECK = PreflightCheck(
    "P14",
    Text("server copies", "整机复制"),
    Text(
        "With `protect`: Cinder; what `sites.*.movers` names; a role in each `existing` project; and quota in the"
        " account's own project for movers, recovery points and a failover of all servers.",
        "设置了 `protect` 时：Cinder；`sites.*.movers` 所指的资源；每个 `existing` 项目中的角色；"
        "账户自己的项目中足够容纳复制代理、恢复点及全部服务器切换的配额。",
    ),
    _check_copies,
    reads=("copies",),
    applies=lambda needs: bool(needs.protected),
)
